/* Schemas: versions of event types. Include esdb.h, not this file.
 *
 * A schema gives an event type a current version, a jq program for each step from an older version to the next, and
 * optionally a check. The version of an event is metadata.schema_version, a number or a string of digits, and 1 where
 * it is absent. Upcasting runs the steps on a copy: stored events never change. Programs run in the sandbox of
 * esdb_jq_open(). See esdb-schema(1). */
#ifndef ESDB_SCHEMAS_H
#define ESDB_SCHEMAS_H

#define ESDB_SCHEMA_VERSION_MAX 1000u /* every step is part of the schema, and is compiled when it is registered */

/* A step that changes nothing can be left out: at == NULL, or steps == NULL for all. It is stored and loaded as ".". */
struct esdb_schema {
    struct esdb_text event_type;   /* 1 .. 240 bytes, without '*', '?' and '\' */
    uint32_t version;              /* 1 .. ESDB_SCHEMA_VERSION_MAX. Loaded: 0 if the stored record is not valid */
    const struct esdb_text *steps; /* version - 1 jq programs: steps[0] turns an event of version 1 into version 2 */
    const struct esdb_text *former_types; /* earlier names of the type: such events are upcast and renamed */
    size_t former_type_count;
    struct esdb_text check;           /* a jq program that yields true for a valid event; at == NULL: none */
    struct esdb_text check_with;      /* or the name of a command in this host's esdb/checks/; at == NULL: none */
    const struct esdb_text *examples; /* events of any version, as for esdb_event_parse() */
    size_t example_count;
    uint64_t position, epoch_us; /* loaded: of the event that registered it */
};

/* Parses an event as esdb_event_json() writes it. All members are optional; absent texts have at == NULL. The texts of
 * *out are written to `room`, which has json.len bytes. ESDB_EINVALID: not JSON, or an unknown or invalid member. */
ESDB_API int esdb_event_parse(struct esdb_text json, char *room, struct esdb_event *out, struct esdb_error *err);

/* ---- changing schemas ---- */

/* Compiles the programs of a schema, and upcasts and checks its examples. ESDB_EUSAGE: the definition is incomplete, a
 * program does not compile, or the command of an example's check is missing. ESDB_EINVALID: an example fails. */
ESDB_API int esdb_schema_test(const struct esdb_schema *schema, struct esdb_error *err);

/* Tests a schema and stores it. Schemas of its former types are unregistered in the same frame. *changed: false if the
 * same definition was registered already. ESDB_ECONFLICT: the version is not higher than the registered one (with
 * `replace`: lower), a former type is left out, or a name belongs to another schema. ESDB_EUSAGE also if a step is
 * left out that changes events in the registered schema. Other errors as for esdb_schema_test() and esdb_append(). */
ESDB_API int esdb_schema_register(esdb *db, const struct esdb_schema *schema, bool replace, bool *changed,
                                  struct esdb_error *err);

/* The same with a description: one line of at most 1024 bytes of UTF-8. An empty one removes the registered description, and
 * at == NULL keeps it. Changing nothing else needs neither a higher version nor `replace`. */
ESDB_API int esdb_schema_register_described(esdb *db, const struct esdb_schema *schema, struct esdb_text description,
                                            bool replace, bool *changed, struct esdb_error *err);

/* Removes a schema. ESDB_ENOTFOUND: there is none; ESDB_ECONFLICT: it is enforced by name. */
ESDB_API int esdb_schema_unregister(esdb *db, struct esdb_text event_type, struct esdb_error *err);

/* Adds a type or a pattern to the enforced ones, or removes it. An enforced type without a schema is invalid.
 * ESDB_ENOTFOUND: the type to add has no schema, or the pattern to remove is not in the list. */
ESDB_API int esdb_schema_enforce(esdb *db, struct esdb_text pattern, bool on, struct esdb_error *err);

/* ---- using schemas ---- */

typedef struct esdb_schemas esdb_schemas;

/* Loads the schemas that the store had when as_of was its newest position; UINT64_MAX: now. No process is started until
 * an event needs one. Close *out before db. */
ESDB_API int esdb_schemas_open(esdb *db, uint64_t as_of, esdb_schemas **out, struct esdb_error *err);
ESDB_API void esdb_schemas_close(esdb_schemas *s); /* NULL is allowed */

/* Loads the schemas again if they have changed, which invalidates all pointers from the handle. */
ESDB_API int esdb_schemas_refresh(esdb_schemas *s, struct esdb_error *err);

/* Return the nth schema in byte order of the types, or the one of a current or former type. NULL: none. */
ESDB_API const struct esdb_schema *esdb_schemas_at(const esdb_schemas *s, size_t nth);
ESDB_API const struct esdb_schema *esdb_schemas_find(const esdb_schemas *s, struct esdb_text event_type);

/* Returns the description of the schema of a current or former type; at == NULL: none. */
ESDB_API struct esdb_text esdb_schemas_description(const esdb_schemas *s, struct esdb_text event_type);

/* Returns the number of enforced types and patterns, and sets *patterns to them. */
ESDB_API size_t esdb_schemas_enforced(const esdb_schemas *s, const struct esdb_text **patterns);

/* Returns whether one of them matches the type, or another name of it. */
ESDB_API bool esdb_schemas_is_enforced(const esdb_schemas *s, struct esdb_text event_type);

/* Replaces each event by its current version. failures[i] is NULL, or says why events[i] could not be upcast; that event
 * is unchanged, and does not affect the others. Events without a schema are unchanged. The results are valid until the
 * next upcast or check with this handle. Errors as for esdb_jq_open(). */
ESDB_API int esdb_schemas_upcast(esdb_schemas *s, struct esdb_event *events, size_t count, const char **failures,
                                 struct esdb_error *err);

/* Checks the current version of each event. failures[i] is NULL, or says why events[i] is invalid; valid as above. An
 * event whose check fails to answer is invalid. ESDB_EUSAGE also if a check's command is not installed, and
 * ESDB_EUNAVAILABLE if it does not finish. */
ESDB_API int esdb_schemas_check(esdb_schemas *s, const struct esdb_event *events, size_t count, const char **failures,
                                struct esdb_error *err);

/* Checks the events of a batch: all of them, or those of enforced types. Events of system streams are exempt.
 * ESDB_EINVALID: err names the first invalid event, and err->offset is its index. Other errors as above. */
ESDB_API int esdb_schemas_check_batch(esdb_schemas *s, const esdb_batch *b, bool all, struct esdb_error *err);

/* Makes appends with this handle check all events that have a schema, not only those of enforced types. */
ESDB_API void esdb_set_checking(esdb *db, bool all);

/* ---- reading events in their current version ---- */

typedef struct esdb_upcaster esdb_upcaster;

/* Returns the next event like esdb_cursor_next(). */
typedef int (*esdb_event_source)(void *context, struct esdb_event *out, struct esdb_error *err);

/* Prepares to answer a query with upcast events, using the schemas of q->as_of; without it, schemas that are registered
 * later apply from then on. *stored is the query for the cursor that supplies the events: its types include former
 * names, while its limit and the filters on content are left to the upcaster, which applies them to the results. *stored
 * borrows from q and *out. Errors as for esdb_cursor_open(). Close *out before db. */
ESDB_API int esdb_upcaster_open(esdb *db, const struct esdb_query *q, struct esdb_query *stored, esdb_upcaster **out,
                                struct esdb_error *err);
ESDB_API void esdb_upcaster_close(esdb_upcaster *u); /* NULL is allowed */

/* Returns the next event of the source, upcast; valid until the next call. Events that are current are not copied; an
 * older one makes the upcaster read ahead, never beyond a result other than 0. Such results are returned in their
 * place. ESDB_EINVALID: the event at position err->offset of err->stream_id cannot be upcast; the next call continues
 * after it. ESDB_EUNAVAILABLE: a selected type was renamed; open a new upcaster. */
ESDB_API int esdb_upcaster_next(esdb_upcaster *u, esdb_event_source source, void *context, struct esdb_event *out,
                                struct esdb_error *err);

/* The same with a cursor as the source. */
ESDB_API int esdb_upcaster_read(esdb_upcaster *u, esdb_cursor *c, struct esdb_event *out, struct esdb_error *err);

/* Replaces esdb_cursor_position() of the source, which may have been read ahead. */
ESDB_API uint64_t esdb_upcaster_position(const esdb_upcaster *u, const esdb_cursor *c);

/* Completes the result of esdb_cursor_explain() with the events that were returned, and the failures of `select`. */
ESDB_API void esdb_upcaster_explain(const esdb_upcaster *u, struct esdb_explain *x);

#endif
