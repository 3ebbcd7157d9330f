/* target_manifest.h: which pieces make up which files of a store, now and in the states that are kept. TARGET.md
 * section 3. */
#ifndef ES_CONTINUOUS_TARGET_MANIFEST_H
#define ES_CONTINUOUS_TARGET_MANIFEST_H

#include "libcore/continuous/target.h"

#define ES_STILL_THERE UINT64_MAX

enum es_file_kind { ES_FILE_UNKNOWN, ES_FILE_SEGMENT, ES_FILE_ARCHIVE, ES_FILE_DERIVED };

/* One version of a file. */
struct es_saved_file {
    char *path; /* in the store; owned */
    enum es_file_kind kind;
    uint64_t identity;       /* differs for each version */
    uint64_t first, last;    /* numbers of the states that have it */
    struct es_buffer pieces; /* struct es_object, from offset 0 without gaps */
    bool is_seen, is_lost;   /* for the sender: in the store; at the target */
};

struct es_saved_state {
    uint64_t number, replaced_us;
    uint64_t segment, offset; /* where its log ends */
    struct es_log_end end;
};

/* All zero: empty. */
struct es_target_manifest {
    struct es_object key;
    uint64_t mode; /* of the store's directory */
    struct es_settings settings;
    struct es_saved_state now;
    struct es_buffer past;  /* struct es_saved_state, oldest first */
    struct es_buffer files; /* struct es_saved_file */
};

#define ES_FILES(m) ES_COUNT((m)->files, struct es_saved_file)
#define ES_FILE(m, i) ES_AT((m)->files, struct es_saved_file, i)
#define ES_PASTS(m) ES_COUNT((m)->past, struct es_saved_state)
#define ES_PAST(m, i) ES_AT((m)->past, struct es_saved_state, i)
#define ES_OBJECTS(buffer) ES_COUNT(buffer, struct es_object)
#define ES_OBJECT(buffer, i) ES_AT(buffer, struct es_object, i)

static inline bool es_state_has(const struct es_saved_state *s, const struct es_saved_file *f) {
    return f->first <= s->number && s->number <= f->last;
}

enum es_file_kind es_file_kind_of(const char *path);
uint64_t es_saved_size(const struct es_saved_file *f);

/* Adds a file without pieces. Pointers to the others become invalid. NULL: no memory. */
struct es_saved_file *es_saved_add(struct es_target_manifest *m, const char *path, uint64_t identity, uint64_t first);
struct es_saved_file *es_saved_active(const struct es_target_manifest *m); /* the last segment of m->now */

/* Extends m->now by a run that continues it. 0 or -ENOMEM. */
int es_saved_extend(struct es_target_manifest *m, const struct es_object *run);

/* Drops the states that were replaced up to that time, and the files that no state has. Returns whether a state went. */
bool es_saved_expire(struct es_target_manifest *m, uint64_t until_us);

/* Stores the manifest as `key`, with `now` as its state. Both are taken over on success. */
int es_target_manifest_put(const struct es_target *t, esdb *db, struct es_target_manifest *m, struct es_object key,
                           const struct es_saved_state *now, struct esdb_error *err);

/* Reads the newest intact manifest of a history, and the listed runs that continue it up to frame `until`. Returns 1,
 * with the reason in err, if the listing shows that there was more. ESDB_ECORRUPT: none is intact. Release *m in any case. */
int es_target_manifest_get(const struct es_target *t, struct es_buffer listing, uint64_t history, uint64_t until,
                           struct es_target_manifest *m, struct esdb_error *err);
void es_target_manifest_release(struct es_target_manifest *m);

#endif
