/* Telemetry: what the process does, as JSON lines written to the destination in $ESDB_TRACE. Include esdb.h, not this
 * file.
 *
 * The library reports its own operations without any of these calls. A program uses them to add its own operations,
 * which become the parents of those that it calls. They are thread-safe, never fail and do nothing without $ESDB_TRACE.
 * docs/operating/observing.md describes the lines. */
#ifndef ESDB_TELEMETRY_H
#define ESDB_TELEMETRY_H

/* An operation that takes time. Set the first members and zero the rest. The strings are borrowed until it ends. */
struct esdb_span {
    const char *op;          /* "append" */
    const char *store;       /* NULL: none */
    struct esdb_text stream; /* len 0: none */
    struct esdb_text name;   /* of a subscription, link or event type; len 0: none */
    bool detached;           /* it overlaps others of its thread, or ends in another one, and so is not their parent */
    uint64_t id;             /* set by esdb_span_start(); 0: not started, or telemetry is off */
    uint64_t parent;         /* 0: set by esdb_span_start() */
    uint64_t started_us;
};

/* A further member of a line: a text, or else a number. Lists of them end with a NULL key. */
struct esdb_field {
    const char *key;
    uint64_t number;
    const char *text;
};
#define ESDB_FIELDS(...) ((const struct esdb_field[]){__VA_ARGS__, {NULL, 0, NULL}})

ESDB_API bool esdb_telemetry_is_on(void);

/* Writes a "start" line. Spans of a thread that are not detached must end in reverse order. */
ESDB_API void esdb_span_start(struct esdb_span *s);

/* Writes an "end" line, or a "fail" line if code is negative, unless the span was not started. fields may be NULL.
 * Returns code. */
ESDB_API int esdb_span_end(struct esdb_span *s, int code, const struct esdb_field *fields);

/* Writes a "note" line, for something without a duration. `about` need not be started. */
ESDB_API void esdb_telemetry_note(const struct esdb_span *about, const struct esdb_field *fields);

/* For the beginning of main(), before there are threads: starts the span of the process now rather than with the first
 * operation, reports the exit status at its end, and sets $ESDB_TRACE_PARENT for child processes. Not for code that is
 * unloaded with dlclose(). */
ESDB_API void esdb_telemetry_main(void);

/* Lines that come in quick succession are held back for up to 50 ms. exit() writes them; call this before ending the
 * process in another way. */
ESDB_API void esdb_telemetry_flush(void);

#endif
