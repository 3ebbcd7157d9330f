/* choose.c: see choose.h. */
#include "libcore/snapshot/choose.h"

#include <assert.h>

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
