/* Warnings: who hears them, and which ones make a result unacceptable. Include esdb.h, not this file.
 *
 * A warning goes to the audience of the thread that has called the library, or else to the callback of esdb_on_notice().
 * Its text ends with its name in brackets, if it has one. esdb-warnings(7) lists the names.
 *
 * A warning is a note, or a failure: evidence that the result is wrong. A read returns its events in both cases, so give it an
 * audience, and call esdb_audience_check() before you trust them. Followers need none: see ESDB_FOLLOW, which consumers imply. */
#ifndef ESDB_WARNINGS_H
#define ESDB_WARNINGS_H

/* Whoever waits for one result. The caller provides the memory, and must not move it. It needs no release. */
struct esdb_audience {
    uint64_t internal[256];
};

/* Prepares an audience that has heard nothing. `tell` gets each warning as the callback of esdb_on_notice() would, except those
 * that $ESDB_NO_WARN or `no_warn` names. The latter is a list with commas, or NULL. ESDB_EUSAGE: it has an unknown name.
 *
 * A strict audience hears of a doubt before a cursor returns its next event. After that, folds save no state for it. */
ESDB_API int esdb_audience_init(struct esdb_audience *a, const char *no_warn, bool is_strict,
                                void (*tell)(void *context, const char *text), void *context, struct esdb_error *err);

/* Makes `a` the audience of this thread; NULL: none. Returns the previous one, which you must put back before `a` ends. */
ESDB_API struct esdb_audience *esdb_audience_swap(struct esdb_audience *a);

/* ESDB_EINCOMPLETE: the audience of this thread has heard a failure, or is strict and has heard a note that doubts the result. */
ESDB_API int esdb_audience_check(struct esdb_error *err);

/* Gives a warning as the library does, for bindings to other languages. ESDB_EUSAGE: no warning has this name. */
ESDB_API int esdb_warn(const char *name, const char *text, struct esdb_error *err);

/* The same for a failure. ESDB_EINCOMPLETE, as from esdb_audience_check(): the audience does not accept it. */
ESDB_API int esdb_warn_of_failure(const char *name, const char *text, struct esdb_error *err);

/* Gives the failures that the tools give before they read: for types that are joined by a comma, and for a date that was meant for
 * the times in an imported log. `since` and `until` are the bounds as the user wrote them, or NULL. Reads any stream of the store.
 * ESDB_EINCOMPLETE: the audience does not accept such a failure. */
ESDB_API int esdb_query_check(esdb *db, const struct esdb_query *q, const char *since, const char *until,
                              struct esdb_error *err);

enum esdb_lack {
    ESDB_LACK_REMOVED,  /* retention or a truncation has removed events that would be visible otherwise */
    ESDB_LACK_UNREAD,   /* retention has overtaken a reader that continues at the start of the range */
    ESDB_LACK_LOST,     /* a salvage could not recover events */
    ESDB_LACK_ARCHIVED, /* as ESDB_LACK_REMOVED, but only events that were archived */
    ESDB_LACK_DESTROYED /* likewise, but only the others */
};

/* Checks whether the streams and ranges of a query lack events for this reason. 0: no. 1: yes; err->text says so for the first
 * such stream. Of the filters, only types count, where a removal has recorded them; ESDB_LACK_UNREAD and _LOST ignore those too. */
ESDB_API int esdb_range_lacks(esdb *db, const struct esdb_query *q, enum esdb_lack reason, struct esdb_error *err);

#endif
