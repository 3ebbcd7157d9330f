/* log_files.c: see log_files.h. */
#include "cmd/append/log_files.h"

#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/cmd.h"

#define GUARD_BYTES 4096
#define WANTED (STATX_BASIC_STATS | STATX_BTIME)

/* ---- finding ---- */

static uint64_t microseconds(struct statx_timestamp t) {
    return t.tv_sec < 0 ? 0 : ((uint64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000) & INT64_MAX;
}

static struct es_file_status status_of(const struct statx *s) {
    return (struct es_file_status){.inode = s->stx_ino & INT64_MAX,
                                   .born_us = s->stx_mask & STATX_BTIME ? microseconds(s->stx_btime) : 0,
                                   .size = s->stx_size,
                                   .modified_us = microseconds(s->stx_mtime)};
}

static void note_failure(struct cmd_logs *logs, const char *path, int error) {
    if (error == 0 || error == ENOENT || error == ENOTDIR || logs->error != 0)
        return;
    logs->error = error;
    snprintf(logs->wrong, sizeof logs->wrong, "%.300s: %s", path, strerror(error));
}

static void add_file(struct cmd_logs *logs, const char *path) {
    struct statx s;

    if (statx(AT_FDCWD, path, 0, WANTED, &s) != 0) {
        note_failure(logs, path, errno);
        return;
    }
    if (!S_ISREG(s.stx_mode) || logs->count > ES_FILES_MAX)
        return;
    const char *slash = strrchr(path, '/');
    size_t size = strlen(path) + 1, folder_len = slash ? (size_t)(slash + 1 - path) : 0;
    char *copy = memcpy(cmd_alloc(size), path, size);

    logs->at = cmd_grow(logs->at, (logs->count + 1) * sizeof *logs->at);
    logs->at[logs->count++] = (struct cmd_log){.file = {.name = copy + folder_len,
                                                        .folder = (uint32_t)XXH64(path, folder_len, 0),
                                                        .status = status_of(&s),
                                                        .own = ES_NO_RECORD,
                                                        .record = ES_NO_RECORD},
                                               .path = copy,
                                               .device = (uint64_t)s.stx_dev_major << 32 | s.stx_dev_minor,
                                               .changed_us = microseconds(s.stx_ctime)};
}

static void expand(struct cmd_logs *logs, char path[PATH_MAX], size_t len, const char *pattern);

/* Adds a name to the first `len` bytes of the path. `rest` of the pattern is empty, or begins with a slash. */
static void descend(struct cmd_logs *logs, char path[PATH_MAX], size_t len, const char *name, const char *rest) {
    len += (size_t)snprintf(path + len, PATH_MAX - len, "%s%.1s", name, rest);
    if (len >= PATH_MAX)
        note_failure(logs, path, ENAMETOOLONG);
    else if (*rest)
        expand(logs, path, len, rest + 1);
    else
        add_file(logs, path);
}

/* glob(3) is not used, because it looks up users, for which a static program would have to load modules. */
static void expand(struct cmd_logs *logs, char path[PATH_MAX], size_t len, const char *pattern) {
    const char *rest = strchrnul(pattern, '/');
    char part[NAME_MAX + 2];

    snprintf(part, sizeof part, "%.*s", (int)(rest - pattern), pattern);
    if (!strpbrk(part, "*?[\\")) {
        descend(logs, path, len, part, rest);
        return;
    }
    DIR *dir = opendir(len > 0 ? path : ".");

    while (dir) {
        errno = 0;
        const struct dirent *entry = readdir(dir);

        if (!entry)
            break;
        if (fnmatch(part, entry->d_name, FNM_PERIOD) == 0)
            descend(logs, path, len, entry->d_name, rest);
    }
    path[len] = '\0';
    note_failure(logs, len > 0 ? path : ".", errno);
    if (dir)
        closedir(dir);
}

int cmd_log_by_inode(const void *left, const void *right) {
    const struct cmd_log *a = left, *b = right;

    if (a->file.status.inode != b->file.status.inode)
        return a->file.status.inode < b->file.status.inode ? -1 : 1;
    return (a->device > b->device) - (a->device < b->device);
}

static int by_inode_and_path(const void *left, const void *right) {
    const struct cmd_log *a = left, *b = right;
    int order = cmd_log_by_inode(a, b);

    return order != 0 ? order : strcmp(a->path, b->path);
}

void cmd_logs_find(struct cmd_logs *logs) {
    char path[PATH_MAX];
    size_t kept = 1;

    *logs = (struct cmd_logs){0};
    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g))
        expand(logs, path, 0, g->value);
    if (logs->count == 0 || logs->count > ES_FILES_MAX)
        return;
    qsort(logs->at, logs->count, sizeof *logs->at, by_inode_and_path);
    for (size_t i = 1; i < logs->count; i++) {
        if (cmd_log_by_inode(&logs->at[i], &logs->at[kept - 1]) == 0)
            free(logs->at[i].path);
        else
            logs->at[kept++] = logs->at[i];
    }
    logs->count = kept;
}

void cmd_logs_release(struct cmd_logs *logs) {
    for (size_t i = 0; i < logs->count; i++) {
        free(logs->at[i].path);
        es_buffer_release(&logs->at[i].fits);
    }
    free(logs->at);
    *logs = (struct cmd_logs){0};
}

/* ---- reading ---- */

static void fail(struct cmd_log *log, int error, const char *wrong) {
    log->error = error;
    snprintf(log->wrong, sizeof log->wrong, "%s", wrong ? wrong : strerror(error));
}

static bool read_guard(const struct cmd_log_reader *r, uint64_t end, struct cmd_log_guard *out) {
    char bytes[GUARD_BYTES];
    size_t len = end < sizeof bytes ? (size_t)end : sizeof bytes;
    ssize_t n = pread(r->input.fd, bytes, len, (off_t)(end - len));

    if (n < 0)
        fail(r->log, errno, NULL);
    if (n != (ssize_t)len)
        return false;
    *out = (struct cmd_log_guard){end, XXH64(bytes, len, 0)};
    return true;
}

bool cmd_log_has_guard(const struct cmd_log_reader *r, struct cmd_log_guard guard) {
    struct cmd_log_guard now;

    return read_guard(r, guard.end, &now) && now.hash == guard.hash;
}

static bool is_as_found(const struct cmd_log_reader *r) {
    struct cmd_log *log = r->log;
    struct statx s;

    if (statx(r->input.fd, "", AT_EMPTY_PATH, WANTED, &s) != 0) {
        fail(log, errno, NULL);
        return false;
    }
    struct es_file_status status = status_of(&s);

    return es_file_is_same(&status, &log->file.status) &&
           (log->guard.end > 0 || read_guard(r, log->file.status.size, &log->guard));
}

bool cmd_log_open(struct cmd_log_reader *r, struct cmd_log *log) {
    int fd = open(log->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    assert(log->file.status.size > 0);
    *r = (struct cmd_log_reader){.log = log, .input = {.fd = fd, .end = log->file.status.size}};
    if (fd < 0 && errno != ENOENT)
        fail(log, errno, NULL);
    if (fd < 0 || !is_as_found(r)) {
        log->has_moved = log->error == 0;
        if (fd >= 0)
            close(fd);
        return false;
    }
    off_t data = lseek(fd, 0, SEEK_DATA);

    if (data > 0)
        r->input.read = r->hole = (uint64_t)data;
    return true;
}

void cmd_log_close(struct cmd_log_reader *r) {
    cmd_input_release(&r->input);
    close(r->input.fd);
}

/* Removes the NUL bytes that copytruncate leaves before the text, and returns how many bytes remain. A single one begins
 * UTF-16. */
static size_t skip_hole(struct cmd_log_reader *r, char *at, size_t len) {
    size_t zeros = 0;

    while (zeros < len && at[zeros] == '\0')
        zeros++;
    if (r->hole == 0 && zeros == 1)
        zeros = 0;
    memmove(at, at + zeros, len - zeros);
    r->hole += zeros;
    r->has_text = zeros < len;
    return len - zeros;
}

/* Not every compression has a magic number that is known here, and such bytes must not become lines. */
static bool has_other_compression(const struct cmd_log_reader *r, ssize_t n, int error) {
    return !r->input.d && (n < 0 ? error == EBADMSG : es_file_has_compressed_name(&r->log->file));
}

ssize_t cmd_log_read(struct cmd_log_reader *r, char *at, size_t room) {
    struct cmd_log *log = r->log;

    for (;;) {
        ssize_t n = cmd_input_read(&r->input, at, room);
        int error = errno;

        if (n < 0 && error == EINTR)
            continue;
        log->is_compressed = r->input.d != NULL;
        if (cmd_stopped || !cmd_log_has_guard(r, log->guard))
            log->has_moved = log->error == 0;
        else if (has_other_compression(r, n, error))
            fail(log, ENOTSUP, "only gzip and zstd can be read; decompress this file, or leave it out of --files");
        else if (n < 0)
            fail(log, error, r->input.wrong);
        if (log->has_moved || log->error != 0)
            return -1;
        if (n == 0 || r->has_text)
            return n;
        size_t len = skip_hole(r, at, (size_t)n);

        if (len > 0)
            return (ssize_t)len;
    }
}

void cmd_log_seek(struct cmd_log_reader *r, uint64_t offset) {
    assert(r->has_text && !r->input.d);
    r->input.read = r->hole + offset;
}
