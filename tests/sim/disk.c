/* A simulated node's store: the real libcore log on the simulated disk of sim_os.c. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/event.h"
#include "libcore/append/condition.h"
#include "libcore/base/error.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"
#include "libcore/replica/replica.h"
#include "libcore/replica/segment_check.h"
#include "tests/sim/sim_os.h"

#define INCARNATION 77u
#define LOCAL_OFFSET \
    96u /* what a frame's header says of this disk proves something when it is right, and is harmless otherwise */
#define LOCAL_SIZE 16u

struct disk {
    struct sim *sim;
    unsigned node;
    char path[512];
    struct es_replica *replica; /* NULL: down */
    struct es_replica_syncer *syncer;
    esdb *reader;
    esdb_batch *batch;
    uint64_t durable;
    struct rep_past *past;
    size_t past_count, past_room;
    struct rep_start start;
    struct es_buffer frames;
    struct es_fetched_part *part; /* fetched and checked */
    size_t part_count;
    uint64_t *checksum; /* of frame i, for when the node is down */
    size_t checksum_room;
};

static char directory[256];

static void told(struct disk *d, const char *what, const struct esdb_error *err) {
    struct sim_node *n = &d->sim->node[d->node];
    bool is_damage = err->code == ESDB_ECORRUPT || (err->code == -EIO && !sim_os_dead(d->node));
    n->damaged = n->damaged || (n->spoiled && is_damage);
    if (n->damaged || sim_os_dead(d->node))
        return;
    sim_violation(d->sim, "node %u: %s: %s", d->node + 1, what, err->text);
}

static bool open_all(struct disk *d) {
    struct esdb_error err = {0};
    int rc = es_replica_open(d->path, &d->replica, &err);
    if (rc == ESDB_EPOISONED) { /* as an operator would */
        err = (struct esdb_error){0};
        rc = esdb_repair(d->path, &err);
        if (rc == 0)
            rc = es_replica_open(d->path, &d->replica, &err);
    }
    if (rc != 0) {
        told(d, "opening", &err);
        return false;
    }
    if (es_replica_syncer_open(d->replica, &d->syncer, &err) != 0 ||
        esdb_open(d->path, ESDB_READ, &d->reader, &err) != 0) {
        told(d, "opening", &err);
        return false;
    }
    d->durable = es_replica_last(d->replica);
    return true;
}

static void close_all(struct disk *d) {
    esdb_close(d->reader);
    es_replica_syncer_close(d->syncer);
    es_replica_close(d->replica);
    d->reader = NULL;
    d->syncer = NULL;
    d->replica = NULL;
}

static void remember(struct disk *d, uint64_t index, uint64_t checksum) {
    if (index >= d->checksum_room) {
        d->checksum_room = (size_t)index * 2 + 64;
        d->checksum = realloc(d->checksum, d->checksum_room * sizeof *d->checksum);
    }
    d->checksum[index] = checksum;
}

/* All founding nodes share the same first membership, which node 0 creates. */
static void begin_log(struct disk *d, const unsigned char *configuration, size_t len) {
    static unsigned char first[4096];
    static size_t first_len;
    struct esdb_error err = {0};
    uint64_t upto, last = d->sim->before + 1;
    int rc = 0;
    if (d->node == 0) {
        uint32_t got;
        d->frames.len = 0;
        for (unsigned i = 0; rc == 0 && i < d->sim->before; i++)
            rc = es_replica_append_made(d->replica, FMT_FRAME_BARRIER, 0, 1, NULL, 0, &err);
        if (rc == 0)
            rc = es_replica_append_made(d->replica, FMT_FRAME_CONFIGURATION, 0, 1, configuration, len, &err);
        if (rc == 0)
            rc = es_replica_read(d->replica, 1, 1, SIZE_MAX, &d->frames, &got, &err);
        if (rc == 0) {
            first_len = d->frames.len;
            memcpy(first, d->frames.at, first_len);
        }
    } else
        rc = es_replica_append(d->replica, first, first_len, &err);
    if (rc == 0)
        rc = es_replica_sync(d->syncer, &upto, &err);
    if (rc == 0)
        rc = es_replica_publish(d->replica, last, &err);
    if (rc == 0)
        rc = es_replica_save(d->replica, &err);
    struct es_replica_frame f = {0};
    for (uint64_t i = 1; rc == 0 && i <= last; i++) {
        rc = es_replica_look(d->replica, i, &f) ? 0 : -1;
        remember(d, i, f.mark.checksum);
    }
    if (rc != 0)
        told(d, "beginning", &err);
    d->durable = last;
}

static void remove_directory(void) {
    rmdir(directory);
}

static void *create(struct sim *s, unsigned node, uint64_t id, const unsigned char *configuration, size_t len) {
    static bool installed;
    struct disk *d = calloc(1, sizeof *d);
    struct esdb_error err = {0};
    struct esdb_settings settings = {.segment_size = 65536, .store_id = {1, 2, 3}};
    struct es_raft_state state = {.node = id, .term = len ? 1 : 0};
    if (!installed) {
        snprintf(directory, sizeof directory, "%s/esdb-sim-XXXXXX", s->directory);
        if (!mkdtemp(directory))
            abort();
        sim_os_install(directory);
        atexit(remove_directory);
        installed = true;
    }
    d->sim = s;
    d->node = node;
    snprintf(d->path, sizeof d->path, "%s/n%u", directory, node);
    if (esdb_create(d->path, &settings, &err) != 0 || es_replica_convert(d->path, INCARNATION, &state, &err) != 0)
        told(d, "creating", &err);
    else if (len && open_all(d)) {
        begin_log(d, configuration, len);
        close_all(d);
    }
    esdb_batch_open(&d->batch);
    return d;
}

static void destroy(void *store) {
    struct disk *d = store;
    close_all(d);
    sim_os_forget(d->node);
    esdb_batch_close(d->batch);
    free(d->checksum);
    free(d->part);
    es_buffer_release(&d->frames);
    free(d->past);
    free(d);
}

static int add_past(void *context, const struct fmt_frame *f, const unsigned char *payload, size_t len) {
    struct disk *d = context;
    if (d->past_count == d->past_room) {
        d->past_room = d->past_room ? d->past_room * 2 : 256;
        d->past = realloc(d->past, d->past_room * sizeof *d->past);
    }
    remember(d, f->index, f->checksum);
    d->past[d->past_count++] =
        (struct rep_past){.term = f->term, .kind = f->kind, .payload = payload, .payload_len = len};
    if (f->index == d->start.committed)
        d->start.committed_term = f->term;
    if (payload && f->index <= d->start.committed) {
        d->start.configuration_index = f->index;
        d->start.configuration = payload;
        d->start.configuration_len = len;
    }
    return 0;
}

static bool start(void *store, struct rep_start *out) {
    struct disk *d = store;
    struct esdb_error err = {0};
    if (!open_all(d))
        return false;
    const struct es_raft_state *state = es_replica_state(d->replica);
    d->past_count = 0;
    d->start = (struct rep_start){
        .term = state->term, .vote = state->vote, .committed = es_replica_committed(d->replica), .first = 1};
    if (es_replica_check(d->replica, 1, &err) != 0 || es_replica_walk(d->replica, 1, add_past, d, &err) != 0) {
        told(d, "starting", &err);
        return false;
    }
    d->start.past = d->past;
    d->start.past_count = d->past_count;
    *out = d->start;
    return true;
}

static void crash(void *store, bool power) {
    struct disk *d = store;
    d->part_count = 0;
    close_all(d);
    if (power)
        sim_os_power_loss(d->sim, d->node);
    else
        sim_os_die(d->node, 0, 0);
}

static bool look(void *store, uint64_t index, struct rep_frame *out) {
    struct disk *d = store;
    struct es_replica_frame f;
    if (!d->replica) { /* down: it keeps whatever was durable */
        *out = (struct rep_frame){.index = index, .checksum = index <= d->durable ? d->checksum[index] : 0};
        return index <= d->durable;
    }
    if (!es_replica_look(d->replica, index, &f))
        return false;
    *out = (struct rep_frame){.index = index, .term = f.term, .checksum = f.mark.checksum, .kind = f.kind};
    return true;
}

static int save(void *store, uint64_t term, uint64_t vote) {
    struct disk *d = store;
    struct es_raft_state *state = es_replica_state(d->replica);
    state->term = term;
    state->vote = vote;
    return es_replica_save(d->replica, NULL);
}

static int cut(void *store, uint64_t index) {
    struct disk *d = store;
    struct esdb_error err = {0};
    int rc = es_replica_cut(d->replica, index, &err);
    if (rc != 0)
        told(d, "cutting", &err);
    d->durable = index - 1;
    return rc;
}

static int append(void *store, const struct rep_entry *entries, size_t count) {
    struct disk *d = store;
    struct esdb_error err = {0};
    for (size_t i = 0; i < count; i++) {
        const struct rep_entry *e = &entries[i];
        int rc = e->frame
                     ? es_replica_append(d->replica, e->frame, e->frame_len, &err)
                     : es_replica_append_made(d->replica, e->kind, e->flags, e->term, e->payload, e->payload_len, &err);
        if (rc == -ENOSPC && d->sim->node[d->node].full && d->sim->node[d->node].starting)
            return rc; /* the process exits */
        if (rc != 0) {
            told(d, "appending", &err);
            return rc;
        }
        struct es_replica_frame f;
        if (es_replica_look(d->replica, e->index, &f))
            remember(d, e->index, f.mark.checksum);
    }
    return 0;
}

static int sync_all(void *store, uint64_t *upto) {
    struct disk *d = store;
    struct esdb_error err = {0};
    int rc = es_replica_sync(d->syncer, upto, &err);
    if (rc != 0)
        told(d, "syncing", &err);
    else if (*upto > d->durable)
        d->durable = *upto;
    return rc;
}

static void publish(void *store, uint64_t committed) {
    struct disk *d = store;
    struct esdb_error err = {0};
    if (es_replica_publish(d->replica, committed, &err) != 0)
        told(d, "publishing", &err);
}

static void read_frames(void *store, uint64_t first, uint32_t count, struct rep_frames *out) {
    struct disk *d = store;
    struct esdb_error err = {0};
    uint32_t got = 0;
    d->frames.len = 0;
    if (es_replica_read(d->replica, first, count, 20000, &d->frames, &got, &err) != 0)
        told(d, "reading", &err);
    *out = (struct rep_frames){.at = d->frames.at, .len = d->frames.len, .count = got};
}

/* False: that frame has no event. */
static bool event_at(struct disk *d, uint64_t index, struct sim_event *out) {
    struct esdb_error err = {0};
    uint32_t got = 0;
    struct fmt_frame f;
    struct fmt_event e;
    char text[32];
    d->frames.len = 0;
    if (es_replica_read(d->replica, index, 1, SIZE_MAX, &d->frames, &got, &err) != 0 || got != 1 ||
        fmt_frame_decode(d->frames.at, d->frames.len, &f) != NULL) {
        told(d, "walking", &err);
        return false;
    }
    if (f.kind != FMT_FRAME_EVENTS)
        return false;
    if (fmt_event_decode(d->frames.at + f.header_len, d->frames.len - f.header_len, &e) != NULL) {
        sim_violation(d->sim, "an event of frame %llu is not whole", (unsigned long long)index);
        return false;
    }
    *out = (struct sim_event){.index = f.index,
                              .term = f.term,
                              .version = (int64_t)e.version,
                              .position = f.first_position,
                              .epoch_us = e.epoch_us};
    snprintf(text, sizeof text, "%.*s", (int)e.event_id.len, (const char *)e.event_id.at);
    out->op = (uint32_t)strtoul(text + 3, NULL, 10);
    snprintf(text, sizeof text, "%.*s", (int)e.stream_id.len, (const char *)e.stream_id.at);
    out->stream = (uint32_t)strtoul(text + 1, NULL, 10);
    return true;
}

/* ---- expected versions and conditions ---- */

/* False: the stream has no event. */
static bool newest_event(struct disk *d, uint32_t stream, struct sim_event *out) {
    for (uint64_t index = es_replica_last(d->replica); index > 0; index--)
        if (event_at(d, index, out) && out->stream == stream)
            return true;
    return false;
}

/* A refusal must follow from the leader's log. Only one that was deposed can lack what a client has seen. */
static void check_refusal(struct disk *d, const struct sim_op *op, const struct esdb_error *err) {
    struct sim_event e;
    struct rep_frame own;
    bool has_cause;
    if (d->sim->node[d->node].spoiled)
        return;
    if (err->code == ESDB_EHISTORY)
        has_cause = !look(d, op->seen->last.index, &own) || own.checksum != op->seen->last.checksum;
    else if (strcmp(err->stream_id, ESDB_SEEN_STREAM) == 0)
        has_cause = newest_event(d, op->seen->stream, &e) && e.position >= op->seen->end_position;
    else
        has_cause = (newest_event(d, op->stream, &e) ? e.version : -1) != op->expected;
    if (!has_cause)
        sim_violation(d->sim, "node %u refuses operation %u without cause: %s", d->node + 1, op->number, err->text);
}

/* The client searches what is committed on its own node, so that the leader only examines the rest. */
static int add_condition(struct disk *d, const struct sim_seen *seen, struct esdb_error *err) {
    const struct sim_node *origin = &d->sim->node[sim_below(d->sim, d->sim->nodes)];
    int rc = esdb_batch_expect_seen(d->batch, (struct esdb_text){seen->text, strlen(seen->text)}, err);
    if (rc != 0)
        return rc;
    if (!origin->up || origin->spoiled)
        origin = &d->sim->node[d->node];
    struct esdb_error found = {0};
    rc = es_conditions_search(((struct disk *)origin->store)->reader, d->batch, &found);
    if (rc != 0 && rc != ESDB_ECONFLICT)
        told(origin->store, "searching", &found);
    return 0;
}

static int prepare(void *store, struct sim_op *op, uint64_t index, uint64_t term, const unsigned char **frame,
                   size_t *len) {
    struct disk *d = store;
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    char stream[16], id[24], data[8000];
    size_t largest = d->sim->seed % 4 == 0 ? sizeof data : 1200; /* some logs have many segments */
    (void)index;
    int stream_len = snprintf(stream, sizeof stream, "s%u", op->stream);
    int id_len = snprintf(id, sizeof id, "op-%u", op->number);
    int data_len = 1 + (int)sim_below(d->sim, largest - 2);
    memset(data, '1', (size_t)data_len);
    struct esdb_new_event e = {.stream_id = {stream, (size_t)stream_len},
                               .event_type = {"t", 1},
                               .event_id = {id, (size_t)id_len},
                               .data = {data, (size_t)data_len}};
    esdb_batch_clear(d->batch);
    int rc = esdb_batch_add(d->batch, &e, &err);
    if (rc == 0 && op->expected != -2)
        rc = esdb_batch_expect(d->batch, e.stream_id, op->expected, &err);
    if (rc == 0 && op->seen)
        rc = add_condition(d, op->seen, &err);
    if (rc == 0)
        rc = es_replica_prepare(d->replica, d->batch, ESDB_IDEMPOTENT, term, frame, len, &receipt, &err);
    if (rc == ESDB_ECONFLICT || (rc == ESDB_EHISTORY && op->seen)) {
        check_refusal(d, op, &err);
        return 1;
    }
    if (rc == ES_MUST_ROLL)
        return 2;
    if (rc == ES_NOTHING_NEW)
        return 3;
    if (rc == -ENOSPC && d->sim->node[d->node].full)
        return 4;
    if (rc != 0) {
        told(d, "preparing", &err);
        return -1;
    }
    struct fmt_event made;
    if (fmt_event_decode(*frame + FMT_FRAME_HEADER_SIZE, *len - FMT_FRAME_HEADER_SIZE, &made) != NULL)
        return -1;
    op->version = (int64_t)made.version;
    return 0;
}

static uint64_t durable(void *store) {
    return ((struct disk *)store)->durable;
}

static uint64_t shown(void *store) {
    struct disk *d = store;
    struct es_horizon v;
    struct esdb_error err = {0};
    if (es_horizon(d->reader, &v, &err) != 0) {
        told(d, "showing", &err);
        return 0;
    }
    return v.index;
}

static void walk(void *store, uint64_t upto, void (*fn)(void *context, const struct sim_event *e), void *context) {
    struct disk *d = store;
    struct sim_event e;
    for (uint64_t index = 1; index <= upto && !d->sim->failed; index++)
        if (event_at(d, index, &e))
            fn(context, &e);
}

static bool see(void *store, struct sim_seen *out) {
    struct disk *d = store;
    struct esdb_error err = {0};
    struct esdb_query q;
    char name[16], *text;
    const struct esdb_text stream = {name, (size_t)snprintf(name, sizeof name, "s%u", out->stream)};
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    if (esdb_end_position(d->reader, &out->end_position, &err) != 0 || esdb_seen(d->reader, &q, &text, &err) != 0) {
        told(d, "seeing", &err);
        return false;
    }
    snprintf(out->text, sizeof out->text, "%s", text);
    free(text);
    return look(d, shown(d), &out->last);
}

/* ---- catching up by segments ---- */

#define PIECE 20000u

static struct es_part_begin after(const struct es_fetched_part *p) {
    return (struct es_part_begin){.index = p->end.index,
                                  .position = p->end.end_position,
                                  .checksum = p->end.checksum,
                                  .last_epoch_us = p->end.last_epoch_us,
                                  .term = p->term};
}

/* Fetches more of a segment. Returns 1 when it is complete and verified. */
static int fetch_segment(struct disk *d, struct disk *from, int folder, const struct es_outline *o,
                         const struct es_part_begin *begin, unsigned *pieces, struct es_fetched_part *out) {
    struct esdb_error err = {0};
    uint64_t have;
    int fd, rc = es_part_open(d->reader, folder, o->first_index, begin->base, &fd, &have, &err);
    while (*pieces > 0 && rc == 0 && have < o->size) {
        unsigned char bytes[PIECE];
        size_t len = o->size - have < PIECE ? (size_t)(o->size - have) : PIECE;
        ssize_t n = es_outline_read(from->reader, o->first_index, have, bytes, len, &err);
        rc = n < 0 ? (int)n : n == 0 ? ESDB_ENOTFOUND : es_pwrite(fd, bytes, (size_t)n, have);
        have += n > 0 ? (uint64_t)n : 0;
        --*pieces;
    }
    if (rc == 0 && have >= o->size) {
        rc = es_part_check(d->reader, fd, o->first_index, o->size, begin, out, &err);
        if (rc == ESDB_ECORRUPT) { /* left from before a power loss: start over */
            sim_trace(d->sim, "node %u: %s", d->node + 1, err.text);
            es_part_remove(folder, o->first_index);
        }
        rc = rc == 0 ? 1 : rc == ESDB_ECORRUPT ? 0 : rc;
    }
    es_close(&fd);
    return rc;
}

static int fetch_all(struct disk *d, struct disk *from, const struct es_outline *o, size_t count, unsigned pieces) {
    struct esdb_error err = {0};
    struct es_part_begin begin;
    uint64_t segment;
    int rc = 1, folder = es_part_folder(d->reader, &err);
    if (folder < 0)
        return folder;
    es_replica_lacks(d->replica, &segment, &begin);
    segment = segment ? segment : 1;
    size_t i = 0;
    while (i < count && o[i].first_index < segment)
        i++;
    d->part = realloc(d->part, (count + 1) * sizeof *d->part);
    d->part_count = 0;
    for (; rc == 1 && i < count; i++) {
        rc = fetch_segment(d, from, folder, &o[i], &begin, &pieces, &d->part[d->part_count]);
        if (rc == 1)
            begin = after(&d->part[d->part_count++]);
    }
    es_close(&folder);
    return rc;
}

static int fetch(void *store, void *other, uint64_t upto, uint64_t checksum, unsigned pieces) {
    struct disk *d = store, *from = other;
    struct esdb_error err = {0};
    struct es_outline *o;
    size_t count;
    int rc = es_outline(from->reader, es_replica_committed(d->replica) + 1, upto, checksum, &o, &count, &err);
    if (rc != 0)
        return rc == ESDB_ENOTFOUND || d->sim->node[from->node].spoiled ? 0 : rc;
    rc = fetch_all(d, from, o, count, pieces);
    free(o);
    return rc == -ENOSPC && d->sim->node[d->node].full ? 0 : rc;
}

static int adopt(void *store, uint64_t upto, uint64_t checksum) {
    struct disk *d = store;
    struct esdb_error err = {0};
    struct es_replica_frame f;
    if (d->part_count == 0 || d->part[d->part_count - 1].end.index != upto ||
        d->part[d->part_count - 1].end.checksum != checksum) {
        sim_violation(d->sim, "node %u is to adopt what it did not fetch", d->node + 1);
        return -1;
    }
    int rc = es_replica_adopt(d->replica, d->part, d->part_count, &err);
    d->part_count = 0;
    if (rc == -ENOSPC && d->sim->node[d->node].full) { /* since free space was last ensured */
        d->sim->node[d->node].gave_up = true;
        return rc;
    }
    if (rc != 0) {
        told(d, "installing", &err);
        return rc;
    }
    for (uint64_t i = 1; i <= upto && es_replica_look(d->replica, i, &f); i++)
        remember(d, i, f.mark.checksum);
    d->durable = upto;
    return 0;
}

static void die(void *store, unsigned calls, int error) {
    sim_os_die(((struct disk *)store)->node, calls, error);
}

static enum sim_death dead(void *store) {
    const struct disk *d = store;
    const struct sim_node *n = &d->sim->node[d->node];
    return n->damaged ? SIM_DAMAGED : n->gave_up ? SIM_ERROR : sim_os_dead(d->node);
}

static void fill(void *store, bool full) {
    const struct disk *d = store;
    sim_os_fill(d->node, full ? d->sim->node[d->node].space : SIZE_MAX);
}

static bool room(void *store, size_t len) {
    struct disk *d = store;
    struct esdb_error err = {0};
    int rc = es_replica_reserve(d->replica, len, &err);
    if (rc != 0 && rc != -ENOSPC) {
        told(d, "making room", &err);
        d->sim->node[d->node].gave_up = true;
    } else if (sim_os_dead(d->node) == SIM_ERROR)
        sim_os_die(d->node, 0, 0); /* a node survives a full or nearly full disk */
    return rc == 0;
}

/* The last whole sector before the end of a frame is zeroed, garbled or unreadable. */
static bool spoil_sector(struct disk *d, const struct fmt_mark *frame) {
    static const char *const ways[] = {"zeroed", "garbled", "unreadable"};
    unsigned char bytes[SIM_SECTOR] = {0};
    char path[ES_NAME_SIZE];
    uint64_t how = sim_below(d->sim, 3);
    if (frame->end_offset < SIM_SECTOR)
        return false;
    uint64_t offset = (frame->end_offset / SIM_SECTOR - 1) * SIM_SECTOR;
    for (size_t i = 0; how > 0 && i < sizeof bytes; i++)
        bytes[i] = (unsigned char)sim_random(d->sim);
    es_segment_path(frame->segment, ES_NAME_LOG, path);
    sim_trace(d->sim, "node %u: the sector at %llu of %s is %s", d->node + 1, (unsigned long long)offset, path,
              ways[how]);
    sim_os_spoil(d->node, path, offset, bytes, how == 2);
    return true;
}

/* In a frame that a later on-disk frame proves durable, so it cannot be mistaken for a torn write. */
static bool spoil(void *store) {
    struct disk *d = store;
    struct es_replica_frame at;
    struct fmt_frame f;
    uint32_t got = 0;
    d->frames.len = 0;
    if (d->durable == 0 || es_replica_read(d->replica, d->durable, 1, SIZE_MAX, &d->frames, &got, NULL) != 0 ||
        fmt_frame_decode(d->frames.at, d->frames.len, &f) != NULL || f.synced_index == 0)
        return false;
    uint64_t among =
        sim_chance(d->sim, 5000) && f.synced_index > 16 ? 16 : f.synced_index; /* some peer may want those */
    uint64_t index = f.synced_index - sim_below(d->sim, among);
    if (!es_replica_look(d->replica, index, &at) || !oracle_is_committed(d->sim, index, at.mark.checksum))
        return false; /* a new leader might have it cut, and the damage with it */
    if (d->sim->worn)
        return spoil_sector(d, &at.mark);
    uint64_t offset = at.mark.frame_offset + sim_below(d->sim, at.mark.end_offset - at.mark.frame_offset - LOCAL_SIZE);
    offset += offset - at.mark.frame_offset >= LOCAL_OFFSET ? LOCAL_SIZE : 0;
    sim_trace(d->sim, "node %u: byte %llu of frame %llu, in segment %llu, becomes another one", d->node + 1,
              (unsigned long long)(offset - at.mark.frame_offset), (unsigned long long)index,
              (unsigned long long)at.mark.segment);
    char path[ES_NAME_SIZE];
    es_segment_path(at.mark.segment, ES_NAME_LOG, path);
    sim_os_flip(d->node, path, offset, (unsigned char)(1u << sim_below(d->sim, 8)));
    if (d->sim->seed % 2 == 0 && es_replica_read(d->replica, index, 1, SIZE_MAX, &d->frames, &got, NULL) == 0 &&
        got > 0)
        sim_violation(d->sim, "node %u would send frame %llu, which is damaged", d->node + 1,
                      (unsigned long long)index);
    return true;
}

const struct sim_store_ops sim_disk_ops = {create,   destroy, start,       crash,   look,    save,  cut,  append,
                                           sync_all, publish, read_frames, prepare, durable, shown, walk, fetch,
                                           adopt,    die,     dead,        fill,    room,    spoil, see};
