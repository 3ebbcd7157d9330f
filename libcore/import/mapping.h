/* mapping.h: converts JSON objects of any shape to events: which members contain the type, the stream and the time. See
 * --map in esdb-append(1). */
#ifndef ES_IMPORT_MAPPING_H
#define ES_IMPORT_MAPPING_H

#include "libcore/import/converted.h"

#define ES_MAPS_MAX 64u /* the bits of es_converted.used */

/* What a template can say about the file that is being imported, as UTF-8 without control characters. */
struct es_file_names {
    struct esdb_text path, name, folder;
};

/* Return whether any map names the file, and whether the maps give nothing but a stream, a type or metadata from that alone. */
bool es_mapping_names_file(const struct esdb_import_options *o);
bool es_mapping_needs_only_file(const struct esdb_import_options *o);

/* Checks the maps. 0 or ESDB_EUSAGE. */
int es_mapping_check(const struct esdb_import_options *o, struct esdb_error *err);

/* Returns the path or template that gives this key; at == NULL: there is none. */
struct esdb_text es_mapping_of(const struct esdb_import_options *o, enum fmt_envelope_key key);

/* Returns whether there is a map for this key. */
bool es_mapping_gives(const struct esdb_import_options *o, enum fmt_envelope_key key);

/* Returns whether the text is a path, like .kind or .a."b c". */
bool es_mapping_is_path(struct esdb_text text);

/* Returns the value at a path in JSON without white space; at == NULL: it is missing or null. */
struct esdb_text es_mapping_find(struct esdb_text json, struct esdb_text path);

/* Returns a path of the map that is not the name of a column; at == NULL: there is none. */
struct esdb_text es_mapping_unknown_column(const struct esdb_import_map *map,
                                           bool (*is_column)(void *context, struct esdb_text name), void *context);

/* What follows from the maps alone, and so is worked out once for all objects. */
struct es_mapping {
    const struct esdb_import_options *o;
    enum fmt_envelope_key targets[ES_MAPS_MAX]; /* the key that each map sets */
    size_t text_len;                            /* of all keys, paths and templates */
    size_t braces;                              /* in all templates: each may begin a path or a file's name */
};

/* The options are borrowed, and have passed es_mapping_check(). Call it again if their maps change. */
void es_mapping_init(struct es_mapping *m, const struct esdb_import_options *o);

/* Returns the size of the room that es_mapping_take() needs for an object of `len` bytes. */
size_t es_mapping_room(const struct es_mapping *m, const struct es_file_names *file, size_t len);

/* Converts an object, which is valid JSON without white space. The values of out->key point into it or into `room`.
 * `file` may be NULL. False: see out->wrong. */
bool es_mapping_take(const struct es_mapping *m, const struct es_file_names *file, struct esdb_text object, char *room,
                     struct es_converted *out);

/* Returns whether the input is a sequence or an array of JSON values. */
static inline bool es_reads_json(const struct esdb_import_options *o) {
    return o->form == ESDB_IMPORT_JSON || o->form == ESDB_IMPORT_VALUES;
}

/* Returns whether each value or row of the input becomes the data of an event, less what the maps move. */
static inline bool es_maps_its_input(const struct esdb_import_options *o) {
    return o->map_count > 0 || o->form == ESDB_IMPORT_VALUES || o->form == ESDB_IMPORT_CSV ||
           o->form == ESDB_IMPORT_TSV;
}

#endif
