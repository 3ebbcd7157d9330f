/* target.h: the objects of a continuous backup, in a directory or behind a command. TARGET.md sections 1 and 2. */
#ifndef ES_BACKUP_TARGET_H
#define ES_BACKUP_TARGET_H

#include "libcore/backup/backup_files.h"
#include "libcore/base/each.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/owner.h"

#define ES_KEY_ROOM 224
#define ES_CHAIN(checksum) ((checksum) & UINT32_MAX) /* what a key has of a frame's checksum */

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
    uint64_t store; /* checksum of the store's id */
    uint64_t incarnation;
    uint64_t history;
    uint64_t stamp_us;     /* rises with each object of a history */
    uint64_t manifest;     /* stamp of the latest manifest; a manifest has its own here */
    uint64_t offset, size; /* of the content in its file */
    struct es_log_end end; /* the log after a manifest or a run, or before the segment of a piece */
    uint64_t hash;         /* of the rest of the key and the stored bytes */
    const char *fault;     /* NULL, or what is wrong with it */
    bool is_needed;        /* in a listing: es_target_find() was asked for it */
};

const char *es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]); /* returns out */
bool es_object_parse(const char *key, struct es_object *out);

bool es_target_is_command(const char *where);
bool es_target_is_directory(const char *where); /* one that es_target_make() has made */

/* Returns the owner of a directory target. A command counts as belonging to this process. */
struct es_owner es_target_owner(const struct es_target *t);

/* Creates a directory target unless it exists. ESDB_EUSAGE: something else is there. */
int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err);

/* Fills `out` with struct es_object, by history, kind and stamp. `only_recent`: pieces may be left out. */
int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err);

enum {
    ES_MISSING = 1, /* the target does not have the object */
    ES_UNLISTED,    /* it has the manifest or run, but does not list it yet, so a restore would not see it */
};

/* Marks an object as needed in the listing. Returns whether it is listed. */
bool es_target_mark(struct es_buffer listing, const struct es_object *o);

/* Marks an object as needed in the listing, or asks the target for it if it is not listed. Returns 0 if a restore would
 * find it, ES_MISSING, ES_UNLISTED or an error. */
int es_target_find(const struct es_target *t, struct es_buffer listing, const struct es_object *o,
                   struct esdb_error *err);

/* Stores the contents of b, sets o->size and o->hash, and reads the object back. */
int es_target_put(const struct es_target *t, esdb *db, struct es_object *o, struct es_buffer *b,
                  struct esdb_error *err);

/* Returns whether es_target_put() has failed with this error in the way that it does on a full target. A command cannot
 * say why it fails, so every refusal of one counts. */
bool es_target_may_be_full(const struct esdb_error *err);

/* Fills b with the content and a NUL after it, or sets o->fault, which is no error. `waits`: for a put that may still
 * be running. Several threads may call this. */
int es_target_get(const struct es_target *t, struct es_object *o, bool waits, struct es_buffer *b,
                  struct esdb_error *err);

/* Also succeeds if the object is gone already. */
int es_target_delete(const struct es_target *t, const struct es_object *o, struct esdb_error *err);

#endif
