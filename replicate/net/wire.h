/* wire.h: the messages between nodes besides those of consensus (raft/message.h) and the answer to a forwarded append
 * (libcore/append/append_wire.h). WIRE.md section 5. All begin alike:
 *
 *   0 u16 type   2 u16 zero   4 u32 size   8 u64 number, whose meaning depends on the type */
#ifndef RD_NET_WIRE_H
#define RD_NET_WIRE_H

#include "format/bytes.h"
#include "replicate/raft/message.h"

/* Never renumbered. The file that is named has the rest of the layout. */
enum rd_message_type {
    RD_INTRODUCTION = 32, /* members.c */
    RD_FORWARD = 33,      /* 16 u64 term; 24 u64 deadline; 32 u64 arrival time; 40 the request as read from esdb.sock */
    RD_CLOCK = 34,        /* header only: the leader's clock in milliseconds */
    RD_ASK_COMMITTED = 35, /* header only: requests the commit index, confirmed by a majority after the request */
    RD_COMMITTED = 36,     /* the request's number; 16 u64 index; 24 i32 0 or RD_ENOTLEADER; 28 u32 zero */
    RD_TRANSFER = 37,      /* header only: the raft id to which the leader should transfer leadership */
    RD_BOOK = 38,          /* 16 the sender's roster, with the addresses that it knows: roster.h */
    RD_PROBE = 40,         /* prober.c */
    RD_REPORT = 41,        /* report.c */
    RD_ASK_TIME = 44,      /* wall_clocks.c */
    RD_TIME = 45,
    RD_REPORT_FINDINGS = 46,
    RD_DISK = 42,         /* header only: 1 if the sender's disk can write, otherwise 0 */
    RD_SYNC_TIME = 47,    /* header only: how many milliseconds the sender expects a sync to take */
    RD_CALL = 52,         /* 16 the request, as text */
    RD_REPLY = 53,        /* 16 i32 code; 20 text */
    RD_FOUNDING = 54,     /* founding.h */
    RD_ASK_MANIFEST = 64, /* segment_protocol.c */
    RD_MANIFEST = 65,
    RD_ASK_CHUNK = 66,
    RD_CHUNK = 67,
    RD_ARCHIVE_STATUS = 72, /* archive_protocol.h */
    RD_ASK_ARCHIVE = 73,
    RD_ARCHIVE_CHUNK = 74,
};
#define RD_INTRODUCTION_SIZE 48u
#define RD_LONG_INTRODUCTION_SIZE 64u
#define RD_FORWARD_HEAD 40u
#define RD_COMMITTED_SIZE 32u
#define RD_ROSTER_TEXT_MAX (64u << 10) /* in a book or a reply; a record takes less than 700 bytes */

/* Result code of the leader in addition to those of esdb.h: not the leader, nothing was written. */
#define RD_ENOTLEADER (-20100)

/* A message that has arrived. Whoever takes one returns NULL, or else what the peer did wrong, as in "sent an invalid
 * clock"; the connection is then closed. */
struct rd_message {
    size_t peer;
    unsigned type;
    uint64_t number;
    const unsigned char *bytes; /* all of it, at least REP_MESSAGE_HEAD; valid during the call */
    size_t len;
};

static inline void rd_put_head(unsigned char *out, enum rd_message_type type, size_t size, uint64_t number) {
    fmt_put16(out, (uint16_t)type);
    fmt_put16(out + 2, 0);
    fmt_put32(out + 4, (uint32_t)size);
    fmt_put64(out + 8, number);
}

#endif
