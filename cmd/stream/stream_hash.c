/* stream_hash.c: esdb-stream partition and hash. */
#include <inttypes.h>

#include "cmd/stream/stream_actions.h"
#include "format/checksum.h"

int cmd_stream_partition(const struct cmd_stream_request *r, char **streams, int count, const char *partitions) {
    struct cmd_out *out = cmd_stdout();
    uint64_t n;
    if (!cmd_parse_number(partitions, &n) || n < 1 || n > UINT32_MAX)
        cmd_usage_error("partition: '%s' is out of range: 1 .. %u", partitions, UINT32_MAX);
    for (int i = 0; i < count; i++) {
        struct esdb_text name = fmt_text(streams[i]);
        uint32_t partition = esdb_partition(name, (uint32_t)n);
        if (r->json) {
            struct es_buffer *b = cmd_record();
            es_put_text(b, "stream_id", name);
            es_put_number(b, "partition", partition);
            cmd_print_record(b);
        } else if (out->terminal && count > 1) {
            cmd_out_printf(out, "%*" PRIu32 "  ", (int)strlen(partitions), partition);
            cmd_out_plain(out, name);
            cmd_out_text(out, "\n");
        } else {
            cmd_out_printf(out, "%" PRIu32 "\n", partition);
        }
    }
    return 0;
}

int cmd_stream_hash(const struct cmd_stream_request *r, char **streams, int count) {
    struct cmd_out *out = cmd_stdout();
    bool json = r->json || !out->terminal;
    if (!json)
        cmd_out_printf(out, "%-16s  %-16s  %-16s  stream\n", "xxh64", "xxh3", "fnv1a");
    for (int i = 0; i < count; i++) {
        struct esdb_text name = fmt_text(streams[i]);
        struct esdb_hashes h;
        esdb_stream_hashes(name, &h);
        if (r->seed != 0) { /* FNV-1a has none */
            h.xxh64 = XXH64(name.at, name.len, r->seed);
            h.xxh3 = XXH3_64bits_withSeed(name.at, name.len, r->seed);
        }
        if (json) {
            struct es_buffer *b = cmd_record();
            es_put_text(b, "stream_id", name);
            es_put_formatted(b, "xxh64", "%016" PRIx64, h.xxh64);
            es_put_formatted(b, "xxh3", "%016" PRIx64, h.xxh3);
            es_put_formatted(b, "fnv1a", "%016" PRIx64, h.fnv1a);
            cmd_print_record(b);
        } else {
            cmd_out_printf(out, "%016" PRIx64 "  %016" PRIx64 "  %016" PRIx64 "  ", h.xxh64, h.xxh3, h.fnv1a);
            cmd_out_plain(out, name);
            cmd_out_text(out, "\n");
        }
    }
    return 0;
}
