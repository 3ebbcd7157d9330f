/* Memory pressure: how close the process is to the limit of its control group, or of the machine. Include esdb.h, not
 * this file.
 *
 * Nothing is measured until a program calls esdb_memory_watch(). From then on, subscriptions and links shrink their
 * caches at the elevated level; at the critical level they postpone catching up, and compaction waits. Appends are never
 * affected. The functions without a handle are thread-safe. See docs/operating/observing.md. */
#ifndef ESDB_PRESSURE_H
#define ESDB_PRESSURE_H

enum esdb_memory_level { ESDB_MEMORY_NORMAL, ESDB_MEMORY_ELEVATED, ESDB_MEMORY_CRITICAL };

/* Returns "normal", "elevated" or "critical". */
ESDB_API const char *esdb_memory_level_name(enum esdb_memory_level level);

/* Call esdb_memory_settings_init() first, then set members. */
struct esdb_memory_settings {
    unsigned elevated, critical; /* percent of the limit from which a level holds; 70 and 85 */
    unsigned hysteresis;         /* percentage points below that at which it ends; 5 */
    unsigned stall;      /* percent of time in which some tasks (elevated) or all (critical) wait for memory; the level
                            ends at half of it. 20; 0: ignored */
    uint64_t wait_ms;    /* postponed work runs for 5 s after each wait of this length; 30000 */
    const char *cgroup;  /* directory of the control group; NULL: the process's own and those above it */
    const char *command; /* run by /bin/sh after each change of the level; NULL: none */
};
ESDB_API void esdb_memory_settings_init(struct esdb_memory_settings *s);

struct esdb_memory {
    enum esdb_memory_level level;
    const char *source;   /* static: "cgroup2", "cgroup1", "system" (no limit below the machine's) or "none" */
    uint64_t used, limit; /* bytes, without inactive page cache; limit 0: unknown */
    unsigned stall_some, stall_full; /* in the last 10 s, in hundredths of a percent */
    uint64_t changes;                /* of the level, since esdb_memory_watch() */
};

/* Measures once, without hysteresis. ESDB_EUSAGE: invalid settings, or `cgroup` is not a memory control group. */
ESDB_API int esdb_memory_measure(const struct esdb_memory_settings *s, struct esdb_memory *out, struct esdb_error *err);

/* Turns watching on for the process; the strings of s must remain valid. Changes are reported as telemetry,
 * and those to or from the critical level as notices (esdb_on_notice). Errors as above. */
ESDB_API int esdb_memory_watch(const struct esdb_memory_settings *s, struct esdb_error *err);

/* Returns the level, measuring it again if the last measurement is a second old. out may be NULL. Normal unless
 * watching is on. */
ESDB_API enum esdb_memory_level esdb_memory_level(struct esdb_memory *out);

/* Returns whether work that can wait should wait now: the level is critical, and it is not the turn of such work. */
ESDB_API bool esdb_memory_defers(void);

/* Gives back the memory of a handle's caches. Cursors, and the events that they have returned, stay valid. */
ESDB_API void esdb_shrink(esdb *db);

/* For each round of a loop that follows a store and has reached `position` (UINT64_MAX: it does not follow). Shrinks the
 * handle about once a second while the level is not normal. Returns whether the caller should pause briefly and ask
 * again, because it is far behind and such work waits. *next_ms belongs to the loop and is 0 at first. */
ESDB_API bool esdb_memory_tend(esdb *db, uint64_t position, uint64_t *next_ms);

/* Under ulimit -v, lets all handles together keep segments open in up to three quarters of the process's descriptors.
 * Otherwise each maps those beyond the hundredth. Not for servers, which need descriptors for connections. */
ESDB_API void esdb_prefer_descriptors(void);

#endif
