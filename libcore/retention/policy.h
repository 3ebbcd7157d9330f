/* policy.h: retention policies limit the number and age of a stream's events. */
#ifndef ES_RETENTION_POLICY_H
#define ES_RETENTION_POLICY_H

#include "libcore/index/time_cache.h"
#include "libcore/stream/pattern_list.h"

/* The policies of a store. All zero: none. */
struct es_policies {
    struct esdb_policy *all; /* as from esdb_policies(); owned */
    size_t count;
    struct es_buffer for_logs; /* a byte for each: 1 if it applies to streams that never had a snapshot */
    struct es_pattern_list patterns;
};

/* Leaves *out empty after a failure. */
int es_policies_load(esdb *db, struct es_policies *out, struct esdb_error *err);
void es_policies_release(struct es_policies *p);

/* Reads the policy that was set for exactly this pattern. Its limits are 0 if there is none. */
int es_policy_read(esdb *db, struct esdb_text pattern, struct esdb_policy *out, struct esdb_error *err);

/* The checks of esdb_policy_set(), for a caller that changes several things and must be refused before the first. */
int es_policy_check(esdb *db, const struct esdb_policy *p, struct esdb_error *err);

/* A limit of 0 looks like an exemption, but is none. Returns ESDB_EUSAGE if `other`, the pattern of such a limit, covers `pattern`. */
int es_refuse_zero_under(struct esdb_text other, struct esdb_text pattern, const char *kind, const char *remedy,
                         struct esdb_error *err);

/* The patterns of esdb_policy_declare_logs(). All zero: none. */
struct es_log_declarations {
    struct esdb_text *all; /* in byte order; owned */
    size_t count;
    struct es_pattern_list patterns;
};

/* The caller releases *out in any case. */
int es_log_declarations_load(esdb *db, struct es_log_declarations *out, struct esdb_error *err);
void es_log_declarations_release(struct es_log_declarations *d);

/* Reads the declaration for exactly this pattern. */
int es_log_declaration_read(esdb *db, struct esdb_text pattern, bool *is_declared, struct esdb_error *err);

/* Returns the policy that applies to a stream; NULL: none. */
const struct esdb_policy *es_policy_of(const struct es_policies *p, struct esdb_text stream);

/* Finds the version before which a stream can be cut so that its newest `keep` events remain. Erased events do not count.
 * Of *s, only the name, the versions and the count are used. */
int es_count_cut(esdb *db, const struct esdb_stream_info *s, uint64_t keep, uint64_t *before, struct esdb_error *err);

/* Finds the version after the stream's last event that exceeds the policy's age, removed or not; 0: there is none. */
int es_age_cut(esdb *db, const struct esdb_policy *p, struct esdb_text stream, uint64_t now_us,
               struct es_time_cache *times, uint64_t *before, struct esdb_error *err);

/* Finds the first version that exceeds neither limit of a policy. */
int es_policy_cut(esdb *db, const struct esdb_policy *p, const struct esdb_stream_info *s, uint64_t now_us,
                  struct es_time_cache *times, uint64_t *before, struct esdb_error *err);

#endif
