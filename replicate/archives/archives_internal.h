/* archives_internal.h: what the files of this folder share. */
#ifndef RD_ARCHIVES_INTERNAL_H
#define RD_ARCHIVES_INTERNAL_H

#include <assert.h>

#include "libcore/archive/archive_cluster.h"
#include "replicate/archives/archives.h"

struct rd_key_list {
    struct es_buffer keys;
    uint64_t digest; /* 0: it is empty */
};

/* ---- archive_download.c ---- */

/* Passes one request at a time from the thread to the event loop, and its answer back. */
struct rd_download {
    uv_async_t wake; /* of the event loop: there is a request, or the round has ended */
    uv_mutex_t lock; /* of the rest */
    uv_cond_t answered;
    enum { RD_DOWNLOAD_IDLE, RD_DOWNLOAD_WANTED, RD_DOWNLOAD_ASKED, RD_DOWNLOAD_ANSWERED, RD_DOWNLOAD_FAILED } state;
    bool stops, has_ended; /* the daemon; the round */
    size_t peer;
    struct rd_ask_archive request;
    uint64_t size, stamp;
    struct es_buffer bytes;
};

int rd_download_init(struct rd_download *d, uv_loop_t *loop, uv_async_cb woken, void *context);
void rd_download_close(struct rd_download *d);
void rd_download_release(struct rd_download *d);

/* On the event loop. Sends the request, if there is one. Returns true, once, after the round has ended. */
bool rd_download_serve(struct rd_download *d, const struct rd_members *m);
void rd_download_take(struct rd_download *d, size_t peer, const struct rd_archive_chunk *chunk);

/* In the thread. Passes fn the parts of a peer's archive, or of its key list (""), in order, with the size of the whole.
 * ESDB_ENOTFOUND: the peer has replaced or deleted it. */
typedef int rd_download_part(void *context, struct esdb_text bytes, uint64_t size, struct esdb_error *err);
int rd_download(struct rd_download *d, size_t peer, const char *key, rd_download_part *fn, void *context,
                struct esdb_error *err);
bool rd_download_stops(struct rd_download *d);
void rd_download_end_round(struct rd_download *d);

/* ---- archive_server.c ---- */

struct rd_archive_server {
    struct rd_members *members;
    struct rd_ask_archive asked[REP_SERVERS_MAX]; /* the latest request of each peer; number 0: none */
    uv_timer_t later;
    uint64_t free_at_us; /* when the data sent so far is within the rate */
    uint64_t bytes;      /* sent in all */
    bool working;
    uv_work_t work;
    /* of the request that is being read */
    size_t peer;
    struct rd_ask_archive now;
    struct es_buffer message;
};

void rd_archive_server_init(struct rd_archive_server *s, struct rd_members *m);
void rd_archive_server_add(struct rd_archive_server *s, size_t peer, const struct rd_ask_archive *request,
                           const struct rd_key_list *own);

/* ---- archive_round.c ---- */

/* What would be lost with a node. */
struct rd_verdict {
    struct es_archive_risk risk;
    struct esdb_error failure; /* it could not be determined */
    uint64_t request;          /* this node's latest one for fresh lists when the round began */
    bool is_fresh;             /* all lists reflect that */
};

/* Whether the voters and this node have all archives. */
struct rd_completeness {
    uint64_t request;      /* as in a verdict */
    struct esdb_error why; /* not; code 0: they have */
    size_t node;           /* that lacks some; REP_SERVERS_MAX: none is known to */
};

struct rd_round_peer {
    /* set before each round */
    struct es_census_node node; /* without its texts */
    bool is_member, is_source;  /* is_source: its list is to be fetched, and its archives */
    bool offers;
    bool is_asked_about; /* a tool wants to know what would be lost with it */
    uint64_t announced;  /* the digest of its list */
    /* kept from round to round */
    struct rd_key_list list;
    uint64_t retry_at, retry_ms; /* after a failure */
    size_t resume;               /* where in the list to go on, so that one bad archive does not block the others */
    char trouble[RD_ARCHIVE_TROUBLE_SIZE];
    struct rd_verdict verdict; /* the result, if it was asked about */
};

/* Archives that tools have found damaged. Further reports are dropped, and come again with the next read. */
#define RD_SUSPECTS_MAX 256u
struct rd_suspects {
    uint64_t hashes[RD_SUSPECTS_MAX]; /* of their keys */
    size_t count;
};

/* Belongs to the thread while a round runs, and to the event loop otherwise. */
struct rd_round {
    const char *store;
    struct rd_download *download;
    struct rd_round_peer peers[REP_SERVERS_MAX]; /* in the order of the book; of this node, `list` is its own */
    size_t count, self;
    bool may_copy;
    bool checks_completeness; /* a tool has asked */
    struct rd_suspects suspects;
    uint64_t request; /* this node's latest one for fresh lists */
    /* kept from round to round */
    struct es_buffer files; /* what is known about each of this node's archives */
    uint64_t judged, judged_at;
    /* the result */
    struct esdb_error failure;  /* the archives could not be listed */
    struct esdb_error untended; /* why one could not be verified, or erased from */
    struct esdb_error damage;   /* of one archive */
    struct es_archive_risk risk;
    struct rd_completeness completeness;
    uint64_t copied, changed; /* archives */
    bool has_archives, has_more;
};

void rd_round_run(struct rd_round *r);
void rd_round_release(struct rd_round *r);

#endif
