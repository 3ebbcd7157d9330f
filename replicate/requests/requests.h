/* requests.h: what local clients and peers ask of the leader: appends (requests.c) and linearizable reads
 * (consistent_reads.c). Both files begin with their states. */
#ifndef RD_REQUESTS_H
#define RD_REQUESTS_H

#include "replicate/host/clients.h"
#include "replicate/membership/members.h"
#include "replicate/requests/wall_clocks.h"

/* ---- appends ---- */

#define RD_DEDUP_SLOTS 65536u
#define RD_SPARE_BATCHES 64u

struct rd_dedup {
    uint64_t newest;
    uint64_t at[RD_DEDUP_SLOTS]; /* by this node's clock */
};

/* Starts zeroed. */
struct rd_requests {
    struct rd_host *host;
    struct rd_members *members;
    esdb_batch *together; /* the events of requests that share a frame */
    esdb_batch
        *spare[RD_SPARE_BATCHES]; /* of finished requests: a new one costs allocations and a call for random bytes */
    unsigned spare_count;
    struct request *first, **last;
    size_t count;
    uint64_t number;
    uint64_t overdue; /* a frame that was not published in time; receipts do not wait again until it is */
    unsigned walking; /* the list is being walked: finished requests stay in it until then */
    bool any_gone;
    uint64_t clock_sent;
    uint64_t appends, events, refusals; /* answered since startup */
    struct rd_wall_clocks clocks;
    struct rd_dedup dedup;
};

int rd_requests_init(struct rd_requests *r, struct rd_members *m);
void rd_requests_release(struct rd_requests *r);
void rd_requests_add(struct rd_requests *r, struct rd_client *client, const unsigned char *bytes, size_t len);
void rd_requests_forget(struct rd_requests *r, struct rd_client *client);
/* For struct rd_members. */
void rd_requests_add_own(void *requests, const struct esdb_new_event *e, int64_t expected, uint32_t timeout_ms);
const char *rd_requests_take(struct rd_requests *r, const struct rd_message *in); /* RD_FORWARD */
void rd_requests_take_answer(struct rd_requests *r, const struct rd_message *in); /* ES_WIRE_ANSWER */
const char *rd_clock_take(struct rd_members *m, const struct rd_message *in);     /* RD_CLOCK */
void rd_requests_answered(struct rd_requests *r, void *token, enum rep_answer answer);
void rd_requests_committed(struct rd_requests *r);
void rd_requests_role(struct rd_requests *r);              /* role or leader changed */
void rd_requests_down(struct rd_requests *r, size_t peer); /* a connection to it or from it was lost */
void rd_requests_tick(struct rd_requests *r);              /* checks timeouts; a leader also sends its clock */
void rd_requests_pump(struct rd_requests *r);              /* in every iteration of the event loop */

/* ---- reads; the functions correspond to those above ---- */

/* The owner sets the first three; the rest starts zeroed. */
struct rd_reads {
    struct rd_host *host;
    struct rd_members *members;
    uint64_t number; /* of the latest message */
    struct read *first;
    size_t count;
    uint64_t renewal_ms, confirmed_ms; /* when the latest request for a stamp began, and the latest that was answered */
};

void rd_reads_release(struct rd_reads *r);
void rd_reads_add(struct rd_reads *r, struct rd_client *client, uint64_t timeout_ms);
void rd_reads_forget(struct rd_reads *r, struct rd_client *client);
/* RD_ASK_COMMITTED, RD_COMMITTED. */
const char *rd_reads_take(struct rd_reads *r, const struct rd_message *in);
void rd_reads_probed(struct rd_reads *r, uint64_t number, int result, uint64_t index); /* REP_ACT_PROBED */
void rd_reads_committed(struct rd_reads *r);
void rd_reads_role(struct rd_reads *r);
void rd_reads_down(struct rd_reads *r, size_t peer);
void rd_reads_tick(struct rd_reads *r);
void rd_reads_pump(struct rd_reads *r);

/* ---- in_touch.c ---- */

/* Answers ES_WIRE_IN_TOUCH: whether requests could reach a leader now. */
void rd_answer_in_touch(const struct rd_members *m, struct rd_client *client);

#endif
