/* file_sync.c: see file_sync.h. */
#include "cmd/append/file_sync.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cmd/append/log_files.h"
#include "cmd/common/cmd.h"
#include "libcore/import/source_sync.h"

/* A truncation is recorded too, since whatever the file holds afterwards counts as new. */
static bool will_be_recorded(const struct es_file *f) {
    if (f->is_held || f->condition != ES_FILE_IS_READABLE)
        return false;
    if (f->verdict == ES_FILE_IS_EMPTY)
        return f->was_overwritten;
    if (f->verdict == ES_FILE_IS_COPY)
        return f->record != ES_NO_RECORD || f->start.is_whole;
    return f->verdict == ES_FILE_IS_NEW || f->verdict == ES_FILE_CONTINUES;
}

static bool has_new_text(const struct es_file *f, const struct es_file_record *r) {
    return !r || r->state == ES_FILE_UNFINISHED || r->state == ES_FILE_FROM_INPUT ||
           !es_file_is_unchanged(&r->status, &f->status) || r->status.reserved != f->status.reserved;
}

/* An unfinished record may come from a look whose sync has failed. */
static bool has_new_name(const struct es_file *f, const struct es_file_record *r) {
    return !r || r->state == ES_FILE_UNFINISHED || !es_file_is_same(&r->status, &f->status) ||
           strcmp(r->path, f->path) != 0;
}

/* If the file cannot be opened, its condition says so. */
static int sync_text(struct cmd_log *log) {
    struct cmd_log_reader reader;

    if (!cmd_log_open(&reader, log))
        return 0;
    int rc = es_source_sync(reader.input.fd);

    cmd_log_close(&reader);
    return rc;
}

void cmd_sync_files(const struct es_look *look, struct cmd_file_reports *reports) {
    char synced_directory[PATH_MAX] = "";

    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];
        struct cmd_log *log = (struct cmd_log *)f;

        if (!will_be_recorded(f))
            continue;
        const struct es_file_record *r = f->record == ES_NO_RECORD ? NULL : &look->records->at[f->record];
        int rc = has_new_text(f, r) ? sync_text(log) : 0;

        if (rc == 0 && has_new_name(f, r))
            rc = es_source_sync_name(f->path, synced_directory);
        if (rc == 0)
            continue;
        f->condition = ES_FILE_IS_UNREADABLE;
        log->error = -rc;
        snprintf(log->wrong, sizeof log->wrong, "cannot sync it to disk: %s", strerror(-rc));
        /* Linux reports a failed write only once, so this cannot wait for the next look. */
        cmd_file_report(reports, ES_EXIT_SYSTEM, "%s: %s", f->path, log->wrong);
    }
}
