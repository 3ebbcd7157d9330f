/* jq programs that transform events. Include esdb.h, not this file. */
#ifndef ESDB_JQ_H
#define ESDB_JQ_H

typedef struct esdb_jq esdb_jq;

struct esdb_jq_options {
    uint32_t timeout_ms;        /* processor time per event; 0: 1000 */
    struct esdb_text arguments; /* a JSON object: {"name": value} defines $name; at == NULL: none */
    const char *timeout_option; /* name of the option that sets timeout_ms, for messages; NULL: none. Borrowed */
};

/* Gives values to the variables of a jq program, as --argjson does. `arguments` is a JSON object: {"name": value} defines
 * $name and $ARGS.named.name. Sets *out to a program that contains the values, for use in a query, a fold, a link or anywhere
 * else; release it with free(). A value is never read as code. A program that reads the environment causes a notice.
 * ESDB_EUSAGE: a name or a value is invalid. The program itself is checked only when it is used. */
ESDB_API int esdb_jq_bind(struct esdb_text program, struct esdb_text arguments, char **out, struct esdb_error *err);

/* Starts a jq program whose inputs are events as written by esdb_event_json(). It runs in a separate process without
 * access to files, network and environment, and with limited time and memory. Close *out with esdb_jq_close().
 * ESDB_EUSAGE: the program does not compile, or the helper esdb-jq is not installed; -ENOSYS: the kernel does not
 * support sandboxing. */
ESDB_API int esdb_jq_open(struct esdb_text program, const struct esdb_jq_options *o, esdb_jq **out,
                          struct esdb_error *err);
ESDB_API void esdb_jq_close(esdb_jq *jq); /* NULL is allowed */

/* Passes a copy of an event to the program. Events are processed in batches: see esdb_jq_take(). ESDB_EUSAGE: the
 * program exceeded its time or memory. A crash is a failure on one event. After any error the handle can only be closed. */
ESDB_API int esdb_jq_put(esdb_jq *jq, const struct esdb_event *e, struct esdb_error *err);

/* Returns the output so far: compact JSON texts, each followed by a newline, or nothing. all: first wait until every
 * event was processed. *output is valid until the next call. Errors as for esdb_jq_put(). */
ESDB_API int esdb_jq_take(esdb_jq *jq, bool all, struct esdb_text *output, struct esdb_error *err);

/* Returns the number of events processed by the last esdb_jq_take() that produced no output, and their positions in
 * order, valid until the next call. */
ESDB_API size_t esdb_jq_without_output(const esdb_jq *jq, const uint64_t **positions);

/* Events for which the program failed. Output produced before the failure is kept. */
struct esdb_jq_failures {
    uint64_t count, position; /* position of the first */
    char text[256];           /* jq's message for the first */
};
ESDB_API void esdb_jq_get_failures(const esdb_jq *jq, struct esdb_jq_failures *out);

#endif
