/* request_page.h: a shared page for flat combining: contending appenders publish requests, and one of them, the
 * combiner, writes them all as a single frame. FORMAT.md sections 7 and 10. Like the head page, it is a cache in host
 * byte order: wrong contents can cost time, but never cause wrong results.
 *
 *      0  8    magic "ESDBREQ1"                4096  64 x 2048  requests
 *      8  u64  made: bit i: request i is pending (a hint)
 *     16  u32  combiner: 1: pending requests are about to be appended (a hint)
 */
#ifndef FMT_REQUEST_PAGE_H
#define FMT_REQUEST_PAGE_H

#include <stdbool.h>
#include <stdint.h>

#define FMT_REQUESTS_MAGIC "ESDBREQ1"
#define FMT_REQUESTS 64u
#define FMT_REQUEST_ROOM 1920u /* for records */

enum fmt_request_state {
    FMT_REQUEST_NONE = 0,
    FMT_REQUEST_WAITS = 1,
    FMT_REQUEST_TAKEN = 2, /* being written by the combiner, which has the append lock, or the combiner died */
    FMT_REQUEST_ANSWERED = 3
};

/* The location of its first event. index 0: nothing was written. If `check` is wrong, it is unknown whether anything
 * was written. */
struct fmt_answer {
    uint64_t request;        /* 0 `check` of the request */
    uint64_t generation;     /* 8 of the head page, once written */
    uint64_t index;          /* 16 of the frame */
    uint64_t segment;        /* 24 name of the segment with the frame */
    uint64_t first_position; /* 32 */
    uint64_t first_version;  /* 40 */
    uint64_t last_epoch_us;  /* 48 of the frame */
    uint64_t check;          /* 56 XXH3-64 of bytes 0 .. 56 */
};

struct fmt_request {
    _Atomic uint32_t state;                  /*   0 */
    uint32_t len;                            /* 4 size of the records */
    uint64_t generation;                     /* 8 of the head page: identifies stale requests */
    uint64_t check;                          /*  16 fold(XXH3-64 of the records, generation) */
    struct fmt_answer answer;                /*  24 */
    unsigned char pad[40];                   /*  88 */
    unsigned char records[FMT_REQUEST_ROOM]; /* 128 events of one stream, as in a frame (event.h) */
};

struct fmt_requests {
    char magic[8];
    _Atomic uint64_t made;
    _Atomic uint32_t combiner;
    unsigned char pad[4076];
    struct fmt_request request[FMT_REQUESTS];
};

/* Computes `check` of a request with those records. */
uint64_t fmt_request_check(uint64_t generation, const unsigned char *records, uint32_t len);

uint64_t fmt_answer_check(const struct fmt_answer *a);

#endif
