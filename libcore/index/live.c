#include "libcore/index/live.h"

#include <errno.h>

#include "format/checksum.h"
#include "format/event_keys.h"
#include "libcore/index/live_internal.h"
#include "libcore/index/version_cache.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/log_tail.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"

/* Returns how far back the jump of a stream's n-th event (n > 0) goes: Myers' skew-binary rule. n is a sum of numbers
 * 2^k - 1, each as large as possible; the jump subtracts the smallest. */
static uint32_t jump_distance(uint32_t n) {
    uint32_t weight = 0;
    while (n > 0) {
        weight = (uint32_t)((2ull << (31 - __builtin_clz(n))) - 1); /* 2^k - 1 >= n */
        if (weight > n)
            weight >>= 1;
        n -= weight;
    }
    return weight;
}

/* Links a new entry of a stream after `prev` (an ordinal): sets nth, prev, and the jump, which leads to prev itself or
 * to the target of the jump of prev's jump. Returns false if the index is damaged. */
static bool place_after(esdb *db, uint32_t prev, const struct fmt_live_entry *p, struct fmt_live_entry *out) {
    struct fmt_live_entry j;
    out->nth = p->nth + 1;
    out->prev = out->jump = prev + 1;
    if (jump_distance(out->nth) == 1)
        return true;
    if (!p->jump || !es_live_entry(db, p->jump - 1, &j))
        return false;
    out->jump = j.jump;
    return true;
}

/* An event to be added to the index, and what is known about its stream. */
struct addition {
    struct fmt_event event; /* points into the log or into a batch */
    uint64_t offset, stream_hash;
    uint32_t ordinal, frame_event;
    uint32_t last; /* ES_LAST_UNKNOWN, or the stream's newest event in the index: ordinal + 1; 0: none */
    struct es_cached_stream *cached; /* may be NULL */
    uint32_t key_count;              /* FEW_KEYS + 1: more than fit here */
    uint64_t key[8];
};
#define FEW_KEYS 8u

/* Keys to be added to the index. Several are written at once, because events of one type all change the same word. */
#define RUN_MAX 16u
struct key_run {
    uint32_t added; /* keys in the index */
    uint32_t count; /* keys waiting here */
    uint64_t hash[RUN_MAX];
    uint32_t ordinal[RUN_MAX];
};

static void collect_keys(struct addition *a) {
    struct fmt_event_keys k;
    uint64_t hash;
    fmt_event_keys_begin(&k, &a->event);
    for (a->key_count = 0; a->key_count <= FEW_KEYS && fmt_event_keys_next(&k, &hash); a->key_count++)
        if (a->key_count < FEW_KEYS)
            a->key[a->key_count] = hash;
}

/* Finds the word of the chain that leads to the stream's newest entry. Returns as es_live_find_stream. */
static int find_link(esdb *db, struct es_segment *seg, const struct addition *a, struct es_live_place *out) {
    struct es_live *l = &db->live;
    const struct es_live_found *found = es_live_found(l, a->stream_hash);
    if (found->hash == a->stream_hash && (found->rc == 0 ? found->at.ordinal + 1 : 0) == a->last) {
        *out = found->at;
        return found->rc;
    }
    if (a->last == ES_LAST_UNKNOWN)
        return es_live_find_stream(db, seg, a->event.stream_id, a->stream_hash, out);
    struct es_live_place f = {.place = a->stream_hash & (l->capacity - 1)};
    for (uint64_t steps = 0; steps <= l->capacity; steps++) {
        uint32_t target;
        if (!es_live_link(l, f.place, &target))
            return ESDB_ECORRUPT;
        f.ordinal = target - 1;
        if (target != 0 && !es_live_entry(db, f.ordinal, &f.entry))
            return ESDB_ECORRUPT;
        if (target == a->last) {
            *out = f;
            return target ? 0 : ESDB_END;
        }
        if (target == 0)
            return ESDB_ECORRUPT;
        if (f.entry.stream_hash == (uint32_t)(a->stream_hash >> 32))
            return ESDB_ECORRUPT; /* possibly a newer event of the stream; with two entries, one would be hidden */
        f.place = l->capacity + f.ordinal;
    }
    return ESDB_ECORRUPT;
}

/* Writes the entry first, then the word that leads to it. */
static int add_entry(esdb *db, struct es_segment *seg, const struct addition *a) {
    struct es_live *l = &db->live;
    struct es_live_place f;
    uint32_t after = 0;
    int rc = find_link(db, seg, a, &f);
    if (rc < 0)
        return ESDB_ECORRUPT;
    if (rc == 0 && f.ordinal >= a->ordinal) /* a writer died in the middle of this frame: rebuild the index */
        return ESDB_ECORRUPT;
    if (rc == 0 && !fmt_link_decode(f.entry.stream_next, l->capacity + f.ordinal, &after))
        return ESDB_ECORRUPT;
    struct fmt_live_entry fresh = {.offset8 = (uint32_t)(a->offset / 8),
                                   .stream_hash = (uint32_t)(a->stream_hash >> 32),
                                   .frame_event = a->frame_event};
    if (rc == 0 && !place_after(db, f.ordinal, &f.entry, &fresh))
        return ESDB_ECORRUPT;
    fresh.check = fmt_live_entry_check(&fresh, a->ordinal);
    fresh.stream_next = fmt_link_encode(after, l->capacity + a->ordinal);
    es_live_found(l, a->stream_hash)->hash = 0;
    rc = es_live_put(l, es_live_entry_at(a->ordinal), &fresh, sizeof fresh);
    return rc < 0 ? rc : es_live_set_link(l, f.place, a->ordinal + 1);
}

/* Writes the keys first, then the words that lead to them. */
static int add_keys(struct es_live *l, struct key_run *run) {
    struct fmt_live_key fresh[RUN_MAX];
    uint64_t place[RUN_MAX];
    bool newest[RUN_MAX]; /* of its chain */
    uint32_t count = run->count, first = run->added;
    if (first + (uint64_t)count > l->key_capacity)
        return ESDB_ECORRUPT;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t next = 0;
        place[i] = ES_LIVE_KEY_PLACE + (run->hash[i] & (l->key_capacity - 1));
        newest[i] = true;
        for (uint32_t j = i; next == 0 && j-- > 0;)
            if (place[j] == place[i]) {
                next = first + j + 1;
                newest[j] = false;
            }
        if (next == 0)
            es_live_will_set_link(l, place[i]);
        if (next == 0 && (!es_live_link(l, place[i], &next) || next > first)) /* left by a writer that died */
            return ESDB_ECORRUPT;
        fresh[i] =
            (struct fmt_live_key){.hash = (uint32_t)(run->hash[i] >> 32), .ordinal = run->ordinal[i], .next = next};
        fresh[i].check = fmt_live_key_check(&fresh[i], first + i);
    }
    int rc = count > 0 ? es_live_put(l, es_live_key_at(l, first), fresh, count * sizeof *fresh) : 0;
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        if (newest[i])
            rc = es_live_set_link(l, place[i], first + i + 1);
    run->added += count;
    run->count = 0;
    return rc;
}

static int add_key(struct es_live *l, struct key_run *run, uint64_t hash, uint32_t ordinal) {
    int rc = run->count == RUN_MAX ? add_keys(l, run) : 0;
    run->hash[run->count] = hash;
    run->ordinal[run->count++] = ordinal;
    return rc;
}

/* Adds an event with all its keys; the latest keys stay in the run. */
static int add(esdb *db, struct es_segment *seg, const struct addition *a, struct key_run *run) {
    struct fmt_event_keys k;
    uint64_t hash;
    int rc = add_entry(db, seg, a);
    for (uint32_t i = 0; rc == 0 && a->key_count <= FEW_KEYS && i < a->key_count; i++)
        rc = add_key(&db->live, run, a->key[i], a->ordinal);
    if (rc < 0 || a->key_count <= FEW_KEYS)
        return rc;
    fmt_event_keys_begin(&k, &a->event);
    while (rc == 0 && fmt_event_keys_next(&k, &hash))
        rc = add_key(&db->live, run, hash, a->ordinal);
    return rc;
}

/* Prefetches words, entries and names, which are scattered in memory, some events ahead: this hides most of the
 * latency. */
static void prefetch(const esdb *db, const struct addition *a) {
    const struct es_live *l = &db->live;
    if (!l->map)
        return;
    __builtin_prefetch(l->map + es_live_word_at(l, a->stream_hash & (l->capacity - 1)), 1);
    for (uint32_t i = 0; i < a->key_count && i < FEW_KEYS; i++)
        __builtin_prefetch(l->map + es_live_word_at(l, ES_LIVE_KEY_PLACE + (a->key[i] & (l->key_capacity - 1))), 1);
    if (a->last && a->last <= l->capacity)
        __builtin_prefetch(l->map + es_live_entry_at(a->last - 1), 1);
}
#define AHEAD 16u

static int pass_frame(esdb *db, uint32_t events, struct key_run *run, const struct fmt_frame *f, uint64_t offset) {
    int rc = add_keys(&db->live, run);
    if (rc < 0)
        return rc;
    struct es_live_extent now = {events, run->added, f->index, offset + f->frame_len, false};
    es_version_cache_places_pass(db, f->index);
    return es_live_pass(&db->live, &now);
}

/* ---- frames of the log ---- */

/* Takes each large page of the log out of memory once it is indexed, or an import would keep whole segments there. The bytes
 * between `from` and `to` were indexed last. */
static void forget_indexed(const struct es_segment *seg, uint64_t from, uint64_t to) {
    if (from / ES_LARGE_PAGE < to / ES_LARGE_PAGE)
        es_segment_forget(seg, (size_t)(from - from % ES_LARGE_PAGE), (size_t)(to - to % ES_LARGE_PAGE));
}

/* Reads the event at `next`, and advances `next`. */
static int see(esdb *db, const struct es_segment *seg, uint64_t end, struct addition *next, struct addition *out) {
    *out = *next;
    if (fmt_event_decode(seg->map + next->offset, (size_t)(end - next->offset), &out->event))
        return ESDB_ECORRUPT;
    out->stream_hash = fmt_checksum(out->event.stream_id.at, out->event.stream_id.len);
    out->cached = es_version_cache_find(db, out->stream_hash, out->event.stream_id);
    out->last = out->cached ? out->cached->last : ES_LAST_UNKNOWN;
    collect_keys(out);
    prefetch(db, out);
    next->offset += out->event.event_len;
    next->ordinal++;
    return 0;
}

static int replay_frame(esdb *db, struct es_segment *seg, const struct fmt_frame *f, uint64_t offset) {
    struct addition ring[AHEAD];
    uint32_t first = (uint32_t)(f->first_position - db->active.header.first_position);
    struct addition next = {.offset = offset + f->header_len, .ordinal = first, .frame_event = first};
    struct key_run run = {.added = (uint32_t)db->live.now.keys};
    for (uint32_t i = 0, seen = 0; i < f->count; i++) {
        for (; seen < f->count && seen < i + AHEAD; seen++)
            if (see(db, seg, offset + f->frame_len, &next, &ring[seen % AHEAD]) < 0)
                return ESDB_ECORRUPT;
        struct addition *a = &ring[i % AHEAD];
        if (a->cached) /* an event in between may belong to the same stream */
            a->last = a->cached->last;
        int rc = add(db, seg, a, &run);
        if (rc < 0)
            return rc;
        if (a->cached)
            a->cached->last = a->ordinal + 1;
    }
    return pass_frame(db, first + f->count, &run, f, offset);
}

static uint64_t count_keys(struct fmt_event e) {
    struct fmt_event_keys k;
    uint64_t keys = 0, hash;
    for (fmt_event_keys_begin(&k, &e); fmt_event_keys_next(&k, &hash);)
        keys++;
    return keys;
}

static uint64_t keys_of_frame(const struct es_segment *seg, const struct fmt_frame *f, uint64_t offset) {
    uint64_t at = offset + f->header_len, end = offset + f->frame_len, keys = 0;
    struct fmt_event e;
    for (uint32_t i = 0; i < f->count && !fmt_event_decode(seg->map + at, (size_t)(end - at), &e); i++) {
        keys += count_keys(e);
        at += e.event_len;
    }
    return keys;
}

/* Adds the frames that the log has and the index does not. *at: offset of the frame at which this stopped. -E2BIG: that
 * frame has more keys than fit; the index needs room for *keys. */
static int replay(esdb *db, struct es_segment *seg, const struct fmt_mark *tail, uint64_t *at, uint64_t *keys) {
    enum { MANY = 16 }; /* few events have more keys, so usually they need not be counted */
    const struct es_live_extent *now = &db->live.now;
    uint64_t offset = now->offset, frames = now->frames;
    if (frames > tail->index || offset > tail->end_offset || offset < seg->header.header_len)
        return ESDB_ECORRUPT;
    es_version_cache_places_at(db, frames);
    while (frames < tail->index) {
        struct fmt_frame f;
        size_t bad;
        *at = offset;
        if (fmt_frame_decode(seg->map + offset, (size_t)(tail->end_offset - offset), &f) || f.index != frames + 1 ||
            f.frame_len > tail->end_offset - offset ||
            f.first_position + f.count - seg->header.first_position > db->live.capacity ||
            fmt_frame_check(&f, seg->map + offset, &bad))
            return ESDB_ECORRUPT; /* never index an event under a name that may be wrong */
        *keys = now->keys + (uint64_t)f.count * MANY;
        if (*keys > db->live.key_capacity &&
            (*keys = now->keys + keys_of_frame(seg, &f, offset)) > db->live.key_capacity)
            return -E2BIG;
        int rc = replay_frame(db, seg, &f, offset);
        if (rc < 0)
            return rc;
        forget_indexed(seg, offset, offset + f.frame_len);
        offset += f.frame_len;
        frames = f.index;
    }
    return offset == tail->end_offset ? 0 : ESDB_ECORRUPT;
}

/* ---- capacity ---- */

static uint64_t power_of_two(uint64_t least, uint64_t need) {
    while (least < need)
        least *= 2;
    return least;
}

#define FEW_EVENTS 16384u      /* fit everywhere; the control group is consulted once in so many */
#define NODE_EVENTS (1u << 21) /* more than fit into a segment of the default size */
#define MEMORY_OF_EVENT 512u   /* 144 bytes are in the index; the rest is left for sealing, imports and the log */

/* Returns the largest capacity that suits the control group. */
static uint64_t capacity_max(void) {
    uint64_t limit = es_memory_limit();
    return limit == UINT64_MAX ? limit : power_of_two(FEW_EVENTS, limit / MEMORY_OF_EVENT / 2 + 1);
}

bool es_live_outgrows_memory(uint64_t events, uint64_t more) {
    return events > 0 && (events - 1) / FEW_EVENTS != (events + more - 1) / FEW_EVENTS &&
           events + more > capacity_max();
}

/* Returns the capacity for `events`, and for the expected number in a full segment, but for at most four times as
 * many. A node cannot pause to copy a large index, so it takes more as soon as it can tell how much. */
static uint64_t capacity_for(const esdb *db, const struct fmt_mark *tail, uint64_t events) {
    uint64_t used = tail->end_offset, size = db->settings.user.segment_size;
    uint64_t stored = tail->end_position - db->active.header.first_position, sample = stored ? stored : events;
    uint64_t expected = used < size ? (uint64_t)((double)sample * (double)size / (double)used) : events;
    uint64_t capacity = power_of_two(FMT_LIVE_CAPACITY_MIN, events);
    uint64_t most = events * 4 > FEW_EVENTS ? capacity_max() : FEW_EVENTS;
    uint64_t wanted = db->settings.replicated && stored > FEW_EVENTS / 2 ? NODE_EVENTS : 0;
    while (capacity < expected && (capacity < wanted || capacity < events * 4) && capacity < most)
        capacity *= 2;
    return capacity;
}

/* Reserves room for id, type and two other keys per event; more keys make the index grow. */
static uint64_t key_capacity_for(uint64_t capacity, uint64_t keys) {
    return power_of_two(capacity * 4, keys);
}

/* Copies an entry of a smaller index: the log provides the hashes, the old entry its place in the stream. */
static int copy_entry(esdb *db, struct es_segment *seg, struct es_live *old, uint32_t ordinal, struct key_run *run) {
    struct fmt_live_entry e;
    if (!es_live_get(old, es_live_entry_at(ordinal), &e, sizeof e) || e.check != fmt_live_entry_check(&e, ordinal))
        return ESDB_ECORRUPT;
    struct addition a = {
        .offset = (uint64_t)e.offset8 * 8, .ordinal = ordinal, .frame_event = e.frame_event, .last = e.prev};
    if (!es_live_read(seg, &e, &a.event))
        return ESDB_ECORRUPT;
    a.stream_hash = fmt_checksum(a.event.stream_id.at, a.event.stream_id.len);
    if ((uint32_t)(a.stream_hash >> 32) != e.stream_hash)
        return ESDB_ECORRUPT; /* the log has changed since it was indexed */
    collect_keys(&a);
    int rc = add(db, seg, &a, run);
    forget_indexed(seg, a.offset, a.offset + a.event.event_len);
    return rc;
}

/* Replaces an intact index that is full with a larger one, which is cheaper than looking up every name again. It is
 * about to hold `events`, which after an import are far more than it takes over. */
static int enlarge(esdb *db, struct es_segment *seg, uint64_t events, uint64_t capacity, uint64_t key_capacity) {
    struct es_live old = db->live;
    struct es_live_extent now = old.now;
    struct key_run run = {0};
    db->live = (struct es_live){.fd = -1};
    int rc = es_live_create(db, seg->name, capacity, key_capacity);
    if (rc < 0) {
        db->live = old;
        return rc;
    }
    es_live_expect(db, db->settings.replicated ? capacity : events); /* a node goes on to fill it */
    for (uint32_t i = 0; rc == 0 && i < now.events; i++)
        rc = copy_entry(db, seg, &old, i, &run);
    if (rc == 0)
        rc = add_keys(&db->live, &run);
    now.keys = run.added;
    if (rc == 0)
        rc = es_live_pass(&db->live, &now);
    es_live_retire(&old);
    return rc;
}

/* Makes the index large enough, if necessary, and complete. */
static int fill(esdb *db, struct es_segment *seg, const struct fmt_mark *tail, uint64_t events, uint64_t more_keys,
                uint64_t *at) {
    const struct es_live *l = &db->live;
    uint64_t keys = l->now.keys + more_keys;
    if (l->now.frames == tail->index && l->now.offset == tail->end_offset && l->capacity >= events &&
        l->key_capacity >= keys) {
        es_version_cache_places_at(db, l->now.frames);
        return 0;
    }
    int rc = es_segment_map(db, seg, NULL);
    if (rc < 0)
        return rc;
    es_segment_need(seg, 0, seg->size); /* it may be compressed if later segments were lost */
    es_live_expect(db, events > l->now.events ? events - l->now.events : 0);
    for (;;) {
        if (l->capacity < events || l->key_capacity < keys) {
            uint64_t capacity = l->capacity < events ? capacity_for(db, tail, events) : l->capacity;
            uint64_t key_capacity = power_of_two(l->key_capacity, key_capacity_for(capacity, keys));
            uint64_t least = power_of_two(l->capacity, events);
            rc = enlarge(db, seg, events, capacity, key_capacity);
            if ((rc == -ENOSPC || rc == -EDQUOT) && least < capacity)
                rc = enlarge(db, seg, events, least, power_of_two(l->key_capacity, key_capacity_for(least, keys)));
            if (rc < 0)
                return rc;
        }
        rc = replay(db, seg, tail, at, &keys);
        if (rc == 0 && l->now.keys + more_keys > l->key_capacity)
            keys = l->now.keys + more_keys;
        else if (rc != -E2BIG)
            return rc;
    }
}

int es_live_prepare(esdb *db, const struct es_tail *tail, uint32_t more_events, uint64_t more_keys, bool must,
                    struct esdb_error *err) {
    assert(db->holds_append);
    uint64_t segment = tail->mark.segment;
    uint64_t need = tail->mark.end_position - db->active.header.first_position + more_events;
    struct es_segment *seg;
    int rc = es_segment_open(db, segment, &seg, err);
    if (rc < 0)
        return rc;
    es_segment_covers(seg, tail->mark.end_offset, tail->mark.end_position);
    uint64_t at = 0;
    es_live_share(db);
    rc = es_live_current(db, segment) || es_live_take(db, segment) ? 0 : ESDB_ECORRUPT;
    if (rc == 0)
        rc = fill(db, seg, &tail->mark, need, more_keys, &at);
    if (rc == ESDB_ECORRUPT) { /* missing, outdated or damaged: an index can be rebuilt */
        if ((rc = es_check_last_segment(db, segment, tail->mark.index, err)) < 0)
            return rc;
        uint64_t capacity = power_of_two(FMT_LIVE_CAPACITY_MIN, need); /* after an import, little may follow */
        es_version_cache_forget_places(db);
        rc = es_live_create(db, segment, capacity, key_capacity_for(capacity, more_keys));
        if (rc == 0)
            rc = fill(db, seg, &tail->mark, need, more_keys, &at);
    }
    db->live.ours = rc == 0;
    if (rc == 0)
        return 0;
    es_live_close(db);
    if (rc == ESDB_ECORRUPT)
        return es_fail_offset(err, rc, db, segment, at, "a frame is damaged; nothing was written");
    return must ? es_fail_at(err, rc, "log", 0, "%s: growing the index; this frame was not written", db->path) : 0;
}

/* ---- a new frame, whose batch knows its streams ---- */

uint64_t es_live_keys_of(const esdb_batch *b) {
    uint64_t keys = 0;
    for (uint32_t i = 0; i < esdb_batch_count(b); i++)
        keys += count_keys(es_batch_decode(b, i));
    return keys;
}

static int add_batch(esdb *db, struct es_segment *seg, esdb_batch *b, const struct fmt_frame *f, uint64_t offset) {
    uint32_t first = (uint32_t)(f->first_position - db->active.header.first_position);
    struct key_run run = {.added = (uint32_t)db->live.now.keys};
    for (uint32_t i = 0; i < f->count; i++) {
        const struct es_batch_event *e = es_batch_event_at(b, i);
        struct es_batch_stream *s = es_batch_stream_at(b, e->stream);
        struct addition a = {.event = es_batch_decode(b, i),
                             .offset = offset + e->offset,
                             .stream_hash = s->hash,
                             .ordinal = first + i,
                             .frame_event = first,
                             .last = s->last};
        collect_keys(&a);
        int rc = add(db, seg, &a, &run);
        if (rc < 0)
            return rc;
        s->last = a.ordinal + 1;
    }
    return pass_frame(db, first + f->count, &run, f, offset);
}

bool es_live_add(esdb *db, esdb_batch *b, const struct fmt_frame *f, uint64_t offset) {
    assert(db->holds_append && f->count == esdb_batch_count(b));
    struct es_segment *seg;
    if (!es_live_serves(db, db->active.name))
        return false;
    if (es_segment_open(db, db->active.name, &seg, NULL) == 0) {
        es_segment_covers(seg, offset + f->frame_len, f->first_position + f->count);
        if (add_batch(db, seg, b, f, offset) == 0)
            return true;
    }
    es_live_discard(db, db->active.name);
    return false;
}
