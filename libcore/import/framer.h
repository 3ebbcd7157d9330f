/* framer.h: cuts the events of an input into frames. It has no thread, does not wait and does not append: import.c drives it
 * for a program, and the HTTP server for a request.
 *
 *   es_input_add --> es_framer_fill --> es_framer_end_frame           the side that parses
 *                          .------------------'
 *   es_framer_demand --> append --> es_framer_chain, es_put_receipt   the side that appends, in any one thread
 *                         ^  '--> ESDB_EINVALID: es_framer_reject
 *                         '---------------------------' */
#ifndef ES_IMPORT_FRAMER_H
#define ES_IMPORT_FRAMER_H

#include "libcore/base/warning.h"
#include "libcore/import/ingest.h"
#include "libcore/import/remote_store.h"
#include "libcore/import/sorted_events.h"
#include "libcore/import/source_cursor.h"
#include "libcore/import/stream_order.h"

#define ES_FRAME_BYTES (1u << 20) /* a frame that has reached this size is full */

struct es_frame {
    esdb_batch *batch;            /* owned */
    struct es_buffer event_lines; /* u64: the line of each of its events */
    uint64_t lines;               /* of the input that are done once it is written */
    unsigned flags;               /* for esdb_append(), and ES_WITH_ARCHIVED_IDS */
};

/* Returns how many of its events come from the input. A progress record may follow them. */
static inline uint32_t es_frame_input_events(const struct es_frame *frame) {
    return (uint32_t)(frame->event_lines.len / sizeof(uint64_t));
}

/* Removes the events whose element of `removed` is true. It has an element for the progress record, too. */
void es_frame_remove(struct es_frame *frame, const bool *removed);

/* Events that fail their schemas, which are checked when a frame is appended, long after they were parsed. */
struct es_rejected {
    uint64_t skipped;      /* events that were removed and reported */
    uint64_t line;         /* of the event that ends the import; 0: none */
    struct esdb_error err; /* about that event */
};

struct es_framer {
    const struct esdb_import_options *o;
    struct es_ingest ingest;
    struct es_frame frame; /* being filled */
    uint64_t begin_ms;     /* when its first event arrived */
    uint64_t last_us;      /* epoch_us of its last event; 0: none was given */
    uint64_t found, skipped;
    bool has_cloudevents, lacks_cause, has_ended_frame;
    bool has_ended;   /* the input */
    bool has_stopped; /* at an invalid event */
    bool has_warned;  /* about a line that is stored differently than expected */
    bool has_moved;   /* an event has a different position than in the store that it is copied from */
    bool is_unsorted; /* an event was older than the one before it */
    bool is_merging;  /* the sorter has the whole input */
    bool has_swapped; /* sorting has changed the order within a stream */
    struct es_stream_order order;
    bool has_kept_type, has_lacked_object; /* an event, which was reported */
    struct esdb_error err;
    const struct esdb_import_expectation *unnamed; /* applies to the input's only stream; NULL: none */
    struct es_buffer only;                         /* that stream, once it is known */
    struct esdb_new_event held;                    /* if `holds`: did not fit, and begins the next frame */
    bool holds;

    /* The driver may set these after es_framer_init(). */
    bool skips_bad;
    size_t bytes_max;         /* that only an atomic frame, or one of a single event, may exceed; 0: no such limit */
    uint64_t next_position;   /* with the option `system`: of the next event; at first, the end of the store */
    uint64_t newest_us;       /* newest time in the store and in the events so far, as far as it is known */
    bool is_stores;           /* newest_us is from the store, not from this input */
    struct es_sorter *sorter; /* holds all events back until the input has ended; owned */
    bool drops_times;         /* they are only for the sorter */
    struct es_source_cursor *cursor; /* follows the events that are added to frames; owned */
    uint64_t *reported_maps; /* bit N: an import has warned that map N is unused; borrowed; NULL: there is no other */
    /* Sees each event first, with o->context, and may change it. ES_INGEST_BAD: after es_ingest_refuse(). */
    enum es_ingest_result (*admit)(void *context, struct esdb_new_event *e);

    /* From the first frame on, these belong to the side that appends. */
    struct es_buffer expectations; /* struct esdb_import_expectation */
    struct es_rejected rejected;
    bool has_written;
};

/* The options are borrowed; their `tell` gets all warnings about the input. 0 or a code; release it either way. */
int es_framer_init(struct es_framer *f, const struct esdb_import_options *o, struct esdb_error *err);
void es_framer_release(struct es_framer *f);

#define es_import_warn(o, ...) es_warn_to((o)->tell, (o)->context, __VA_ARGS__)

/* Adds an expectation to those of the options, before the first input. The name is borrowed. 0 or -ENOMEM. */
int es_framer_expect(struct es_framer *f, struct esdb_text stream_id, int64_t expected);

/* Makes an event invalid if its causation_id differs from the one in the options, which is otherwise a default. If the cause
 * is gone, nothing is written: a frame is a conflict unless it repeats an earlier append, and is held to no expectation. */
void es_framer_require_cause(struct es_framer *f, bool is_gone);

/* ---- parsing ---- */

enum es_framer_state {
    ES_FRAMER_MORE,    /* more input is needed */
    ES_FRAMER_FULL,    /* append the frame, and go on with an empty one before adding input */
    ES_FRAMER_END,     /* of the input */
    ES_FRAMER_STOPPED, /* at an invalid event: see err. Unless the import is atomic, the frame is still to be appended */
    ES_FRAMER_FAILED,  /* nothing more is to be appended: see err, which is empty if `admit` has failed */
};

/* Adds the events of the input so far to the frame. `paused`: as for es_ingest_next(). */
enum es_framer_state es_framer_fill(struct es_framer *f, bool paused);

/* Stops because the rest of the input cannot be had. Returns ES_FRAMER_STOPPED. */
enum es_framer_state es_framer_stop(struct es_framer *f, const char *why);

/* Discards the frame, the rest of the input and any failure. For a driver that adds whole events of ESDB_IMPORT_EVENT. */
void es_framer_clear(struct es_framer *f);

/* Returns the flags with which the frame is to be appended. */
unsigned es_framer_flags(const struct es_framer *f);

/* Completes the frame, and returns how much of the input it covers. An empty frame only checks the expectations. */
struct es_reached es_framer_end_frame(struct es_framer *f);

/* After the last frame, unless the import has failed: warns of what only the whole input shows. */
void es_framer_finish(struct es_framer *f);

/* At the end of the input: a strict audience hears those warnings now, while the last frame can still be refused. */
void es_framer_warn_early(struct es_framer *f);

/* ---- appending ---- */

/* Adds the expectations to a frame. ESDB_EINCOMPLETE: the audience is strict and has heard a doubt. That promises that nothing was
 * written, so it never follows a write, except in an import of files, whose next run continues at the refused frame. */
int es_framer_demand(const struct es_framer *f, struct es_frame *frame, struct esdb_error *err);

/* After ESDB_EINVALID: lists the events of the batch that fail their schemas. */
void es_rejected_each(esdb *db, const esdb_batch *b, es_rejected_fn fn, void *context);

/* With skip_bad, removes these events from the frame. Otherwise records the first one, which ends the import, and, if the
 * options allow writing a part of the frame, removes it and all later ones. Returns whether to append the frame again. */
bool es_framer_reject(struct es_framer *f, esdb *db, const struct es_remote_store *remote, struct es_frame *frame);

/* Makes the next frame expect the versions that this one wrote. */
void es_framer_chain(struct es_framer *f, const struct esdb_receipt *r);

/* Adds a receipt as a line of JSON; or only its members, to an open object. */
void es_put_receipt(struct es_buffer *b, const struct esdb_receipt *r, uint64_t lines);
void es_put_receipt_members(struct es_buffer *b, const struct esdb_receipt *r, uint64_t lines);

#endif
