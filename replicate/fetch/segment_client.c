/* segment_client.c: fetches missing segments from a peer in the background.
 *
 *   idle -- the leader requests frames up to T --> asking: requests a manifest from a peer, preferably not the leader
 *   asking -- manifest --> fetching: fetches each segment, from the end of its part in fetch/ on (a thread writes them)
 *   fetching -- a segment is complete --> another thread verifies it while the next one is fetched; if it is damaged, fetches
 *               it again from another peer
 *   fetching -- all are verified --> done: rep_fetched; at the leader's next request, they are moved into the log
 *
 * After a timeout, a lost connection, or if a peer lacks the frames, the next peer is asked. If the disk is full, it
 * retries periodically. Fetched data is kept until the log has caught up in another way, or the rest turns out not to fit. */
#include <stdlib.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "replicate/fetch/fetch.h"

#define TIMEOUT_MS 3000u          /* without any answer from a peer */
#define REST_MS 500u              /* after all peers were asked without success */
#define FULL_MS 1000u             /* retry interval while the disk is full */
#define INSTALL_BYTES (64u << 10) /* must be free beside the parts, for store.yaml and the next segment */
#define TELL_MS 5000u
#define WAIT_MS 1000u                       /* initially, for a connection to a node that is not the leader */
#define WRITE_BYTES (512u << 10)            /* written at a time, which bounds the delay of an append's fdatasync */
#define WINDOW (RD_WINDOW * RD_CHUNK_BYTES) /* bytes requested, or waiting to be written */

enum state { IDLE, ASKING, FETCHING, DONE };

struct rd_fetch {
    struct rd_host *host;
    struct rd_members *members;
    enum state state;
    struct rep_install want; /* the latest request of the leader; only numbers and checksum */
    uint64_t upto, checksum; /* target of the current fetch */
    size_t peer, tried;      /* the current peer, and the number of failed attempts */
    uint64_t whole_segment;  /* is fetched whole although the log has its beginning; 0: none */
    bool change;             /* switch to another peer when the threads have finished */
    uint64_t number, heard, told, rest_until, wait_until;
    struct es_outline *outline; /* of the manifest */
    size_t count, at;           /* at: the current segment */
    size_t cut_before;          /* the segment before this one begins with frames that are here already; 0: none does */
    struct es_fetched_part *part; /* verified parts */
    size_t part_count, part_capacity;
    struct es_part_begin begin;    /* start of the first part that is not verified */
    int folder, fd;                /* fd: the current part */
    uint64_t base, size;           /* of the current part: its start, and its final size */
    uint64_t asked, came, written; /* offsets in the current part */
    uint64_t bytes;                /* total fetched, for messages */
    bool begun_segment, tell;      /* tell: the driver must be told again that it is done */
    bool was_resumed;              /* the current part has bytes of an earlier attempt */
    bool full;                     /* there was no space for fetched data */
    uint64_t committed;            /* committed index when last checked; 0: not yet */
    bool clean;                    /* fetch/ contains nothing from an earlier run */
    /* for the writing thread */
    uv_work_t writer;
    bool writing;
    unsigned char *inbox, *outbox; /* chunks that arrived, and chunks being written */
    size_t inbox_len, outbox_len;
    uint64_t outbox_at;
    int code;
    struct esdb_error err;
    /* for the thread that verifies a complete segment, the one before `at` */
    uv_work_t checker;
    bool checking, checked_was_resumed;
    int checked_fd, checked_code;
    struct es_fetched_part checked;
    struct esdb_error checked_err;
};

static void go_on(struct rd_fetch *f);

int rd_fetch_open(struct rd_members *m, struct rd_fetch **out) {
    struct rd_fetch *f = calloc(1, sizeof *f);
    if (!f)
        return -ENOMEM;
    f->host = m->host;
    f->members = m;
    f->folder = f->fd = f->checked_fd = -1;
    f->writer.data = f->checker.data = f;
    *out = f;
    return 0;
}

void rd_fetch_free(struct rd_fetch *f) {
    if (!f)
        return;
    es_close(&f->fd);
    es_close(&f->checked_fd);
    es_close(&f->folder);
    free(f->outline);
    free(f->part);
    free(f->inbox);
    free(f->outbox);
    free(f);
}

/* ---- choosing a peer ---- */

static bool usable(const struct rd_members *m, size_t peer) {
    return peer < m->book.count && peer != m->book.self && rd_net_is_up(m->net, peer) && m->peers[peer].raft_id != 0;
}

/* Chooses the next peer, preferring those that do not lead. False: none is available. */
static bool choose(struct rd_fetch *f) {
    size_t leader = rd_member_peer(f->members, f->host->leader), n = f->members->book.count, usables = 0;
    size_t order[REP_SERVERS_MAX];
    for (size_t i = 0; i < n; i++)
        if (usable(f->members, i) && i != leader)
            order[usables++] = i;
    if (usable(f->members, leader))
        order[usables++] = leader;
    if (usables == 0 || (usables == 1 && order[0] == leader && n > 2 && es_monotonic_ms() < f->wait_until))
        return false;
    size_t next = 0;
    for (size_t i = 0; f->tried > 0 && i < usables; i++) /* in turn, since each may have damage elsewhere */
        if (order[i] == f->peer)
            next = (i + 1) % usables;
    f->peer = order[next];
    return true;
}

/* The threads are using files and the outline. */
static bool working(const struct rd_fetch *f) {
    return f->writing || f->checking;
}

static const struct es_fetched_part *last_part(const struct rd_fetch *f) {
    assert(f->part_count > 0);
    return &f->part[f->part_count - 1];
}

static void close_segment(struct rd_fetch *f) {
    assert(!f->writing);
    es_close(&f->fd);
    f->begun_segment = false;
    f->inbox_len = 0;
}

/* Starts to fetch what the leader has requested, keeping verified parts. */
static void ask(struct rd_fetch *f) {
    unsigned char m[RD_ASK_SIZE];
    uint64_t now = es_monotonic_ms();
    if (now < f->rest_until || working(f))
        return;
    if (!choose(f)) {
        f->rest_until = now + (now < f->wait_until ? WAIT_MS / 6 : REST_MS);
        return;
    }
    close_segment(f);
    f->state = ASKING;
    f->upto = f->want.last_index;
    f->checksum = f->want.last_checksum;
    f->heard = now;
    if (f->part_count && last_part(f)->end.index <= rep_committed(f->host->driver))
        f->part_count = 0; /* the log has caught up in another way */
    uint64_t have = f->part_count ? last_part(f)->end.index : rep_committed(f->host->driver);
    rd_ask_manifest_encode(
        &(struct rd_ask_manifest){.number = ++f->number, .first = have + 1, .upto = f->upto, .checksum = f->checksum},
        m);
    rd_net_send_bytes(f->members->net, f->peer, m, sizeof m);
}

static void try_another(struct rd_fetch *f) {
    f->change = working(f);
    if (f->change)
        return;
    f->tried++;
    f->number++; /* ignore late answers */
    close_segment(f);
    f->state = ASKING;
    if (f->tried % f->members->book.count == 0)
        f->rest_until = es_monotonic_ms() + REST_MS;
    ask(f);
}

/* Pauses until there may be space again. */
static void rest(struct rd_fetch *f) {
    if (!f->full)
        rd_say(f->host, "disk full: fetching will resume when there is space");
    f->full = true;
    f->rest_until = es_monotonic_ms() + FULL_MS;
}

/* There is no space for the fetched data, which will be requested again. */
static void no_space(struct rd_fetch *f) {
    f->number++;
    f->change = false;
    close_segment(f);
    f->state = ASKING;
    rest(f);
}

static void discard_parts(struct rd_fetch *f) {
    close_segment(f);
    es_close(&f->folder);
    f->part_count = 0;
    es_part_remove_all(rd_log_db(f->host->log));
}

/* Returns whether so many more bytes fit. If not, starts over later: the parts are useless without the rest, they take the space
 * that a scavenge needs, and the peers may have smaller ones by then. */
static bool require_space(struct rd_fetch *f, uint64_t bytes) {
    f->host->cannot_fetch = es_disk_available(f->folder) < bytes + INSTALL_BYTES;
    if (f->host->cannot_fetch) {
        discard_parts(f);
        no_space(f);
    }
    return !f->host->cannot_fetch;
}

/* ---- the threads ---- */

static void write_work(uv_work_t *work) {
    struct rd_fetch *f = work->data;
    f->err = (struct esdb_error){0};
    f->code = 0;
    for (size_t at = 0, len; f->code == 0 && at < f->outbox_len; at += len) {
        len = f->outbox_len - at < WRITE_BYTES ? f->outbox_len - at : WRITE_BYTES;
        f->code = es_pwrite(f->fd, f->outbox + at, len, f->outbox_at + at);
        if (f->code == 0)
            f->code = es_write_through(f->fd, f->outbox_at + at, len);
    }
    if (f->code < 0)
        es_fail(&f->err, f->code, "%s: writing fetched data", f->host->store);
}

/* True: the disk failed, and the node stops. Data that could not be written may still be readable after a restart, and
 * would then pass verification, so the part is removed. */
static bool disk_failed(struct rd_fetch *f, const struct es_outline *segment, int code, const struct esdb_error *why) {
    if (code >= 0 || code == ESDB_ECORRUPT || rd_is_full(code))
        return false;
    es_part_remove(f->folder, segment->first_index);
    rd_stop_with(f->host, code, why);
    return true;
}

static void write_done(uv_work_t *work, int status) {
    struct rd_fetch *f = work->data;
    (void)status;
    assert(f->writing && f->begun_segment);
    f->writing = false;
    if (disk_failed(f, &f->outline[f->at], f->code, &f->err) || f->host->stopping)
        return;
    if (rd_is_full(f->code)) {
        no_space(f);
        return;
    }
    f->written += f->outbox_len;
    if (f->change)
        try_another(f);
    else
        go_on(f);
}

/* Passes the received chunks to the writing thread. */
static void write_on(struct rd_fetch *f) {
    if (f->writing || !f->begun_segment || f->inbox_len == 0)
        return;
    unsigned char *swap = f->outbox;
    f->outbox = f->inbox;
    f->outbox_len = f->inbox_len;
    f->outbox_at = f->written;
    f->inbox = swap;
    f->inbox_len = 0;
    f->writing = uv_queue_work(&f->host->loop, &f->writer, write_work, write_done) == 0;
}

static void check_work(uv_work_t *work) {
    struct rd_fetch *f = work->data;
    const struct es_outline *segment = &f->outline[f->at - 1];
    f->checked_err = (struct esdb_error){0};
    if (f->at == f->cut_before)
        f->checked_code = es_part_cut(rd_log_db(f->host->log), f->folder, f->checked_fd, segment->first_index,
                                      &f->begin, &f->checked, &f->checked_err);
    else
        f->checked_code = es_part_check(rd_log_db(f->host->log), f->checked_fd, segment->first_index, segment->size,
                                        &f->begin, &f->checked, &f->checked_err);
}

static bool keep_part(struct rd_fetch *f) {
    if (f->part_count == f->part_capacity) {
        size_t room = f->part_capacity ? f->part_capacity * 2 : 64;
        struct es_fetched_part *more = realloc(f->part, room * sizeof *more);
        if (!more)
            return false;
        f->part = more;
        f->part_capacity = room;
    }
    f->part[f->part_count++] = f->checked;
    return true;
}

/* After verification. False: it does not match the leader's log. */
static bool fits(struct rd_fetch *f) {
    const struct fmt_mark *end = &f->checked.end;
    if (f->checked.holes && !f->checked.rolls) /* the leader will soon ask for the rest of that segment */
        return false;
    if (f->at < f->count || (end->index == f->upto && end->checksum == f->checksum))
        return true;
    rd_say(f->host, "%s sent frames that differ from the leader's", f->members->book.nodes[f->peer].name);
    return false;
}

/* Returns whether the peer's bytes cannot continue the segment at the end of the log, because it has compacted that segment: they
 * have holes, or are invalid from the first one on. A fault further on is damage, which the peer will heal. */
static bool was_compacted(const struct rd_fetch *f) {
    if (f->begin.base == 0)
        return false;
    if (f->checked_code == 0)
        return f->checked.holes;
    return f->checked_code == ESDB_ECORRUPT && f->checked_err.offset <= f->begin.base;
}

static void take_whole(struct rd_fetch *f, uint64_t segment) {
    rd_say(f->host, "%s has compacted segment %016llx, of which this node has only the beginning; fetching all of it",
           f->members->book.nodes[f->peer].name, (unsigned long long)segment);
    es_part_remove(f->folder, segment);
    f->whole_segment = segment;
}

/* After verification. False: the part must be fetched again. */
static bool accept_part(struct rd_fetch *f) {
    if (rd_is_full(f->checked_code)) /* some file systems report this only now, and have lost the written data */
        rest(f);
    else if (was_compacted(f))
        take_whole(f, f->outline[f->at - 1].first_index);
    else if (f->checked_code == 0)
        return fits(f);
    else if (!f->checked_was_resumed) /* otherwise its beginning may be that of another copy */
        rd_say(f->host, "%s sent damaged data: %s", f->members->book.nodes[f->peer].name, f->checked_err.text);
    return false;
}

static void check_done(uv_work_t *work, int status) {
    struct rd_fetch *f = work->data;
    (void)status;
    assert(f->checking && f->at > 0 && f->at <= f->count);
    f->checking = false;
    f->heard = es_monotonic_ms(); /* there may have been no request in the meantime */
    es_close(&f->checked_fd);
    if (disk_failed(f, &f->outline[f->at - 1], f->checked_code, &f->checked_err) || f->host->stopping)
        return;
    if (!accept_part(f)) {
        es_part_remove(f->folder, f->outline[f->at - 1].first_index);
        try_another(f);
        return;
    }
    if (!keep_part(f)) {
        rd_stop(f->host, es_fail(f->host->err, -ENOMEM, "%s: out of memory for fetched data", f->host->store));
        return;
    }
    f->begin = es_part_after(&f->checked.end, f->checked.term);
    f->tried = 0;
    if (f->change)
        try_another(f);
    else
        go_on(f);
}

/* Passes a complete segment to the verifying thread. True: the next one can start. */
static bool check_on(struct rd_fetch *f) {
    if (working(f) || !f->begun_segment || f->inbox_len > 0 || f->written < f->size)
        return false;
    f->checked_fd = f->fd;
    f->checked_was_resumed = f->was_resumed;
    f->fd = -1;
    f->begun_segment = false;
    f->base = 0;
    f->at++;
    f->checking = uv_queue_work(&f->host->loop, &f->checker, check_work, check_done) == 0;
    return f->checking;
}

/* ---- fetching ---- */

/* False: not now, or the node stops. */
static bool begin_segment(struct rd_fetch *f) {
    assert(!f->writing && f->at < f->count);
    uint64_t have = 0, segment = f->outline[f->at].first_index;
    struct esdb_error err = {0};
    f->size = f->outline[f->at].size;
    int rc = es_part_open(rd_log_db(f->host->log), f->folder, segment, f->base, &f->fd, &have, &err);
    if (rd_is_full(rc)) {
        no_space(f);
        return false;
    }
    if (rc < 0) {
        rd_stop_with(f->host, rc, &err);
        return false;
    }
    f->asked = f->came = f->written = have < f->size ? have : f->size;
    f->was_resumed = have > f->base;
    f->begun_segment = true;
    return true;
}

static void ask_chunks(struct rd_fetch *f) {
    assert(f->state == FETCHING && f->begun_segment && f->fd >= 0);
    assert(f->written <= f->came && f->came <= f->asked && f->asked <= f->size && f->asked - f->written <= WINDOW);
    while (f->asked < f->size && f->asked - f->written + RD_CHUNK_BYTES <= WINDOW) {
        unsigned char m[RD_ASK_SIZE];
        uint64_t left = f->size - f->asked;
        uint32_t len = left < RD_CHUNK_BYTES ? (uint32_t)left : RD_CHUNK_BYTES;
        rd_ask_chunk_encode(&(struct rd_ask_chunk){f->number, f->outline[f->at].first_index, f->asked, len}, m);
        if (!rd_net_send_bytes(f->members->net, f->peer, m, sizeof m))
            return;
        f->asked += len;
    }
}

/* Returns the number of bytes that the installation will copy into the log: of segments that are partially present, in
 * the log or among the fetched parts. */
static uint64_t copied(const struct rd_fetch *f) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < f->part_count; i++)
        if (!f->part[i].holes && (i == 0 || !f->part[i].rolls))
            bytes += f->part[i].size - f->part[i].base;
    return bytes;
}

static void finished(struct rd_fetch *f) {
    assert(f->state == FETCHING && !working(f));
    f->rest_until = 0;
    if (!require_space(f, copied(f)))
        return;
    if (!rd_has_space(f->host, copied(f))) {
        f->heard = es_monotonic_ms();
        f->rest_until = f->heard + FULL_MS;
        return;
    }
    f->full = false;
    free(f->outline);
    f->outline = NULL;
    f->count = f->at = 0;
    if (f->want.last_index != f->upto) { /* the leader has advanced meanwhile */
        ask(f);
        return;
    }
    f->state = DONE;
    rd_say(f->host, "fetched %llu KB, up to frame %llu", (unsigned long long)(f->bytes >> 10),
           (unsigned long long)f->upto);
    rd_act(f->host, rep_fetched(f->host->driver, es_monotonic_ms(), f->upto));
}

static void tell_progress(struct rd_fetch *f) {
    if (es_monotonic_ms() < f->told + TELL_MS)
        return;
    f->told = es_monotonic_ms();
    rd_say(f->host, "fetching from %s: segment %zu of %zu, %llu KB so far", f->members->book.nodes[f->peer].name,
           f->at + 1, f->count, (unsigned long long)(f->bytes >> 10));
}

static void go_on(struct rd_fetch *f) {
    if (f->state != FETCHING || f->host->stopping)
        return;
    do {
        if (!f->begun_segment && f->at == f->count) {
            if (!f->checking)
                finished(f);
            return;
        }
        if (!f->begun_segment && !begin_segment(f))
            return;
        ask_chunks(f);
        write_on(f);
    } while (check_on(f));
    tell_progress(f);
}

static void take_chunk(struct rd_fetch *f, const struct rd_chunk *p) {
    if (f->state != FETCHING || !f->begun_segment || p->number != f->number ||
        p->segment != f->outline[f->at].first_index || p->offset != f->came || p->offset + p->len > f->asked)
        return; /* late, or not what was requested */
    f->heard = es_monotonic_ms();
    if (p->len == 0) {
        try_another(f);
        return;
    }
    if ((!f->inbox && !(f->inbox = malloc(WINDOW))) || (!f->outbox && !(f->outbox = malloc(WINDOW))))
        return;
    memcpy(f->inbox + f->inbox_len, p->at, p->len);
    f->inbox_len += p->len;
    f->came += p->len;
    f->bytes += p->len;
    go_on(f);
}

/* ---- manifests ---- */

/* Determines the start of the first part: after the committed frame, or after the parts fetched so far. False: the
 * manifest does not include it. */
static bool begin_manifest(struct rd_fetch *f) {
    uint64_t segment = 0;
    if (f->part_count > 0 && !last_part(f)->rolls)
        f->part_count--; /* its segment has grown since then: fetch it as a whole */
    while (f->part_count > 0 && f->count > 0 && last_part(f)->segment >= f->outline[0].first_index) {
        es_part_remove(f->folder, last_part(f)->segment); /* this peer has merged it with later ones */
        f->part_count--;
    }
    if (f->part_count > 0) {
        f->begin = es_part_after(&last_part(f)->end, last_part(f)->term);
        segment = f->begin.index + 1;
    } else {
        rd_log_lacks(f->host->log, &segment, &f->begin);
    }
    if (segment == 0)
        segment = 1;
    f->at = 0;
    while (f->at < f->count && f->outline[f->at].first_index < segment)
        f->at++;
    f->cut_before = 0;
    const bool is_listed = f->at < f->count && f->outline[f->at].first_index == segment;
    if (!is_listed && f->at == 0)
        return false;
    if (!is_listed) /* the peer has merged that segment into an earlier one */
        f->cut_before = f->at--;
    if (f->begin.base == 0)
        return true;
    if (f->whole_segment != segment && (!is_listed || f->outline[f->at].size <= f->begin.base))
        take_whole(f, segment);
    return f->whole_segment != segment || es_part_begin_of(rd_log_db(f->host->log), segment, &f->begin, NULL) == 0;
}

static void take_manifest(struct rd_fetch *f, const struct rd_manifest *m) {
    if (f->state != ASKING || m->number != f->number || m->upto != f->upto || working(f))
        return;
    free(f->outline);
    f->outline = m->count ? malloc(m->count * sizeof *f->outline) : NULL;
    f->count = f->outline ? m->count : 0;
    for (uint32_t i = 0; i < f->count; i++)
        rd_outline_decode(m, i, &f->outline[i]);
    struct esdb_error err = {0};
    if (f->folder < 0)
        f->folder = es_part_folder(rd_log_db(f->host->log), &err);
    if (rd_is_full(f->folder)) {
        no_space(f);
        return;
    }
    if (f->folder < 0) {
        rd_stop_with(f->host, f->folder, &err);
        return;
    }
    if (!begin_manifest(f)) {
        try_another(f);
        return;
    }
    uint64_t bytes = 0;
    for (size_t i = f->at; i < f->count; i++)
        bytes += f->outline[i].size;
    const uint64_t first = f->outline[f->at].size - f->begin.base; /* may have to be copied */
    if (f->full && !require_space(f, bytes - f->begin.base + first))
        return;
    if (!f->full)
        rd_say(f->host, "too far behind: fetching %zu segments, at most %llu KB, from %s", f->count - f->at,
               (unsigned long long)((bytes - f->begin.base) >> 10), f->members->book.nodes[f->peer].name);
    f->told = es_monotonic_ms();
    f->heard = es_monotonic_ms();
    f->base = f->begin.base;
    f->state = FETCHING;
    go_on(f);
}

const char *rd_fetch_take(struct rd_fetch *f, const struct rd_message *in) {
    struct rd_manifest m;
    struct rd_chunk p;
    bool is_chunk = in->type == RD_CHUNK;
    const char *why = is_chunk ? rd_chunk_decode(in->bytes, in->len, &p) : rd_manifest_decode(in->bytes, in->len, &m);
    if (why || in->peer != f->peer)
        return why;
    if (is_chunk)
        take_chunk(f, &p);
    else
        take_manifest(f, &m);
    return NULL;
}

/* ---- what the driver asks for ---- */

void rd_fetch_want(struct rd_fetch *f, const struct rep_install *install) {
    bool new = f->want.last_index != install->last_index || f->want.last_checksum != install->last_checksum;
    f->want = *install;
    f->want.configuration = NULL;
    if (f->state == IDLE || (f->state == DONE && new)) {
        f->tried = 0;
        f->wait_until = es_monotonic_ms() + WAIT_MS; /* prefer a follower: load on the leader delays appends */
        f->bytes = f->state == IDLE ? 0 : f->bytes;
        f->state = ASKING;
        ask(f);
    } else if (f->state == DONE)
        f->tell = true;
}

/* Another leader may still have had the missing frames. What was fetched, now or in an earlier run, is then useless. */
static void clean_up(struct rd_fetch *f) {
    uint64_t committed = rep_committed(f->host->driver), before = f->committed;
    bool needless = f->state == IDLE ? !f->clean && before != 0 && committed > before : committed >= f->want.last_index;
    f->committed = committed;
    if (!needless || working(f))
        return;
    discard_parts(f);
    f->number++; /* ignore late answers */
    f->host->cannot_fetch = false;
    f->full = f->change = f->tell = false;
    f->rest_until = 0;
    f->state = IDLE;
    f->clean = true;
}

void rd_fetch_tick(struct rd_fetch *f) {
    clean_up(f);
    if (f->state == DONE && f->tell) {
        f->tell = false;
        rd_act(f->host, rep_fetched(f->host->driver, es_monotonic_ms(), f->upto));
    }
    if (f->state == IDLE || f->state == DONE || working(f))
        return;
    if (f->rest_until && es_monotonic_ms() >= f->rest_until && (f->state == ASKING || f->at == f->count)) {
        f->rest_until = 0;
        if (f->state == ASKING)
            ask(f);
        else
            go_on(f);
    } else if (es_monotonic_ms() >= f->heard + TIMEOUT_MS && es_monotonic_ms() >= f->rest_until)
        try_another(f);
}

void rd_fetch_down(struct rd_fetch *f, size_t peer) {
    if (f->state != IDLE && f->state != DONE && peer == f->peer)
        try_another(f);
}

int rd_fetch_install(struct rd_fetch *f, uint64_t index, struct esdb_error *err) {
    if (f->state != DONE || f->part_count == 0 || last_part(f)->end.index != index)
        return es_fail(err, ESDB_ECORRUPT, "%s: frame %llu was not fetched", f->host->store, (unsigned long long)index);
    uint64_t began = es_monotonic_ms();
    es_close(&f->folder);
    int rc = rd_log_install(f->host->log, f->part, f->part_count, err);
    if (rc == 0) /* now, while no quorum depends on this node */
        rc = rd_log_index(f->host->log, err);
    if (rc == 0)
        rd_say(f->host, "installed fetched frames up to %llu in %llu ms", (unsigned long long)index,
               (unsigned long long)(es_monotonic_ms() - began));
    f->part_count = 0;
    f->state = IDLE;
    return rc;
}
