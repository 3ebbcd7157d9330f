/* archive_fold.c: lets a fold read archived events too. Folds are below archives, so they get a table of functions. */
#include "libcore/archive/archive.h"
#include "libcore/fold/fold.h"

static int open_cursor(const struct es_fold_archive *a, const struct esdb_query *q, esdb_cursor *stored, void **out,
                       struct esdb_error *err) {
    struct esdb_query then = *q;
    esdb_archive_cursor *c = NULL;
    then.flags |= ESDB_ON_DEMAND;
    if (a->until_us < then.until_us)
        then.until_us = a->until_us;
    int rc = esdb_archive_cursor_merge(a->source, &then, stored, &c, err);
    *out = c;
    if (rc == 0) /* a reducer might fail on what is left, and hide the cause */
        rc = esdb_archive_is_whole(a->source, &then, err);
    return rc == 1 ? ESDB_EINCOMPLETE : rc;
}

static int next(void *cursor, struct esdb_event *out, struct esdb_error *err) {
    return esdb_archive_cursor_next(cursor, out, err);
}

static void close_cursor(void *cursor) {
    esdb_archive_cursor_close(cursor);
}

static void provide(esdb_fold *f, esdb_archive *a, es_archive_opener opener, uint64_t until_us) {
    es_fold_release_archives(f);
    f->archive = (struct es_fold_archive){.source = f->flags & ESDB_FOLD_NO_ARCHIVES ? NULL : a,
                                          .opener = opener,
                                          .release = esdb_archive_close,
                                          .until_us = until_us,
                                          .open = open_cursor,
                                          .next = next,
                                          .close = close_cursor,
                                          .check_deleted = es_archive_check_deleted};
}

void esdb_fold_use_archive(esdb_fold *f, esdb_archive *a, uint64_t until_us) {
    provide(f, a, NULL, until_us);
}

void es_fold_open_archives_with(esdb_fold *f, es_archive_opener opener, uint64_t until_us) {
    provide(f, NULL, opener, until_us);
}

static int open_known(esdb *db, esdb_archive **out, struct esdb_error *err) {
    return esdb_archive_open(db, NULL, ESDB_SEARCH_ARCHIVES, out, err);
}

void esdb_fold_search_archives(esdb_fold *f, uint64_t until_us) {
    provide(f, NULL, open_known, until_us);
}
