/* archive_policy_places.c: opens the locations of archive policies. See archive_policy_places.h. */
#include <errno.h>
#include <stdlib.h>

#include "format/text/utf8.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/os/calls.h"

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

int es_archive_open_checked(esdb *db, const char *directory, unsigned flags, esdb_archive **out,
                            struct esdb_error *err) {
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
    const int rc = es_archive_open_checked(db, directory, flags, out, err);
    if (rc == 0) {
        (*out)->companion = *chain;
        *chain = *out;
    }
    return rc;
}

int es_archive_open_directories(esdb *db, unsigned flags, esdb_archive **chain, struct esdb_error *err) {
    struct es_locations list;
    int first = es_locations_load(db, NULL, &list, err);
    for (ES_EACH(es_location, l, list.all)) {
        esdb_archive *a;
        if (l->kind != ES_LOCATION_POLICY || es_archive_check_directory(db, l->where, NULL) < 0)
            continue;
        if (flags & ESDB_APPEND && es_archive_check_inherited(db, l->where, NULL) == ESDB_ECONFLICT)
            continue; /* an erasure reports it among the locations that it has not reached */
        const int rc = es_archive_open_directory(db, l->where, flags, chain, &a, err);
        if (first == 0)
            first = rc;
    }
    es_locations_release(&list);
    return first;
}

/* A directory that cannot be opened must not stop the erasure, which stays unfinished if archives were ever written there. */
int es_archives_reach(esdb *db, esdb_archive **chain, struct esdb_error *err) {
    esdb_archive *own;
    *chain = NULL;
    (void)es_archive_open_directories(db, ESDB_APPEND, chain, NULL);
    return es_archive_open_directory(db, NULL, ESDB_APPEND, chain, &own, err);
}

static int append_directory(esdb *db, struct esdb_text pattern, const char *path, bool stays_inherited,
                            struct esdb_error *err) {
    esdb_archive *chain = NULL, *a;
    if (!fmt_utf8_valid(path, strlen(path), NULL))
        return es_fail(err, ESDB_EUSAGE, "the path of the archive directory is not valid UTF-8");
    const int rc = es_archive_open_directory(db, path, ESDB_READ, &chain, &a, err);
    esdb_archive_close(chain);
    if (rc == 0)
        es_known_place_remember_disk(db, path);
    return rc < 0 ? rc : es_archive_policy_record(db, pattern, path, stays_inherited, err);
}

static int set_policy(esdb *db, struct esdb_text pattern, const char *directory, bool stays_inherited,
                      struct esdb_error *err) {
    if (!directory)
        return es_archive_policy_record(db, pattern, NULL, false, err);
    char *own = es_archive_own_place(db), *path = es_archive_canonical(directory);
    int rc;
    if (!own || !path)
        rc = es_fail(err, -ENOMEM, "%s", directory);
    else if (strcmp(own, path) == 0) /* it has another path on each node, and in each copy */
        rc = es_archive_policy_record(db, pattern, NULL, false, err);
    else
        rc = append_directory(db, pattern, path, stays_inherited, err);
    free(own);
    free(path);
    return rc;
}

int es_archive_policy_set(esdb *db, struct esdb_text pattern, const char *directory, struct esdb_error *err) {
    return set_policy(db, pattern, directory, false, err);
}

int es_archive_policy_move(esdb *db, const struct es_archive_policy *p, const char *directory, struct esdb_error *err) {
    return set_policy(db, p->pattern, directory, es_archive_policy_is_inherited(db, p), err);
}
