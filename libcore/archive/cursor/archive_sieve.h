/* archive_sieve.h: unpacks one archive, verifies it, and keeps the events that a query may want. This is the part of reading that
 * needs no handle, so that any thread can do it (archive_workers.h). It gives no warnings, since the reader may never get there. */
#ifndef ES_ARCHIVE_SIEVE_H
#define ES_ARCHIVE_SIEVE_H

#include <stdatomic.h>

#include "libcore/archive/archive_catalog.h"
#include "libcore/archive/cursor/archive_spool.h"
#include "libcore/query/look_back.h"
#include "libcore/query/preparer.h"

/* What the reader is looking for. Threads only read it, apart from the spool. */
struct es_archive_sieve {
    esdb *db;
    struct esdb_query q;     /* only its flags and ranges count; to_position includes as_of */
    struct es_filter filter; /* a shallow copy, away from the memory that the cursor writes for each event */
    struct es_preparer preparer;
    struct es_buffer origins;         /* of the store */
    struct es_buffer awaited;         /* struct es_hashed_id: the events that unfinished erasures have yet to find */
    struct es_tombstones *tombstones; /* for the sources of copies; NULL: no stream of a link is read */
    struct es_spool *spool;
    _Atomic bool is_cancelled;
};

/* Which versions of a stream are left out. */
struct es_hidden_versions {
    struct es_buffer erased; /* as in struct es_stream_tombstones */
    bool is_closed;
    uint64_t origin;        /* the name of the stream in `origins` */
    uint64_t first_version; /* older events were already hidden at as_of */
    uint64_t in_log_from;   /* the store still shows later events, or never had them; UINT64_MAX: they are wanted too */
};

/* Precedes each kept event in the order of reading. The rest is the event (es_event_save()), and what was prepared. */
struct es_sifted_event {
    uint64_t position;
    uint64_t logged_us; /* its own, or else that of its trail */
    uint64_t trail_low;
    size_t len, prepared_len;
    enum es_verdict verdict;
    bool is_unmatched;
    bool inherits, inherits_from_earlier; /* a time; the second: from a line before this archive */
};

/* The work on one archive. */
struct es_sifting {
    const struct es_archive_sieve *sieve;
    const struct es_hidden_versions *hidden;
    char key[FMT_ARCHIVE_KEY_ROOM];
    char *name;            /* owned */
    int fd;                /* owned */
    uint64_t trail_before; /* if not 0, no event is kept, and the trail ends before this version */

    /* Results. Only if rc is 0 were the others verified. */
    int rc;
    struct esdb_error why;
    struct es_archive_manifest manifest;
    struct es_spooled kept;
    struct es_time_trail trail;
    bool has_unremoved; /* events from in_log_from on have passed the filter */
    bool has_awaited;
    bool inherits_from_earlier;

    /* For archive_workers.c. */
    enum { ES_SIFTING_QUEUED, ES_SIFTING_BEGUN, ES_SIFTING_DONE } state;
    struct es_sifting *next;
};

/* The helper and the memory of one thread. All zero at first. */
struct es_sifter {
    struct es_tar_helper helper;
    struct es_parsed parsed;
    struct es_buffer record;
    void *state; /* of the preparer; owned */
};
void es_sifter_release(struct es_sifter *t);

/* Fetches an archive, in the thread that owns its location. A failure to do so is the result. NULL: no memory. */
struct es_sifting *es_sifting_new(const struct es_archive_sieve *sieve, const struct es_hidden_versions *hidden,
                                  const struct es_listed_archive *archive);
void es_sifting_free(struct es_sifting *s); /* NULL is allowed */

void es_sift(struct es_sifter *t, struct es_sifting *s);

#endif
