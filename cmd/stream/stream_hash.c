/* stream_hash.c: esdb-stream hash. */
#include <inttypes.h>

#include "cmd/stream/stream_actions.h"

int cmd_stream_hash(const struct cmd_stream_request *r, char **streams, int count) {
    struct cmd_out *out = cmd_stdout();
    bool json = r->json || !out->terminal;
    if (!json)
        cmd_out_printf(out, "%-16s  %-16s  %-16s  stream\n", "xxh64", "xxh3", "fnv1a");
    for (int i = 0; i < count; i++) {
        struct esdb_text name = fmt_text(streams[i]);
        struct esdb_hashes h;
        esdb_stream_hashes(name, &h);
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
