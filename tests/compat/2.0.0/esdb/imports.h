/* Imports: turning a byte stream into events. Include esdb.h, not this file.
 *
 * This is the engine of esdb-append(1). It accepts the same input, appends many events per frame, and reports each
 * frame, in order, as soon as it is durable. Error messages refer to options by their names in esdb-append. */
#ifndef ESDB_IMPORTS_H
#define ESDB_IMPORTS_H

enum esdb_import_form {
    ESDB_IMPORT_JSON = 0,   /* an object per event, including CloudEvents, with or without white space in between */
    ESDB_IMPORT_LINES = 1,  /* each line is the data of an event */
    ESDB_IMPORT_RAW = 2,    /* the whole input is the data of one event */
    ESDB_IMPORT_EVENT = 3,  /* as ESDB_IMPORT_JSON, for generated input: errors do not name line and byte */
    ESDB_IMPORT_CSV = 4,    /* a header, then rows: the data of an event has a member for each column */
    ESDB_IMPORT_TSV = 5,    /* the same, separated by tabs */
    ESDB_IMPORT_VALUES = 6, /* each JSON value, or each element of one array, is the data of an event; since 1.1 */
};

struct esdb_import_expectation {
    struct esdb_text stream_id; /* at == NULL: the only stream of the input */
    int64_t expected;           /* as for esdb_batch_expect(), for the first frame that has the stream */
};

/* Where to find a part of an event in arbitrary JSON, or in a row: see --map in esdb-append(1). */
struct esdb_import_map {
    struct esdb_text key;  /* event_type, stream_id, event_id, epoch_us, data, or metadata.NAME */
    struct esdb_text from; /* a path, ".kind", which is moved; or a template, "host-{.host}", which copies */
};

/* Pointers are borrowed until esdb_import_close(). */
struct esdb_import_options {
    enum esdb_import_form form;
    struct esdb_text stream_id;         /* for all events; at == NULL: each event has its own */
    struct esdb_text event_type;        /* default; at == NULL: required in each event */
    struct esdb_text content_type;      /* of lines and raw data; at == NULL: text if valid UTF-8, otherwise bytes */
    struct esdb_text metadata;          /* a JSON object without white space: default members for all events */
    const struct esdb_import_map *maps; /* with JSON: an object is the data of an event, less what is moved */
    size_t map_count;
    const struct esdb_text *text_columns; /* columns of rows that stay text where they look like numbers */
    size_t text_column_count;
    const struct esdb_import_expectation *expectations;
    size_t expectation_count;
    uint32_t batch_events; /* maximum number of events per frame, 1 .. 1,048,576; a frame also ends at 1 MiB */
    uint32_t linger_ms;    /* how long a frame may wait for more input, and then for its sync */
    bool atomic;           /* append everything as one frame, or nothing */
    bool idempotent;       /* as ESDB_IDEMPOTENT; for CloudEvents, ESDB_BY_SOURCE */
    bool skip_bad;         /* report and skip invalid events instead of ending the import */
    bool ignore_unknown;   /* drop unknown JSON members */
    bool preserve;         /* keep epoch_us */
    bool system;           /* with preserve: accept events of system streams */
    /* at != NULL: derive event ids from this name, source_position and the number of the event (esdb_source_id).
     * Implies atomic, and repeating the import writes nothing. */
    struct esdb_text source;
    uint64_t source_position;
    /* With `source`: the event at that position, if known, and its correlation id (len 0: its own id). They set
     * causation_id and correlation_id in the metadata, and a repeat is recognized only for the same source event. */
    struct esdb_text source_stream_id, source_event_id, correlation_id;
    const char *resume; /* 1 .. 240 bytes: skip what earlier imports with this name have written; NULL: do not */

    /* Receives receipts for durable frames as lines of JSON, in the format of esdb-append. They are valid during the
     * call, which may come from another thread. NULL: no receipts. */
    void (*receipts)(void *context, struct esdb_text lines);
    /* Receives warnings and messages about skipped events, without newline, from within the functions below. May be
     * NULL. */
    void (*tell)(void *context, const char *text);
    void *context;
};

/* Sets the defaults: JSON, frames of up to 4096 events, linger_ms 50. */
ESDB_API void esdb_import_options_init(struct esdb_import_options *o);

/* ESDB_EUSAGE: an option is missing, out of range, or conflicts with another. */
ESDB_API int esdb_import_options_check(const struct esdb_import_options *o, struct esdb_error *err);

typedef struct esdb_import esdb_import;

/* Starts an import. db must not be used otherwise until esdb_import_close(). Errors as for esdb_import_options_check(). */
ESDB_API int esdb_import_open(esdb *db, const struct esdb_import_options *o, esdb_import **out, struct esdb_error *err);

/* Returns a buffer of *room bytes for the next input, which saves a copy in esdb_import_put(). Valid until the next
 * call. NULL: out of memory; the import has failed. */
ESDB_API char *esdb_import_room(esdb_import *i, size_t *room);

/* Processes the next piece of input, which may end anywhere; len 0 marks the end of the input. Returns non-zero if the
 * import has failed: esdb_import_close() then returns the error. */
ESDB_API int esdb_import_put(esdb_import *i, const char *bytes, size_t len);

/* To be called before waiting for more input, so that pending events become durable in time. *wait_ms: call again if no
 * input arrives within this time; -1: not needed. Without these calls, frames wait until they are full. Returns as
 * esdb_import_put(). */
ESDB_API int esdb_import_pause(esdb_import *i, int *wait_ms);

/* The same when the writer of the input waits for the receipt: the frame ends at once. */
ESDB_API int esdb_import_flush(esdb_import *i);

struct esdb_import_result {
    uint64_t events;        /* durable events */
    uint64_t last_position; /* of these */
    uint64_t lines;         /* complete input lines that were written or skipped */
    uint64_t found;         /* events in the input, valid or not */
    uint64_t skipped;       /* invalid events */
};

/* Ends the import and waits until everything is durable. If the end of the input was not marked, complete events are
 * written, or none if `atomic` is set. *out (may be NULL) is always set. Returns 0 or the first failure. ESDB_EINVALID:
 * the message names line and byte of an invalid event; earlier events were written, unless `atomic` is set.
 * ESDB_EINCOMPLETE: to go on would be a guess, and nothing was written. ESDB_EHISTORY: `resume` was used with another input.
 * Other errors as for esdb_append(). */
ESDB_API int esdb_import_close(esdb_import *i, struct esdb_import_result *out, struct esdb_error *err);

/* Derives an event id from an event of another source: `number` distinguishes several events derived from the one at
 * `position` of the source `name` (1 .. 255 bytes). The result, a UUID of version 8 made of the XXH3-128 hash of
 * "NAME:POSITION:NUMBER", is always the same, for use with ESDB_IDEMPOTENT_ANYWHERE. ESDB_EUSAGE: invalid length of
 * name. */
ESDB_API int esdb_source_id(struct esdb_text name, uint64_t position, uint64_t number, char out[37],
                            struct esdb_error *err);

/* Derives an event id for a CloudEvent whose id is too long: a UUID of version 8, as above, of "SOURCE ID". */
ESDB_API int esdb_cloudevent_id(struct esdb_text source, struct esdb_text id, char out[37], struct esdb_error *err);

#endif
