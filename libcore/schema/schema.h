/* schema.h: versions of event types. The public interface is esdb/schemas.h.
 *
 *   schema_record.c    a definition: its rules, and its JSON
 *   schema_set.c       all schemas of a store at one position
 *   schema_change.c    registering, unregistering, enforcing
 *   schema_apply.c     upcasting and checking events, by way of
 *   schema_jq.c        steps and checks in jq, natively or in libjq, and
 *   schema_command.c   checks by a command of this host
 *   large_numbers.c    numbers that jq rounds
 *   upcaster.c         reading through all of that
 *
 * The newest event of "$schema:TYPE" is the whole schema. Every change also appends the lists of types and of enforced patterns to
 * "$schemas", and expects its version. So changes are serialized, and one version tells a reader or an appender whether
 * anything has changed. "$meta:$enforced" gets an event whenever the second list stops or starts being empty: its version is
 * even while something is enforced, and the head page tells appenders if there are no "$meta:" streams to look at. */
#ifndef ES_SCHEMA_H
#define ES_SCHEMA_H

#include <stdatomic.h>

#include "format/text/compare.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/base/pool.h"
#include "libcore/batch/batch.h"

struct es_jq_native;

#define ES_SCHEMA_REGISTERED "$schema-registered"
#define ES_SCHEMA_UNREGISTERED "$schema-unregistered"

#define ES_SCHEMA_RECORD_MAX (512u << 10) /* all steps form one program, of which jq accepts 1 MiB */
#define ES_SCHEMA_BATCH_EVENTS 1024u      /* with ES_JQ_BATCH_SIZE: how much is given to a program at once */

enum es_program_kind { ES_STEPS, ES_CHECK };

struct es_schema {
    struct esdb_schema def;
    struct esdb_text description; /* at == NULL: none */
};

/* A current or former name of a type. */
struct es_schema_name {
    struct esdb_text text;
    struct es_schema *schema;
};

struct esdb_schemas {
    esdb *db;
    uint64_t as_of;
    uint64_t end_position;               /* every change before it is included */
    int64_t version;                     /* of "$schemas"; -1: it has no events */
    uint64_t change_position, change_us; /* of that event */
    struct es_schema *schemas;
    size_t count;
    struct es_schema_name *names; /* by length, then in byte order */
    size_t name_count;
    const struct esdb_text *enforced;
    size_t enforced_count;
    const struct esdb_text *types; /* as listed in "$schemas": listing streams by prefix would walk the live index */
    size_t type_count;
    struct es_pool memory;  /* of all the above */
    atomic_uint *users;     /* the sets that share that memory, which is then read-only. NULL: only this one */
    struct es_pool results; /* of the last upcast or check */
};

/* ---- schema_record.c ---- */

/* Checks all that can be checked without running a program. ESDB_EUSAGE. */
int es_schema_validate(const struct esdb_schema *def, struct esdb_error *err);
int es_schema_validate_description(struct esdb_text description, struct esdb_error *err);

/* Return whether the step from a version was given, and its program, which is "." if it was not. */
bool es_schema_has_step(const struct esdb_schema *def, uint32_t from);
struct esdb_text es_schema_step(const struct esdb_schema *def, uint32_t from);

/* Adds the data of a "$schema-registered" event. 0 or -ENOMEM. */
int es_schema_encode(const struct esdb_schema *def, struct esdb_text description, struct es_buffer *out);

/* Decodes that into the pool; its event_type must be set. 0, -ENOMEM, or ESDB_EINVALID: not of that form. */
int es_schema_decode(struct esdb_text data, struct es_pool *pool, struct es_schema *schema);

/* Returns whether the type is the current or a former name. */
bool es_schema_has_name(const struct esdb_schema *def, struct esdb_text type);

/* ---- schema_set.c ---- */

/* Builds s->names from s->schemas. 0 or -ENOMEM. */
int es_schemas_index(esdb_schemas *s);
void es_schemas_release(esdb_schemas *s);
struct es_schema *es_schema_of(const esdb_schemas *s, struct esdb_text type);

/* Returns whether the pattern matches the current or a former name. */
bool es_schema_matches(const struct esdb_schema *def, struct esdb_text pattern);

/* ---- schema_change.c ---- */

/* esdb_schema_register_described() without its warnings. *before: the schemas just before the change, which the caller closes;
 * NULL if nothing has changed. */
int es_schema_register(esdb *db, const struct esdb_schema *schema, struct esdb_text description, bool replace,
                       esdb_schemas **before, struct esdb_error *err);

/* esdb_schema_unregister() without its warnings. */
int es_schema_unregister(esdb *db, struct esdb_text event_type, struct esdb_error *err);

/* Returns whether a program consists of this word, apart from white space. */
bool es_schema_program_is(struct esdb_text program, const char *word);

/* ---- schema_apply.c ---- */

/* Returns whether upcasting leaves the event as it is, without failing. */
bool es_schemas_is_current(const esdb_schemas *s, const struct esdb_event *e);

/* Checks a batch like esdb_schemas_check_batch(), and calls fn for each invalid event, in order. A result of fn other
 * than 0 ends the check, and is returned. */
typedef int (*es_invalid_fn)(void *context, uint32_t index, const struct esdb_error *why);
int es_schemas_each_invalid(esdb_schemas *s, const esdb_batch *b, bool all, es_invalid_fn fn, void *context,
                            struct esdb_error *err);

/* ---- schema_jq.c, schema_command.c ----
 *
 * Both take lines, and add one line of JSON to `answers` for each: a string, which says why the event failed;
 * or else the upcast event, or `true` from a check. The input of a step is [VERSION, EVENT], that of a check EVENT. */

int es_schema_run_jq(const struct esdb_schema *def, enum es_program_kind kind, struct esdb_text lines,
                     struct es_buffer *answers, struct esdb_error *err);
int es_schema_run_command(struct esdb_text name, struct esdb_text lines, uint32_t count, struct es_buffer *answers,
                          struct esdb_error *err);

/* Compiles the check, or the steps for events of the version `from`. The value of that program is the answer for an event that
 * does not fail. */
void es_schema_compile_natively(const struct esdb_schema *def, enum es_program_kind kind, uint32_t from,
                                struct es_jq_native *out);

/* Compiles each program by itself, so that none can depend on the text around it. Errors as for es_jq_open(). */
int es_schema_compile(const struct esdb_schema *def, struct esdb_error *err);

/* Removes the first line from the text and returns it, without its newline. */
static inline struct esdb_text es_take_line(struct esdb_text *lines) {
    const char *newline = memchr(lines->at, '\n', lines->len);
    struct esdb_text line = {lines->at, newline ? (size_t)(newline - lines->at) : lines->len};
    size_t taken = line.len + (newline != NULL);
    *lines = (struct esdb_text){lines->at + taken, lines->len - taken};
    return line;
}

#endif
