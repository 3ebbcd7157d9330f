/* jq_wire.h: the protocol between libcore/filter/libjq/jq_child.c and its helper (cmd/helpers/esdb-jq.c), over a socket pair.
 * Both are from the same build and on the same machine, so there is no negotiation, and numbers are in native byte
 * order; the version detects a helper from another release. The helper runs untrusted code, so the parent validates
 * every length before using it.
 *
 *   parent                                   helper
 *   es_jq_start, program, arguments    ->
 *                                      <-    es_jq_answer READY, or a failure with a text
 *   es_jq_batch, lines                 ->                                              (repeatedly)
 *                                      <-    es_jq_answer WORKING, now and then during a slow batch
 *                                      <-    es_jq_answer RESULTS, [output counts,] verdicts, reasons, [output]
 *
 * A line is one JSON text, with three exceptions in which ES_JQ_SEPARATOR stands between several. If the program has a guard, the
 * guard's input comes first, and may be empty. When reducing, a line is a state followed by events. With ES_JQ_SEARCHES, the
 * program's input is followed by the event's data: JSON as it is stored, or ES_JQ_BINARY and base 64. The program runs only if
 * the searches find something there, and if its input is not empty.
 */
#ifndef ES_FILTER_LIBJQ_JQ_WIRE_H
#define ES_FILTER_LIBJQ_JQ_WIRE_H

#include <stdint.h>

#define ES_JQ_MAGIC 0x716a7365u /* "esjq" */
#define ES_JQ_VERSION 4u
/* The helper still serves this version, which differs only in having fewer flags, so running programs survive an upgrade. */
#define ES_JQ_VERSION_MIN 2u
#define ES_JQ_SEPARATOR '\x1e' /* cannot occur in JSON */
#define ES_JQ_BINARY '='       /* cannot begin JSON */

#define ES_JQ_PROGRAM_MAX (1u << 20)    /* bytes, including generated programs */
#define ES_JQ_ARGUMENTS_MAX (64u << 20) /* bytes of JSON: the state of a fold may be passed as an argument */
#define ES_JQ_BATCH_MAX (64u << 20)     /* bytes: enough for an event of 16 MiB with its data in base 64 */
#define ES_JQ_COUNT_MAX (1u << 20)      /* inputs per batch */
#define ES_JQ_OUTPUT_MAX (64u << 20)    /* bytes of output per batch */
#define ES_JQ_TEXT_MAX 480u             /* bytes of a message; fits into struct esdb_error */

enum es_jq_mode { ES_JQ_SELECT = 0, ES_JQ_TRANSFORM = 1, ES_JQ_REDUCE = 2 };

enum es_jq_flag {
    ES_JQ_IS_PURE = 1,              /* equal inputs may share an answer */
    ES_JQ_TIMES_BATCH = 2,          /* the time limit is for a batch, not for each input */
    ES_JQ_SEARCHES = 4,             /* in place of the arguments comes a condition with searches (native/search.h) */
    ES_JQ_COMPILES_LATE = 8,        /* the program is compiled when an input first needs it */
    ES_JQ_REPORTS_MIXED_TYPES = 16, /* selecting: verdicts may have ES_JQ_HAS_MIXED_TYPES */
    ES_JQ_MARKS_NATIVE = 32,        /* verdicts may have ES_JQ_IS_NATIVE */
};

/* Bits that are added to a verdict. */
enum es_jq_mark {
    ES_JQ_HAS_MIXED_TYPES =
        4,               /* the input has a line of text: the digit of its kind, and the text (native/mixed_types.h) */
    ES_JQ_IS_NATIVE = 8, /* libjq had no part in the answer, so it has rounded nothing */
};
#define ES_JQ_VERDICT_BITS 3u

/* The first message, followed by the program and a JSON object of named arguments (length 0: none). */
struct es_jq_start {
    uint32_t magic, version;
    uint32_t mode;         /* enum es_jq_mode */
    uint32_t timeout_ms;   /* processor time for each input */
    uint32_t timeout_more; /* and additionally for each MiB beyond the first */
    uint32_t parent;       /* process id, to detect that the parent died before the helper could ask for a signal */
    uint64_t memory_max;   /* bytes of address space */
    uint32_t program_len, arguments_len;
    uint32_t flags;     /* enum es_jq_flag */
    uint32_t guard_len; /* this much of the program is its guard (prune/pruner.h); 0: it has none */
};

struct es_jq_batch {
    uint32_t len;   /* size of the lines; each is a JSON text that ends with a newline */
    uint32_t count; /* number of lines */
};

enum es_jq_kind {
    ES_JQ_READY = 1,
    ES_JQ_REFUSED,    /* the program does not compile; see the text */
    ES_JQ_NO_SANDBOX, /* the kernel does not support sandboxing; see the text */
    ES_JQ_RESULTS,
    ES_JQ_TOO_LARGE, /* the output of a batch exceeds ES_JQ_OUTPUT_MAX */
    ES_JQ_WORKING,   /* another input is finished, so the parent should go on waiting */
};

/* Followed by: unless selecting, a uint32_t with the number of outputs for each of `count` inputs; a byte for each
 * input, enum es_jq_verdict; failure_len bytes of text; output_len bytes of outputs, each ending with a newline.
 * The text of RESULTS has a line for each input that has failed or has mixed types. */
struct es_jq_answer {
    uint32_t kind;  /* enum es_jq_kind */
    uint32_t count; /* RESULTS: as in the batch; otherwise 0 */
    uint32_t failed;
    union {
        uint32_t first_failed; /* if any has */
        uint32_t memory_kib;   /* otherwise: roughly what the helper holds now */
    };
    uint32_t failure_len, output_len;
};

/* Exit statuses of the helper after fatal errors. */
enum es_jq_exit {
    ES_JQ_EXIT_TIMEOUT = 41,
    ES_JQ_EXIT_MEMORY = 42,
    ES_JQ_EXIT_PROTOCOL = 43, /* an unexpected message, possibly from another release */
};

#endif
