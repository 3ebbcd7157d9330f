/* request_file.h: a handle's request in the file of flat_combining.h: how it gets one, and what the request holds. */
#ifndef ES_APPEND_REQUEST_FILE_H
#define ES_APPEND_REQUEST_FILE_H

#include "format/request_page.h"
#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"

struct es_requests {
    int fd; /* the holder of a lock on byte N owns request N */
    struct fmt_requests *shared;
    struct fmt_request *own;
    uint32_t len;      /* of the own request's body */
    uint64_t check;    /* of the own request, which an answer must match */
    uint64_t asked_ms; /* when it was made */
    esdb_batch *one;   /* as the combiner: the request that is being taken */
    esdb_batch *batch; /* all of them */
    bool has_turn;     /* es_combine_finish is due */
    uint32_t answered; /* then: wake_bits of the requests that this handle has answered */
};

/* Lets this handle publish requests once it has contended for the lock often enough. Append lock held. */
void es_combine_join(esdb *db);
void es_combine_leave(esdb *db);
void es_combine_abandon(esdb *db); /* in a forked child: the request stays the parent's */

/* Clears the requests of writers that died. Takes the append lock. */
int es_combine_clear(esdb *db, struct esdb_error *err);

/* Asks the kernel whether the owner of a request is alive. */
bool es_request_has_owner(const struct es_requests *q, const struct fmt_request *r);

/* Returns the size of the body that stands for a batch, and writes that body. */
size_t es_request_size(const esdb_batch *b);
void es_request_encode(const esdb_batch *b, unsigned char *body);

/* Replaces the contents of b. False: the body is malformed, or memory is short. */
bool es_request_decode(const unsigned char *body, size_t len, esdb_batch *b);

#endif
