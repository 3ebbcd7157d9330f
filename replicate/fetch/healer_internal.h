/* healer_internal.h: what the healer's thread and the event loop share. The thread leaves messages and news in buffers
 * and wakes the event loop; the event loop leaves answers and requests, and wakes the thread. */
#ifndef RD_FETCH_HEALER_INTERNAL_H
#define RD_FETCH_HEALER_INTERNAL_H

#include "libcore/replica/scrub.h"
#include "libcore/retention/heal_segment.h"
#include "replicate/fetch/healer.h"
#include "replicate/fetch/segment_protocol.h"

#define RD_HEAL_NUMBER (UINT64_C(1) << 62) /* set in the numbers of its requests, unlike in those of catching up */
#define RD_HEAL_TEXT_SIZE 400u

struct rd_heal_request {
    size_t peer;
    unsigned char bytes[RD_ASK_SIZE];
};

enum rd_heal_state { RD_HEAL_DAMAGED, RD_HEAL_FAILED, RD_HEAL_HEALED, RD_HEAL_INTACT };

struct rd_heal_news {
    enum rd_heal_state state;
    uint64_t segment;
    char text[RD_HEAL_TEXT_SIZE];
};

/* The peers that can be asked, in the order in which to ask them. */
struct rd_heal_sources {
    size_t count;
    struct rd_heal_source {
        size_t peer;
        char name[RD_NAME_MAX + 1];
    } at[REP_SERVERS_MAX];
};

/* Protected by the mutex. */
struct rd_heal_shared {
    /* for the thread */
    bool stopping;
    struct es_buffer suspects; /* names of segments */
    struct rd_heal_sources sources;
    bool has_new_source;
    uint64_t repairs_asked;
    struct es_buffer answers; /* whole messages */
    /* for the event loop */
    struct es_buffer requests, news;
    uint64_t number; /* of the requests whose answers are wanted; 0: none */
    size_t peer;     /* from which they are wanted */
    uint64_t repairs_done;
    int repair_code;
    size_t damaged;                   /* segments, now */
    uint64_t healed;                  /* since the start */
    uint64_t newest;                  /* of the damaged ones */
    char obstacle[RD_HEAL_TEXT_SIZE]; /* why that one is not healed; "": healing was not tried yet */
};

struct rd_healer {
    struct rd_host *host;
    struct rd_members *members;
    uv_thread_t thread;
    bool runs;
    uv_async_t wake_loop;
    uv_mutex_t mutex;
    uv_cond_t wake_thread;
    struct rd_heal_shared shared;
    /* of the event loop */
    struct es_buffer waiting; /* clients that have asked for a repair */
    bool must_reopen;         /* a segment was replaced */
    uint64_t blocked_since, handed_over_at;
    /* of the thread */
    esdb *_Atomic db; /* it keeps no segment open */
    uint64_t number;
};

/* ---- healer.c, for the thread ---- */

/* Mutex held: waits until the event loop has left something, or until that time. */
void rd_healer_wait(struct rd_healer *h, uint64_t until_ms);

/* ---- heal_thread.c ---- */

void rd_heal_thread(void *healer);

/* ---- heal_fetch.c, in the thread ---- */

/* Writes a peer's copy of the segment that precedes `next` to the empty file fd, and sets *name. If the peer has merged it, it
 * may reach further. ESDB_EINVALID: the text says what is wrong with the peer, as in "did not answer". */
int rd_heal_fetch(struct rd_healer *h, size_t peer, const struct fmt_segment *next, int fd, uint64_t *name,
                  struct esdb_error *err);

/* The same for exactly the frames from healing->name to before `next`, however the peer has divided them into segments. What
 * healing->fd held before is discarded. */
int rd_heal_fetch_spliced(struct rd_healer *h, size_t peer, const esdb *db, const struct es_healing *healing,
                          const struct fmt_segment *next, struct esdb_error *err);

#endif
