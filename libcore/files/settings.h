/* settings.h: store.yaml, the identity and settings of a store. FORMAT.md section 2. */
#ifndef ES_FILES_SETTINGS_H
#define ES_FILES_SETTINGS_H

#include "libcore/esdb.h"

#define ES_FEATURE_PROOFS UINT64_C(8)  /* required: compaction keeps entries, and archives keep salts */
#define ES_FEATURE_MERGED UINT64_C(16) /* required: there may be merged segments, and summaries that add no events */
#define ES_FEATURES_KNOWN (ES_FEATURE_PROOFS | ES_FEATURE_MERGED)
#define ES_OPTION_UPGRADED UINT64_C(1) /* optional: compaction may add ES_FEATURE_MERGED */
#define ES_OPTION_SALVAGED UINT64_C(2) /* optional: versions may be blank without a tombstone */
#define ES_OPTION_INHERITS UINT64_C(4) /* optional: the configured directory of archives is inherited */

struct es_settings {
    struct esdb_settings user;
    uint64_t incarnation; /* 48 bits; a new one for every fork of history */
    uint64_t created_us;
    uint64_t features_optional, features_required;
    uint32_t version;
    bool replicated; /* only esdb-raftd writes to it: raft_state.h, replica.h */
    bool restored;   /* from a backup that ended, or was cut, at restored_position; of several, the smallest */
    uint64_t restored_position;
    bool backup; /* read-only: esdb-backup restore creates a store from it */
};

/* Reads store.yaml in dir. ESDB_EUSAGE: missing ("not a store"), invalid, or of a newer format. */
int es_settings_load(int dir, const char *path, struct es_settings *out, struct esdb_error *err);

/* The same for text in memory; path is used in messages. */
int es_settings_parse(const unsigned char *text, size_t len, const char *path, struct es_settings *out,
                      struct esdb_error *err);

/* Prints the text of store.yaml for s, at most `room` bytes including the final NUL. Returns its length; 0: too
 * long. */
size_t es_settings_print(const struct es_settings *s, char *out, size_t room);

/* ---- a log without its store.yaml is a damaged store, not a free place for a new one ---- */

/* Returns whether log/ in the store's directory contains frames: 1: yes; 0: no, or there is no log/; -errno. A first
 * segment with only a header and zeros, left by a creator that died, does not count. */
int es_log_holds_frames(int dir);

/* Returns ESDB_ECORRUPT with instructions for the recovery. */
int es_fail_lost_settings(const char *path, struct esdb_error *err);

#endif
