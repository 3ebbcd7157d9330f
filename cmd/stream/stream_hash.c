/* stream_hash.c: esdb-stream hash. */
#include <inttypes.h>

#include "cmd/stream/stream_actions.h"
#include "format/checksum.h"

/* FNV-1a with 64 bits. */
static uint64_t fnv1a(struct esdb_text text) {
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < text.len; i++)
        hash = (hash ^ (unsigned char)text.at[i]) * UINT64_C(0x100000001b3);
    return hash;
}

int cmd_stream_hash(const struct cmd_stream_request *r, char **streams, int count) {
    struct cmd_out *out = cmd_stdout();
    bool json = r->json || !out->terminal;
    if (!json)
        cmd_out_printf(out, "%-16s  %-16s  %-16s  stream\n", "xxh64", "xxh3", "fnv1a");
    for (int i = 0; i < count; i++) {
        struct esdb_text name = cmd_text(streams[i]);
        uint64_t xxh64 = XXH64(name.at, name.len, 0), xxh3 = fmt_checksum(name.at, name.len), fnv = fnv1a(name);
        if (json) {
            cmd_out_text(out, "{\"stream_id\":");
            cmd_out_json(out, name);
            cmd_out_printf(out,
                           ",\"xxh64\":\"%016" PRIx64 "\",\"xxh3\":\"%016" PRIx64 "\",\"fnv1a\":\"%016" PRIx64 "\"}",
                           xxh64, xxh3, fnv);
        } else {
            cmd_out_printf(out, "%016" PRIx64 "  %016" PRIx64 "  %016" PRIx64 "  ", xxh64, xxh3, fnv);
            cmd_out_plain(out, name);
        }
        cmd_out_text(out, "\n");
    }
    return 0;
}
