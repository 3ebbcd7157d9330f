/* entry.h: what stands for an event in the tree of proofs, and in the log once the event is removed. FORMAT.md section 14.
 *
 *   0  32   digest    SHA-256 of salt and event; zeros: there is none
 *  32  u64  stream    XXH3-64 of the name of the user's stream whose tombstones can remove the event
 *  40  u64  version   in that stream, or one of the two below
 *
 * Stream and version are signed too, so that a removal cannot be blamed on the decision about another event. */
#ifndef FMT_ENTRY_H
#define FMT_ENTRY_H

#include <assert.h>

#include "format/bytes.h"
#include "format/frame.h"
#include "format/text/compare.h"

#define FMT_HASH_SIZE 32u
#define FMT_ENTRY_PERMANENT UINT64_MAX         /* nothing may remove it; stream is 0 */
#define FMT_ENTRY_WITH_STREAM (UINT64_MAX - 1) /* a tombstone or policy, which goes when its stream is closed */

struct fmt_entry {
    unsigned char digest[FMT_HASH_SIZE];
    uint64_t stream, version;
};

struct fmt_kept_entry {
    uint64_t position;
    struct fmt_entry entry;
};
static_assert(sizeof(struct fmt_kept_entry) == FMT_KEPT_ENTRY_SIZE, "stored as it is");

/* Begins the entry of an event, without a digest. False, and all zeros: events of its kind are not proven. */
bool fmt_entry_begin(struct esdb_text stream_id, uint64_t version, struct fmt_entry *out);

static inline bool fmt_entry_has_digest(const struct fmt_entry *e) {
    return !fmt_all_zero(e->digest, sizeof e->digest);
}

/* Takes those before a position from the beginning of a list of kept entries. */
struct esdb_text fmt_entries_take(struct esdb_text *list, uint64_t before);

#endif
