/* scavenge_output.c: prints the results of esdb-scavenge. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/scavenge/scavenge.h"
#include "libcore/retention/holders.h"
#include "libcore/retention/plan_archives.h"
#include "serve/wire/run_protocol.h"

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

/* Archives of one stream: the keys first .. end - 1 of those that were written. */
struct keys {
    const struct cmd_written *written;
    size_t first, end;
    char *where; /* owned; NULL: the stream is not archived */
};

static bool is_key_of(const char *key, struct esdb_text stream) {
    char name[256];
    uint64_t from, to;
    return esdb_archive_key_parse(fmt_text(key), name, &from, &to, NULL) == 0 && fmt_text_is(stream, name);
}

/* Those of the next stream come next, unless it has another location. */
static void find_keys(struct keys *k, struct esdb_text stream) {
    const size_t count = k->written->count;
    for (size_t tried = 0; tried < count; tried++) {
        k->end %= count;
        if (is_key_of(k->written->keys[k->end], stream))
            break;
        k->end++;
    }
    k->first = k->end;
    while (k->end < count && is_key_of(k->written->keys[k->end], stream))
        k->end++;
}

/* A client knows the store by its address. */
static char *name_of_location(const esdb *db, const char *where) {
    const char *label = cmd_store_label(db);
    size_t room = strlen(where) + strlen(label) + 1;
    char *name = memcpy(cmd_alloc(room), where, strlen(where));
    sv_replace_path(name, room, esdb_path(db), label);
    return name;
}

static const struct {
    const char *word, *key_of_holder, *reason;
} holds[] = {
    [ESDB_HELD_BY_SNAPSHOT] = {"snapshot", "kind", "a saved state needs them"},
    [ESDB_HELD_BY_SUBSCRIPTION] = {"subscription", "subscription", "a subscription needs them"},
    [ESDB_HELD_BY_PROJECTION] = {"projection", "projection", "a projection needs them"},
};

static void put_hold(struct es_buffer *b, const struct esdb_cut *c) {
    es_put_number(b, "held", c->wanted - c->before);
    es_put_string(b, "held_by", holds[c->held].word);
    if (c->holder.len > 0)
        es_put_text(b, holds[c->held].key_of_holder, c->holder);
}

static void print_cut_record(const struct esdb_cut *c, const struct keys *k) {
    struct es_buffer *b = cmd_record();
    es_put_text(b, "stream_id", c->stream_id);
    if (c->before > c->from) {
        es_put_number(b, "from", c->from);
        es_put_number(b, "to", c->before - 1);
    }
    es_put_number(b, "count", c->before - c->from);
    es_put_number(b, "bytes", c->bytes);
    if (c->held != ESDB_HELD_NOT)
        put_hold(b, c);
    if (k->where)
        es_put_string(b, "archive", k->where);
    if (k->end > k->first) {
        es_put_array(b, "keys");
        for (size_t i = k->first; i < k->end; i++)
            es_put_string(b, NULL, k->written->keys[i]);
        es_put_array_end(b);
    }
    cmd_print_record(b);
}

static bool is_uncovered(const struct esdb_cut *c) {
    return c->held == ESDB_HELD_BY_SNAPSHOT && c->holder.len == 0;
}

static void print_cut_row(const struct esdb_cut *c, const struct keys *k) {
    struct cmd_out *out = cmd_stdout();
    cmd_out_printf(out, "%10" PRIu64 "  %12" PRIu64 "  ", c->before - c->from, c->bytes);
    cmd_out_plain(out, c->stream_id);
    if (c->before > c->from)
        cmd_out_printf(out, "  versions %" PRIu64 " to %" PRIu64, c->from, c->before - 1);
    if (c->held != ESDB_HELD_NOT)
        cmd_out_printf(out, "  (%" PRIu64 " kept: %s)", c->wanted - c->before,
                       is_uncovered(c) ? "no snapshot covers them" : holds[c->held].reason);
    if (k->where) {
        cmd_out_text(out, k->end > k->first ? "  archived in " : "  to be archived in ");
        cmd_out_plain(out, fmt_text(k->where));
    }
    for (size_t i = k->first; i < k->end; i++) {
        cmd_out_text(out, i == k->first ? " as " : ",");
        cmd_out_plain(out, fmt_text(k->written->keys[i]));
    }
    cmd_out_text(out, "\n");
}

static void print_cut(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p, const struct esdb_cut *c,
                      struct keys *k) {
    const char *where = c->before > c->from ? es_plan_location_of(p, c->stream_id) : NULL;
    k->first = k->end;
    if (where)
        find_keys(k, c->stream_id);
    k->where = where && (q->dry_run || k->end > k->first) ? name_of_location(db, where) : NULL;
    if (q->json)
        print_cut_record(c, k);
    else
        print_cut_row(c, k);
    free(k->where);
}

static void tell_of_states(esdb *db, const esdb_plan *p) {
    struct es_holders holders = {.db = db};
    struct esdb_error err = {0};
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    uint64_t uncovered = 0;
    for (size_t i = 0; i < count; i++)
        uncovered += is_uncovered(&cuts[i]);
    if (uncovered > 0)
        cmd_message("%" PRIu64 " stream%s keep%s events that no snapshot covers (--no-require-snapshot)", uncovered,
                    plural(uncovered), uncovered == 1 ? "s" : "");
    cmd_report(es_holders_add_plan(&holders, p, &err), &err);
    es_holders_tell(&holders, "events");
    es_holders_release(&holders);
}

int cmd_show_cuts(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p,
                  const struct cmd_written *written) {
    size_t count, held = 0, first = 0;
    struct keys keys = {.written = written};
    const struct esdb_cut *c = esdb_plan_cuts(p, &count);
    uint64_t snapshot = 0, passed = 0, events = 0, bytes = 0;
    for (size_t i = 0; i < count; i++) {
        events += c[i].before - c[i].from;
        bytes += c[i].bytes;
        if (!q->quiet && !q->plan && (c[i].before > c[i].from || c[i].held != ESDB_HELD_NOT))
            print_cut(db, q, p, &c[i], &keys);
        snapshot += c[i].held == ESDB_HELD_BY_SNAPSHOT || c[i].held == ESDB_HELD_BY_PROJECTION;
        if (c[i].held == ESDB_HELD_NOT && c[i].before < c[i].wanted && passed++ == 0)
            cmd_message("%.*s: was deleted or undeleted since the plan was made; nothing of it was removed",
                        (int)c[i].stream_id.len, c[i].stream_id.at);
        if (c[i].held == ESDB_HELD_BY_SUBSCRIPTION && held++ == 0)
            first = i;
    }
    if (q->dry_run && !q->quiet && !q->json)
        cmd_out_printf(cmd_stdout(), "%10" PRIu64 "  %12" PRIu64 "  in total\n", events, bytes);
    tell_of_states(db, p);
    if (held > 0)
        cmd_message("%.*s: keeps events that the subscription %.*s has not processed yet%s (--ignore-subscriptions)",
                    (int)c[first].stream_id.len, c[first].stream_id.at, (int)c[first].holder.len, c[first].holder.at,
                    held > 1 ? ", and others" : "");
    return held + snapshot + passed > 0 && !q->allows_kept ? ES_EXIT_INCOMPLETE : 0;
}

void cmd_show_erased(const struct cmd_scavenge_request *q, struct esdb_text id, uint64_t count) {
    if (q->quiet || q->json)
        return;
    cmd_out_plain(cmd_stdout(), id);
    cmd_out_printf(cmd_stdout(), ": %" PRIu64 " event%s erased\n", count, plural(count));
}

void cmd_show_selected(const struct cmd_scavenge_request *q, const struct esdb_event *e) {
    if (q->quiet)
        return;
    if (q->json) {
        struct es_buffer *b = cmd_record();
        es_put_number(b, "position", e->position);
        es_put_text(b, "stream_id", e->stream_id);
        es_put_number(b, "version", e->version);
        es_put_text(b, "event_type", e->event_type);
        es_put_text(b, "event_id", e->event_id);
        cmd_print_record(b);
        return;
    }
    cmd_out_plain(cmd_stdout(), e->stream_id);
    cmd_out_printf(cmd_stdout(), ": version %" PRIu64 " (", e->version);
    cmd_out_plain(cmd_stdout(), e->event_type);
    cmd_out_text(cmd_stdout(), q->dry_run ? ") would be erased\n" : ") erased\n");
}

uint64_t cmd_count_hidden(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p) {
    return q->quiet || q->json || q->plan || q->dry_run ? 0 : es_plan_count_hidden(db, p, !q->no_compact);
}

bool cmd_show_hidden(const struct cmd_scavenge_request *q, uint64_t hidden) {
    const char *when = q->no_compact ? "a later scavenge reclaims the space"
                                     : "a scavenge reclaims the space once the active segment is full, at the latest";
    if (hidden > 0)
        cmd_out_printf(cmd_stdout(), "%" PRIu64 " event%s hidden; %s\n", hidden, plural(hidden), when);
    return hidden > 0;
}

void cmd_show_compaction(const struct cmd_scavenge_request *q, const struct esdb_compaction *c, bool has_hidden) {
    struct cmd_out *out = cmd_stdout();
    uint64_t freed = c->bytes_before > c->bytes ? c->bytes_before - c->bytes : 0;
    if (q->quiet)
        return;
    if (q->json) {
        struct es_buffer *b = cmd_record();
        es_put_number(b, "segments", c->segments);
        es_put_number(b, "events", c->events);
        es_put_number(b, "bytes", freed);
        es_put_number(b, "left", c->left);
        es_put_number(b, "compressed", c->compressed);
        es_put_number(b, "decompressed", c->decompressed);
        cmd_print_record(b);
        return;
    }
    if (q->erases) /* c->events includes those hidden earlier, and would be taken for the number erased */
        cmd_out_printf(out, "%" PRIu64 " segment%s rewritten, %" PRIu64 " bytes reclaimed\n", c->segments,
                       plural(c->segments), freed);
    else if (c->segments > 0 || !has_hidden)
        cmd_out_printf(out, "%" PRIu64 " event%s removed from %" PRIu64 " segment%s, %" PRIu64 " bytes reclaimed\n",
                       c->events, plural(c->events), c->segments, plural(c->segments), freed);
    if (q->compress)
        cmd_out_printf(out, "%" PRIu64 " segment%s compressed\n", c->compressed, plural(c->compressed));
    if (q->compress && c->compressed == 0)
        cmd_out_text(out, "The active segment can only be compressed once it is full and sealed.\n");
    if (q->decompress)
        cmd_out_printf(out, "%" PRIu64 " segment%s decompressed\n", c->decompressed, plural(c->decompressed));
}

static void put_estimate(struct cmd_out *out, const struct esdb_codec *codec, const struct esdb_compression *c,
                         bool json) {
    unsigned long long segments = c->segments, before = c->bytes_before, after = c->bytes;
    long long saved = (long long)(before - after);
    char name[32];
    snprintf(name, sizeof name, codec->level ? "%s:%u" : "%s", esdb_codec_name(codec->kind), codec->level);
    if (json) {
        struct es_buffer *b = cmd_record();
        es_put_string(b, "codec", name);
        es_put_number(b, "segments", segments);
        es_put_number(b, "bytes_before", before);
        es_put_number(b, "bytes_after", after);
        es_put_signed(b, "saved", saved);
        cmd_print_record(b);
    } else if (segments == 0) {
        cmd_out_printf(out, "%s: no segment to compress\n", name);
    } else {
        cmd_out_printf(out, "%s: would %s about %lld of %llu bytes (%.0f %%) in %llu segment%s\n", name,
                       saved < 0 ? "add" : "save", llabs(saved), before, 100.0 * (double)llabs(saved) / (double)before,
                       segments, plural(segments));
    }
}

int cmd_show_estimates(esdb *db, const struct cmd_scavenge_request *q) {
    for (enum esdb_codec_kind kind = ESDB_ZSTD; kind <= ESDB_LZ4 && !q->quiet; kind++) {
        struct esdb_codec codec = {kind, kind == q->codec.kind ? q->codec.level : 0};
        struct esdb_compression c;
        struct esdb_error err = {0};
        int rc = esdb_compress_estimate(db, &codec, &c, &err);
        if (rc < 0)
            return cmd_report(rc, &err);
        put_estimate(cmd_stdout(), &codec, &c, q->json);
    }
    return 0;
}
