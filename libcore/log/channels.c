#include "libcore/log/channels.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "format/event.h"
#include "format/frame.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/mapped_bits.h"

#define READ_MAX (256u << 10) /* a larger commit wakes everybody, which costs little compared with reading it */

static struct fmt_channels *page_of(const esdb *db) {
    return (struct fmt_channels *)(void *)((char *)db->head + FMT_CHANNELS_OFFSET);
}

static uint32_t bit_of(uint16_t channel) {
    return 1u << channel % 32u;
}

/* ---- followers ---- */

static bool listen_on_channels(struct fmt_channels *page, const struct es_interest *interest, struct es_wakeup *out) {
    const bool is_shared = interest->count > 1;
    _Atomic uint32_t *wanted = is_shared ? page->shared_wanted : page->wanted;
    struct es_wakeup w = {.futex = is_shared ? &page->shared_wake : &page->wake[interest->channels[0] / 32u]};
    w.value = *w.futex;
    if (!es_set_mapped_bits(&page->prefix_lengths, interest->prefix_lengths))
        return false;
    for (uint32_t i = 0; i < interest->count; i++) {
        const uint16_t channel = interest->channels[i];
        if (!es_set_mapped_bits(&wanted[channel / 32u], bit_of(channel)))
            return false;
        w.bits |= bit_of(channel);
    }
    atomic_thread_fence(memory_order_seq_cst);
    *out = w;
    return true;
}

struct es_wakeup es_wakeup_by_any_commit(const esdb *db) {
    if (!db->head)
        return (struct es_wakeup){0};
    struct es_wakeup w = {.futex = &db->head->wake, .value = db->head->wake, .bits = ES_WAKE_FOLLOWERS};
    w.committed = es_head_committed(db);
    return w;
}

/* A handle that can write has opened the head page for writing, so on overlayfs there is nothing left to copy up. */
void es_channels_listen(esdb *db, const struct es_interest *interest, struct es_wakeup *wakeup) {
    assert(wakeup->futex == &db->head->wake);
    struct es_wakeup narrow;
    if (interest->count == 0 || !es_writable(db) || !listen_on_channels(page_of(db), interest, &narrow))
        return;
    if (*wakeup->futex == wakeup->value && es_head_committed(db) == wakeup->committed)
        *wakeup = narrow;
}

/* ---- writers ---- */

/* Clears the bits, and returns those that were set. */
static uint32_t take(_Atomic uint32_t *wanted, uint32_t bits) {
    return *wanted & bits ? atomic_fetch_and(wanted, ~bits) & bits : 0;
}

static void wake(_Atomic uint32_t *futex, uint32_t bits) {
    if (bits == 0)
        return;
    atomic_fetch_add(futex, 1);
    es_futex_wake(futex, INT_MAX, bits);
}

static void wake_channels(struct fmt_channels *page, const uint32_t channels[FMT_CHANNEL_WORDS]) {
    uint32_t shared = 0;
    for (size_t i = 0; i < FMT_CHANNEL_WORDS; i++) {
        if (channels[i] == 0)
            continue;
        wake(&page->wake[i], take(&page->wanted[i], channels[i]));
        shared |= take(&page->shared_wanted[i], channels[i]);
    }
    wake(&page->shared_wake, shared);
}

void es_channels_notify_all(esdb *db) {
    uint32_t channels[FMT_CHANNEL_WORDS];
    memset(channels, 0xff, sizeof channels);
    atomic_thread_fence(memory_order_seq_cst);
    wake_channels(page_of(db), channels);
}

/* Adds the channels of the events in a frame. False: everybody must be woken. */
static bool add_frame(const struct fmt_frame *f, const unsigned char *at, uint32_t prefix_lengths,
                      uint32_t channels[FMT_CHANNEL_WORDS]) {
    size_t offset = f->header_len;
    for (uint32_t i = 0; i < f->count; i++) {
        struct fmt_event e;
        uint16_t list[FMT_EVENT_CHANNELS_MAX];
        if (fmt_event_decode(at + offset, f->frame_len - offset, &e) || fmt_event_wakes_all(e.stream_id, e.event_type))
            return false;
        const size_t count = fmt_channels_of_event(e.stream_id, e.event_type, prefix_lengths, list);
        for (size_t n = 0; n < count; n++)
            channels[list[n] / 32u] |= bit_of(list[n]);
        offset += e.event_len;
    }
    return true;
}

/* The same for the frames between two offsets. They are read from the log, because other processes may have written them. */
static bool add_frames(const esdb *db, uint64_t from, uint64_t to, uint32_t channels[FMT_CHANNEL_WORDS]) {
    if (to <= from || to - from > READ_MAX)
        return false;
    const uint32_t prefix_lengths = page_of(db)->prefix_lengths;
    const size_t len = (size_t)(to - from);
    unsigned char *bytes = malloc(len);
    const bool was_read = bytes && es_pread(db->active.fd, bytes, len, from) == (ssize_t)len;
    struct fmt_frame f;
    size_t at = 0;
    while (was_read && at < len && !fmt_frame_decode(bytes + at, len - at, &f) && f.frame_len <= len - at &&
           f.kind == FMT_FRAME_EVENTS && add_frame(&f, bytes + at, prefix_lengths, channels))
        at += f.frame_len;
    free(bytes);
    return at == len;
}

static bool is_any_wanted(const struct fmt_channels *page) {
    for (size_t i = 0; i < FMT_CHANNEL_WORDS; i++)
        if (page->wanted[i] | page->shared_wanted[i])
            return true;
    return false;
}

void es_channels_notify(esdb *db, uint64_t from, uint64_t to) {
    uint32_t channels[FMT_CHANNEL_WORDS] = {0};
    atomic_thread_fence(memory_order_seq_cst);
    if (!is_any_wanted(page_of(db)))
        return;
    if (add_frames(db, from, to, channels))
        wake_channels(page_of(db), channels);
    else
        es_channels_notify_all(db);
}
