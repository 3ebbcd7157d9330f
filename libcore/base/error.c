#include "libcore/base/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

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
        snprintf(err->text + n, sizeof err->text - (size_t)n, ": %s", code == -ENOMEM ? lack : strerror(-code));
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

int es_fail_open(struct esdb_error *err, int code, const char *store, const char *file) {
    const char *why = code == -ELOOP || code == -EXDEV ? "is a symbolic link"
                      : code == -EMLINK                ? "has more than one hard link"
                      : code == -EINVAL                ? "is not a regular file"
                                                       : NULL;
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
    char text[600];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (notice)
        notice(notice_context, text);
}

const char *esdb_strerror(int code) {
    switch (code) {
    case 0:
        return "done";
    case ESDB_END:
        return "no more";
    case ESDB_EUSAGE:
        return "wrong usage or configuration";
    case ESDB_ECONFLICT:
        return "conflict";
    case ESDB_ENOTFOUND:
        return "not found";
    case ESDB_ECORRUPT:
        return "damaged data";
    case ESDB_EUNAVAILABLE:
        return "unavailable, nothing was written";
    case ESDB_EDENIED:
        return "denied";
    case ESDB_EINVALID:
        return "invalid input";
    case ESDB_EUNKNOWN:
        return "outcome unknown";
    case ESDB_EPOISONED:
        return "store is poisoned by an earlier I/O error";
    case ESDB_EHISTORY:
        return "another history of the store";
    case ESDB_EINCOMPLETE:
        return "events that are needed were removed";
    case ESDB_ESELECT:
        return "the expression failed on an event";
    default:
        return strerror(-code);
    }
}

int esdb_exit_status(int code) {
    switch (code) {
    case 0:
        return 0;
    case ESDB_EUSAGE:
        return 2;
    case ESDB_ECONFLICT:
        return 3;
    case ESDB_ENOTFOUND:
        return 4;
    case ESDB_ECORRUPT:
        return 5;
    case ESDB_EUNAVAILABLE:
        return 6;
    case ESDB_EDENIED:
        return 7;
    case ESDB_EINVALID:
    case ESDB_ESELECT:
        return 8;
    case ESDB_EHISTORY:
    case ESDB_EINCOMPLETE:
        return 9;
    case ESDB_EUNKNOWN:
        return 10;
    case -EACCES:
    case -EPERM:
        return 7;
    default:
        return 1;
    }
}
