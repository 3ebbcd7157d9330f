/* stat_summary.c: prints samples as a page, as JSON and as rows. See stat_sample.h. */
#include <inttypes.h>

#include "cmd/stat/stat_sample.h"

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

/* For each codec in use: ", lz4 3.1x", or an element of the array "codecs". */
static void put_codecs(struct cmd_out *out, esdb *db, bool json) {
    const char *separator = json ? "" : ", ";
    for (enum esdb_codec_kind kind = ESDB_ZSTD; esdb_codec_name(kind); kind++) {
        struct esdb_compression c;
        if (esdb_codec_usage(db, kind, &c, NULL) != 0 || c.segments == 0)
            continue;
        double ratio = (double)c.bytes_before / (double)c.bytes;
        if (json)
            cmd_out_printf(out,
                           "%s{\"codec\":\"%s\",\"segments\":%" PRIu64 ",\"content\":%" PRIu64 ",\"used\":%" PRIu64
                           ",\"ratio\":%.2f}",
                           separator, esdb_codec_name(kind), c.segments, c.bytes_before, c.bytes, ratio);
        else
            cmd_out_printf(out, "%s%s %.1fx", separator, esdb_codec_name(kind), ratio);
        separator = json ? "," : ", ";
    }
}

/* ---- text ---- */

static void put_label(struct cmd_out *out, const char *label) {
    cmd_out_color(out, CMD_DIM);
    cmd_out_printf(out, "%-14s ", label);
    cmd_out_color(out, CMD_PLAIN);
}

/* "1.2 MiB (1258291 bytes)" */
static void put_size(struct cmd_out *out, uint64_t bytes) {
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB"};
    double n = (double)bytes;
    int i = 0;
    for (; n >= 1024 && i < 4; i++)
        n /= 1024;
    if (i == 0)
        cmd_out_printf(out, "%" PRIu64 " bytes", bytes);
    else
        cmd_out_printf(out, "%.1f %s (%" PRIu64 " bytes)", n, units[i], bytes);
}

static void put_time(struct cmd_out *out, uint64_t epoch_us) {
    char text[CMD_TIME_ROOM];
    cmd_out_add(out, text, cmd_put_time(text, epoch_us));
}

static void put_quarantined(struct cmd_out *out, const struct stat_sample *sample) {
    if (sample->quarantine_files == 0)
        return;
    put_label(out, "quarantine");
    cmd_out_color(out, CMD_WARN);
    cmd_out_printf(out, "%" PRIu64 " file%s with %" PRIu64 " whole event%s: esdb-verify lists them\n",
                   sample->quarantine_files, sample->quarantine_files == 1 ? "" : "s", sample->quarantine_events,
                   sample->quarantine_events == 1 ? "" : "s");
    cmd_out_color(out, CMD_PLAIN);
}

static void put_replication(struct cmd_out *out, const struct stat_sample *sample) {
    bool is_silent = sample->replication == STAT_DAEMON_SILENT;
    if (sample->replication == STAT_STANDALONE)
        return;
    put_label(out, "replicated");
    cmd_out_color(out, is_silent ? CMD_WARN : CMD_PLAIN);
    cmd_out_text(out, is_silent ? "yes, but esdb-raftd cannot be reached: reads may be out of date\n"
                                : "yes; see esdb-cluster status\n");
    cmd_out_color(out, CMD_PLAIN);
}

static void put_warnings(struct cmd_out *out, const struct esdb_stat *s) {
    if (s->settings.durability == ESDB_NOT_DURABLE) {
        put_label(out, "warning");
        cmd_out_color(out, CMD_WARN);
        cmd_out_text(out, "durability is none: a system crash can lose events\n");
        cmd_out_color(out, CMD_PLAIN);
    }
    if (s->clock_behind_us > 0) {
        put_label(out, "warning");
        cmd_out_color(out, CMD_WARN);
        cmd_out_printf(out, "this machine's clock is %.1f s behind the newest event\n",
                       (double)s->clock_behind_us / 1e6);
        cmd_out_color(out, CMD_PLAIN);
    }
    if (s->poisoned) {
        put_label(out, "poisoned");
        cmd_out_color(out, CMD_BAD);
        cmd_out_plain(out, fmt_text(s->poison[0] ? s->poison : "an I/O error"));
        cmd_out_text(out, "\n");
        cmd_out_color(out, CMD_PLAIN);
        put_label(out, "");
        cmd_out_text(out, "appends are refused until esdb-verify --repair\n");
    }
}

void cmd_stat_page(struct cmd_out *out, const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->stat;
    char id[37];
    es_uuid_print(s->store_id, id);
    put_label(out, "store");
    cmd_out_plain(out, fmt_text(cmd_store_label(sample->db)));
    cmd_out_text(out, "\n");
    put_label(out, "id");
    cmd_out_printf(out, "%s\n", id);
    put_label(out, "incarnation");
    cmd_out_printf(out, "%016" PRIx64 "\n", s->incarnation);
    put_label(out, "created");
    put_time(out, s->created_us);
    cmd_out_text(out, "\n");
    put_label(out, "settings");
    cmd_out_printf(out, "durability %s, shared %s\n", s->settings.durability == ESDB_DURABLE ? "fsync" : "none",
                   s->settings.shared_group ? "group" : "no");
    put_label(out, "segment size");
    put_size(out, s->settings.segment_size);
    cmd_out_text(out, "\n");
    put_label(out, "events");
    cmd_out_printf(out, "%" PRIu64 "\n", s->end_position);
    if (s->end_position > 0) {
        put_label(out, "first event");
        put_time(out, s->first_epoch_us);
        cmd_out_text(out, "\n");
        put_label(out, "last event");
        put_time(out, s->last_epoch_us);
        cmd_out_text(out, "\n");
    }
    put_label(out, "frames");
    cmd_out_printf(out, "appended %" PRIu64 ", synced %" PRIu64 ", committed %" PRIu64 "\n", s->appended, s->synced,
                   s->committed);
    put_label(out, "log");
    put_size(out, s->log_size);
    cmd_out_printf(out, " in %" PRIu64 " segment%s\n", s->segments, s->segments == 1 ? "" : "s");
    put_label(out, "used");
    put_size(out, s->log_used);
    cmd_out_text(out, "\n");
    if (s->compressed > 0) {
        put_label(out, "compressed");
        cmd_out_printf(out, "%" PRIu64 " segment%s, ", s->compressed, s->compressed == 1 ? "" : "s");
        put_size(out, s->compressed_content);
        cmd_out_text(out, " in ");
        put_size(out, s->compressed_used);
        put_codecs(out, sample->db, false);
        cmd_out_text(out, "\n");
    }
    put_label(out, "indexes");
    put_size(out, s->index_size);
    cmd_out_text(out, "\n");
    put_label(out, "tables");
    put_size(out, s->table_size);
    cmd_out_printf(out, " in %" PRIu64 " file%s\n", s->tables, s->tables == 1 ? "" : "s");
    put_label(out, "head");
    cmd_out_printf(out, "%s\n", head_name(s->head));
    put_replication(out, sample);
    put_quarantined(out, sample);
    put_warnings(out, s);
}

/* ---- JSON ---- */

static void put_subscriptions(struct cmd_out *out, const struct stat_sample *sample) {
    cmd_out_printf(out, ",\"epoch_us\":%" PRIu64 ",\"subscriptions\":[", sample->epoch_us);
    for (size_t i = 0; i < sample->subscription_count; i++) {
        const struct stat_subscription *sub = &sample->subscriptions[i];
        cmd_out_text(out, i ? ",{\"name\":" : "{\"name\":");
        cmd_out_json(out, sub->info.name);
        cmd_out_printf(out, ",\"lag\":%" PRIu64 ",\"lag_seconds\":%" PRIu64 ",\"parked\":%zu,\"held\":%s}",
                       sub->lag.events, sub->lag_us / 1000000, sub->parked, sub->info.held ? "true" : "false");
    }
    cmd_out_text(out, "]");
}

void cmd_stat_json(struct cmd_out *out, const struct stat_sample *sample) {
    const struct esdb_stat *s = &sample->stat;
    const struct {
        const char *key;
        uint64_t value;
    } numbers[] = {{"created_us", s->created_us},
                   {"segment_size", s->settings.segment_size},
                   {"end_position", s->end_position},
                   {"first_epoch_us", s->first_epoch_us},
                   {"last_epoch_us", s->last_epoch_us},
                   {"appended", s->appended},
                   {"synced", s->synced},
                   {"committed", s->committed},
                   {"segments", s->segments},
                   {"tables", s->tables},
                   {"log_size", s->log_size},
                   {"log_used", s->log_used},
                   {"compressed", s->compressed},
                   {"compressed_used", s->compressed_used},
                   {"compressed_content", s->compressed_content},
                   {"index_size", s->index_size},
                   {"table_size", s->table_size},
                   {"quarantine_files", sample->quarantine_files},
                   {"quarantine_events", sample->quarantine_events}};
    char id[37];
    es_uuid_print(s->store_id, id);
    cmd_out_text(out, "{\"path\":");
    cmd_out_json(out, fmt_text(cmd_store_label(sample->db)));
    /* The incarnation is a string, since most JSON readers cannot represent 64-bit numbers. */
    cmd_out_printf(out, ",\"store_id\":\"%s\",\"incarnation\":\"%016" PRIx64 "\",\"durability\":\"%s\",\"shared\":%s",
                   id, s->incarnation, s->settings.durability == ESDB_DURABLE ? "fsync" : "none",
                   s->settings.shared_group ? "\"group\"" : "null");
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        cmd_out_printf(out, ",\"%s\":%" PRIu64, numbers[i].key, numbers[i].value);
    cmd_out_text(out, ",\"codecs\":[");
    if (s->compressed > 0)
        put_codecs(out, sample->db, true);
    cmd_out_text(out, "]");
    cmd_out_printf(out,
                   ",\"head\":\"%s\",\"clock_behind_us\":%" PRId64 ",\"poisoned\":%s,\"poison\":", head_name(s->head),
                   s->clock_behind_us, s->poisoned ? "true" : "false");
    if (s->poisoned)
        cmd_out_json(out, fmt_text(s->poison));
    else
        cmd_out_text(out, "null");
    cmd_out_printf(out, ",\"replicated\":%s,\"daemon\":%s", sample->replication != STAT_STANDALONE ? "true" : "false",
                   sample->replication == STAT_DAEMON_ANSWERS ? "true" : "false");
    if (sample->has_subscriptions)
        put_subscriptions(out, sample);
    cmd_out_text(out, "}\n");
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
    if (ms == 0 || s->monotonic_ms <= ms || s->stat.end_position < position)
        cmd_out_printf(out, " %9s", "-");
    else
        cmd_out_printf(out, " %9.1f",
                       (double)(s->stat.end_position - position) * 1000 / (double)(s->monotonic_ms - ms));
    position = s->stat.end_position;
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
    cmd_out_printf(out, " %12" PRIu64, s->stat.end_position);
    put_rate(out, s);
    cmd_out_printf(out, " %9.1f %6zu %9" PRIu64 " %7" PRIu64 "  ", mebibytes(s->stat.log_used), parked,
                   slowest->lag.events, slowest->lag_us / 1000000);
    cmd_out_plain(out, slowest == &none ? fmt_text("-") : slowest->info.name);
    cmd_out_color(out, CMD_BAD);
    cmd_out_text(out, s->stat.poisoned ? "  (poisoned)" : "");
    cmd_out_text(out, s->replication == STAT_DAEMON_SILENT ? "  (esdb-raftd cannot be reached)" : "");
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
}

/* ---- memory ---- */

static double percent_used(const struct esdb_memory *m) {
    return m->limit ? 100 * (double)m->used / (double)m->limit : 0;
}

static void put_level(struct cmd_out *out, enum esdb_memory_level level) {
    cmd_out_color(out, level == ESDB_MEMORY_CRITICAL ? CMD_BAD : level == ESDB_MEMORY_ELEVATED ? CMD_WARN : CMD_GOOD);
    cmd_out_text(out, esdb_memory_level_name(level));
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
}

void cmd_stat_memory_page(struct cmd_out *out, const struct esdb_memory *m,
                          const struct esdb_memory_settings *settings) {
    put_label(out, "pressure");
    put_level(out, m->level);
    put_label(out, "source");
    cmd_out_printf(out, "%s\n", m->source);
    if (m->limit > 0) {
        put_label(out, "used");
        put_size(out, m->used);
        cmd_out_printf(out, ", %.1f%%\n", percent_used(m));
        put_label(out, "limit");
        put_size(out, m->limit);
        cmd_out_text(out, "\n");
    }
    put_label(out, "stalled");
    cmd_out_printf(out, "some tasks %.2f%%, all tasks %.2f%% of the last 10 s\n", m->stall_some / 100.0,
                   m->stall_full / 100.0);
    put_label(out, "thresholds");
    cmd_out_printf(out, "elevated %u%%, critical %u%%, hysteresis %u, stall %u%%\n", settings->elevated,
                   settings->critical, settings->hysteresis, settings->stall);
}

void cmd_stat_memory_json(struct cmd_out *out, const struct esdb_memory *m,
                          const struct esdb_memory_settings *settings) {
    cmd_out_printf(
        out, "{\"epoch_us\":%" PRIu64 ",\"level\":\"%s\",\"source\":\"%s\",\"used\":%" PRIu64 ",\"limit\":%" PRIu64,
        es_clock_us(), esdb_memory_level_name(m->level), m->source, m->used, m->limit);
    cmd_out_printf(out, ",\"stall_some\":%.2f,\"stall_full\":%.2f,\"elevated\":%u,\"critical\":%u}\n",
                   m->stall_some / 100.0, m->stall_full / 100.0, settings->elevated, settings->critical);
}

void cmd_stat_memory_row(struct cmd_out *out, const struct esdb_memory *m) {
    begin_row(out, " used_MiB limit_MiB  used%  some%  full%  pressure", es_clock_us());
    cmd_out_printf(out, " %9.1f %9.1f %6.1f %6.2f %6.2f  ", mebibytes(m->used), mebibytes(m->limit), percent_used(m),
                   m->stall_some / 100.0, m->stall_full / 100.0);
    put_level(out, m->level);
}
