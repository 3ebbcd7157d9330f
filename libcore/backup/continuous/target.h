/* target.h: the objects of a continuous backup, in a directory or behind a command. TARGET.md sections 1 and 2. */
#ifndef ES_BACKUP_CONTINUOUS_TARGET_H
#define ES_BACKUP_CONTINUOUS_TARGET_H

#include "libcore/backup/backup_files.h"
#include "libcore/os/archive_calls.h"

#define ES_KEY_ROOM 224
#define ES_CHAIN(checksum) ((checksum)&UINT32_MAX) /* what a key has of a frame's checksum */

/* for (ES_EACH(tag, p, b)) visits the structures in an es_buffer. */
/* clang-format off */
#define ES_EACH(tag, p, b) struct tag *p = (void *)(b).at; p && (unsigned char *)p < (b).at + (b).len; p++
/* clang-format on */

struct es_target {
    const char *where; /* a directory, or "exec:CMD"; borrowed */
    struct es_command_limits limits;
    uint64_t history;                                               /* to restore, verify or forget; 0: the newest */
    uint64_t keep_us;                                               /* for a follower */
    void (*progress)(void *context, uint64_t done, uint64_t total); /* in bytes; total 0: unknown */
    void *context;
    bool is_last_pass; /* a follower looks at the target even if nothing is new */
};

/* What a key says, and what we have found out. */
struct es_object {
    enum es_object_kind { ES_MANIFEST, ES_RUN, ES_PIECE } kind;
    uint64_t store, incarnation, history, stamp_us, manifest, offset, size;
    struct es_log_end end;
    uint64_t hash;
    const char *fault; /* NULL, or what is wrong with it */
    bool is_needed;
};

const char *es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]); /* returns out */
bool es_object_parse(const char *key, struct es_object *out);

bool es_target_is_command(const char *where);
bool es_target_is_directory(const char *where); /* one that es_target_make() has made */

/* Creates a directory target unless it exists. ESDB_EUSAGE: something else is there. */
int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err);

/* Fills `out` with struct es_object, by history, kind and stamp. `only_recent`: pieces may be left out. */
int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err);

/* Returns 0 if the object is there. Marks it in the listing; if it is not in that, asks the target. */
enum { ES_MISSING = 1, ES_UNLISTED };
int es_target_find(const struct es_target *t, struct es_buffer listing, const struct es_object *o,
                   struct esdb_error *err);

/* Stores the contents of b, sets o->size and o->hash, and reads the object back. */
int es_target_put(const struct es_target *t, esdb *db, struct es_object *o, struct es_buffer *b,
                  struct esdb_error *err);

/* Fills b with the content and a NUL after it, or sets o->fault, which is no error. `waits`: for a put that may still
 * be running. Several threads may call this. */
int es_target_get(const struct es_target *t, struct es_object *o, bool waits, struct es_buffer *b,
                  struct esdb_error *err);

int es_target_delete(const struct es_target *t, const struct es_object *o,
                     struct esdb_error *err); /* or finds it gone */

#endif
