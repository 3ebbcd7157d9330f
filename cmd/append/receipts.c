/* receipts.c: see receipts.h. */
#include "cmd/append/receipts.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "cmd/output/events.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

static uint64_t number_in(struct esdb_text receipt, const char *key) {
    uint64_t n = 0;

    (void)es_json_number(receipt, key, &n);
    return n;
}

static void print_stream_name(struct cmd_out *out, struct esdb_text json) {
    char name[FMT_NAME_ROOM];
    size_t len = fmt_json_decode(json, name, sizeof name);

    assert(len != SIZE_MAX); /* the batch has accepted this name */
    cmd_out_advance(out, cmd_make_visible(name, len, "", cmd_out_reserve(out, 4 * len)));
}

/* Gives the last version, because the next --expect needs that one. */
static void print_sentence(struct cmd_out *out, struct esdb_text receipt) {
    struct esdb_text stream = fmt_json_get(receipt, "stream_id");
    uint64_t count = number_in(receipt, "count"), position = number_in(receipt, "last_position");

    if (fmt_json_get(receipt, "existed").at)
        cmd_out_printf(out, "%" PRIu64 " %s already in ", count, count == 1 ? "event was" : "events were");
    else
        cmd_out_printf(out, "Appended %" PRIu64 " %s to ", count, count == 1 ? "event" : "events");
    if (!stream.at) {
        cmd_out_printf(out, "%" PRIu64 " streams, up to position %" PRIu64 ".\n", number_in(receipt, "stream_count"),
                       position);
        return;
    }
    print_stream_name(out, stream);
    cmd_out_printf(out, "%s version %" PRIu64 " (position %" PRIu64 ").\n", count == 1 ? " at" : ", up to",
                   number_in(receipt, "last_version"), position);
}

uint64_t cmd_count_existing(struct esdb_text lines) {
    uint64_t count = 0;

    for (const char *at = lines.at, *end = at + lines.len, *next; at < end; at = next + 1) {
        next = memchr(at, '\n', (size_t)(end - at));

        const struct esdb_text receipt = {at, (size_t)(next - at)};

        count += fmt_json_get(receipt, "existed").at ? number_in(receipt, "count") : 0;
    }
    return count;
}

void cmd_print_receipts(struct esdb_text lines) {
    struct cmd_out *out = cmd_stdout();

    if (out->terminal) {
        for (const char *at = lines.at, *end = at + lines.len, *next; at < end; at = next + 1) {
            next = memchr(at, '\n', (size_t)(end - at));
            print_sentence(out, (struct esdb_text){at, (size_t)(next - at)});
        }
    } else {
        cmd_print_lines(out, lines);
    }
    cmd_out_flush(out);
}
