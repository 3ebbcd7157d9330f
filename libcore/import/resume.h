/* resume.h: records how much of an input is written. The newest event of the stream "$import:NAME" contains it, in the
 * same frame as the imported events, so that neither exists without the other, however the import ends. */
#ifndef ES_RESUME_H
#define ES_RESUME_H

#include "libcore/esdb.h"

#define ES_RESUME_HEAD 4096u /* length of the beginning by which an input is recognized */

struct es_resume {
    char stream[256];
    int64_t version; /* of the newest event; ESDB_NO_STREAM: none */
    uint64_t bytes;  /* bytes of the input that are written */
    bool has_sum;    /* older versions did not record it */
    uint64_t sum;    /* checksum of the beginning of these bytes */
    size_t head_len;
    char head[ES_RESUME_HEAD]; /* beginning of this run's input */
};

/* Reads the recorded progress. The name has at most 240 bytes. 0 or a code. */
int es_resume_load(esdb *db, const char *name, struct es_resume *r, struct esdb_error *err);

/* Call with all bytes of the input, in order. */
void es_resume_take(struct es_resume *r, const char *bytes, size_t len);

/* Call when as many bytes have arrived as are written. Returns whether the input begins differently. */
bool es_resume_is_other(const struct es_resume *r);

/* Adds a progress record to the batch: so much of the input is written with it. 0 or a code. */
int es_resume_add(const struct es_resume *r, esdb_batch *b, uint64_t bytes, uint64_t lines, struct esdb_error *err);

#endif
