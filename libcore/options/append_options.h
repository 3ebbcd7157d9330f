/* append_options.h: the options of esdb-append, and taking those that the REST routes have, too. */
#ifndef ES_OPTIONS_APPEND_OPTIONS_H
#define ES_OPTIONS_APPEND_OPTIONS_H

#include "libcore/import/dialect.h"
#include "libcore/options/tools.h"

enum {
    OPT_LINES = 256,
    OPT_JSON_VALUES,
    OPT_RAW,
    OPT_CONTENT_TYPE,
    OPT_IGNORE_UNKNOWN,
    OPT_ATOMIC,
    OPT_IDEMPOTENT,
    OPT_NO_ARCHIVE,
    OPT_SOURCE,
    OPT_BATCH,
    OPT_LINGER,
    OPT_ON_ERROR,
    OPT_TIMEOUT,
    OPT_CSV,
    OPT_TSV,
    OPT_SEPARATOR,
    OPT_DECIMAL_MARK,
    OPT_HEADER_LINE,
    OPT_RAGGED,
    OPT_QUOTES,
    OPT_EXACT_ROWS,
    OPT_ENCODING,
    OPT_MAP,
    OPT_TEXT,
    OPT_DATA_JSON,
    OPT_NO_DATA,
    OPT_EVENT_ID,
    OPT_TAG,
    OPT_CAUSED_BY
};

/* What was taken so far. It borrows the values. Begin with all zero and esdb_import_options_init(). */
struct es_append_arguments {
    struct esdb_import_options import;
    struct es_dialect dialect;
    uint64_t timeout_ms;
    bool has_timeout, has_batch, has_linger, has_several_forms;
    struct es_buffer metadata, tags; /* json_object.h */
    struct es_buffer maps, columns;  /* the arrays of `import` */
};

/* Takes an option; `value` is NULL for a switch. Errors as in value.h. ESDB_END: it is left to the caller. */
int es_append_take(struct es_append_arguments *a, int id, const char *value, struct esdb_error *err);

/* If the argument is a JSON object, adds its members to `object` (json_object.h). ESDB_END: it may be KEY=VALUE instead.
 * ESDB_EUSAGE: it is broken JSON, or repeats a key. */
int es_append_take_object(struct es_buffer *object, const char *argument, struct esdb_error *err);

/* Call after the last option. ESDB_EUSAGE: options contradict each other. */
int es_append_finish(struct es_append_arguments *a, struct esdb_error *err);

/* Call when the form of the input is final. ESDB_EUSAGE: the dialect does not apply to it. */
int es_append_check_dialect(const struct es_append_arguments *a, struct esdb_error *err);

/* Adds the metadata that --caused-by stands for. `cause` is the event with that id; NULL: there is none. */
int es_append_add_cause(struct es_append_arguments *a, struct esdb_text id, const struct esdb_event *cause,
                        struct esdb_error *err);

void es_append_release(struct es_append_arguments *a);

#endif
