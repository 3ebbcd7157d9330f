/* source_cursor.h: keeps the cursor of a source that can continue by itself, such as journald, Kafka or a table.
 *
 * Each object of the input carries its own cursor. The last one, for each partition, is the progress record of the frame
 * (resume.h), so a cursor is saved exactly when its event is. esdb assumes no order among cursors. */
#ifndef ES_IMPORT_SOURCE_CURSOR_H
#define ES_IMPORT_SOURCE_CURSOR_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Every frame holds all cursors, so these limit what a frame grows by. */
#define ES_SOURCE_CURSOR_MAX 1024u /* bytes of a cursor, or of the name of a partition, as JSON */
#define ES_PARTITIONS_MAX 1024u

/* The strings are borrowed. */
struct es_cursor_options {
    const char *name;      /* of the import */
    const char *path;      /* of the member that holds the cursor */
    const char *partition; /* the path of the member that names its partition; NULL: there are none */
    const char *after;     /* what es_source_cursor_print() gave when the source was started; NULL: it is not known */
};

/* The cursor of one object, and its partition ("" if there are none), as the bodies of JSON strings. */
struct es_source_place {
    struct esdb_text partition, cursor;
};

struct es_source_cursor {
    struct es_cursor_options o;
    char stream[256];
    int64_t version; /* of the record that was loaded; ESDB_NO_STREAM: there is none */
    uint64_t target; /* see es_resume_target() */
    bool has_partitions;
    struct es_buffer partitions; /* in the order in which they first appeared */
    char wrong[300];
};

/* ESDB_EUSAGE: the options are invalid, or do not suit those of the import. */
int es_source_cursor_check(const struct es_cursor_options *o, const struct esdb_import_options *import,
                           struct esdb_error *err);

/* Loads what earlier runs have saved. ESDB_EHISTORY: the name belongs to another import. ESDB_ECONFLICT: the saved cursor is
 * not o->after. */
int es_source_cursor_open(esdb *db, const struct es_cursor_options *o, uint64_t target, struct es_source_cursor **out,
                          struct esdb_error *err);
void es_source_cursor_close(struct es_source_cursor *c); /* NULL is allowed */

/* Finds the place of an object, which has no white space. *out points into it. False: c->wrong says why it has none. */
bool es_source_cursor_find(struct es_source_cursor *c, struct esdb_text object, struct es_source_place *out);

/* Returns whether the cursor of that partition is at this place already. */
bool es_source_cursor_is_at(const struct es_source_cursor *c, struct es_source_place place);

/* Call once the event of that object is in the frame. 0 or -ENOMEM. */
int es_source_cursor_advance(struct es_source_cursor *c, struct es_source_place place);

/* Adds the record to the batch, as es_resume_add() does. */
int es_source_cursor_add(const struct es_source_cursor *c, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err);

/* Adds the saved cursor of an import to `out`, as a line, or as one line "PARTITION\tCURSOR" for each partition. It adds
 * nothing if that import has not written anything yet. */
int es_source_cursor_print(esdb *db, const char *name, struct es_buffer *out, struct esdb_error *err);

#endif
