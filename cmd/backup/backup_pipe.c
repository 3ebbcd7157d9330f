/* backup_pipe.c: esdb-backup --tar. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/backup/compressor.h"
#include "cmd/select/archive_option.h"
#include "libcore/backup/kept_backup.h"
#include "libcore/base/status.h"
#include "libcore/files/known_place.h"
#include "libcore/os/calls.h"
#include "libcore/os/replace.h"

/* Where the archive goes: standard output, or a file that gets its name once it is complete. */
struct archive {
    int fd;                         /* -1: standard output */
    uint64_t size;                  /* of the file so far */
    const struct esdb_codec *codec; /* NULL: not compressed */
    struct cmd_compressor compressor;
    struct cmd_progress progress;
    const char *file; /* NULL: standard output */
    struct cmd_earlier_tar earlier;
    struct es_backup_outcome outcome;
    struct esdb_error lack; /* ESDB_EINCOMPLETE: it was written, but without some archived events */
};

static int put(void *context, const void *bytes, size_t len) {
    struct archive *a = context;
    if (a->fd < 0) {
        cmd_out_add(cmd_stdout(), bytes, len);
        return cmd_stdout()->failed ? -EIO : 0;
    }
    a->size += len;
    return es_pwrite(a->fd, bytes, len, a->size - len);
}

static int put_compressed(void *context, const void *bytes, size_t len) {
    struct archive *a = context;
    return cmd_compressor_add(&a->compressor, bytes, len);
}

static int write_tar(esdb *db, struct archive *a, const char *name, const struct es_backup_request *request,
                     struct esdb_backup_result *r, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_backup_tar(db, name, a->codec ? put_compressed : put, request, r, &why);
    if (rc == ESDB_EINCOMPLETE) {
        a->lack = why;
        return 0;
    }
    *err = why;
    return rc;
}

static int write_compressed(esdb *db, struct archive *a, const char *name, const struct es_backup_request *request,
                            struct esdb_backup_result *r, struct esdb_error *err) {
    int rc = cmd_compressor_init(&a->compressor, a->codec, put, a);
    if (rc == 0)
        rc = write_tar(db, a, name, request, r, err);
    if (rc == 0)
        rc = cmd_compressor_end(&a->compressor);
    cmd_compressor_release(&a->compressor);
    return rc;
}

static void show_progress(void *context, uint64_t done, uint64_t total) {
    struct archive *a = context;
    cmd_progress_update(&a->progress, done, total, true);
}

/* Of a pipe, nothing is known. */
static uint64_t room(void *context) {
    const struct archive *a = context;
    const int fd = a->fd < 0 ? STDOUT_FILENO : a->fd;
    struct stat st;
    if (a->fd < 0)
        cmd_out_flush(cmd_stdout());
    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? es_disk_available(fd) : UINT64_MAX;
}

static void judge_earlier(void *context, const struct es_backup_source *s) {
    struct archive *a = context;
    if (a->file && !a->earlier.reason_to_keep && cmd_backup_needs_earlier_tar(s, a->file))
        a->earlier.reason_to_keep = ES_MAY_HAVE_LACKING_EVENTS;
}

/* Returns the store's own name: the last component of its real path. */
static const char *name_of(const char *path, char real[PATH_MAX]) {
    const char *slash = realpath(path, real) ? strrchr(real, '/') : NULL;
    return slash && slash[1] ? slash + 1 : "store";
}

static const char *directory_of(const char *file, char path[PATH_MAX]) {
    const char *slash = strrchr(file, '/');
    snprintf(path, PATH_MAX, "%.*s", slash ? (int)(slash - file + 1) : 1, slash ? file : ".");
    return path;
}

static int write_archive(esdb *db, struct archive *a, const char *name, struct esdb_backup_result *r) {
    const bool remembers = a->earlier.no_archive && cmd_backup_outside_archives() == ES_OUTSIDE_AS_BEFORE;
    const struct es_backup_request request = {.o = {.progress = show_progress, .context = a},
                                              .outside =
                                                  remembers ? ES_OUTSIDE_LEFT_OUT : cmd_backup_outside_archives(),
                                              .room = room,
                                              .on_gaps = judge_earlier,
                                              .outcome = &a->outcome,
                                              .configured_archive = cmd_configured_archive()};
    struct esdb_error err = {0};
    cmd_progress_begin(&a->progress, "backed up");
    int rc = a->codec ? write_compressed(db, a, name, &request, r, &err) : write_tar(db, a, name, &request, r, &err);
    cmd_progress_end(&a->progress);
    if (a->fd < 0 && cmd_stdout()->failed)
        return ES_EXIT_SYSTEM; /* already reported */
    return cmd_backup_report(rc, &err);
}

/* Opens and locks the temporary file, so that two runs never write to the same one. Returns an exit status. */
static int claim(const char *temporary, int *out) {
    struct stat opened, named;
    int fd = open(temporary, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    bool busy = fd >= 0 && ((flock(fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) || fstat(fd, &opened) < 0 ||
                            lstat(temporary, &named) < 0 || opened.st_ino != named.st_ino);
    if (fd >= 0 && !busy && ftruncate(fd, 0) == 0) {
        *out = fd;
        return 0;
    }
    cmd_message("%s: %s", temporary, busy ? "is being written by another process" : strerror(errno));
    if (fd >= 0)
        close(fd);
    return busy ? ES_EXIT_UNAVAILABLE : ES_EXIT_SYSTEM;
}

/* Refuses a file in a store's directory, log/ or tables/, where it could replace a file of the store. */
static void check_outside(const char *file) {
    char path[PATH_MAX + 32], real[PATH_MAX];
    if (!realpath(directory_of(file, path), real))
        return;
    const char *slash = strrchr(real, '/');
    snprintf(path, sizeof path, "%s%s/store.yaml", real,
             strcmp(slash, "/log") && strcmp(slash, "/tables") ? "" : "/..");
    if (access(path, F_OK) == 0)
        cmd_usage_error("--tar: %s is inside a store", file);
}

/* The archive is renamed into place, which would destroy a device, a named pipe, or a link like /dev/stdout. */
static void check_replaceable(const char *file) {
    struct stat st, link, output;
    if (stat(file, &st) < 0 || S_ISDIR(st.st_mode))
        return;
    const bool leads_to_output = lstat(file, &link) == 0 && S_ISLNK(link.st_mode) &&
                                 fstat(STDOUT_FILENO, &output) == 0 && st.st_dev == output.st_dev &&
                                 st.st_ino == output.st_ino;
    if (!S_ISREG(st.st_mode) || leads_to_output)
        cmd_usage_error("--tar: %s is not a regular file; to write to it, use --tar - and redirect the output", file);
}

static const char *volatile unfinished; /* the temporary file, while it is this process's to remove */

static void remove_and_end(int number) {
    if (unfinished)
        unlink(unfinished);
    cmd_end_at_once(number);
}

static void remove_on_signal(const char *temporary) {
    static const int signals[] = {SIGHUP, SIGINT, SIGTERM};
    unfinished = temporary;
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        if (signal(signals[i], remove_and_end) == SIG_IGN)
            signal(signals[i], SIG_IGN);
}

/* Sets the file aside if there is a reason. Returns 0 or -errno. */
static int keep_earlier(const char *file, const char *reason) {
    if (!reason)
        return 0;
    const int rc = es_keep_earlier_backup(AT_FDCWD, file, reason);
    return rc < 0 ? rc : es_sync_parent(file);
}

static int write_file(esdb *db, struct archive *a, const char *file, const char *name, struct esdb_backup_result *r) {
    char temporary[PATH_MAX], directory[PATH_MAX];
    struct esdb_error err = {0};
    int n = snprintf(temporary, sizeof temporary, "%s.esdb-new", file);
    if (n < 0 || (size_t)n >= sizeof temporary)
        cmd_usage_error("--tar: the path is too long");
    int status = cmd_report(es_known_place_check_mounted(db, directory_of(file, directory), "its backups", &err), &err);
    if (status == 0)
        status = claim(temporary, &a->fd);
    if (status != 0)
        return status;
    remove_on_signal(temporary);
    a->file = file;
    status = cmd_backup_check_earlier_tar(db, file, &a->earlier);
    if (status == 0)
        status = write_archive(db, a, name, r);
    int rc = -ECANCELED;
    if (status == 0)
        rc = fsync(a->fd) == 0 ? 0 : -errno;
    unfinished = NULL; /* after the sync, which is long enough to be interrupted */
    if (rc == 0)
        rc = keep_earlier(file, a->earlier.reason_to_keep);
    rc = es_replace(AT_FDCWD, a->fd, temporary, file, ES_SYNC_NAME, rc);
    if (rc < 0 && status == 0) {
        cmd_message("%s: %s", file, strerror(-rc));
        status = ES_EXIT_SYSTEM;
    }
    close(a->fd);
    if (status == 0)
        es_known_place_remember(db, directory);
    return status;
}

int cmd_backup_tar(const char *file, const char *name, const struct esdb_codec *codec, bool json, bool quiet) {
    struct archive a = {.fd = -1, .codec = codec};
    struct esdb_backup_result r = {0};
    char real[PATH_MAX];
    bool to_stdout = strcmp(file, "-") == 0;
    esdb *db;
    if (to_stdout && cmd_stdout()->terminal)
        cmd_usage_error("--tar -: refusing to write an archive to a terminal");
    if (to_stdout && json)
        cmd_usage_error("--json cannot be used with --tar -");
    if (!to_stdout) {
        check_outside(file);
        check_replaceable(file);
    }
    int status = cmd_open_store(ESDB_READ, &db);
    if (status != 0)
        return status;
    uint64_t began_us = cmd_backup_begin(db);
    if (!name)
        name = name_of(esdb_path(db), real);
    status = to_stdout ? write_archive(db, &a, name, &r) : write_file(db, &a, file, name, &r);
    a.outcome.drops_outside = a.outcome.no_archive && a.earlier.is_backup && !a.earlier.no_archive;
    if (status == 0)
        es_note_backup(db, began_us, r.end_position, &a.outcome);
    if (status == 0 && !to_stdout && !quiet)
        cmd_backup_summary(file, &r, &a.outcome, json);
    if (status == 0)
        status = cmd_report(a.lack.code, &a.lack);
    cmd_leave_store(db);
    return status;
}
