/* head.h: a page shared by all processes: watermarks, generation, wake-up words. FORMAT.md section 7. It is a cache:
 * wrong contents can cause a rebuild, never wrong results. Host byte order, since it is only valid on one machine until
 * the next boot or mount.
 *
 *    0  8    magic "ESDBHEAD"          64  u64  generation   (word)      384  2 x 64  marks of appended
 *    8  u32  version                  128  u64  appended     (word)      512  2 x 64  marks of synced
 *   12  u32  zero                     192  u64  synced       (word)
 *   16  16   boot id                  200  u64  committed    (word)
 *   32  u64  device                   208  u64  in_progress  (word)
 *   40  u64  inode                    216  u64  poisoned     (word)
 *   48  u64  incarnation              256  u32  wake: futex, incremented when synced, committed or poisoned changes
 *   56  u64  XXH3-64 of 0..56         260  u32  appender_wake: futex, incremented when the append lock is released
 *                                     264  u32  appenders: number of waiters for it (a hint)
 *                                     272  u64  round (word): newest frame covered by the latest sync, times 2, plus a
 *                                               parity bit that changes with each sync
 *                                     280  u64  tombstones_end (word): all events of $meta: streams are before
 *                                               this position; 0: none exist. Invalid: unknown
 *                                     288  u64  appender (word): inode of the lock file of the append lock
 *                                     296  u32  appender_pid: the process that holds it
 *                                     304  u64  in_touch_until (word): es_machine_ms() up to which a node may answer
 *                                     312  u64  in_touch_generation (word): that time counts only in this generation
 *                                     640  2 x 64  marks of committed, in a replicated store
 *                                     768  24   mount stamp
 *                                    1024       channels.h
 */
#ifndef FMT_HEAD_H
#define FMT_HEAD_H

#include <stdbool.h>
#include <stdint.h>

#define FMT_HEAD_SIZE 4096u
#define FMT_HEAD_MAGIC "ESDBHEAD"
#define FMT_HEAD_VERSION 1u
#define FMT_WORD_MAX ((1ull << 48) - 1) /* half of this is 10^14 frames, enough for 44 years at 100,000 per second */
#define FMT_COMMITTED_IS_SYNCED FMT_WORD_MAX

/* The end of the log after frame `index`, so that no process has to scan for it. `check` covers the other members. */
struct fmt_mark {
    uint64_t index;         /*  0 */
    uint64_t segment;       /* 8 first frame index of the segment with the frame, which is its name */
    uint64_t frame_offset;  /* 16 of the frame in its segment */
    uint64_t end_offset;    /* 24 after the frame */
    uint64_t end_position;  /* 32 position of the next event */
    uint64_t last_epoch_us; /* 40 */
    uint64_t checksum;      /* 48 of the frame: prev_checksum of the next one */
    uint64_t check;         /* 56 */
};

/* Says during which mounting of the file system a generation was made. */
struct fmt_mount_stamp {
    uint64_t mount;      /*  0 identity of that mounting; 0: unknown */
    uint64_t generation; /*  8 */
    uint64_t check;      /* 16 of the other members */
};

struct fmt_head {
    char magic[8];               /*   0 */
    uint32_t version;            /*   8 */
    uint32_t zero;               /*  12 */
    unsigned char boot_id[16];   /*  16 */
    uint64_t device;             /*  32 */
    uint64_t inode;              /*  40 */
    uint64_t incarnation;        /*  48 */
    uint64_t check;              /*  56 of bytes 0 .. 56 */
    _Atomic uint64_t generation; /*  64 */
    char pad1[56];
    _Atomic uint64_t appended; /* 128 */
    char pad2[56];
    _Atomic uint64_t synced;      /* 192 */
    _Atomic uint64_t committed;   /* 200 */
    _Atomic uint64_t in_progress; /* 208 1: a sync is in progress */
    _Atomic uint64_t poisoned;    /* 216 */
    char pad3[32];
    _Atomic uint32_t wake;                /* 256 */
    _Atomic uint32_t appender_wake;       /* 260 */
    _Atomic uint32_t appenders;           /* 264 */
    uint32_t zero2;                       /* 268 */
    _Atomic uint64_t round;               /* 272 */
    _Atomic uint64_t tombstones_end;      /* 280 */
    _Atomic uint64_t appender;            /* 288 */
    _Atomic uint32_t appender_pid;        /* 296 */
    uint32_t zero3;                       /* 300 */
    _Atomic uint64_t in_touch_until;      /* 304 */
    _Atomic uint64_t in_touch_generation; /* 312 */
    char pad4[64];
    struct fmt_mark appended_mark[2];  /* 384 */
    struct fmt_mark synced_mark[2];    /* 512 */
    struct fmt_mark committed_mark[2]; /* 640 */
    struct fmt_mount_stamp stamp;      /* 768 */
    char rest[FMT_HEAD_SIZE - 792];
};

/* A self-checking word: a 48-bit value and 16 bits derived from it. Zero is not a valid word. */
uint64_t fmt_word_encode(uint64_t value);

/* Returns false, without setting *value, if the word is damaged. */
bool fmt_word_decode(uint64_t word, uint64_t *value);

uint64_t fmt_mark_check(const struct fmt_mark *m);
uint64_t fmt_mount_stamp_check(const struct fmt_mount_stamp *s);
uint64_t fmt_head_check(const struct fmt_head *h);

#endif
