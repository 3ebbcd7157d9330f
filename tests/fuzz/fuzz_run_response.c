/* Any bytes as the response to POST /tools/TOOL: packets, the events of esdb-tail --exec, and problem documents. The first
 * byte chooses the HTTP status and the size of the pieces in which they arrive. */
#include <assert.h>
#include <stdlib.h>

#define es_monotonic_ms constant_ms /* the library's clock is linked, too */
#include "serve/wire/packets.c"
#define take_packet take_from_helper
#include "cmd/remote/remote_http.c"
#undef take_packet
#define take_packet take_from_run
#include "cmd/remote/remote_run.c"
#undef take_packet
#include "cmd/tail/tail_caller.c"
#include "tests/fuzz/lib/tool_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct cmd_address *cmd_address(void) {
    static char text[] = "unix:socket";
    static struct cmd_address address = {.text = text};

    return &address;
}

void cmd_address_note_use(void) {
}

size_t cmd_address_count(void) {
    return 1;
}

uint64_t constant_ms(void) {
    return 1;
}

static void record(void *transcript, const struct sv_packet *p) {
    sv_packet_add(transcript, p->type, p->text);
}

/* Passes a packet on as for a worker that is waiting for events. */
static void deliver(struct caller *c, struct sv_packet *p) {
    struct es_taken_event taken;

    take_packet(c, p);
    if (!sv_packets_next(&c->ahead[c->asking], p) || !decode(p->text, &taken))
        return;
    sv_record_add_text(c->context, taken.event.stream_id);
    sv_record_add_text(c->context, taken.event.event_id);
    sv_record_add_text(c->context, taken.event.data);
    sv_record_add_text(c->context, taken.event.metadata);
}

/* Adds to the transcript what the client takes from the response, and how that ends. */
static void respond(struct esdb_text body, const char *status, size_t piece, struct es_buffer *transcript) {
    struct sv_packets ahead[2] = {0};
    struct cmd_run run = {0};
    struct caller c = {.run = &run, .take = record, .context = transcript, .ahead = ahead, .asking = 1};
    struct sv_packet p = {ES_HTTP_STATUS, fmt_text(status)};
    int rc = ESDB_PAUSED;

    take_from_helper(&run.down, &p, &run.err);
    for (size_t at = 0; rc == ESDB_PAUSED && run.ended == 0; at += p.text.len) {
        p = (struct sv_packet){at < body.len ? ES_HTTP_DATA : ES_HTTP_COMPLETE,
                               {body.at + at, piece < body.len - at ? piece : body.len - at}};
        run.ended = take_from_helper(&run.down, &p, &run.err);
        for (struct sv_packet taken; (rc = take_from_run(&run, &taken)) == 0;)
            deliver(&c, &taken);
    }
    if (rc == ESDB_PAUSED) {
        rc = explain_end(&run);
        assert(rc < 0); /* without the tool's exit, it is never a success */
    }
    assert(run.status >= 0 && run.status <= 255);
    assert(!run.id[strspn(run.id, "0123456789abcdef")]); /* it goes into a URL */
    es_buffer_printf(transcript, "%d %d %s", rc, run.status, run.err.text);
    sv_packets_release(&ahead[1]);
    cmd_run_release(&run);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const statuses[] = {"200", "200", "403", "502"};
    struct es_buffer whole = {0}, pieces = {0};

    if (size == 0 || size > PROBLEM_MAX)
        return 0;
    struct esdb_text body = {(const char *)data + 1, size - 1};

    respond(body, statuses[data[0] % 4], size, &whole);
    respond(body, statuses[data[0] % 4], data[0] / 4 + 1u, &pieces);
    assert(whole.len == pieces.len && memcmp(whole.at, pieces.at, whole.len) == 0);
    es_buffer_release(&whole);
    es_buffer_release(&pieces);
    return 0;
}
