/* ingest.h: parses events from bytes: JSON or CloudEvents, one after another or in an array; lines of text; rows; or the whole
 * input as the data of one event. */
#ifndef ES_IMPORT_INGEST_H
#define ES_IMPORT_INGEST_H

#include "format/text/json.h"
#include "libcore/base/buffer.h"
#include "libcore/base/warning.h"
#include "libcore/import/dialect.h"
#include "libcore/import/event_time.h"
#include "libcore/import/input.h"
#include "libcore/import/mapping.h"
#include "libcore/import/metadata_members.h"
#include "libcore/import/rows.h"

#define ES_HOLE_LEAST 4 /* fewer NUL bytes may be part of UTF-16 or UTF-32 */

enum es_ingest_result {
    ES_INGEST_EVENT,
    ES_INGEST_MORE, /* more input is needed */
    ES_INGEST_END,
    ES_INGEST_BAD,    /* see `bad`; es_ingest_skip() continues after it */
    ES_INGEST_FAILED, /* out of memory */
};

/* Where the input stands, if it is a JSON array of events. */
enum es_array_state {
    ES_ARRAY_POSSIBLE, /* nothing but white space so far */
    ES_ARRAY_NONE,
    ES_ARRAY_OPENED,  /* after "[" */
    ES_ARRAY_ELEMENT, /* after "," or within an element */
    ES_ARRAY_AFTER,   /* an element */
    ES_ARRAY_SKIPPED, /* after the rest of a line was skipped */
    ES_ARRAY_CLOSED,
};

struct es_ingest {
    const struct esdb_import_options *o;
    struct es_dialect dialect;
    struct es_members members; /* for the metadata of every event */
    bool needs_object;         /* other metadata is an error; otherwise it is kept without the members */

    struct es_input in;
    bool discarding;      /* skip input up to the next newline */
    bool is_in_hole;      /* the NUL bytes that were skipped may go on */
    size_t scanned;       /* bytes after in.begin that were found incomplete */
    bool needs_brace;     /* only a "}" can complete them */
    uint64_t valid_until; /* offset in the input up to which the current line is known to be JSON */
    enum es_array_state array;
    bool expects_cloudevents; /* the driver may set it: an object of an unknown shape is an invalid CloudEvent */
    const struct es_file_names
        *file; /* the driver sets it for one of several files, whose header rotation may have taken */
    struct fmt_envelope envelope;
    bool is_cloudevent; /* envelope was converted from a CloudEvent */
    bool is_mapped;     /* all are converted from objects of any shape, or from rows */
    bool has_sort_map;  /* the last map stands for --sort=PATH */
    bool has_mapped;    /* any object so far */
    uint64_t used_maps; /* bit N: map N has found its member in one of them */
    struct es_mapping mapping;
    struct es_rows rows;
    enum { ES_TITLE_UNDOUBTED, ES_TITLE_AWAITS_ROWS, ES_TITLE_CANNOT_WAIT } title;
    bool cannot_await_fraction; /* the driver sets it: the rows at hand decide what a point means */
    bool may_grow;              /* a later run may continue this input */
    struct es_buffer own;       /* that object without white space, if it had any */
    struct esdb_text mapped;    /* the last object or row that was converted */
    uint64_t number;            /* number of events so far */
    char id[37];                /* derived from the source */
    char wrong_time[ES_EVENT_TIME_ROOM];
    size_t event_at;       /* index of the event in in.at */
    struct es_buffer room; /* texts that had to be changed before storing */

    struct {
        size_t at;     /* index in in.at */
        size_t end;    /* index at which to go on after wrong syntax; 0: after the line */
        bool syntax;   /* the input was not consumed, and is lost up to `end` */
        bool final;    /* nothing after it can be read */
        bool is_doubt; /* it is valid, but may be meant in another way: see es_ingest_doubt() */
        char text[440];
    } bad;
};

/* The options are borrowed. 0, ESDB_EUSAGE or -ENOMEM; release it either way. */
int es_ingest_init(struct es_ingest *g, const struct esdb_import_options *o, struct esdb_error *err);
void es_ingest_release(struct es_ingest *g);

/* Call these before the first input. */
void es_ingest_set_dialect(struct es_ingest *g, const struct es_dialect *dialect);
void es_ingest_set_growing(struct es_ingest *g, bool may_grow);

/* Reads the header of rows, which --resume must not skip. ES_INGEST_EVENT: it is known, or the form has none. After any other
 * result nothing is consumed, so es_ingest_next() gives the same. */
enum es_ingest_result es_ingest_header(struct es_ingest *g);

/* Returns the next event. Its texts are valid until the next call on g or g->in. `paused`: no more input is available
 * right now, so the existing input is examined even if it is little. */
enum es_ingest_result es_ingest_next(struct es_ingest *g, struct esdb_new_event *e, bool paused);

/* Returns the JSON of the input that became the last event, without white space. It is valid as long as that event.
 * at == NULL: out of memory. */
struct esdb_text es_ingest_object(struct es_ingest *g, const struct esdb_new_event *e);

/* Returns whether the last event has the type of the dialect's delivered event, and its id or none. */
bool es_ingest_is_delivered(const struct es_ingest *g, const struct esdb_new_event *e);

/* Rejects the last event. The second function names a key, and `wrong` says what is wrong with it, as in "is empty". */
void es_ingest_refuse(struct es_ingest *g, const char *text);
void es_ingest_refuse_key(struct es_ingest *g, enum fmt_envelope_key key, const char *wrong);

/* A failure about the input at `at`: to go on would be a guess. Returns ES_INGEST_EVENT if the audience has accepted the name, and
 * otherwise ES_INGEST_BAD, which is never skipped. Unlike es_failure(), it ends only this input, and not other files or commands. */
enum es_ingest_result es_ingest_doubt(struct es_ingest *g, enum es_warning w, const char *at, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* How much of the input was taken or, with before_last, precedes the last event, which was invalid or is not wanted
 * yet: complete lines, and bytes. */
struct es_reached {
    uint64_t lines, bytes;
    uint64_t sum; /* of these bytes, if the input keeps one */
};
struct es_reached es_ingest_reached(struct es_ingest *g, bool before_last);

/* Returns the end of the advice to continue with line N; a constant. */
const char *es_ingest_continuing_needs(const struct es_ingest *g);

/* Continues after the invalid event, or after its lines if it was not valid JSON. */
void es_ingest_skip(struct es_ingest *g);

#endif
