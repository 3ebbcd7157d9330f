/* channels.h: the channels on which followers wait, and their part of the head page. FORMAT.md section 7, "Channels".
 *
 * A channel is a hash of a stream or an event type, or of the beginning of one. Host byte order.
 *
 *   1024  24 bytes, reserved            1088  240 x u32  wake: futexes
 *   1048  u32  prefix_lengths           2048  240 x u32  wanted
 *   1052  u32  shared_wake: futex       3008  240 x u32  shared_wanted
 */
#ifndef FMT_CHANNELS_H
#define FMT_CHANNELS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "libcore/esdb/text.h"

#define FMT_CHANNELS_OFFSET 1024u /* in the head page */
#define FMT_CHANNEL_WORDS 240u
#define FMT_CHANNELS (32u * FMT_CHANNEL_WORDS) /* channel N is bit N % 32 of word N / 32 */
#define FMT_CHANNEL_OF_USERS 0u                /* of all events outside the system streams */
#define FMT_CHANNEL_PREFIX_MAX 32u             /* bytes */
#define FMT_EVENT_CHANNELS_MAX (1 + 2 * (1 + FMT_CHANNEL_PREFIX_MAX))

struct fmt_channels {
    char reserved[24];               /*  0 version 1.5 reads and writes these bytes */
    _Atomic uint32_t prefix_lengths; /* 24 bit N - 1: somebody has waited for a prefix of N bytes */
    _Atomic uint32_t shared_wake;    /* 28 for all followers with several channels, since a thread waits on one futex */
    char pad[32];
    _Atomic uint32_t wake[FMT_CHANNEL_WORDS];          /*   64 for the followers with one channel */
    _Atomic uint32_t wanted[FMT_CHANNEL_WORDS];        /* 1024 the channels of those who wait on `wake` */
    _Atomic uint32_t shared_wanted[FMT_CHANNEL_WORDS]; /* 1984 and on `shared_wake` */
};

enum fmt_channel_kind { FMT_CHANNEL_STREAM = 1, FMT_CHANNEL_TYPE = 2 };

/* Returns the channel of a name, or of a prefix. */
uint16_t fmt_channel(enum fmt_channel_kind kind, struct esdb_text name);

/* Lists the channels of an event, with those of its prefixes whose lengths are given. Returns their number. */
size_t fmt_channels_of_event(struct esdb_text stream_id, struct esdb_text event_type, uint32_t prefix_lengths,
                             uint16_t out[FMT_EVENT_CHANNELS_MAX]);

/* Returns whether an event must wake every follower, because it may change what one delivers without being delivered itself.
 * That holds for erasures, deletions, seeks, retries and claims, and for all system events that are not known to be harmless. */
bool fmt_event_wakes_all(struct esdb_text stream_id, struct esdb_text event_type);

#endif
