/* archive_missed.h: works out which archives a search for events to erase has yet to see. ARCHIVE.md section 8.
 *
 * One command opens at most one location outside the store, and archives may be missing or damaged. So a search may take several
 * *passes*. Each of them takes what it has seen off the *backlog* of that search. */
#ifndef ES_ARCHIVE_MISSED_H
#define ES_ARCHIVE_MISSED_H

#include "libcore/archive/archive_cluster.h"

/* Adds the versions of an archive's key to *missed, whose buffer records a lack of memory. */
void es_missed_add_key(struct es_missed *missed, const esdb *db, const char *key);

/* Returns whether one of the listed ranges has a version of that archive. */
bool es_missed_lists(const struct es_missed *missed, const esdb *db, const struct es_archive_entry *entry);

/* Write and read the members "missing" and "ranges" of a JSON object. The latter returns 0 or -ENOMEM. */
void es_missed_put(struct es_buffer *out, const struct es_missed *missed);
int es_missed_read(struct es_missed *missed, struct esdb_text object);

/* What one pass has seen. Begins as all zeros. */
struct es_archive_pass {
    uint64_t end;              /* of the log, before anything was listed */
    struct es_coverage listed; /* the versions of all keys */
    struct es_missed unread;   /* those of them whose archives could not be read or rewritten */
    struct es_buffer places;   /* uint64_t: a checksum of each location that was listed */
    bool lacks_nothing;        /* no archive that belongs into those locations is missing; false if in doubt */
    /* es_unsearched_reduce() fills these once: */
    struct es_archive_rules rules;
    struct es_buffer gaps;
};
void es_archive_pass_add_place(struct es_archive_pass *pass, const esdb_archive *a);
void es_archive_pass_release(struct es_archive_pass *pass);

/* What a search has yet to see. A location counts by itself, since it may have second copies of versions that were seen. */
struct es_unsearched {
    uint64_t before;           /* the end of the log when the search began; later locations do not concern it */
    struct es_missed versions; /* without ranges: all, but those that may be in a location that was searched */
    struct es_buffer places;   /* uint64_t, as above */
};

/* Makes the backlog of a search that has seen nothing. */
void es_unsearched_init(struct es_unsearched *b, const struct es_archive_notes *notes, uint64_t before);
void es_unsearched_release(struct es_unsearched *b);

static inline bool es_unsearched_is_empty(const struct es_unsearched *b) {
    return !b->versions.any && b->places.len == 0;
}

/* True for a search that was interrupted before its first pass was over, and for one that has missed too much to list. */
bool es_unsearched_is_unlisted(const struct es_unsearched *b);

/* Returns false if the search is known to have seen the archive. */
bool es_unsearched_may_have(const struct es_unsearched *b, const esdb *db, const struct es_archive_entry *entry);

bool es_unsearched_has_place(const struct es_unsearched *b, const struct es_archive_place *place);

/* Takes off what a pass has seen, and what was given up. Returns 1 if that has changed the backlog, 0 if not, or an error. */
int es_unsearched_reduce(struct es_unsearched *b, esdb *db, const struct es_archive_notes *notes,
                         struct es_archive_pass *pass, struct esdb_error *err);

/* Returns 1 if the store still expects one of these versions in an archive, 0 if not, or an error. */
int es_missed_any_expected(esdb *db, const struct es_missed *missed, struct esdb_error *err);

/* Returns the ESDB_EINCOMPLETE of es_archives_check_examined() for a location. In archive_outdated.c. */
int es_archive_fail_unexamined(esdb *db, const char *where, struct esdb_error *err);

#endif
