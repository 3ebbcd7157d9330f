/* store_append.c: esdb_append(), which enforces schemas and revocations (guard.h).
 *
 * While anything is enforced, the append lock's holder, or the leader of a cluster, answers a batch of user events with a
 * conflict on "$schemas" unless the batch expects the version of that stream. So the batch is checked here, outside the
 * lock and never in the daemon, and a schema that changes meanwhile causes another check. A store without enforcement
 * never gets beyond the first attempt. */
#include "format/system_streams.h"
#include "libcore/append/append.h"
#include "libcore/index/replaced_files.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/schema/schema.h"
#include "libcore/store/guard.h"
#include "libcore/store/store.h"

#define SYNC_MS 2 /* a pause for a frame that another process is about to publish */

void esdb_set_checking(esdb *db, bool all) {
    db->checks_all = all;
}

static bool is_stale(int rc, const struct esdb_error *why) {
    return rc == ESDB_ECONFLICT && strcmp(why->stream_id, FMT_SCHEMAS_STREAM) == 0;
}

/* A node of a cluster may not have the change yet that the leader has reported. */
static int load(esdb *db, bool behind, struct esdb_error *err) {
    int rc = behind ? esdb_confirm(db, db->lock_timeout_ms, err) : 0;
    if (rc < 0)
        return rc;
    return db->schemas ? esdb_schemas_refresh(db->schemas, err) : esdb_schemas_open(db, UINT64_MAX, &db->schemas, err);
}

/* The expectation holds for this attempt only: the caller may add events to the batch and append it again. */
static int append_checked(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_span span = {.op = "schema_check", .store = db->path};
    esdb_span_start(&span);
    int rc = esdb_schemas_check_batch(db->schemas, b, db->checks_all, err);
    esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("events", esdb_batch_count(b))));
    if (rc == 0)
        rc = esdb_batch_expect(b, FMT_TEXT(FMT_SCHEMAS_STREAM), db->schemas->version, err);
    if (rc < 0)
        return rc;
    rc = es_append(db, b, flags, out, err);
    es_batch_schemas(b)->expects = false;
    return rc;
}

/* The loaded schemas may be out of date, and an idempotent repetition is not a new event: unless all events are to be
 * checked, only the store can say that a failed check counts. */
static int attempt(esdb *db, esdb_batch *b, unsigned flags, bool fresh, struct esdb_receipt *out,
                   struct esdb_error *err) {
    if (db->schemas && (fresh || db->schemas->enforced_count > 0)) {
        int rc = append_checked(db, b, flags, out, err);
        if (fresh || (rc != ESDB_EINVALID && rc != ESDB_EUSAGE))
            return rc;
        *err = (struct esdb_error){0};
    }
    return es_append(db, b, flags, out, err);
}

static int append_enforced(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    int rc = db->checks_all ? load(db, false, err) : 0;
    if (rc == 0)
        rc = attempt(db, b, flags, db->checks_all, out, err);
    for (uint64_t deadline = 0; is_stale(rc, err);) {
        *err = (struct esdb_error){0};
        if (deadline == 0)
            deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
        else if (es_monotonic_ms() > deadline)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: the schemas kept changing during the append", db->path);
        if ((rc = load(db, true, err)) == 0)
            rc = attempt(db, b, flags, true, out, err);
    }
    return rc;
}

static int append(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    const struct es_batch_stream *schemas = es_batch_schemas(b);
    struct esdb_error why;
    if (schemas && schemas->events > 0) /* a change of schemas, or a copy of a whole store */
        return es_append(db, b, flags, out, err);
    if (schemas && schemas->expects)
        return es_fail(err, ESDB_EUSAGE, FMT_SCHEMAS_STREAM ": its version cannot be expected");
    if (!err || err->code != 0)
        *(err = &why) = (struct esdb_error){0};
    err->stream_id[0] = '\0';
    return append_enforced(db, b, flags, out, err);
}

/* ---- on behalf of a token ---- */

void es_set_guard(esdb *db, struct es_guard *g) {
    db->guard = g;
}

int es_tokens_version(esdb *db, int64_t *out, struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    return rc < 0 ? rc : esdb_stream_version_at(db, FMT_TEXT(FMT_TOKENS_STREAM), end, out, err);
}

/* The version is read before the check, which therefore knows at least that much. */
static int check_again(esdb *db, struct es_guard *g, struct esdb_error *err) {
    int64_t version;
    int rc = esdb_confirm(db, db->lock_timeout_ms, err);
    if (rc == 0)
        rc = es_tokens_version(db, &version, err);
    if (rc == 0)
        rc = g->check(g, db, err);
    if (rc < 0)
        return rc;
    if (version == g->version)
        es_sleep_ms(SYNC_MS);
    g->version = version;
    return 0;
}

static int append_guarded(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    for (bool is_first = true;; is_first = false) {
        struct esdb_error why = {0};
        int rc = esdb_batch_expect(b, FMT_TEXT(FMT_TOKENS_STREAM), db->guard->version, &why);
        if (rc == 0)
            rc = append(db, b, flags, out, &why);
        if (rc != ESDB_ECONFLICT || strcmp(why.stream_id, FMT_TOKENS_STREAM) != 0)
            return es_pass_on(err, rc, &why);
        if (!is_first && es_monotonic_ms() > deadline)
            return es_fail(err, ESDB_EUNAVAILABLE, "trust and revocations are being changed; nothing was written");
        if ((rc = check_again(db, db->guard, err)) < 0)
            return rc;
    }
}

int esdb_append(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    es_release_replaced(db);
    return es_append_in_span(db->guard ? append_guarded : append, db, b, flags, out, err);
}

int es_append_one(esdb *db, const struct esdb_new_event *e, unsigned flags, struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = esdb_batch_add(b, e, err);
    if (rc == 0)
        rc = esdb_append(db, b, flags, &receipt, err);
    esdb_batch_close(b);
    return rc;
}
