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
            cmd_out_text(out, "{\"stream_id\":");
            cmd_out_json(out, name);
            cmd_out_printf(out,
                           ",\"xxh64\":\"%016" PRIx64 "\",\"xxh3\":\"%016" PRIx64 "\",\"fnv1a\":\"%016" PRIx64 "\"}",
                           h.xxh64, h.xxh3, h.fnv1a);
        } else {
            cmd_out_printf(out, "%016" PRIx64 "  %016" PRIx64 "  %016" PRIx64 "  ", h.xxh64, h.xxh3, h.fnv1a);
            cmd_out_plain(out, name);
        }
        cmd_out_text(out, "\n");
    }
    return 0;
}
