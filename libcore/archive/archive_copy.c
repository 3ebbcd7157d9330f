/* archive_copy.c: what the daemon does to the store's own folder. It verifies without the lock, and takes that only for
 * one change at a time, so that esdb-scavenge never waits long. */
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_links.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erased_event.h"

/* Looks for erased events while an archive is read. */
struct inspection {
    const esdb *db;
    struct es_buffer erasures;        /* struct es_erased_event */
    struct es_tombstones *tombstones; /* instead, for the stream of a link; owned */
    bool has_erased;
};

static int look(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct inspection *x = context;
    (void)line, (void)err;
    x->has_erased |= es_archive_is_erased(x->db, &x->erasures, e) || es_archived_copy_is_erased(x->tombstones, e);
    return 0;
}

/* Reads the archive with that key, or the file if fd is not -1. */
static int inspect(esdb_archive *a, const struct es_archive_entry *e, int fd, bool *has_erased,
                   struct esdb_error *err) {
    struct inspection x = {.db = a->db};
    struct es_archive_manifest m = {0};
    int rc = fmt_is_link_stream(ES_ARCHIVE_STREAM(e)) ? es_link_open_tombstones(a->db, &x.tombstones, err)
                                                      : es_erased_events(a->db, ES_ARCHIVE_STREAM(e), &x.erasures, err);
    if (rc == 0)
        rc = fd < 0 ? es_archive_load(a, e->key, look, &x, &m, err)
                    : es_archive_load_file(&a->unpacker, fd, e->key, look, &x, &m, err);
    enum es_archive_owner owner;
    if (rc == 0 && (rc = es_archive_decide_owner(a->db, &m, &owner, err)) == 0 && owner != ES_ARCHIVE_OWN)
        rc = es_fail(err, ESDB_EHISTORY, "%s: belongs to another store, or to another history of this one", e->key);
    *has_erased = x.has_erased;
    es_archive_manifest_release(&m);
    es_buffer_release(&x.erasures);
    es_tombstones_close(x.tombstones);
    return rc;
}

static int inspect_own(esdb *db, const struct es_archive_entry *e, int fd, bool *has_erased, struct esdb_error *err) {
    esdb_archive *a;
    int rc = esdb_archive_open(db, NULL, ESDB_READ, &a, err);
    if (rc < 0)
        return rc;
    rc = inspect(a, e, fd, has_erased, err);
    esdb_archive_close(a);
    return rc;
}

static int change(const struct es_archive_rules *r, const struct es_archive_entry *e, bool deleted,
                  struct esdb_error *err) {
    esdb_archive *a;
    bool gone;
    int rc = esdb_archive_open(r->db, NULL, ESDB_APPEND, &a, err);
    if (rc < 0)
        return rc;
    rc = deleted ? es_archive_remove(a, e->key, err) : es_archive_forget_one(a, r->tombstones, e, &gone, err);
    esdb_archive_close(a);
    return rc;
}

int es_archive_tend(const struct es_archive_rules *r, const struct es_archive_entry *e, bool *changed,
                    struct esdb_error *err) {
    struct esdb_error why = {0};
    bool has_erased = false;
    int rc = inspect_own(r->db, e, -1, &has_erased, &why);
    const bool deleted = (rc == 0 || rc == ESDB_ECORRUPT) && es_archive_is_deleted(r, e);
    const bool closed = rc == 0 && es_archive_is_closed(r->tombstones, ES_ARCHIVE_STREAM(e));
    *changed = deleted || closed || (has_erased && (rc == 0 || rc == ESDB_EHISTORY));
    return *changed ? change(r, e, deleted, err) : es_pass_on(err, rc, &why);
}

/* With the lock held, since an erasure on this node holds it until it is recorded. */
static int check_still_wanted(esdb *db, const struct es_archive_entry *e, uint64_t erased, struct esdb_error *err) {
    struct es_archive_rules r;
    int rc = es_archive_rules_load(db, &r, err);
    if (rc == 0 && (es_archive_count_erased(&r, e) != erased || es_archive_is_deleted(&r, e) ||
                    es_archive_is_closed(r.tombstones, ES_ARCHIVE_STREAM(e))))
        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s: events were erased or deleted while it was copied", e->key);
    es_archive_rules_release(&r);
    return rc;
}

/* Only a damaged file is replaced. */
static int put(esdb_archive *a, const struct es_archive_entry *e, int fd, uint64_t len, struct esdb_error *err) {
    struct esdb_error why = {0};
    bool has_erased;
    int rc = inspect(a, e, -1, &has_erased, &why);
    if (rc != ESDB_ENOTFOUND && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    return es_archive_put(a, e->key, fd, len, err);
}

int es_archive_accept(esdb *db, const struct es_archive_entry *e, int fd, uint64_t len, struct esdb_error *err) {
    struct es_archive_rules r;
    esdb_archive *a = NULL;
    bool has_erased = false;
    int rc = es_archive_rules_load(db, &r, err);
    const uint64_t erased = rc == 0 ? es_archive_count_erased(&r, e) : 0;
    es_archive_rules_release(&r);
    if (rc == 0)
        rc = inspect_own(db, e, fd, &has_erased, err);
    if (rc == 0 && has_erased)
        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s: an erasure has not reached that copy yet", e->key);
    if (rc == 0)
        rc = esdb_archive_open(db, NULL, ESDB_APPEND, &a, err);
    if (rc == 0)
        rc = es_archive_make(a, err);
    if (rc == 0)
        rc = check_still_wanted(db, e, erased, err);
    if (rc == 0)
        rc = put(a, e, fd, len, err);
    esdb_archive_close(a);
    return rc;
}
