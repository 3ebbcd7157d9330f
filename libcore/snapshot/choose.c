/* choose.c: see choose.h. */
#include "libcore/snapshot/choose.h"

#include <assert.h>
#include <inttypes.h>

#include "libcore/base/warning.h"
#include "libcore/snapshot/snapshot.h"

struct choice {
    esdb *db;
    struct esdb_text stream;
    const struct es_snapshot_reader *reader;
};

static bool is_concerned(void *choice, const struct es_snapshot_identity *id) {
    const struct es_snapshot_reader *r = ((const struct choice *)choice)->reader;
    return r->is_concerned(r->context, id);
}

static bool is_own_or_replacement(void *choice, const struct es_snapshot_identity *id) {
    const struct es_snapshot_reader *r = ((const struct choice *)choice)->reader;
    return id->saver == ES_SAVER_UNNAMED || r->is_own(r->context, id);
}

/* Replaces *s by the highest snapshot that the filter approves and that fits, if there is one. */
static int take_fitting(struct choice *c, struct esdb_snapshot_query q, es_snapshot_filter_fn *filter,
                        struct esdb_snapshot *s, struct esdb_error *err) {
    while (true) {
        struct esdb_snapshot found;
        int rc = es_snapshot_find(c->db, c->stream, &q, filter, c, &found, err);
        if (rc < 0)
            return rc == ESDB_ENOTFOUND ? 0 : rc;
        rc = c->reader->fits ? c->reader->fits(c->reader->context, &found, err) : 1;
        if (rc == 1) {
            esdb_snapshot_release(s);
            *s = found;
            return 0;
        }
        const uint64_t version = found.version;
        esdb_snapshot_release(&found);
        if (rc < 0 || version == q.min_version)
            return rc;
        q.max_version = version - 1;
    }
}

/* *s is another program's. */
static int prefer_own(struct choice *c, struct esdb_snapshot_query q, struct esdb_snapshot *s, struct esdb_error *err) {
    const struct es_snapshot_reader *r = c->reader;
    struct esdb_snapshot_query earlier = q;
    struct esdb_snapshot own;
    earlier.max_version = s->version;
    earlier.no_state = true;
    int rc = es_snapshot_find(c->db, c->stream, &earlier, r->is_own, r->context, &own, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    q.min_version = q.max_version = own.version;
    esdb_snapshot_release(&own);
    const bool may_lack_events = r->has_events && q.max_version < s->version;
    rc = may_lack_events ? r->has_events(r->context, q.max_version + 1, s->version, err) : 1;
    return rc == 1 ? take_fitting(c, q, is_own_or_replacement, s, err) : rc;
}

int es_snapshot_choose(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                       const struct es_snapshot_reader *reader, struct esdb_snapshot *out, struct esdb_error *err) {
    struct choice c = {db, stream, reader};
    assert(!out->memory);
    int rc = take_fitting(&c, *wanted, is_concerned, out, err);
    if (rc < 0 || !out->memory)
        return rc;
    const struct es_snapshot_identity id = es_snapshot_identify(out->metadata);
    if (!reader->is_own(reader->context, &id))
        rc = prefer_own(&c, *wanted, out, err);
    if (rc < 0)
        esdb_snapshot_release(out);
    return rc;
}

/* ---- for a caller that does not say who it is ---- */

/* Returns 1 if a program has a snapshot of the stream, 0, or an error. One that an erasure has discarded counts too, because its
 * program will ask for it. */
static int does_program_save(esdb *db, struct esdb_text stream, uint64_t as_of, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = as_of == UINT64_MAX ? es_snapshot_walk_init_with_stale(&w, db, stream, err)
                                 : es_snapshot_walk_init(&w, db, stream, as_of, err);
    w.gives_discarded = true;
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0)
        if (es_snapshot_identify(s.metadata).saver != ES_SAVER_FOLD)
            break;
    es_snapshot_walk_release(&w);
    return rc < 0 ? rc : rc != ESDB_END;
}

#define HOW_TO_LOAD "to load the one that a fold has saved, use --at %" PRIu64 " --as-of pos:%" PRIu64

/* *s is a fold's. A query for only version 0 is also how one asks for the latest up to that version, so it does not name *s. */
static int prefer_program(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *q,
                          struct esdb_snapshot *s, struct esdb_error *err) {
    const bool names_version = q->min_version == q->max_version;
    if (names_version && q->as_of == s->position)
        return 0;
    int rc = does_program_save(db, stream, q->as_of, err);
    if (rc != 1)
        return rc;

    struct esdb_snapshot own;
    rc = es_snapshot_find(db, stream, q, es_snapshot_is_programs, NULL, &own, err);
    if (rc == ESDB_ENOTFOUND && names_version && s->version > 0)
        return 0;
    if (rc == ESDB_ENOTFOUND)
        return es_fail_stream(err, rc, stream, "no such snapshot of a program; " HOW_TO_LOAD, s->version, s->position);
    if (rc < 0)
        return rc;
    if (!q->no_state)
        es_hint("this is the snapshot of a program; " HOW_TO_LOAD, s->version, s->position);
    esdb_snapshot_release(s);
    *s = own;
    return 0;
}

int es_snapshot_choose_for_program(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                                   struct esdb_snapshot *out, struct esdb_error *err) {
    struct esdb_snapshot s = {0};
    int rc = es_snapshot_find(db, stream, wanted, NULL, NULL, &s, err);
    if (rc == 0 && es_snapshot_identify(s.metadata).saver == ES_SAVER_FOLD)
        rc = prefer_program(db, stream, wanted, &s, err);
    if (rc == 0)
        *out = s;
    else
        esdb_snapshot_release(&s);
    return rc;
}
