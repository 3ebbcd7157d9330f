/* untaken.h: an event that is printed into a pipe counts as delivered only when the reader has taken its last byte.
 *
 * The list holds the printed events for which that is not known yet, oldest first. No saved progress may pass them. */
#ifndef ES_CONSUMER_UNTAKEN_H
#define ES_CONSUMER_UNTAKEN_H

#include <stdint.h>

#include "libcore/base/buffer.h"

#define ES_UNTAKEN_MAX 65536 /* events in a list, after which the printer waits for its reader */
#define ES_PIPE_WAIT_MS 100  /* one wait for the reader; other duties follow */
#define ES_PIPE_GRACE_MS 500 /* after a signal: time for an active reader to take the rest */
#define ES_UNKNOWN_BYTES UINT64_MAX

/* Both functions count bytes since the output began. */
struct es_pipe {
    uint64_t (*count_printed)(void);      /* ES_UNKNOWN_BYTES: jq still has some of the events */
    uint64_t (*count_taken)(int wait_ms); /* first waits at most so long for the reader to take all that was written */
};

struct es_untaken_event {
    uint64_t position;
    uint64_t end;  /* of its output, or of that of a later event */
    uint32_t part; /* the caller's own */
};

/* All zero: the output is not a pipe, and the list stays empty. */
struct es_untaken {
    const struct es_pipe *pipe;
    struct es_buffer events; /* owned */
};

static inline size_t es_untaken_count(const struct es_untaken *u) {
    return u->events.len / sizeof(struct es_untaken_event);
}

static inline struct es_untaken_event *es_untaken_at(const struct es_untaken *u, size_t i) {
    return (struct es_untaken_event *)(void *)u->events.at + i;
}

/* Call after an event was printed. 0 or -ENOMEM. */
int es_untaken_add(struct es_untaken *u, uint64_t position, uint32_t part);

/* Returns how many events at the front of the list the reader has taken, after a wait as in count_taken(). */
size_t es_untaken_find_taken(struct es_untaken *u, int wait_ms);
void es_untaken_remove(struct es_untaken *u, size_t count); /* from the front */

/* Does both, and returns how many events remain. */
size_t es_untaken_update(struct es_untaken *u, int wait_ms);

/* Returns the number of the events with this `part`, and lowers *position to the lowest of theirs. */
size_t es_untaken_limit(const struct es_untaken *u, uint32_t part, uint64_t *position);

#endif
