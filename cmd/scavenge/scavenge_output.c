/* scavenge_output.c: prints the results of esdb-scavenge. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/scavenge/scavenge.h"

static void put_cut(struct cmd_out *out, const struct esdb_cut *c) {
    cmd_out_text(out, "{\"stream_id\":");
    cmd_out_json(out, c->stream_id);
    if (c->before > c->from)
        cmd_out_printf(out, ",\"from\":%llu,\"to\":%llu", (unsigned long long)c->from,
                       (unsigned long long)c->before - 1);
    cmd_out_printf(out, ",\"count\":%llu,\"bytes\":%llu", (unsigned long long)(c->before - c->from),
                   (unsigned long long)c->bytes);
    if (c->held != ESDB_HELD_NOT) {
        cmd_out_printf(out, ",\"held\":%llu,\"held_by\":\"%s\"", (unsigned long long)(c->wanted - c->before),
                       c->held == ESDB_HELD_BY_SNAPSHOT ? "snapshot" : "subscription");
        if (c->held == ESDB_HELD_BY_SUBSCRIPTION) {
            cmd_out_text(out, ",\"subscription\":");
            cmd_out_json(out, c->holder);
        }
    }
}

static void put_row(struct cmd_out *out, const struct esdb_cut *c) {
    cmd_out_printf(out, "%10llu  %12llu  ", (unsigned long long)(c->before - c->from), (unsigned long long)c->bytes);
    cmd_out_plain(out, c->stream_id);
    if (c->before > c->from)
        cmd_out_printf(out, "  versions %llu to %llu", (unsigned long long)c->from, (unsigned long long)c->before - 1);
    if (c->held != ESDB_HELD_NOT)
        cmd_out_printf(out, "  (%llu kept: %s)", (unsigned long long)(c->wanted - c->before),
                       c->held == ESDB_HELD_BY_SNAPSHOT ? "no snapshot covers them" : "a subscription needs them");
}

/* Prints the archives of a stream, from number *next on, and ends the line. */
static void put_archives(struct cmd_out *out, const struct cmd_written *w, size_t *next, struct esdb_text stream,
                         bool json) {
    size_t first = *next;
    char name[256];
    uint64_t from, to;
    for (; *next < w->count && esdb_archive_key_parse(fmt_text(w->keys[*next]), name, &from, &to, NULL) == 0 &&
           strlen(name) == stream.len && memcmp(name, stream.at, stream.len) == 0;
         ++*next) {
        if (*next == first) {
            cmd_out_text(out, json ? ",\"archive\":" : "  archived in ");
            (json ? cmd_out_json : cmd_out_plain)(out, fmt_text(w->where));
        }
        cmd_out_text(out, *next > first ? "," : json ? ",\"keys\":[" : " as ");
        (json ? cmd_out_json : cmd_out_plain)(out, fmt_text(w->keys[*next]));
    }
    cmd_out_text(out, !json ? "\n" : *next > first ? "]}\n" : "}\n");
}

int cmd_show_cuts(const struct cmd_scavenge_request *q, const esdb_plan *p, const struct cmd_written *written) {
    size_t count, held = 0, first = 0, key = 0;
    const struct esdb_cut *c = esdb_plan_cuts(p, &count);
    uint64_t snapshot = 0, passed = 0, events = 0, bytes = 0;
    for (size_t i = 0; i < count; i++) {
        events += c[i].before - c[i].from;
        bytes += c[i].bytes;
        if (!q->quiet && !q->plan && (c[i].before > c[i].from || c[i].held != ESDB_HELD_NOT)) {
            (q->json ? put_cut : put_row)(cmd_stdout(), &c[i]);
            put_archives(cmd_stdout(), written, &key, c[i].stream_id, q->json);
        }
        snapshot += c[i].held == ESDB_HELD_BY_SNAPSHOT;
        if (c[i].held == ESDB_HELD_NOT && c[i].before < c[i].wanted && passed++ == 0)
            cmd_message("%.*s: was deleted or undeleted since the plan was made; nothing of it was removed",
                        (int)c[i].stream_id.len, c[i].stream_id.at);
        if (c[i].held == ESDB_HELD_BY_SUBSCRIPTION && held++ == 0)
            first = i;
    }
    if (q->dry_run && !q->quiet && !q->json)
        cmd_out_printf(cmd_stdout(), "%10llu  %12llu  in total\n", (unsigned long long)events,
                       (unsigned long long)bytes);
    if (snapshot > 0)
        cmd_message("%llu stream%s keep%s events that no snapshot covers (--no-require-snapshot)",
                    (unsigned long long)snapshot, snapshot == 1 ? "" : "s", snapshot == 1 ? "s" : "");
    if (held > 0)
        cmd_message("%.*s: keeps events that the subscription %.*s has not processed yet%s (--ignore-subscriptions)",
                    (int)c[first].stream_id.len, c[first].stream_id.at, (int)c[first].holder.len, c[first].holder.at,
                    held > 1 ? ", and others" : "");
    return held + snapshot + passed > 0 ? 9 : 0;
}

void cmd_show_compaction(const struct cmd_scavenge_request *q, const struct esdb_compaction *c) {
    struct cmd_out *out = cmd_stdout();
    unsigned long long freed = c->bytes_before > c->bytes ? c->bytes_before - c->bytes : 0;
    if (q->quiet)
        return;
    if (q->json)
        cmd_out_printf(out,
                       "{\"segments\":%llu,\"events\":%llu,\"bytes\":%llu,\"left\":%llu,\"compressed\":%llu,"
                       "\"decompressed\":%llu}\n",
                       (unsigned long long)c->segments, (unsigned long long)c->events, freed,
                       (unsigned long long)c->left, (unsigned long long)c->compressed,
                       (unsigned long long)c->decompressed);
    else
        cmd_out_printf(out, "%llu events removed from %llu segments, %llu bytes reclaimed\n",
                       (unsigned long long)c->events, (unsigned long long)c->segments, freed);
    if (!q->json && q->compress)
        cmd_out_printf(out, "%llu segments compressed\n", (unsigned long long)c->compressed);
    if (!q->json && q->decompress)
        cmd_out_printf(out, "%llu segments decompressed\n", (unsigned long long)c->decompressed);
}

static void put_estimate(struct cmd_out *out, const struct esdb_codec *codec, const struct esdb_compression *c,
                         bool json) {
    unsigned long long segments = c->segments, before = c->bytes_before, after = c->bytes;
    long long saved = (long long)(before - after);
    char name[32];
    snprintf(name, sizeof name, codec->level ? "%s:%u" : "%s", esdb_codec_name(codec->kind), codec->level);
    if (json)
        cmd_out_printf(
            out, "{\"codec\":\"%s\",\"segments\":%llu,\"bytes_before\":%llu,\"bytes_after\":%llu,\"saved\":%lld}\n",
            name, segments, before, after, saved);
    else if (segments == 0)
        cmd_out_printf(out, "%s: no segment to compress\n", name);
    else
        cmd_out_printf(out, "%s: would %s about %lld of %llu bytes (%.0f %%) in %llu segment%s\n", name,
                       saved < 0 ? "add" : "save", llabs(saved), before, 100.0 * (double)llabs(saved) / (double)before,
                       segments, segments == 1 ? "" : "s");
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
