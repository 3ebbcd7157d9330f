/* append_remote.c: see append_remote.h. The server's side is serve/tools/batches.c.
 *
 * A batch has the ids of its events before it is sent, so a request whose answer was lost can be repeated, at any address.
 * The first attempt is idempotent too, because it may arrive after the second. That would change the meaning of ids from the
 * input: without --idempotent, such a batch is not repeated.
 *
 * Each request has the bookmark of the last batch that was acknowledged, so that an import does not continue in a store that has
 * lost it.
 *
 * With several addresses, a node without its daemon or its leader refuses a batch at once. If it loses them later, the server stops
 * waiting, but only for a batch that can be repeated, and only once: a large frame can make any daemon seem silent. */
#include "cmd/append/append_remote.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "cmd/remote/remote_http.h"
#include "format/text/json.h"
#include "libcore/import/importing.h"
#include "serve/wire/run_protocol.h"

#define GRACE_MS 10000 /* the server's own time-out comes first, and reports the reason */
#define SLICE_MS 100

static struct cmd_connection connection;
static uint64_t wait_ms;
static bool checks;
static char bookmark[ESDB_BOOKMARK_SIZE]; /* after the last batch that was acknowledged; "": none */
static bool is_answered;                  /* the result of the last batch is that of the store, not of the way there */

void cmd_remote_store_open(uint64_t timeout_ms, bool checks_all) {
    wait_ms = timeout_ms;
    checks = checks_all;
}

void cmd_remote_store_close(void) {
    cmd_connection_close(&connection);
}

/* As cmd_request(), but a signal can end it while the server waits for a lock or a leader. */
static int request(const char *target, struct esdb_text body, struct esdb_error *err) {
    const struct es_wait wait = {
        .began_ms = es_monotonic_ms(), .limit_ms = wait_ms, .grace_ms = GRACE_MS, .is_fixed = true};
    int rc = cmd_request_begin(&connection, target, body, wait_ms + GRACE_MS, err);

    while (rc == 0) {
        if (!es_wait_goes_on(&wait, "%s: the server has not answered yet", cmd_address()->text) &&
            es_wait_left_ms(&wait) > 0) {
            cmd_connection_close(&connection);
            return cmd_remote_fail(err, ESDB_EUNKNOWN, "stopped before the server answered");
        }
        rc = cmd_request_continue(&connection, SLICE_MS, err);
    }
    return rc == ESDB_END ? 0 : rc;
}

static bool may_pass(int rc) {
    return rc == ESDB_EUNAVAILABLE || rc == ESDB_EUNKNOWN;
}

static int pass_error(int rc, const struct esdb_error *why, struct esdb_error *err) {
    if (rc < 0 && err && err->code == 0) {
        *err = *why;
        err->code = rc;
    }
    return rc;
}

/* ---- appending ---- */

static int send_batch(esdb_batch *b, unsigned flags, bool may_abandon, struct esdb_receipt *out,
                      struct esdb_error *err) {
    struct es_buffer target = {0};
    struct es_buffer wire = {0};
    struct sv_packet p;
    int rc;

    is_answered = false;
    es_buffer_printf(&target, "/tools/esdb-append/batch?check=%d&by-source=%d", checks, (flags & ESDB_BY_SOURCE) != 0);
    if (cmd_address_count() > 1)
        es_buffer_printf(&target, "&at-once=1&abandon=%d", may_abandon);
    if (flags & ES_WITH_ARCHIVED_IDS)
        es_buffer_add_string(&target, "&refuse-archived=1");
    if (bookmark[0])
        cmd_target_add(&target, "bookmark", fmt_text(bookmark));
    cmd_target_add(&target, "address", fmt_text(cmd_address()->text));
    if (es_remote_request(b, flags, (uint32_t)wait_ms, &wire) != 0)
        rc = cmd_remote_fail(err, -ENOMEM, "out of memory");
    else
        rc = request(cmd_buffer_text(&target).at, es_buffer_text(&wire), err);
    es_buffer_release(&wire);
    es_buffer_release(&target);
    if (rc != 0)
        return rc;
    *err = (struct esdb_error){0};
    for (struct esdb_text rest = sv_packets_rest(&connection.body); sv_packet_take(&rest, &p);)
        if ((is_answered = p.type == BATCH_ANSWER))
            return es_remote_answer(p.text, b, out, err);
    return cmd_remote_incomplete(err);
}

static void remember_bookmark(void) {
    struct sv_packet p;

    bookmark[0] = '\0';
    for (struct esdb_text rest = sv_packets_rest(&connection.body); sv_packet_take(&rest, &p);)
        if (p.type == BATCH_BOOKMARK && p.text.len < sizeof bookmark)
            snprintf(bookmark, sizeof bookmark, "%.*s", (int)p.text.len, p.text.at);
}

static void pass_on_warning(void) {
    static bool has_warned;
    struct sv_packet p;

    for (struct esdb_text rest = sv_packets_rest(&connection.body); !has_warned && sv_packet_take(&rest, &p);)
        if (p.type == BATCH_WARNING) {
            has_warned = true;
            fmt_text_skip(&p.text, "warning: "); /* es_warn() adds that again */
            es_warn(ES_WARN_CLOCK, "%.*s (%s)", (int)p.text.len, p.text.at, cmd_address()->text);
        }
}

static void explain_unknown(struct esdb_error *why, bool may_repeat) {
    size_t len = strlen(why->text);

    snprintf(why->text + len, sizeof why->text - len, "; whether the events were stored is unknown%s",
             may_repeat ? "" : " (a retry with --idempotent is safe)");
}

static void explain_refused_retry(struct esdb_error *why, const struct esdb_error *refusal) {
    size_t len = strlen(why->text);

    snprintf(why->text + len, sizeof why->text - len, "; the retry was refused: %.300s", refusal->text);
}

static void explain_too_large(struct esdb_error *why, const esdb_batch *b) {
    size_t len = strlen(why->text);

    if (esdb_batch_count(b) == 1)
        snprintf(why->text + len, sizeof why->text - len, "; an event cannot be sent in parts");
    else
        snprintf(why->text + len, sizeof why->text - len, ", or append fewer than these %" PRIu32 " events %s",
                 esdb_batch_count(b), esdb_batch_size(b) > CMD_BODY_BYTES ? "atomically" : "at a time (--batch)");
}

/* Once an outcome is unknown, only the store itself can settle it: with a receipt, or with a conflict. */
static int append(esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_span span = {.op = "append", .store = cmd_address()->text};
    bool by_id = flags & (ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE), may_repeat = by_id || es_remote_may_repeat(b);
    struct cmd_attempts attempts = {.retry_ms = wait_ms, .began_ms = es_monotonic_ms()};
    struct esdb_error why, unknown = {0};
    int rc;

    esdb_span_start(&span);
    do {
        rc = send_batch(b, flags | (may_repeat && !by_id ? ESDB_IDEMPOTENT : 0), may_repeat && unknown.code == 0, out,
                        &why);
        if (rc == ESDB_EUNKNOWN && !is_answered)
            explain_unknown(&why, may_repeat);
        if (rc == ESDB_EUNKNOWN)
            unknown = why;
    } while (may_pass(rc) && (rc != ESDB_EUNKNOWN || may_repeat) && cmd_try_again(&attempts, &why));
    if (rc != 0 && connection.is_too_large)
        explain_too_large(&why, b);
    if (rc == 0 && out->count > 0) {
        cmd_address_note_use();
        remember_bookmark();
        pass_on_warning();
    }
    if (rc == 0 && !by_id)
        out->existed = false; /* an earlier attempt has written it */
    if (rc != 0 && unknown.code != 0 && (rc != ESDB_ECONFLICT || !is_answered)) {
        if (!may_pass(rc))
            explain_refused_retry(&unknown, &why);
        rc = ESDB_EUNKNOWN;
        why = unknown;
    }
    return esdb_span_end(&span, pass_error(rc, &why, err), ESDB_FIELDS({"events", esdb_batch_count(b), NULL}));
}

static void each_invalid(const esdb_batch *b, es_rejected_fn fn, void *context) {
    struct sv_packet p;

    for (struct esdb_text rest = sv_packets_rest(&connection.body); is_answered && sv_packet_take(&rest, &p);) {
        struct esdb_error why = {.code = ESDB_EINVALID};
        uint64_t index = sv_record_number(&p.text);
        struct esdb_text reason = sv_record_text(&p.text);

        if (p.type != BATCH_INVALID || index >= esdb_batch_count(b) || !reason.at)
            continue;
        snprintf(why.text, sizeof why.text, "%.*s", (int)reason.len, reason.at);
        if (fn(context, (uint32_t)index, &why) != 0)
            return;
    }
}

const struct es_remote_store cmd_remote_store = {append, each_invalid, cmd_remote_find, CMD_BODY_BYTES};

int cmd_remote_import_open(const struct esdb_import_options *o, esdb_import **out, struct esdb_error *err) {
    return es_import_open_remote(&cmd_remote_store, o, out, err);
}

/* ---- looking up ---- */

static bool is_metadata(struct esdb_text answer) {
    struct fmt_json_error wrong;
    struct fmt_json_value value;

    return fmt_text_is(answer, "null") ||
           (fmt_json_scan(answer.at, answer.len, &value, &wrong) == FMT_JSON_OK && answer.at[0] == '{');
}

int cmd_remote_find(struct esdb_text id, const char *key, struct esdb_text *metadata, struct esdb_error *err) {
    struct cmd_attempts attempts = {.retry_ms = wait_ms, .began_ms = es_monotonic_ms()};
    struct esdb_error why;
    int rc;

    do {
        struct es_buffer target = {0};

        es_buffer_printf(&target, "/tools/esdb-append/metadata?key=%s&consistent=%d", key, cmd_address_has_changed());
        cmd_target_add(&target, "id", id);
        rc = request(cmd_buffer_text(&target).at, fmt_text(NULL), &why);
        es_buffer_release(&target);
        if (rc == 0 && !is_metadata(sv_packets_rest(&connection.body)))
            rc = cmd_remote_incomplete(&why);
    } while (may_pass(rc) && cmd_try_again(&attempts, &why));
    *metadata = sv_packets_rest(&connection.body);
    if (rc != 0)
        return pass_error(rc == ESDB_EUNKNOWN ? ESDB_EUNAVAILABLE : rc, &why, err);
    return metadata->at[0] == '{' ? 0 : ESDB_END;
}

/* A batch without events only checks its expectations. */
bool cmd_remote_lacks(struct esdb_text stream) {
    struct esdb_receipt receipt;
    struct esdb_error err;
    esdb_batch *b = NULL;
    bool lacks = esdb_batch_open(&b) == 0 && esdb_batch_expect(b, stream, ESDB_NO_STREAM, NULL) == 0 &&
                 send_batch(b, 0, false, &receipt, &err) == 0;

    esdb_batch_close(b);
    return lacks;
}
