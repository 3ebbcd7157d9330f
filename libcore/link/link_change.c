/* link_change.c: creates, starts, stops and deletes links. Each change is decided on the link as it was loaded, and
 * decided again if another process has changed it meanwhile. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/utf8.h"
#include "format/tombstone_record.h"
#include "libcore/append/roll.h"
#include "libcore/append/second_look.h"
#include "libcore/filter/mistakes.h"
#include "libcore/link/link_program.h"
#include "libcore/link/recreated.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/query/hidden.h"

/* Fills the batch with a change of the link, or leaves it empty. */
typedef int (*decide_fn)(const esdb_link *l, const void *context, esdb_batch *b, struct esdb_error *err);

static int try_change(const esdb_link *l, decide_fn decide, const void *context, esdb_batch *b,
                      struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch_clear(b);
    int rc = decide(l, context, b, err);
    if (rc < 0 || esdb_batch_count(b) == 0)
        return rc;
    rc = es_system_append(l->db, b, ESDB_USE_RESERVE, &receipt, err);
    return rc == 0 && l->db->settings.replicated ? es_await_visible(l->db, receipt.frame_index, err) : rc;
}

/* `state` is what the trace calls the result. Unless `before` is NULL, it gets the link as it was just before the
 * change, which the caller closes. */
static int change(esdb *db, struct esdb_text name, const char *state, decide_fn decide, const void *context,
                  esdb_link **before, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    do {
        esdb_link *l = NULL;
        rc = es_confirm_before_look(db, err);
        if (rc == 0)
            rc = es_link_load(db, name, &l, err);
        if (rc == 0)
            rc = try_change(l, decide, context, b, err);
        if (rc == 0 && before)
            *before = l;
        else
            esdb_link_close(l);
    } while (rc == ES_SUB_OVERTAKEN && es_monotonic_ms() < deadline);
    if (rc == 0 && esdb_batch_count(b) > 0)
        esdb_telemetry_note(&(struct esdb_span){.op = "link_change", .store = db->path, .name = name},
                            ESDB_FIELDS(ES_WORD("state", state)));
    esdb_batch_close(b);
    return rc == ES_SUB_OVERTAKEN ? es_system_contended(name, err) : rc;
}

/* Returns whether the link, which may be deleted, has copies that were not deleted. */
static bool has_copies(const esdb_link *l) {
    return l->checkpoint.next_copy > l->record.first_copy;
}

/* ---- creating ---- */

struct creation {
    const struct esdb_link_definition *definition;
    char *selector; /* owned */
};

/* Every creation appends to this stream and expects its version, so that two at once cannot close a cycle unseen. */
static int add_creation(esdb *db, esdb_batch *b, struct esdb_error *err) {
    struct esdb_text stream = FMT_TEXT(FMT_LINK_CREATIONS_STREAM);
    int64_t version;
    int rc = esdb_stream_version_at(db, stream, UINT64_MAX, &version, err);
    return rc == 0 ? es_system_add_next(b, stream, version, "$link-added", &(struct es_buffer){0}, err) : rc;
}

static int decide_create(const esdb_link *l, const void *context, esdb_batch *b, struct esdb_error *err) {
    const struct creation *c = context;
    const struct esdb_link_definition *d = c->definition;
    const bool leaves_gap = es_link_first_left_out(l, d) < d->start;
    const bool follows_copies = d->program.at && l->checkpoint.next_copy > 0;
    const struct es_link_checkpoint first = {
        .position = d->start,
        .next_copy = l->checkpoint.next_copy,
        .next_skip = l->checkpoint.next_skip,
        .repeats_nothing = follows_copies && !leaves_gap && !es_link_may_copy_again(l, d),
        .leaves_gap = leaves_gap,
        .reads_archives = d->program.at && !(d->selection->flags & ESDB_NO_ARCHIVE)};
    const struct es_link_record record = {.kind = ES_LINK_CREATED,
                                          .selector = fmt_text(c->selector),
                                          .program = d->program,
                                          .timeout_ms = d->timeout_ms,
                                          .start = d->start,
                                          .created_us = es_clock_us(),
                                          .first_copy = first.next_copy,
                                          .first_skip = first.next_skip};
    uint64_t end;
    if (es_link_exists(l))
        return es_fail(err, ESDB_ECONFLICT, "%s: link already exists; use another name, or delete it first", l->name);
    if (has_copies(l))
        return es_fail(err, ESDB_ECONFLICT,
                       "%s: the stream of a deleted link still exists; use another name, or delete the stream too",
                       l->name);
    int rc = esdb_end_position(l->db, &end, err);
    if (rc == 0 && d->start > end)
        rc = es_fail(err, ESDB_ENOTFOUND, "%s: position %llu is beyond the end of the store, %llu", l->name,
                     (unsigned long long)d->start, (unsigned long long)end);
    if (rc == 0)
        rc = add_creation(l->db, b, err); /* before other links are looked at */
    if (rc == 0 && d->program.at)
        rc = es_link_check_sources(l, d->selection, err);
    if (rc == 0)
        rc = es_link_add_record(b, l, &record, err);
    return rc == 0 ? es_link_add_checkpoint(b, l, &first, err) : rc;
}

/* Refuses what could never run. */
static int check_definition(esdb *db, const struct esdb_link_definition *d, struct esdb_error *err) {
    const struct esdb_query *q = d->selection;
    esdb_cursor *c;
    if (q->partitions > 0)
        return es_fail(err, ESDB_EUSAGE, "a link cannot select a partition");
    if (d->program.at && !fmt_utf8_valid(d->program.at, d->program.len, NULL))
        return es_fail(err, ESDB_EUSAGE, "the program is not valid UTF-8");
    if (q->flags & ESDB_WITH_ERASURES)
        return es_fail(err, ESDB_EUSAGE, "a link takes no notices of erasures");
    if (d->program.at && q->select.at && q->flags & ESDB_INVERT)
        return es_fail(err, ESDB_EUSAGE, "a link with a program cannot invert --select; use '(EXPR) | not'");
    struct esdb_query trial = *q;
    trial.flags |= ES_ALLOWS_MISTAKES;
    int rc = esdb_cursor_resume(db, &trial, NULL, 0, &c, err);
    if (rc < 0)
        return rc;
    esdb_cursor_close(c);
    if ((rc = es_refuse_mistakes(q, err)) < 0)
        return rc;
    return d->program.at ? es_link_program_check(d->program, q->select, err) : 0;
}

/* Returns as es_link_lacks_history(), but only for events that are gone for good, since a link reads the archives of its sources. */
static int check_history(esdb *db, const struct esdb_link_definition *d, struct esdb_error *err) {
    struct esdb_query range = *d->selection;
    range.from_position = d->start;
    if (esdb_range_lacks(db, &range, ESDB_LACK_DESTROYED, NULL) == 0)
        return 0;
    return es_link_lacks_history(db, d->selection, d->start, err);
}

int esdb_link_create(esdb *db, struct esdb_text name, const struct esdb_link_definition *d, struct esdb_error *err) {
    struct creation c = {.definition = d};
    struct esdb_error history = {0};
    esdb_link *earlier = NULL;
    int rc = check_definition(db, d, err);
    if (rc == 0)
        rc = esdb_selector_write(d->selection, &c.selector, err);
    if (rc < 0)
        return rc;
    int lacks = check_history(db, d, &history);
    rc = lacks < 0 ? es_pass_on(err, lacks, &history) : change(db, name, "created", decide_create, &c, &earlier, err);
    if (earlier)
        es_warn_of_recreated_link(earlier, d, fmt_text(c.selector));
    esdb_link_close(earlier);
    free(c.selector);
    if (rc == 0 && lacks && err)
        snprintf(err->text, sizeof err->text, "%.*s: created, but its history is incomplete: %.256s", (int)name.len,
                 name.at, history.text);
    return rc < 0 ? rc : lacks;
}

/* ---- starting and stopping ---- */

static int add_kind(const esdb_link *l, enum es_link_kind kind, esdb_batch *b, struct esdb_error *err) {
    struct es_link_record record = l->record;
    record.kind = kind;
    return es_link_add_record(b, l, &record, err);
}

static int decide_state(const esdb_link *l, const void *context, esdb_batch *b, struct esdb_error *err) {
    bool start = *(const bool *)context;
    int rc = es_link_must_have_program(l, err);
    if (rc < 0 || es_link_is_started(l) == start)
        return rc;
    return add_kind(l, start ? ES_LINK_STARTED : ES_LINK_STOPPED, b, err);
}

int esdb_link_start(esdb *db, struct esdb_text name, struct esdb_error *err) {
    return change(db, name, "started", decide_state, &(bool){true}, NULL, err);
}

int esdb_link_stop(esdb *db, struct esdb_text name, struct esdb_error *err) {
    return change(db, name, "stopped", decide_state, &(bool){false}, NULL, err);
}

/* ---- deleting ----
 *
 * The link is deleted first and its stream afterwards, because only then is it known which copy is the last. */

static int decide_delete(const esdb_link *l, const void *context, esdb_batch *b, struct esdb_error *err) {
    bool with_stream = *(const bool *)context;
    if (es_link_exists(l))
        return add_kind(l, ES_LINK_DELETED, b, err);
    return with_stream && has_copies(l) ? 0 : es_link_must_exist(l, err);
}

static int add_truncation(const esdb_link *l, uint64_t before, esdb_batch *b, struct esdb_error *err) {
    const struct fmt_tombstone tombstones = {
        .kind = FMT_TOMBSTONE_TRUNCATED, .truncated_before = before, .archived_from = before};
    char meta[FMT_STREAM_NAME_MAX + 1], data[FMT_TOMBSTONE_ROOM];
    snprintf(meta, sizeof meta, FMT_META_PREFIX FMT_LINK_PREFIX "%s", l->name);
    size_t len = fmt_tombstone_encode(&tombstones, data);
    return es_system_add(b, fmt_text(meta), fmt_tombstone_type(tombstones.kind), (struct esdb_text){data, len}, err);
}

static int decide_delete_stream(const esdb_link *l, const void *context, esdb_batch *b, struct esdb_error *err) {
    struct es_link_record record = l->record;
    (void)context;
    if (es_link_exists(l) || !has_copies(l))
        return 0;
    record.first_copy = l->checkpoint.next_copy;
    int rc = es_link_add_record(b, l, &record, err);
    return rc == 0 ? add_truncation(l, record.first_copy, b, err) : rc;
}

int esdb_link_delete(esdb *db, struct esdb_text name, bool with_stream, struct esdb_error *err) {
    int rc = change(db, name, "deleted", decide_delete, &with_stream, NULL, err);
    return rc == 0 && with_stream ? change(db, name, "emptied", decide_delete_stream, NULL, NULL, err) : rc;
}
