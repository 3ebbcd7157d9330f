/* link_program.h: the jq program of a link, and the copies that it makes.
 *
 * The program is wrapped so that it answers each event with exactly one line: an array of its outputs, or a string that
 * says why it failed. The link's --select runs inside the wrapper, so that its failures are recorded with their events
 * and counted exactly once, like those of the program. The searches of -E come first, and an event that they reject has no line. */
#ifndef ES_LINK_PROGRAM_H
#define ES_LINK_PROGRAM_H

#include "libcore/filter/jq_native.h"
#include "libcore/filter/libjq/jq_queue.h"
#include "libcore/link/link.h"

#define ES_LINK_REASON_SIZE 512u

/* Checks that the program compiles, alone and wrapped. Errors as for es_jq_open. */
int es_link_program_check(struct esdb_text program, struct esdb_text select, struct esdb_error *err);

/* The program of a running link. For an event that does not fail, the value of `native` is the answer of the wrapper. */
struct es_link_program {
    struct es_jq_native native;
    struct es_jq_queue queue; /* for the events that need libjq */
    struct es_buffer text;    /* of its program */
};

/* Fills a program that is all zero. Starts libjq unless it has a native form. Release it either way. */
int es_link_program_init(struct es_link_program *p, const esdb_link *l, struct esdb_error *err);
void es_link_program_release(struct es_link_program *p);

/* What a copy needs of the event that it is made from. */
struct es_link_source {
    uint64_t position, epoch_us;
    struct esdb_text event_id, event_type;
    struct esdb_text origin;         /* {"stream_id":…,"version":…,"position":…} */
    struct esdb_text schema_version; /* JSON; empty: none */
    struct esdb_text large_numbers;  /* see large_numbers.h */
};

/* Adds the origin of an event to `out`. The origin of a copy is that of the user's event from which it descends, so
 * that erasure reaches through a chain of links. */
void es_link_put_origin(struct es_buffer *out, const struct esdb_event *e);

/* Returns metadata.schema_version as JSON, or an empty text. */
struct esdb_text es_link_schema_version(struct esdb_text metadata);

enum es_link_outcome { ES_LINK_NOTHING, ES_LINK_COPIED, ES_LINK_FAILED };

/* Adds the copy that an answer of the wrapped program describes to the batch. Returns an enum es_link_outcome or an
 * error; with ES_LINK_FAILED, `reason` is set. `scratch` is reused from call to call. */
int es_link_add_copy(esdb_batch *b, const esdb_link *l, const struct es_link_source *s, struct esdb_text answer,
                     struct es_buffer *scratch, char reason[ES_LINK_REASON_SIZE], struct esdb_error *err);

/* Adds the record of a skipped event to the batch. */
int es_link_add_skip(esdb_batch *b, const esdb_link *l, const struct es_link_source *s, const char *reason,
                     struct es_buffer *scratch, struct esdb_error *err);

/* The same for events that retention has removed, from the cursor's report. The record names the last version removed
 * of the first stream, so that it goes when that stream is permanently deleted. */
int es_link_add_removal(esdb_batch *b, const esdb_link *l, const struct esdb_error *report, uint64_t position,
                        struct es_buffer *scratch, struct esdb_error *err);

#endif
