/* target.h: the objects of a continuous backup, in a directory or behind a command. TARGET.md sections 1 and 2. */
#ifndef ES_CONTINUOUS_TARGET_H
#define ES_CONTINUOUS_TARGET_H

#include "libcore/backup/backup_files.h"
#include "libcore/os/archive_calls.h"

#define ES_KEY_ROOM 224
#define ES_CHAIN(checksum) ((checksum)&UINT32_MAX) /* what a key has of a frame's checksum */

/* The elements of an es_buffer. */
#define ES_COUNT(buffer, type) ((buffer).len / sizeof(type))
#define ES_AT(buffer, type, i) ((type *)(void *)(buffer).at + (i))

enum es_object_kind { ES_MANIFEST, ES_RUN, ES_PIECE };

/* What a key says. */
struct es_object {
    enum es_object_kind kind;
    uint64_t store, incarnation, history, stamp_us, number, offset, size;
    struct es_log_end end;
    uint64_t hash;
};

struct es_target {
    const char *where; /* borrowed */
    struct es_command_limits limits;
    bool waits; /* for a damaged object that is so new that its put may still be running */
};

void es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]);
bool es_object_parse(const char *key, struct es_object *out);
int es_object_compare(const void *a, const void *b); /* by history, kind and stamp */

bool es_target_is_command(const char *where);
bool es_target_is_directory(const char *where); /* one that es_target_make() has made */

/* Creates a directory target unless it exists. ESDB_EUSAGE: something else is there. */
int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err);

/* Replaces the contents of `out` with struct es_object, sorted. `only_recent`: pieces may be left out. */
int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err);

/* Stores the bytes of fd that o->offset and o->size name, sets o->hash, and reads the object back. */
int es_target_put(const struct es_target *t, esdb *db, struct es_object *o, int fd, struct esdb_error *err);

/* Writes the content to fd at o->offset; -1: only checks it. ESDB_ECORRUPT: it is missing or damaged, and a part may
 * have been written. Several threads may call this. */
int es_target_get(const struct es_target *t, const struct es_object *o, int fd, struct esdb_error *err);

int es_target_has(const struct es_target *t, const struct es_object *o, struct esdb_error *err); /* 1, 0 or an error */
int es_target_delete(const struct es_target *t, const struct es_object *o,
                     struct esdb_error *err); /* also if it is gone */

#endif
