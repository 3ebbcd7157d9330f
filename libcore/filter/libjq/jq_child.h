/* jq_child.h: runs jq programs on JSON texts in sandboxed helper processes (cmd/helpers/esdb-jq.c).
 *
 * Results are returned in the order of the batches. Several batches can be in progress, so that the caller can collect
 * the next events while the helpers work, as jq_queue.h does. There are up to two helpers; the second is started when there
 * is work for it.
 *
 * All waits are bounded: programs that take too long are stopped, and a crashed helper is an error. After any error,
 * the handle can only be closed: a batch never gets a wrong or partial answer.
 *
 * Errors of es_jq_open and es_jq_receive:
 *   ESDB_EUSAGE        the program does not compile, took too long, used too much memory, crashed jq, or produced
 *                      too much output;
 *                      the helper is not installed or is of another release
 *   ESDB_EDENIED       the program made libjq use a forbidden system call, and the kernel killed it
 *   ESDB_EUNAVAILABLE  the helper was killed from outside, or never got to run
 *   -ENOSYS            seccomp filters are unavailable: programs are never run without them (landlock, the second
 *                      layer, may be missing)
 *   -ENOMEM, -errno    of starting the helper
 *
 * libcore/base/helper.h says where the helper is searched.
 *
 * A handle may be used by one thread at a time, not necessarily the one that opened it. The helpers exit with the
 * process. They get its time zone (TZ or that of the system) and nothing else from its environment.
 */
#ifndef ES_FILTER_LIBJQ_JQ_CHILD_H
#define ES_FILTER_LIBJQ_JQ_CHILD_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_JQ_BATCH_SIZE (128u << 10) /* recommended size of a batch in bytes */
#define ES_JQ_IN_FLIGHT 4u            /* maximum number of batches in progress */

struct es_jq;

struct es_jq_options {
    bool transform;      /* false: returns whether each answer is neither false nor null; true: returns the answers */
    bool stays_compiled; /* a helper is taken from jq_idle.h if it has one, and offered to it afterwards */
    /* With `transform`: a line is a state and events (jq_wire.h), and its answer is the last state. The program runs once for
     * each event, which it gets from `input`, and must turn the state into exactly one new state. */
    bool reduces;
    bool is_pure;       /* equal inputs may share an answer */
    uint32_t guard_len; /* see jq_wire.h */
    bool times_batch;   /* timeout_ms is for a whole batch */
    /* processor time for each input; 0: 1000. Increases by a fifth for each MiB of the input beyond the first */
    uint32_t timeout_ms;
    uint32_t wait_ms;  /* maximum time without progress while waiting for a batch; 0: 20 x timeout_ms, >= 10000 */
    size_t memory_max; /* bytes of address space of each helper; 0: 1 GiB (16 MiB of JSON may take 1 GiB) */
    unsigned helpers;  /* maximum number, 1 or 2; 0: one per core */
    struct esdb_text arguments; /* a JSON object: {"name": value} defines $name; at == NULL: none */
    struct esdb_text searches;  /* instead of arguments: a condition whose searches precede the program (jq_search.h) */
    bool compiles_late;         /* with `searches`: the program is known to be valid, and may never be needed */
    bool reports_mixed_types;   /* selecting: verdicts may have that mark (jq_wire.h) */
    bool marks_native;          /* likewise, also when transforming */
    const char *timeout_option; /* the option that sets timeout_ms, such as "--select-timeout", for messages; or NULL */
};

/* Starts a helper and compiles the program. `program` and `o` (NULL: all zero) are only used during the call, except
 * o->timeout_option, which must live as long as *out. Close *out with es_jq_close(). */
int es_jq_open(struct esdb_text program, const struct es_jq_options *o, struct es_jq **out, struct esdb_error *err);
void es_jq_close(struct es_jq *jq); /* NULL is allowed; ends the helpers, but for one that stays compiled */

/* After an error: returns whether libjq aborted or faulted while it worked on a batch. */
bool es_jq_has_faulted(const struct es_jq *jq);

/* Return how many batches can be sent now, and how many are in progress. */
unsigned es_jq_room(const struct es_jq *jq);
unsigned es_jq_in_flight(const struct es_jq *jq);

/* Sends a batch without waiting: `count` JSON texts (at most 1,048,576; 64 MiB), one per line, each ending with a
 * newline. The handle takes over the contents of `lines` and replaces them with an empty buffer. -EAGAIN: no room, call
 * es_jq_receive first (lines is unchanged). ESDB_EINVALID: too large. Inputs that libjq cannot process (1.6: nested
 * deeper than 256) count as failed. */
int es_jq_send(struct es_jq *jq, struct es_buffer *lines, uint32_t count, struct esdb_error *err);

enum es_jq_verdict {
    ES_JQ_NO = 0,
    ES_JQ_YES = 1,    /* transforming: completed without failure */
    ES_JQ_FAILED = 2, /* the program failed for this input; transforming: after the outputs that are counted */
};

/* The results of a batch, valid until the next es_jq_receive or es_jq_close. */
struct es_jq_results {
    uint32_t count;                /* number of inputs */
    uint32_t failed, first_failed; /* number of failed inputs, and the first of them */
    const uint8_t *verdict;        /* for each input: enum es_jq_verdict, and the marks that were asked for */
    struct esdb_text failure;      /* the first of the reasons, if an input has failed */
    struct esdb_text reasons;      /* of all failures and mixed types in order, each ending with '\n' */
    const uint32_t *output_count;  /* transforming: number of outputs of each input; otherwise NULL */
    struct esdb_text output;       /* transforming: all outputs in order, as compact JSON, each ending with '\n' */
};

/* Waits for the oldest batch in progress and returns its results. ESDB_END: none is in progress. Numbers in outputs are
 * formatted by libjq: jq 1.6 keeps 17 digits, so integers over 2^53 may change. */
int es_jq_receive(struct es_jq *jq, struct es_jq_results *out, struct esdb_error *err);

#endif
