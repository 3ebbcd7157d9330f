/* scrub.h: checks whether the disk still has what was written to a sealed segment. These functions keep nothing open in
 * the handle. A sector that cannot be read is damage like any other: ESDB_ECORRUPT, with the location in the text. */
#ifndef ES_REPLICA_SCRUB_H
#define ES_REPLICA_SCRUB_H

#include "libcore/files/handle.h"

/* Called with the number of bytes read since the last call, about 1 MiB. It may wait. False: give up, with
 * -ECANCELED. */
struct es_pace {
    bool (*go_on)(void *context, uint64_t bytes);
    void *context;
};

/* What an intact segment says about itself. */
struct es_scrubbed {
    struct fmt_segment header;
    uint64_t next, end_position, checksum; /* what the next segment must continue */
    uint64_t last_epoch_us, last_term;     /* likewise */
    uint64_t decision;                     /* the newest frame that decided to remove events from it; 0: none */
};

/* Checks every byte of a file that claims to be the sealed segment `name`. */
int es_scrub_file(const esdb *db, int fd, uint64_t name, const struct es_pace *pace, struct es_scrubbed *out,
                  struct esdb_error *err);

/* The same for the file in log/, which may be missing. */
int es_scrub_segment(const esdb *db, uint64_t name, const struct es_pace *pace, struct es_scrubbed *out,
                     struct esdb_error *err);

/* Reads only its header. */
int es_scrub_header(const esdb *db, uint64_t name, struct fmt_segment *out, struct esdb_error *err);

/* Returns whether a segment with that header continues s. */
bool es_continues(const struct fmt_segment *header, const struct es_scrubbed *s);

#endif
