/* system_streams.h: the names of the system streams, and one table that says how each kind of them is treated.
 * FORMAT.md, "System streams".
 *
 * No other file spells such a name, or tests for a leading '$': `make lint` refuses it. */
#ifndef FMT_SYSTEM_STREAMS_H
#define FMT_SYSTEM_STREAMS_H

#include "format/limits.h"
#include "format/text/compare.h"

#define FMT_SYSTEM_PREFIX "$"

/* Followed by the name of a stream. */
#define FMT_META_PREFIX "$meta:"
#define FMT_SNAPSHOT_PREFIX "$snapshot:"
#define FMT_DS_PREFIX "$ds:"
#define FMT_POLICY_PREFIX FMT_META_PREFIX "$policy:" /* or by a pattern */
#define FMT_CLOSED_PREFIX FMT_META_PREFIX "$closed:" /* or rather by its hash */
#define FMT_DS_PRODUCER_PREFIX "$ds-producer:"       /* by a hash of it and of a producer's id */

/* Followed by the name of a subscription. */
#define FMT_SUB_PREFIX "$sub:"
#define FMT_SUB_PART_PREFIX "$subpart:" /* "$subpart:K/N:NAME" */
#define FMT_SUB_ACKS_PREFIX "$subacks:"
#define FMT_PARKED_PREFIX "$parked:"
#define FMT_FOLD_PREFIX "$fold:"

/* Followed by the name of a link. */
#define FMT_LINK_PREFIX "$link:"
#define FMT_LINK_DEFINITION_PREFIX "$link-def:"
#define FMT_LINK_STATE_PREFIX "$link-state:"
#define FMT_LINK_SKIPS_PREFIX FMT_PARKED_PREFIX FMT_LINK_PREFIX

#define FMT_IMPORT_PREFIX "$import:"
#define FMT_SCHEMA_PREFIX "$schema:"

/* Followed by a number. Proofs let compaction remove events only under a fixed list of prefixes, so it uses one of these. */
#define FMT_ERASURE_PREFIX FMT_DS_PRODUCER_PREFIX "$erasure:"

/* Whole names. */
#define FMT_LINK_CREATIONS_STREAM FMT_LINK_DEFINITION_PREFIX "$created"
#define FMT_SCHEMAS_STREAM "$schemas"
#define FMT_ENFORCED_STREAM FMT_META_PREFIX "$enforced"
#define FMT_ORIGINS_STREAM "$origins"
#define FMT_ARCHIVES_STREAM "$archives"
#define FMT_ERASED_STATES_STREAM "$erased-states"
#define FMT_REMOVED_IDS_STREAM "$removed-ids"
#define FMT_TOKENS_STREAM "$tokens"
#define FMT_PROOFS_STREAM "$proofs"
#define FMT_CHECKPOINTS_STREAM "$checkpoints"
#define FMT_CLUSTER_STREAM "$cluster"

/* ---- names ---- */

/* Of a pattern: it selects only system streams. */
static inline bool fmt_is_system(struct esdb_text name) {
    return name.len > 0 && name.at[0] == FMT_SYSTEM_PREFIX[0];
}

/* Returns whether the name consists of the prefix and something after it. */
static inline bool fmt_name_has_prefix(struct esdb_text name, const char *prefix) {
    return name.len > strlen(prefix) && fmt_text_begins(name, prefix);
}

/* Returns what follows the prefix, which the name must have. */
static inline struct esdb_text fmt_name_after(struct esdb_text name, const char *prefix) {
    return (struct esdb_text){name.at + strlen(prefix), name.len - strlen(prefix)};
}

/* Writes the prefix, the name and a NUL into `room`. Returns an absent text if that is too long for a stream. */
#define FMT_NAME_ROOM (FMT_STREAM_NAME_MAX + 1)
struct esdb_text fmt_name_join(char room[FMT_NAME_ROOM], const char *prefix, struct esdb_text name);

static inline bool fmt_is_meta(struct esdb_text name) {
    return fmt_name_has_prefix(name, FMT_META_PREFIX);
}

static inline bool fmt_is_link_stream(struct esdb_text name) {
    return fmt_name_has_prefix(name, FMT_LINK_PREFIX);
}

static inline bool fmt_has_wildcards(struct esdb_text pattern) {
    return memchr(pattern.at, '*', pattern.len) || memchr(pattern.at, '?', pattern.len) ||
           memchr(pattern.at, '\\', pattern.len);
}

/* ---- the table ---- */

/* What compaction keeps of a stream. It never removes the newest event. */
enum fmt_keeps {
    FMT_KEEPS_ALL,
    FMT_KEEPS_NEWEST,
    FMT_KEEPS_NEWEST_AND_RECORD, /* and everything since the event with the selector */
    FMT_KEEPS_BY_POLICY,
    FMT_KEEPS_BY_POLICY_AND_LATEST, /* and everything since the snapshot of the highest version */
    FMT_KEEPS_WEEK,                 /* the events of the last FMT_WEEK_US */
};
#define FMT_WEEK_US (UINT64_C(7) * 24 * 3600 * 1000000)

/* What the rest of the name stands for. The stream goes away with it, but for its last version where the name can be
 * used again. */
enum fmt_owner { FMT_OWNER_NONE, FMT_OWNER_STREAM, FMT_OWNER_SUBSCRIPTION, FMT_OWNER_LINK };

enum fmt_system_flags {
    FMT_HOLDS_POSITIONS = 1, /* or versions: it is wrong in a copy of the store in which events have moved */
    FMT_HOLDS_COPIES = 2,    /* of users' data, which an erasure must reach */
    FMT_HOLDS_BACK = 4,      /* retention keeps the events that its reader has not reached */
    FMT_PART_OF_FRAME = 8,   /* it accounts for the other events of its frame, which is kept whole or not at all */
    FMT_SETTLES = 16,        /* without a policy, the oldest records go once they have been settled for FMT_WEEK_US */
    FMT_HAS_SUMMARIES = 32,  /* the truncations of retention go once a later one sums them up */
};

struct fmt_system_stream {
    const char *prefix; /* a whole name unless it ends with ':' */
    enum fmt_keeps keeps;
    enum fmt_owner owner;
    unsigned flags;
};

/* Returns the rows in turn; NULL after the last. */
const struct fmt_system_stream *fmt_system_stream_at(size_t nth);

/* Returns the row with the longest prefix that the name has. NULL: a user's stream, or one of a later version. */
const struct fmt_system_stream *fmt_system_stream_of(struct esdb_text name);

/* Returns whether the row of the name has any of these flags. */
bool fmt_system_stream_has(struct esdb_text name, unsigned flags);

/* Returns the name of the stream, subscription or link that owns a stream of this row. */
struct esdb_text fmt_system_stream_owner(const struct fmt_system_stream *row, struct esdb_text name);

static inline bool fmt_is_kept_by_policy(const struct fmt_system_stream *row) {
    return row->keeps == FMT_KEEPS_BY_POLICY || row->keeps == FMT_KEEPS_BY_POLICY_AND_LATEST;
}

static inline bool fmt_is_kept_by_newest(const struct fmt_system_stream *row) {
    return row->keeps == FMT_KEEPS_NEWEST || row->keeps == FMT_KEEPS_NEWEST_AND_RECORD;
}

/* The type of the event that a restore writes in place of a lost one, in streams with FMT_PART_OF_FRAME. */
#define FMT_RECORD_LOST "$record-lost"

#endif
