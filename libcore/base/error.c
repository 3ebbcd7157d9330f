#include "libcore/base/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/status.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/memory_budget.h"

static void record(struct esdb_error *err, int code, const char *file, uint64_t offset, const char *format,
                   va_list args) {
    err->code = code;
    err->offset = offset;
    err->file[0] = '\0';
    if (file)
        snprintf(err->file, sizeof err->file, "%s", file);
    int n = vsnprintf(err->text, sizeof err->text, format, args);
    char lack[160];
    if (code == -ENOMEM)
        es_memory_explain(lack, sizeof lack);
    if (code > ESDB_EUSAGE && n >= 0 && (size_t)n < sizeof err->text)
        snprintf(err->text + n, sizeof err->text - (size_t)n, ": %s", code == -ENOMEM ? lack : es_strerror(-code));
}

int es_fail(struct esdb_error *err, int code, const char *format, ...) {
    if (err && err->code == 0) {
        va_list args;
        va_start(args, format);
        record(err, code, NULL, 0, format, args);
        va_end(args);
    }
    return code;
}

int es_fail_stream(struct esdb_error *err, int code, struct esdb_text stream_id, const char *format, ...) {
    if (err && err->code == 0) {
        char what[sizeof err->text];
        va_list args;
        va_start(args, format);
        vsnprintf(what, sizeof what, format, args);
        va_end(args);
        snprintf(err->stream_id, sizeof err->stream_id, "%.*s", (int)stream_id.len, stream_id.at);
        es_fail(err, code, "%s: %s", err->stream_id, what);
    }
    return code;
}

int es_fail_at(struct esdb_error *err, int code, const char *file, uint64_t offset, const char *format, ...) {
    if (err && err->code == 0) {
        va_list args;
        va_start(args, format);
        record(err, code, file, offset, format, args);
        va_end(args);
    }
    return code;
}

const char es_no_memory[] = "out of memory";

bool es_is_shortage(int code) {
    return code == -ENOMEM || code == -EMFILE || code == -ENFILE;
}

int es_fail_open(struct esdb_error *err, int code, const char *store, const char *file) {
    const char *why = NULL;
    if (code == -ELOOP || code == -EXDEV)
        why = "is a symbolic link";
    else if (code == -EMLINK)
        why = "has more than one hard link";
    else if (code == -EINVAL)
        why = "is not a regular file";
    if (why)
        return es_fail_at(err, ESDB_EDENIED, file, 0, "%s/%s: %s, refused", store, file, why);
    return es_fail_at(err, code, file, 0, "%s/%s", store, file);
}

static void (*notice)(void *context, const char *text);
static void *notice_context;

void esdb_on_notice(void (*tell)(void *context, const char *text), void *context) {
    notice = tell;
    notice_context = context;
}

void es_notice(const char *format, ...) {
    char text[ES_WARNING_ROOM];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (notice)
        notice(notice_context, text);
}

static const struct meaning {
    int code;
    enum es_status status;
    const char *text; /* NULL: strerror() has it */
} meanings[] = {
    {0, ES_EXIT_OK, "done"},
    {ESDB_END, ES_EXIT_SYSTEM, "no more"},
    {ESDB_EUSAGE, ES_EXIT_USAGE, "wrong usage or configuration"},
    {ESDB_ECONFLICT, ES_EXIT_CONFLICT, "conflict"},
    {ESDB_ENOTFOUND, ES_EXIT_NOT_FOUND, "not found"},
    {ESDB_ECORRUPT, ES_EXIT_DAMAGED, "damaged data"},
    {ESDB_EUNAVAILABLE, ES_EXIT_UNAVAILABLE, "unavailable, nothing was written"},
    {ESDB_EDENIED, ES_EXIT_DENIED, "denied"},
    {ESDB_EINVALID, ES_EXIT_INVALID, "invalid input"},
    {ESDB_EUNKNOWN, ES_EXIT_UNKNOWN, "outcome unknown"},
    {ESDB_EPOISONED, ES_EXIT_SYSTEM, "store is poisoned by an earlier I/O error"},
    {ESDB_ENEEDED, ES_EXIT_INCOMPLETE, "a reader still needs the events"},
    {ESDB_EMISSING, ES_EXIT_INCOMPLETE, "an archive is missing"},
    {ESDB_EHISTORY, ES_EXIT_INCOMPLETE, "another history of the store"},
    {ESDB_EINCOMPLETE, ES_EXIT_INCOMPLETE, "events that are needed were removed"},
    {ESDB_ESELECT, ES_EXIT_INVALID, "the expression failed on an event"},
    {-EACCES, ES_EXIT_DENIED, NULL},
    {-EPERM, ES_EXIT_DENIED, NULL},
};

static struct meaning meaning_of(int code) {
    for (size_t i = 0; i < sizeof meanings / sizeof *meanings; i++)
        if (meanings[i].code == code)
            return meanings[i];
    return (struct meaning){code, ES_EXIT_SYSTEM, NULL};
}

const char *esdb_strerror(int code) {
    const char *text = meaning_of(code).text;
    return text ? text : es_strerror(-code);
}

int esdb_exit_status(int code) {
    return (int)meaning_of(code).status;
}
