/* stat_summary.c: prints samples as a page, as JSON and as rows. See stat_sample.h. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "cmd/process/served.h"
#include "cmd/process/sizes.h"
#include "cmd/select/archive_option.h"
#include "cmd/stat/stat_sample.h"
#include "libcore/base/each.h"
#include "libcore/retention/size_limit.h"

static const char *head_name(enum esdb_head_state state) {
    switch (state) {
    case ESDB_HEAD_VALID:
        return "valid";
    case ESDB_HEAD_ABSENT:
        return "absent";
    case ESDB_HEAD_STALE:
        return "stale";
    default:
        return "bad";
    }
}

/* Returns false if no segment is compressed with that codec. */
static bool find_usage(esdb *db, enum esdb_codec_kind kind, struct esdb_compression *out) {
    return esdb_codec_usage(db, kind, out, NULL) == 0 && out->segments > 0;
}

static double ratio(const struct esdb_compression *c) {
    return (double)c->bytes_before / (double)c->bytes;
}

static const char *durability_name(const struct esdb_stat *s) {
    return s->settings.durability == ESDB_DURABLE ? "fsync" : "none";
}

static const char *const location_kinds[] = {[ES_LOCATION_OWN] = "store",
                                             [ES_LOCATION_POLICY] = "policy",
                                             [ES_LOCATION_CONFIGURED] = "configured",
                                             [ES_LOCATION_FORMER] = "former",
                                             [ES_LOCATION_COMMAND] = "command"};

/* Returns whether there are locations outside the store to show. A client sees none, since a command may contain a password. The
 * caller releases *out in any case. */
static bool find_locations(esdb *db, struct es_locations *out) {
    *out = (struct es_locations){0};
    if (!cmd_is_served() && !cmd_client_variable("ROUTE"))
        (void)es_locations_load(db, cmd_configured_archive(), out, NULL); /* a fault of the log has its own line */
    return out->count > 1;
}

/* ---- text ---- */

/* A value as text, to be used as an argument of put_line(). */
struct shown {
    char text[64];
};

static struct shown size_of(uint64_t bytes) {
    struct shown s = {0};
    cmd_size_long(bytes, s.text);
    return s;
}

static struct shown time_of(uint64_t epoch_us) {
    struct shown s;
    s.text[cmd_put_time(s.text, epoch_us)] = '\0';
    return s;
}

/* "1 file", "2 files" */
static struct shown count_of(uint64_t n, const char *noun) {
    struct shown s;
    snprintf(s.text, sizeof s.text, "%" PRIu64 " %s%s", n, noun, n == 1 ? "" : "s");
    return s;
}

static void put_label(struct cmd_out *out, const char *label) {
    cmd_out_color(out, CMD_DIM);
    cmd_out_printf(out, "%-14s ", label);
    cmd_out_color(out, CMD_PLAIN);
}

__attribute__((format(printf, 4, 5))) static void put_line(struct cmd_out *out, const char *label, enum cmd_color color,
                                                           const char *format, ...) {
    char text[PATH_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    put_label(out, label);
    if (color != CMD_PLAIN)
        cmd_out_color(out, color);
    cmd_out_plain(out, fmt_text(text));
    cmd_out_text(out, "\n");
    if (color != CMD_PLAIN)
        cmd_out_color(out, CMD_PLAIN);
}

static void put_compressed(struct cmd_out *out, const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->figures.stat;
    struct esdb_compression c;
    put_label(out, "compressed");
    cmd_out_printf(out, "%s, %s in %s", count_of(s->compressed, "segment").text, size_of(s->compressed_content).text,
                   size_of(s->compressed_used).text);
    for (enum esdb_codec_kind kind = ESDB_ZSTD; esdb_codec_name(kind); kind++)
        if (find_usage(sample->db, kind, &c))
            cmd_out_printf(out, ", %s %.1fx", esdb_codec_name(kind), ratio(&c));
    cmd_out_text(out, "\n");
}

static void put_size_lines(struct cmd_out *out, esdb *db) {
    struct es_size_state s;
    struct esdb_error err = {0};
    if (es_size_state(db, 0, &s, &err) != 0) {
        put_line(out, "size limit", CMD_WARN, "unknown: %s", err.text);
        return;
    }
    if (s.max_size == 0)
        return;
    put_line(out, "size limit", CMD_PLAIN, "%s", size_of(s.max_size).text);
    put_line(out, "counted", CMD_PLAIN, "%s", size_of(s.size).text);
    if (s.archive_index > 0)
        put_line(out, "not counted", CMD_PLAIN, "%s in the index of archives", size_of(s.archive_index).text);
    if (s.removal_records > 0)
        put_line(out, "not counted", CMD_PLAIN, "%s in records of removals", size_of(s.removal_records).text);
}

static void put_location_lines(struct cmd_out *out, esdb *db) {
    struct es_locations list;
    if (find_locations(db, &list))
        for (ES_EACH(es_location, l, list.all))
            put_line(out, "archives", CMD_PLAIN, "%s (%s)", l->where, location_kinds[l->kind]);
    es_locations_release(&list);
}

static void put_warnings(struct cmd_out *out, const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->figures.stat;
    if (sample->figures.replication == ES_DAEMON_SILENT)
        put_line(out, "replicated", CMD_WARN, "yes, but esdb-raftd cannot be reached: reads may be out of date");
    else if (!sample->figures.is_up_to_date)
        put_line(out, "replicated", CMD_WARN, "yes, but this node may be out of date; see esdb-cluster check");
    if (sample->figures.quarantine_files > 0)
        put_line(out, "quarantine", CMD_WARN, "%s with %s: esdb-verify lists them",
                 count_of(sample->figures.quarantine_files, "file").text,
                 count_of(sample->figures.quarantine_events, "whole event").text);
    if (s->settings.durability == ESDB_NOT_DURABLE)
        put_line(out, "warning", CMD_WARN, "durability is none: a system crash can lose events");
    if (s->clock_behind_us > 0)
        put_line(out, "warning", CMD_WARN, "this machine's clock is %.1f s behind the newest event",
                 (double)s->clock_behind_us / 1e6);
    if (sample->figures.log_fault.code != 0) {
        put_line(out, "warning", CMD_BAD, "%s", sample->figures.log_fault.text);
        put_line(out, "", CMD_PLAIN, "these figures may count lost events; esdb-doctor says what to do");
    }
    if (s->poisoned) {
        put_line(out, "poisoned", CMD_BAD, "%s", s->poison[0] ? s->poison : "an I/O error");
        put_line(out, "", CMD_PLAIN, "appends are refused until esdb-verify --repair");
    }
}

void cmd_stat_page(struct cmd_out *out, const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->figures.stat;
    char id[37];
    es_uuid_print(s->store_id, id);
    put_line(out, "store", CMD_PLAIN, "%s", cmd_store_label(sample->db));
    put_line(out, "id", CMD_PLAIN, "%s", id);
    put_line(out, "incarnation", CMD_PLAIN, "%016" PRIx64, s->incarnation);
    put_line(out, "created", CMD_PLAIN, "%s", time_of(s->created_us).text);
    put_line(out, "settings", CMD_PLAIN, "durability %s, shared %s", durability_name(s),
             s->settings.shared_group ? "group" : "no");
    put_line(out, "segment size", CMD_PLAIN, "%s", size_of(s->settings.segment_size).text);
    put_line(out, "events", CMD_PLAIN, "%" PRIu64, s->end_position);
    if (s->end_position > 0) {
        put_line(out, "first event", CMD_PLAIN, "%s", s->first_epoch_us ? time_of(s->first_epoch_us).text : "unknown");
        put_line(out, "last event", CMD_PLAIN, "%s", time_of(s->last_epoch_us).text);
    }
    put_line(out, "frames", CMD_PLAIN, "appended %" PRIu64 ", synced %" PRIu64 ", committed %" PRIu64, s->appended,
             s->synced, s->committed);
    put_line(out, "log", CMD_PLAIN, "%s in %s", size_of(s->log_size).text, count_of(s->segments, "segment").text);
    put_line(out, "used", CMD_PLAIN, "%s", size_of(s->log_used).text);
    if (s->compressed > 0)
        put_compressed(out, sample);
    put_line(out, "indexes", CMD_PLAIN, "%s", size_of(s->index_size).text);
    put_line(out, "tables", CMD_PLAIN, "%s in %s", size_of(s->table_size).text, count_of(s->tables, "file").text);
    put_size_lines(out, sample->db);
    put_line(out, "head", CMD_PLAIN, "%s", head_name(s->head));
    if (sample->figures.replication == ES_DAEMON_ANSWERS && sample->figures.is_up_to_date)
        put_line(out, "replicated", CMD_PLAIN, "yes; see esdb-cluster status");
    for (size_t i = 0; i < sample->figures.backup_count; i++)
        put_line(out, "backup", CMD_PLAIN, "%s", sample->figures.backups[i].text);
    put_location_lines(out, sample->db);
    put_warnings(out, sample);
}

/* ---- JSON ---- */

static void put_codecs(struct es_buffer *b, const struct stat_sample *sample) {
    struct esdb_compression c;
    es_put_array(b, "codecs");
    for (enum esdb_codec_kind kind = ESDB_ZSTD; sample->figures.stat.compressed > 0 && esdb_codec_name(kind); kind++) {
        if (!find_usage(sample->db, kind, &c))
            continue;
        es_put_object(b, NULL);
        es_put_string(b, "codec", esdb_codec_name(kind));
        es_put_number(b, "segments", c.segments);
        es_put_number(b, "content", c.bytes_before);
        es_put_number(b, "used", c.bytes);
        es_put_fraction(b, "ratio", ratio(&c), 2);
        es_put_end(b);
    }
    es_put_array_end(b);
}

static void put_subscriptions(struct es_buffer *b, const struct stat_sample *sample) {
    es_put_number(b, "epoch_us", sample->epoch_us);
    es_put_array(b, "subscriptions");
    for (size_t i = 0; i < sample->subscription_count; i++) {
        const struct stat_subscription *sub = &sample->subscriptions[i];
        es_put_object(b, NULL);
        es_put_text(b, "name", sub->info.name);
        es_put_number(b, "lag", sub->lag.events);
        es_put_number(b, "lag_seconds", sub->lag_us / 1000000);
        es_put_number(b, "parked", sub->parked);
        es_put_bool(b, "held", sub->info.held);
        es_put_end(b);
    }
    es_put_array_end(b);
}

static void put_backups(struct es_buffer *b, const struct es_store_figures *f) {
    es_put_array(b, "backups");
    for (size_t i = 0; i < f->backup_count; i++) {
        es_put_object(b, NULL);
        es_put_string(b, "name", f->backups[i].name);
        es_put_number(b, "last_success_us", f->backups[i].success_us);
        es_put_number(b, "lag", f->backups[i].lag);
        es_put_bool(b, "lacks_archives", f->backups[i].lacks_archives);
        es_put_end(b);
    }
    es_put_array_end(b);
}

static void put_size_members(struct es_buffer *b, esdb *db) {
    struct es_size_state s;
    struct esdb_error err = {0};
    if (es_size_state(db, 0, &s, &err) != 0) {
        es_put_string(b, "size_fault", err.text);
    } else if (s.max_size > 0) {
        es_put_number(b, "max_size", s.max_size);
        es_put_number(b, "counted_size", s.size);
        es_put_number(b, "archive_index_size", s.archive_index);
        es_put_number(b, "removal_records_size", s.removal_records);
    }
}

static void put_locations(struct es_buffer *b, esdb *db) {
    struct es_locations list;
    if (find_locations(db, &list)) {
        es_put_array(b, "archive_locations");
        for (ES_EACH(es_location, l, list.all)) {
            es_put_object(b, NULL);
            cmd_put_path(b, "where", l->where);
            es_put_string(b, "kind", location_kinds[l->kind]);
            es_put_end(b);
        }
        es_put_array_end(b);
    }
    es_locations_release(&list);
}

void cmd_stat_json(const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->figures.stat;
    struct es_buffer *b = cmd_record();
    cmd_put_path(b, "path", cmd_store_label(sample->db));
    es_put_uuid(b, "store_id", s->store_id);
    es_put_formatted(b, "incarnation", "%016" PRIx64, s->incarnation); /* most JSON readers lack 64-bit numbers */
    es_put_string(b, "durability", durability_name(s));
    es_put_string(b, "shared", s->settings.shared_group ? "group" : NULL);
    es_put_number(b, "created_us", s->created_us);
    es_put_number(b, "segment_size", s->settings.segment_size);
    es_put_number(b, "end_position", s->end_position);
    es_put_number(b, "first_epoch_us", s->first_epoch_us);
    es_put_number(b, "last_epoch_us", s->last_epoch_us);
    es_put_number(b, "appended", s->appended);
    es_put_number(b, "synced", s->synced);
    es_put_number(b, "committed", s->committed);
    es_put_number(b, "segments", s->segments);
    es_put_number(b, "tables", s->tables);
    es_put_number(b, "log_size", s->log_size);
    es_put_number(b, "log_used", s->log_used);
    es_put_number(b, "compressed", s->compressed);
    es_put_number(b, "compressed_used", s->compressed_used);
    es_put_number(b, "compressed_content", s->compressed_content);
    es_put_number(b, "index_size", s->index_size);
    es_put_number(b, "table_size", s->table_size);
    put_size_members(b, sample->db);
    es_put_number(b, "quarantine_files", sample->figures.quarantine_files);
    es_put_number(b, "quarantine_events", sample->figures.quarantine_events);
    put_codecs(b, sample);
    es_put_string(b, "head", head_name(s->head));
    es_put_signed(b, "clock_behind_us", s->clock_behind_us);
    es_put_bool(b, "poisoned", s->poisoned);
    es_put_string(b, "poison", s->poisoned ? s->poison : NULL);
    if (sample->figures.log_fault.code != 0)
        es_put_string(b, "log_fault", sample->figures.log_fault.text);
    es_put_bool(b, "replicated", sample->figures.replication != ES_STANDALONE);
    es_put_bool(b, "daemon", sample->figures.replication == ES_DAEMON_ANSWERS);
    if (sample->figures.replication != ES_STANDALONE)
        es_put_bool(b, "up_to_date", sample->figures.is_up_to_date);
    if (sample->figures.backup_count > 0)
        put_backups(b, &sample->figures);
    put_locations(b, sample->db);
    if (sample->has_subscriptions)
        put_subscriptions(b, sample);
    cmd_print_record(b);
}

/* ---- rows ---- */

#define TITLE_ROWS 24 /* at a terminal, the titles are repeated after this many */

/* Begins a row with the time of day. */
static void begin_row(struct cmd_out *out, const char *titles, uint64_t epoch_us) {
    static uint64_t rows;
    char time[CMD_TIME_ROOM];
    if (rows == 0 || (out->terminal && rows % TITLE_ROWS == 0)) {
        cmd_out_color(out, CMD_DIM);
        cmd_out_printf(out, "time     %s\n", titles);
        cmd_out_color(out, CMD_PLAIN);
    }
    rows++;
    cmd_put_time(time, epoch_us);
    cmd_out_printf(out, "%.8s", time + sizeof "2025-11-23");
}

static double mebibytes(uint64_t bytes) {
    return (double)bytes / (1 << 20);
}

static void put_rate(struct cmd_out *out, const struct stat_sample *s) {
    static uint64_t position, ms;
    if (ms == 0 || s->monotonic_ms <= ms || s->figures.stat.end_position < position)
        cmd_out_printf(out, " %9s", "-");
    else
        cmd_out_printf(out, " %9.1f",
                       (double)(s->figures.stat.end_position - position) * 1000 / (double)(s->monotonic_ms - ms));
    position = s->figures.stat.end_position;
    ms = s->monotonic_ms;
}

void cmd_stat_row(struct cmd_out *out, const struct stat_sample *s) {
    const struct stat_subscription none = {0}, *slowest = &none;
    size_t parked = 0;
    for (size_t i = 0; i < s->subscription_count; i++) {
        parked += s->subscriptions[i].parked;
        if (s->subscriptions[i].lag.events > slowest->lag.events)
            slowest = &s->subscriptions[i];
    }
    begin_row(out, "      events  events/s   log_MiB parked       lag   lag_s  subscription", s->epoch_us);
    cmd_out_printf(out, " %12" PRIu64, s->figures.stat.end_position);
    put_rate(out, s);
    cmd_out_printf(out, " %9.1f %6zu %9" PRIu64 " %7" PRIu64 "  ", mebibytes(s->figures.stat.log_used), parked,
                   slowest->lag.events, slowest->lag_us / 1000000);
    cmd_out_plain(out, slowest == &none ? fmt_text("-") : slowest->info.name);
    cmd_out_color(out, CMD_BAD);
    cmd_out_text(out, s->figures.stat.poisoned ? "  (poisoned)" : "");
    cmd_out_text(out, s->figures.log_fault.code != 0 ? "  (the log has a fault: run esdb-doctor)" : "");
    if (s->figures.replication == ES_DAEMON_SILENT)
        cmd_out_text(out, "  (esdb-raftd cannot be reached)");
    else if (!s->figures.is_up_to_date)
        cmd_out_text(out, "  (this node may be out of date)");
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
}

/* ---- memory ---- */

static double percent_used(const struct esdb_memory *m) {
    return m->limit ? 100 * (double)m->used / (double)m->limit : 0;
}

static void put_level(struct cmd_out *out, enum esdb_memory_level level) {
    static const enum cmd_color colors[] = {
        [ESDB_MEMORY_NORMAL] = CMD_GOOD, [ESDB_MEMORY_ELEVATED] = CMD_WARN, [ESDB_MEMORY_CRITICAL] = CMD_BAD};
    cmd_out_color(out, colors[level]);
    cmd_out_text(out, esdb_memory_level_name(level));
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
}

void cmd_stat_memory_page(struct cmd_out *out, const struct esdb_memory *m,
                          const struct esdb_memory_settings *settings) {
    put_label(out, "pressure");
    put_level(out, m->level);
    put_line(out, "source", CMD_PLAIN, "%s", m->source);
    if (m->limit > 0) {
        put_line(out, "used", CMD_PLAIN, "%s, %.1f%%", size_of(m->used).text, percent_used(m));
        put_line(out, "limit", CMD_PLAIN, "%s", size_of(m->limit).text);
    }
    put_line(out, "stalled", CMD_PLAIN, "some tasks %.2f%%, all tasks %.2f%% of the last 10 s", m->stall_some / 100.0,
             m->stall_full / 100.0);
    put_line(out, "thresholds", CMD_PLAIN, "elevated %u%%, critical %u%%, hysteresis %u, stall %u%%",
             settings->elevated, settings->critical, settings->hysteresis, settings->stall);
}

void cmd_stat_memory_json(const struct esdb_memory *m, const struct esdb_memory_settings *settings) {
    struct es_buffer *b = cmd_record();
    es_put_number(b, "epoch_us", es_clock_us());
    es_put_string(b, "level", esdb_memory_level_name(m->level));
    es_put_string(b, "source", m->source);
    es_put_number(b, "used", m->used);
    es_put_number(b, "limit", m->limit);
    es_put_fraction(b, "stall_some", m->stall_some / 100.0, 2);
    es_put_fraction(b, "stall_full", m->stall_full / 100.0, 2);
    es_put_number(b, "elevated", settings->elevated);
    es_put_number(b, "critical", settings->critical);
    cmd_print_record(b);
}

void cmd_stat_memory_row(struct cmd_out *out, const struct esdb_memory *m) {
    begin_row(out, " used_MiB limit_MiB  used%  some%  full%  pressure", es_clock_us());
    cmd_out_printf(out, " %9.1f %9.1f %6.1f %6.2f %6.2f  ", mebibytes(m->used), mebibytes(m->limit), percent_used(m),
                   m->stall_some / 100.0, m->stall_full / 100.0);
    put_level(out, m->level);
}
