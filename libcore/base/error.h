/* error.h: records the first cause of a failure, with its location; reports notices. */
#ifndef ES_BASE_ERROR_H
#define ES_BASE_ERROR_H

#include "libcore/base/warning.h"
#include "libcore/esdb.h"

/* Records code and a printf-style text unless err holds an error already (err may be NULL). Returns code. For -errno the
 * text is completed with ": " and strerror. */
int es_fail(struct esdb_error *err, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* The same for a stream: err->stream_id is its name, and the text begins with it. */
int es_fail_stream(struct esdb_error *err, int code, struct esdb_text stream_id, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* The same with file and offset. */
int es_fail_at(struct esdb_error *err, int code, const char *file, uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* Passes on a cause that was recorded elsewhere: if code is an error, copies *why unless err holds an error already.
 * Returns code. */
static inline int es_pass_on(struct esdb_error *err, int code, const struct esdb_error *why) {
    if (code < 0 && err && err->code == 0)
        *err = *why;
    return code;
}

/* Returns whether the process lacked memory or file descriptors. Such an error says nothing about the file that it names. */
bool es_is_shortage(int code);

/* A check that returns a description of damage returns this one when memory runs out. Callers compare the address, so that they do
 * not report damage. */
extern const char es_no_memory[];

/* For a file of a store that cannot be opened: links and odd files are refused (ESDB_EDENIED), the rest is -errno. */
int es_fail_open(struct esdb_error *err, int code, const char *store, const char *file);

/* Reports something that is neither an error nor a warning (warning.h) to the callback of esdb_on_notice, if there is one. */
void es_notice(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
