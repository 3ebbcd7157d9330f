/* Tallies: counting events by keys. Include esdb.h, not this file. */
#ifndef ESDB_TALLIES_H
#define ESDB_TALLIES_H

typedef struct esdb_tally esdb_tally;

/* The events with the same key. The strings are valid until the next call on this tally. */
struct esdb_tally_group {
    const struct esdb_text *names, *values; /* of the key's parts; a missing value is "null" */
    size_t parts;
    uint64_t count;
    struct esdb_text sum;  /* a JSON number; at == NULL: no sum was requested */
    struct esdb_text json; /* all of it as a line: {"day":"2025-11-23","type":"OrderPaid","count":12,"sum":310.5} */
};

/* keys: up to 8, separated by commas: type, stream, category (the stream's name up to the first -), year, month, day, hour
 * (local time), or a path such as .data.city. sum: the path of numbers to add up; at == NULL: none. Close *out with
 * esdb_tally_close(). ESDB_EUSAGE: invalid key or path. */
ESDB_API int esdb_tally_open(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err);
ESDB_API void esdb_tally_close(esdb_tally *t); /* NULL is allowed */

/* Counts an event. ESDB_EINVALID: the value to be summed is not a number; ESDB_EUSAGE: the groups need more than 256 MiB. */
ESDB_API int esdb_tally_add(esdb_tally *t, const struct esdb_event *e, struct esdb_error *err);

/* Returns the groups in the order of their keys, then ESDB_END. Add no event after the first call. */
ESDB_API int esdb_tally_next(esdb_tally *t, struct esdb_tally_group *out, struct esdb_error *err);

#endif
