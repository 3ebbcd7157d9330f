/* target_manifest.h: which objects make up which files, now and in the states that are kept. TARGET.md section 3. */
#ifndef ES_BACKUP_TARGET_MANIFEST_H
#define ES_BACKUP_TARGET_MANIFEST_H

#include "libcore/backup/target.h"

#define ES_STILL_THERE UINT64_MAX /* as the last state of a part: the store still has this version of the file */

/* An object as a part of a file. */
struct es_file_part {
    struct es_object object;
    uint64_t file;        /* differs for each version of each file */
    uint64_t first, last; /* ids of the states that have that version */
    size_t path;          /* an offset in the manifest's paths */
    uint64_t segment;     /* 0: the file is none */
    bool is_derived;
    bool is_verified; /* not stored: an earlier attempt to verify the backup has found the object intact */
};

/* The files that the store had at one instant. */
struct es_state {
    uint64_t id;              /* the stamp of the manifest that introduced it */
    uint64_t replaced_us;     /* when one of its files was found rewritten or removed; 0: it is the newest state */
    uint64_t segment, offset; /* where its log ends */
    struct es_log_end end;
};

/* All zero: none. */
struct es_target_manifest {
    struct es_object key;
    uint64_t mode; /* of the store's directory */
    char settings[1024];
    struct es_state now;
    struct es_buffer past;         /* struct es_state, oldest first */
    struct es_buffer parts, paths; /* struct es_file_part: file by file, the active segment last */
    bool is_short;                 /* the listing shows that there was more */
};

#define ES_PATH(m, part) ((m)->paths.chars + (part)->path)
#define ES_LAST_PART(m) ((struct es_file_part *)(void *)((m)->parts.at + (m)->parts.len) - 1)
#define ES_STATE_HAS(state, part) ((part)->first <= (state)->id && (state)->id <= (part)->last)

/* Sets segment and is_derived. False: a backup has no such file. */
bool es_file_part_classify(struct es_file_part *part, const char *path);

/* Returns the key of the archive of which this is a part, if the newest state has it; otherwise NULL. */
const char *es_file_part_archive(const struct es_target_manifest *m, const struct es_file_part *part);

/* Returns where the parts of a file end, given its first. */
const struct es_file_part *es_file_parts_end(const struct es_target_manifest *m, const struct es_file_part *first);

/* These return 0 or -ENOMEM. The run must continue m->now. */
int es_file_part_add(struct es_target_manifest *m, struct es_file_part part, const char *path);
int es_file_part_add_run(struct es_target_manifest *m, const struct es_object *run);
int es_target_manifest_print(const struct es_target_manifest *m, struct es_buffer *b);

/* Replaces *m by the newest intact manifest of a history, if any, and its listed runs up to frame `until`. Sets the
 * fault of newer manifests in the listing. Without a limit, waits for one that is being stored. */
int es_target_manifest_get(const struct es_target *t, struct es_buffer listing, uint64_t history, uint64_t until,
                           struct es_target_manifest *m, struct esdb_error *err);
void es_target_manifest_release(struct es_target_manifest *m);

#endif
