/* telemetry_sink.h: the destination of telemetry lines. Writing never waits for a reader, fails or raises a signal: lines
 * that cannot be written are kept in a buffer of fixed size, and dropped when that is full. Thread-safe. */
#ifndef ES_OS_TELEMETRY_SINK_H
#define ES_OS_TELEMETRY_SINK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ES_TELEMETRY_LINE_MAX 4096 /* PIPE_BUF: lines of several processes do not mix in a pipe */

/* Returns whether a value of ESDB_TRACE turns tracing on. NULL is allowed. */
bool es_telemetry_is_wanted(const char *destination);

/* Sets the destination, once: a file, "unix:PATH", or "2" or a word such as "true" for standard error. Returns 0 or
 * -errno; after an error it is tried again from time to time. */
int es_telemetry_open(const char *destination);

/* Returns the destination for child processes: a file's absolute path, or "2". NULL: they use it as it was given. */
const char *es_telemetry_destination(void);

/* Leaves errno unchanged. */
void es_telemetry_write(const char *line, size_t len);

void es_telemetry_flush(void); /* writes what is buffered */

/* Returns how many lines this process has dropped so far. */
uint64_t es_telemetry_dropped(void);

/* Writes what is buffered and ends the thread that does so. Later lines are written at once. */
void es_telemetry_finish(void);

#endif
