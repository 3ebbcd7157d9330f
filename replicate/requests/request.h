/* request.h: an append in progress; shared by requests.c, which describes its states, and submit.c. */
#ifndef RD_REQUESTS_REQUEST_H
#define RD_REQUESTS_REQUEST_H

#include "replicate/requests/requests.h"

#define BY_ID ((unsigned)ESDB_IDEMPOTENT | (unsigned)ESDB_IDEMPOTENT_ANYWHERE)

enum state { QUEUED, SUBMITTED, FORWARDED, WAITING, PUBLISHING, GONE };

struct request {
    struct request *next;
    struct rd_requests *all;
    enum state state;
    struct rd_client *client;       /* for a local client; NULL: the client has gone, or it is from a peer */
    bool local, own;                /* own: from this node itself, without a client */
    size_t peer;                    /* the peer; for a forwarded request, its leader */
    uint64_t origin;                /* raft id of the sending peer; a node with another id would not know the request */
    uint64_t client_number, number; /* number of the request at its origin, and ours */
    uint64_t began, deadline;
    uint64_t term; /* from a peer, or forwarded: the only term in which it may be written */
    unsigned flags;
    bool repeated;     /* another node may have written it */
    bool alone;        /* it could not share a frame */
    bool ends_segment; /* has no events: struct es_append_request */
    esdb_batch *batch;
    struct es_buffer bytes;  /* the request, for forwarding */
    uint64_t index, token;   /* SUBMITTED: index of its frame, and number of the first request in it */
    uint32_t behind;         /* events of other requests that follow its own in that frame */
    struct es_buffer answer; /* kept while WAITING or PUBLISHING */
    int code;                /* of that answer */
    uint32_t events;
    uint64_t rests; /* answer when this is committed */
};

void rd_request_enter(struct request *q, enum state state);

void rd_request_answer(struct request *q, int code, const struct esdb_receipt *receipt, const struct esdb_error *err);
__attribute__((format(printf, 3, 4))) void rd_request_refuse(struct request *q, int code, const char *format, ...);

/* Keeps the answer until frame `rests` is committed here. False: out of memory. */
bool rd_request_keep_answer(struct request *q, int code, const struct esdb_receipt *receipt,
                            const struct esdb_error *err, uint64_t rests);

/* A peer's request from another term, or after its client may have retried elsewhere. */
bool rd_request_is_late(const struct request *q);

/* Submits the request, and perhaps those after it. False: not now; it stays queued, and so do those after it. */
bool rd_request_submit(struct request *q);

/* ---- dedup.c ---- */

/* Records the event ids of a batch that is about to be written, after they were looked up. */
void rd_dedup_note(struct rd_dedup *r, const struct esdb_batch *b, uint64_t now);
/* Returns whether one of its ids may have been recorded at or after that time. */
bool rd_dedup_since(struct rd_dedup *r, const struct esdb_batch *b, uint64_t began);

/* ---- leader_clock.c ---- */

void rd_clock_broadcast(struct rd_requests *r);
/* Returns a lower bound for the peer's clock at local time `at`. */
uint64_t rd_clock_at(const struct rd_peer *p, uint64_t at);

#endif
