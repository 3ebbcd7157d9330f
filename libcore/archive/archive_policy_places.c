/* archive_policy_places.c: opens the locations of archive policies. See archive_policy_places.h. */
#include <errno.h>
#include <stdlib.h>

#include "format/text/utf8.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/os/calls.h"
#include "libcore/query/removals.h"

/* A second handle for writing would wait for the lock of the first. */
static esdb_archive *find_open(const esdb *db, const char *directory) {
    char *wanted = directory ? es_archive_canonical(directory) : es_archive_own_place(db);
    esdb_archive *found = NULL;
    for (esdb_archive *a = db->archives; wanted && a && !found; a = a->next) {
        char *place = es_archive_canonical(a->where);
        if ((!directory && es_archive_is_in_store(a)) || (place && strcmp(place, wanted) == 0))
            found = a;
        free(place);
    }
    free(wanted);
    return found;
}

/* The path may lead elsewhere than when it was checked. */
static bool is_owners(const esdb_archive *a) {
    struct stat st;
    return a->dir >= 0 && es_fstat(a->dir, &st) == 0 && st.st_uid == a->db->uid;
}

/* Every location that the user has not named is opened here. */
static int open_checked(esdb *db, const char *directory, unsigned flags, esdb_archive **out, struct esdb_error *err) {
    esdb_archive *a = NULL;
    int rc = directory ? es_archive_check_directory(db, directory, err) : 0;
    if (rc == 0 && directory && flags & ESDB_APPEND)
        rc = es_archive_check_inherited(db, directory, err);
    if (rc == 0)
        rc = esdb_archive_open(db, directory, flags, &a, err);
    if (rc != 0)
        return rc;
    if (directory && !is_owners(a)) {
        esdb_archive_close(a);
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: was replaced while it was being opened", directory);
    }
    *out = a;
    return 0;
}

int es_archive_open_directory(esdb *db, const char *directory, unsigned flags, esdb_archive **chain, esdb_archive **out,
                              struct esdb_error *err) {
    esdb_archive *a = find_open(db, directory);
    if (a) {
        *out = a;
        return directory ? es_archive_check_directory(db, directory, err) : 0;
    }
    const int rc = open_checked(db, directory, flags, out, err);
    if (rc == 0) {
        (*out)->companion = *chain;
        *chain = *out;
    }
    return rc;
}

static bool has_new_directory(const struct es_archive_policies *all, const struct es_archive_policy *p) {
    return p->directory && es_archive_policy_at(all, p->directory) == p;
}

int es_archive_open_directories(esdb *db, unsigned flags, esdb_archive **chain, struct esdb_error *err) {
    struct es_archive_policies all;
    int first = es_archive_policies_load(db, &all, err);
    for (ES_EACH(es_archive_policy, p, all.in_force)) {
        esdb_archive *a;
        if (!has_new_directory(&all, p) || es_archive_check_directory(db, p->directory, NULL) < 0)
            continue;
        if (flags & ESDB_APPEND && es_archive_check_inherited(db, p->directory, NULL) == ESDB_ECONFLICT)
            continue; /* an erasure reports it among the locations that it has not reached */
        const int rc = es_archive_open_directory(db, p->directory, flags, chain, &a, err);
        if (first == 0)
            first = rc;
    }
    es_archive_policies_release(&all);
    return first;
}

/* A directory that cannot be opened must not stop the erasure, which stays unfinished if archives were ever written there. */
int es_archives_reach(esdb *db, esdb_archive **chain, struct esdb_error *err) {
    esdb_archive *own;
    *chain = NULL;
    (void)es_archive_open_directories(db, ESDB_APPEND, chain, NULL);
    return es_archive_open_directory(db, NULL, ESDB_APPEND, chain, &own, err);
}

static int append_directory(esdb *db, struct esdb_text pattern, const char *path, struct esdb_error *err) {
    esdb_archive *chain = NULL, *a;
    if (!fmt_utf8_valid(path, strlen(path), NULL))
        return es_fail(err, ESDB_EUSAGE, "the path of the archive directory is not valid UTF-8");
    const int rc = es_archive_open_directory(db, path, ESDB_READ, &chain, &a, err);
    esdb_archive_close(chain);
    if (rc == 0)
        es_known_place_remember_disk(db, path);
    return rc < 0 ? rc : es_archive_policy_record(db, pattern, path, err);
}

int es_archive_policy_set(esdb *db, struct esdb_text pattern, const char *directory, struct esdb_error *err) {
    if (!directory)
        return es_archive_policy_record(db, pattern, NULL, err);
    char *own = es_archive_own_place(db), *path = es_archive_canonical(directory);
    int rc;
    if (!own || !path)
        rc = es_fail(err, -ENOMEM, "%s", directory);
    else if (strcmp(own, path) == 0) /* it has another path on each node, and in each copy */
        rc = es_archive_policy_record(db, pattern, NULL, err);
    else
        rc = append_directory(db, pattern, path, err);
    free(own);
    free(path);
    return rc;
}

/* ---- the location for a query ---- */

/* Signs that a location has the archives for a query. The one with the highest sum is opened. */
enum sign { IS_EXPECTED = 1, HAS_ARCHIVES = 2 };

struct choice {
    esdb *db;
    const struct esdb_query *q;
    const struct es_location_search *search;
    struct es_stream_filter streams;
    struct es_archive_policies policies;
    const char *directory; /* that is being judged; NULL: the store's own folder */
    unsigned signs;
};

static int stop_at_selected(void *context, const char *key) {
    struct choice *c = context;
    struct es_archive_entry e;
    if (es_archive_entry_parse(key, &e, NULL) < 0 || !es_stream_filter_wants(&c->streams, ES_ARCHIVE_STREAM(&e)) ||
        e.to < c->q->from_version || e.from > c->q->to_version)
        return 0;
    c->signs |= HAS_ARCHIVES;
    return ESDB_END;
}

static int stop_if_expected(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct choice *c = context;
    const bool went_to_store = r->own_from <= r->first_version && r->last_version < r->own_before;
    const struct es_archive_policy *p = went_to_store ? NULL : es_archive_policy_of(&c->policies, r->stream);
    const bool is_here = c->directory ? p && p->directory && strcmp(p->directory, c->directory) == 0 : went_to_store;
    (void)err;
    if (!r->archived || !is_here)
        return 0;
    c->signs |= IS_EXPECTED;
    return ESDB_END;
}

/* The user's configuration may name any directory, even one that belongs to somebody else. */
static int open_candidate(const struct choice *c, const char *directory, unsigned flags, esdb_archive **out,
                          struct esdb_error *err) {
    if (directory && directory == c->search->configured)
        return esdb_archive_open(c->db, directory, flags, out, err);
    return open_checked(c->db, directory, flags, out, err);
}

/* If the store's own folder has no archives, they were deleted or moved. Another directory may just not be mounted. */
static unsigned signs_of(struct choice *c, const char *directory) {
    esdb_archive *a = NULL;
    c->directory = directory;
    c->signs = 0;
    if (open_candidate(c, directory, ESDB_READ, &a, NULL) == 0)
        (void)es_archive_keys(a, stop_at_selected, c, NULL);
    const bool is_unused = a && c->signs == 0 && !es_archive_is_noted(a);
    esdb_archive_close(a);
    if (!is_unused)
        (void)es_removals_each(c->db, &c->streams, c->q, 0, UINT64_MAX, stop_if_expected, c, NULL);
    return c->signs;
}

static void name_other(const esdb *db, const char *directory, struct esdb_error *others) {
    es_fail(others, ESDB_EINCOMPLETE, "the archives in %s%s are left out, because only one location is used at a time",
            directory ? directory : db->path, directory ? "" : "/" ES_ARCHIVE_FOLDER);
}

/* Returns whether the configured directory is none of the others. The configuration serves all stores of a machine, so there
 * it takes a reader to tell whose the archives are, unless this store has recorded the directory. */
static bool counts_configured(const struct choice *c) {
    const char *directory = c->search->configured;
    esdb_archive *a;
    if (!directory || fmt_begins(directory, "exec:") || esdb_archive_open(c->db, directory, ESDB_READ, &a, NULL) != 0)
        return false;
    char *place = es_archive_canonical(directory);
    const bool counts = place && !es_archive_policy_at(&c->policies, place) && !es_archive_is_in_store(a) &&
                        (c->search->takes_all || es_archive_is_noted(a));
    free(place);
    esdb_archive_close(a);
    return counts;
}

struct candidate {
    const char *directory;
    unsigned signs;
};

/* A directory that is not mounted must not stop the queries that do not need it. */
static unsigned signs_for_any_query(const struct choice *c, const char *directory) {
    esdb_archive *a;
    if (open_candidate(c, directory, ESDB_READ, &a, NULL) != 0)
        return 0;
    esdb_archive_close(a);
    return IS_EXPECTED;
}

static void add_candidate(struct choice *c, const char *directory, struct es_buffer *candidates) {
    const unsigned signs = c->search->is_for_any_query ? signs_for_any_query(c, directory) : signs_of(c, directory);
    const struct candidate x = {directory, signs};
    if (x.signs > 0)
        es_buffer_add(candidates, &x, sizeof x);
}

/* Finds the directories with signs. Of equal ones, a later one is preferred. */
static int find_candidates(struct choice *c, struct es_buffer *out, struct esdb_error *err) {
    const bool has_configured = counts_configured(c);
    if (!has_configured && c->policies.in_force.len == 0)
        return 0;
    const int rc = es_stream_filter_init(&c->streams, c->q, err);
    if (rc < 0)
        return rc;
    add_candidate(c, NULL, out);
    if (has_configured)
        add_candidate(c, c->search->configured, out);
    for (ES_EACH(es_archive_policy, p, c->policies.in_force))
        if (has_new_directory(&c->policies, p))
            add_candidate(c, p->directory, out);
    es_stream_filter_release(&c->streams);
    return es_buffer_check(out) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

static void add_other(const struct choice *c, const char *directory, esdb_archive *chosen, struct esdb_error *others) {
    struct esdb_error why = {0};
    esdb_archive *a;
    if (!c->search->takes_all) {
        name_other(c->db, directory, others);
    } else if (open_candidate(c, directory, ESDB_READ, &a, &why) == 0) {
        a->also_searched = chosen->also_searched;
        chosen->also_searched = a;
    } else {
        es_fail(others, ESDB_EINCOMPLETE, "%s", why.text);
    }
}

static int stop_unless_by_policy(void *policies, const char *where) {
    return es_archive_policy_at(policies, where) ? 0 : -EEXIST;
}

/* Other recorded locations, such as a former directory, are never opened. Only a gap shows that they have some archives. */
static void name_gap(struct choice *c, esdb_archive *chosen, struct esdb_error *others) {
    if (esdb_archive_places(c->db, NULL, stop_unless_by_policy, &c->policies, NULL) != 0)
        (void)esdb_archive_is_whole(chosen, c->q, others);
}

static int open_chosen(struct choice *c, const struct es_buffer *candidates, esdb_archive **out,
                       struct esdb_error *others, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct candidate best = {0};
    for (ES_EACH(candidate, x, *candidates))
        if (x->signs >= best.signs)
            best = *x;
    if (best.directory && best.directory != c->search->configured &&
        es_archive_check_directory(c->db, best.directory, &why) < 0)
        return es_fail(err, ESDB_EINCOMPLETE, "%s", why.text);
    const int rc = open_candidate(c, best.directory, c->search->flags, out, err);
    if (rc != 0)
        return rc;
    for (ES_EACH(candidate, x, *candidates))
        if (x->directory != best.directory)
            add_other(c, x->directory, *out, others);
    if (others && c->policies.in_force.len > 0 && !c->search->takes_all) /* a cursor finds its gaps itself */
        name_gap(c, *out, others);
    return 0;
}

int es_archive_open_for(esdb *db, const struct es_location_search *search, esdb_archive **out,
                        struct esdb_error *others, struct esdb_error *err) {
    struct esdb_query all;
    struct esdb_error why = {0};
    struct es_buffer candidates = {0};
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    struct choice c = {.db = db, .q = search->q ? search->q : &all, .search = search};
    if (es_archive_policies_load(db, &c.policies, &why) < 0) /* the archives of a damaged store must stay readable */
        es_fail(others, ESDB_EINCOMPLETE, "cannot tell whether there are archives in other locations: %s", why.text);
    int rc = find_candidates(&c, &candidates, err);
    if (rc == 0)
        rc = open_chosen(&c, &candidates, out, others, err);
    es_buffer_release(&candidates);
    es_archive_policies_release(&c.policies);
    return rc;
}
