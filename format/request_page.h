/* request_page.h: the file `appends`, for flat combining: contending appenders publish requests, and one of them, the
 * combiner, writes them all as a single frame. FORMAT.md sections 7 and 10. Like the head page, it is a cache in host
 * byte order: wrong contents can cost time, but never cause wrong results.
 *
 *      0  8        magic "ESDBREQ2"
 *     64  4 x u64  made: bit i: request i is pending (a hint)
 *    128  u32      combiner: whose turn it is: the number of its request + 1; 0: nobody's (a hint)
 *    132  u32      round: incremented whenever a combiner takes requests
 *    136  u32      wake: futex, incremented before requesters are woken
 *    140  u32      to_wake: the bits of requesters whom the next process that wakes up must wake
 *    144  u32      preferred: the combiner that may take the turn at any time (a hint)
 *    148  u32      preferred_round: `round` at its latest turn
 *   4096  256 x 4096  requests
 */
#ifndef FMT_REQUEST_PAGE_H
#define FMT_REQUEST_PAGE_H

#include <stdbool.h>
#include <stdint.h>

#define FMT_REQUESTS_FILE "appends"
#define FMT_OLD_REQUESTS_FILE "requests" /* left by version 0.2; it may hold events */
#define FMT_REQUESTS_MAGIC "ESDBREQ2"
#define FMT_REQUESTS 256u
#define FMT_REQUEST_ROOM 3968u /* for its body */
#define FMT_REQUEST_STREAMS 4u
#define FMT_COMBINER_AWAY (1u << 31) /* in `combiner`: it has returned to its caller, and may come back */
#define FMT_WAKE_BITS 31u            /* with which requesters sleep */
#define FMT_WAKE_NOBODY (1u << FMT_WAKE_BITS)

enum fmt_request_state {
    FMT_REQUEST_NONE = 0,
    FMT_REQUEST_WAITS = 1,
    FMT_REQUEST_TAKEN = 2, /* being written by the combiner, which has the append lock, or the combiner died */
    FMT_REQUEST_ANSWERED = 3
};

enum fmt_request_outcome {
    FMT_REQUEST_REFUSED = 0, /* nothing was written: the requester appends alone */
    FMT_REQUEST_WRITTEN = 1,
    FMT_REQUEST_CONFLICT = 2, /* an expected version was not met */
};

/* If `check` is wrong, it is unknown whether anything was written. */
struct fmt_answer {
    uint64_t request;                     /*  0 `check` of the request */
    uint64_t generation;                  /*  8 of the head page */
    uint64_t index;                       /* 16 of the frame that must be durable before the outcome counts */
    uint64_t segment;                     /* 24 name of the segment with the frame */
    uint64_t first_position;              /* 32 of the request's events */
    uint64_t last_epoch_us;               /* 40 of the frame */
    int64_t current[FMT_REQUEST_STREAMS]; /* 48 versions of its streams before the request; -1: none */
    uint32_t exists;                      /* 80 bit i: stream i existed then */
    uint32_t outcome;                     /* 84 */
    uint64_t check;                       /* 88 XXH3-64 of bytes 0 .. 88 */
};

/* The body of a request is a number of these, each followed by its name, then the records as in a frame (event.h). */
struct fmt_request_stream {
    int64_t expected;
    uint16_t expects; /* 1: `expected` counts */
    uint16_t name_len;
    uint32_t more; /* 1: another stream follows */
};

struct fmt_request {
    _Atomic uint32_t state;   /*  0 */
    uint32_t len;             /*  4 of the body */
    uint64_t generation;      /*  8 of the head page: identifies stale requests */
    uint64_t check;           /* 16 fold(XXH3-64 of the body, generation) */
    uint32_t wake_bits;       /* 24 with which the requester sleeps on `wake` */
    uint32_t zero;            /* 28 */
    struct fmt_answer answer; /* 32 */
    unsigned char body[FMT_REQUEST_ROOM];
};

struct fmt_requests {
    char magic[8];
    unsigned char pad1[56];
    _Atomic uint64_t made[FMT_REQUESTS / 64];
    unsigned char pad2[32];
    _Atomic uint32_t combiner;
    _Atomic uint32_t round;
    _Atomic uint32_t wake;
    _Atomic uint32_t to_wake;
    _Atomic uint32_t preferred, preferred_round;
    unsigned char pad3[3944];
    struct fmt_request request[FMT_REQUESTS];
};

/* Computes `check` of a request with that body. */
uint64_t fmt_request_check(uint64_t generation, const unsigned char *body, uint32_t len);

uint64_t fmt_answer_check(const struct fmt_answer *a);

#endif
