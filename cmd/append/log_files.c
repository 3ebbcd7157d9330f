/* log_files.c: see log_files.h. */
#include "cmd/append/log_files.h"

#include <assert.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/append/file_patterns.h"
#include "cmd/append/file_survey.h"
#include "cmd/common/cmd.h"
#include "format/text/encoding.h"
#include "libcore/import/log_files/log_names.h"

#define RESERVE_LEAST 4 /* fewer NUL bytes may end a character of UTF-16 or UTF-32 */
#define MAGIC_BYTES 4
#define RESERVE_BLOCK (64u << 10)
#define GUARD_BYTES 4096
#define SPARE_PATHS (3 * ES_FILES_MAX) /* several may lead to one file */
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

static void note_failure(void *context, const char *path, int error) {
    struct cmd_logs *logs = context;

    if (error == ENOENT || error == ENOTDIR || logs->error != 0)
        return;
    logs->error = error;
    snprintf(logs->wrong, sizeof logs->wrong, "%.300s: %s", path, strerror(error));
}

size_t cmd_logs_max(void) {
    return cmd_has("finished") ? ES_FINISHED_FILES_MAX : ES_FILES_MAX;
}

static bool has_too_many_paths(const struct cmd_logs *logs) {
    return logs->count > cmd_logs_max() + SPARE_PATHS;
}

bool cmd_logs_have_pattern(const struct cmd_logs *logs, size_t pattern) {
    const size_t *matched = (const void *)logs->patterns.at;

    for (size_t i = logs->patterns.len / sizeof pattern; i-- > 0;)
        if (matched[i] == pattern)
            return true;
    return false;
}

static void add_file(void *context, const char *path, size_t pattern) {
    struct cmd_logs *logs = context;
    struct statx s;

    if (statx(AT_FDCWD, path, 0, WANTED, &s) != 0) {
        note_failure(logs, path, errno);
        return;
    }
    if (!S_ISREG(s.stx_mode) || has_too_many_paths(logs))
        return;
    if (!cmd_logs_have_pattern(logs, pattern))
        cmd_need_memory(es_buffer_add(&logs->patterns, &pattern, sizeof pattern) == 0);
    size_t size = strlen(path) + 1;

    logs->at = cmd_grow(logs->at, (logs->count + 1) * sizeof *logs->at);
    logs->at[logs->count++] = (struct cmd_log){.file = {.path = memcpy(cmd_alloc(size), path, size),
                                                        .pattern = pattern,
                                                        .status = status_of(&s),
                                                        .changed_us = microseconds(s.stx_ctime)},
                                               .device = (uint64_t)s.stx_dev_major << 32 | s.stx_dev_minor,
                                               .encoding = logs->encoding};
}

static int by_inode(const void *left, const void *right) {
    const struct cmd_log *a = left, *b = right;

    if (a->file.status.inode != b->file.status.inode)
        return a->file.status.inode < b->file.status.inode ? -1 : 1;
    return (a->device > b->device) - (a->device < b->device);
}

static int count_symbolic_links(const char *path) {
    char part[PATH_MAX];
    struct stat st;
    int count = 0;

    for (const char *end = path; *end;) {
        end = strchrnul(end + 1, '/');
        snprintf(part, sizeof part, "%.*s", (int)(end - path), path);
        count += lstat(part, &st) == 0 && S_ISLNK(st.st_mode);
    }
    return count;
}

/* Of the paths to one file, the first is kept. One such as latest/job.log will lead to another file tomorrow. */
static int by_inode_and_path(const void *left, const void *right) {
    const struct cmd_log *a = left, *b = right;
    int order = by_inode(a, b);

    if (order == 0)
        order = count_symbolic_links(a->file.path) - count_symbolic_links(b->file.path);
    return order != 0 ? order : strcmp(a->file.path, b->file.path);
}

static bool have_same_real_path(const char *a, const char *b) {
    char a_real[PATH_MAX], b_real[PATH_MAX];

    return !realpath(a, a_real) || !realpath(b, b_real) || strcmp(a_real, b_real) == 0;
}

/* Returns whether the sorted list ends with this file. Each hard link to a finished file is a file of its own. */
static bool is_listed(const struct cmd_log *list, size_t count, const struct cmd_log *log) {
    while (count-- > 0 && by_inode(&list[count], log) == 0)
        if (!cmd_has("finished") || have_same_real_path(list[count].file.path, log->file.path))
            return true;
    return false;
}

void cmd_logs_find(struct cmd_logs *logs, const char *encoding) {
    size_t kept = 1;

    *logs = (struct cmd_logs){.encoding = encoding};
    cmd_walk_patterns(&(struct cmd_pattern_walk){logs, add_file, note_failure});
    if (logs->count == 0 || has_too_many_paths(logs))
        return;
    qsort(logs->at, logs->count, sizeof *logs->at, by_inode_and_path);
    for (size_t i = 1; i < logs->count; i++) {
        if (is_listed(logs->at, kept, &logs->at[i]))
            free((char *)logs->at[i].file.path);
        else
            logs->at[kept++] = logs->at[i];
    }
    logs->count = kept;
}

struct cmd_log *cmd_logs_find_same(const struct cmd_logs *logs, const struct cmd_log *log) {
    return logs->count > 0 ? bsearch(log, logs->at, logs->count, sizeof *log, by_inode) : NULL;
}

void cmd_logs_release(struct cmd_logs *logs) {
    for (size_t i = 0; i < logs->count; i++)
        free((char *)logs->at[i].file.path);
    free(logs->at);
    es_buffer_release(&logs->patterns);
    *logs = (struct cmd_logs){0};
}

/* ---- reading ---- */

/* A file that has moved explains any other failure. */
static void fail(struct cmd_log *log, int error, const char *wrong) {
    if (log->file.condition == ES_FILE_HAS_MOVED)
        return;
    log->file.condition = error == ENOTSUP ? ES_FILE_IS_UNSUPPORTED : ES_FILE_IS_UNREADABLE;
    log->error = error;
    snprintf(log->wrong, sizeof log->wrong, "%s", wrong ? wrong : strerror(error));
}

void cmd_log_refuse(struct cmd_log *log, const char *why) {
    fail(log, ENOTSUP, why);
}

void cmd_log_exit(const struct cmd_log *log, const struct esdb_error *err) {
    cmd_message("%s: %s", log->file.path, err->text);
    exit(cmd_finish(esdb_exit_status(err->code)));
}

static bool note_move(struct cmd_log *log) {
    log->file.condition = ES_FILE_HAS_MOVED;
    return false;
}

/* False: it is shorter, or cannot be read. */
static bool read_at(const struct cmd_log_reader *r, char *at, size_t len, uint64_t offset) {
    ssize_t n = pread(r->input.fd, at, len, (off_t)offset);

    if (n < 0)
        fail(r->log, errno, NULL);
    return n == (ssize_t)len;
}

static bool read_guard(const struct cmd_log_reader *r, uint64_t end, struct cmd_log_guard *out) {
    char bytes[2 * GUARD_BYTES];
    size_t len = end < GUARD_BYTES ? (size_t)end : GUARD_BYTES;

    if (!read_at(r, bytes, len, end - len) || !read_at(r, bytes + len, len, 0))
        return false;
    *out = (struct cmd_log_guard){end, XXH64(bytes, 2 * len, 0)};
    return true;
}

bool cmd_log_has_guard(const struct cmd_log_reader *r, struct cmd_log_guard guard) {
    struct cmd_log_guard now;

    return read_guard(r, guard.end, &now) && now.hash == guard.hash;
}

/* Returns where the holes at the end of the file begin. */
static uint64_t find_end_of_data(const struct cmd_log_reader *r) {
    uint64_t size = r->log->file.status.size;
    off_t end = 0, data;

    while ((data = lseek(r->input.fd, end, SEEK_DATA)) >= 0 && (uint64_t)data < size)
        if ((end = lseek(r->input.fd, data, SEEK_HOLE)) < 0)
            return size;
    return (data < 0 && errno != ENXIO) || (uint64_t)end > size ? size : (uint64_t)end;
}

/* Moves *end back to after the last byte that is not NUL. */
static bool skip_zeros_backwards(const struct cmd_log_reader *r, uint64_t *end) {
    char block[RESERVE_BLOCK];
    size_t len = 0;

    while (len == 0 && *end > 0) {
        len = *end < sizeof block ? (size_t)*end : sizeof block;
        if (!read_at(r, block, len, *end - len))
            return false;
        for (; len > 0 && block[len - 1] == '\0'; len--)
            --*end;
    }
    return true;
}

/* A logger that maps its file into memory extends it in advance, and fills the NUL bytes in as it writes. */
static bool measure_reserve(const struct cmd_log_reader *r) {
    struct es_file_status *status = &r->log->file.status;
    const char *encoding = r->log->encoding;
    char last[RESERVE_LEAST], first[RESERVE_LEAST];

    if (status->size < RESERVE_LEAST)
        return true;
    if (!read_at(r, last, sizeof last, status->size - sizeof last))
        return false;
    if (memcmp(last, (char[RESERVE_LEAST]){0}, sizeof last) != 0)
        return true;
    if (!read_at(r, first, sizeof first, 0))
        return false;
    if (sv_detect_compression((struct esdb_text){first, sizeof first}) != SV_PLAIN)
        return true;
    uint64_t end = find_end_of_data(r);

    if (!skip_zeros_backwards(r, &end))
        return false;
    fmt_marked_encoding((struct esdb_text){first, sizeof first}, true, &encoding);
    struct esdb_error err = {0};
    int unit = es_encoding_check(encoding, &err);

    if (unit < 0)
        cmd_log_exit(r->log, &err);
    assert(unit > 0);
    while (end % (unsigned)unit != 0 && end < status->size)
        end++;
    status->reserved = status->size - end;
    return true;
}

static bool is_as_found(const struct cmd_log_reader *r) {
    struct cmd_log *log = r->log;
    const struct es_file_status *found = &log->file.status;
    struct statx s;

    if (statx(r->input.fd, "", AT_EMPTY_PATH, WANTED, &s) != 0) {
        fail(log, errno, NULL);
        return false;
    }
    struct es_file_status status = status_of(&s);

    if (log->is_trusted ? !es_file_is_unchanged(&status, found) : !es_file_is_same(&status, found))
        return note_move(log);
    if (log->is_measured)
        return true;
    /* A guard that comes from the last look also shows whether the file has changed since that. */
    log->is_measured =
        measure_reserve(r) && (log->guard.end > 0 || read_guard(r, found->size - found->reserved, &log->guard));
    return log->is_measured || (log->error == 0 && note_move(log));
}

bool cmd_log_open(struct cmd_log_reader *r, struct cmd_log *log) {
    int fd = open(log->file.path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    *r = (struct cmd_log_reader){.log = log, .input = {.fd = fd}};
    if (fd < 0 && errno == ENOENT)
        return note_move(log);
    if (fd < 0) {
        fail(log, errno, NULL);
        return false;
    }
    if (!is_as_found(r)) {
        close(fd);
        return false;
    }
    r->input.end = log->file.status.size - log->file.status.reserved;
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
 * UTF-16, and up to three begin UTF-32. */
static size_t skip_hole(struct cmd_log_reader *r, char *at, size_t len) {
    size_t zeros = 0;

    while (zeros < len && at[zeros] == '\0')
        zeros++;
    if (r->hole == 0 && zeros < RESERVE_LEAST && (zeros == 1 || r->log->encoding || fmt_wide_encoding(at, len)))
        zeros = 0;
    memmove(at, at + zeros, len - zeros);
    r->hole += zeros;
    r->has_text = zeros < len;
    return len - zeros;
}

/* Not every compression has a magic number that is known here, and such bytes must not become lines. A file that is too short
 * for one may have only just been begun. */
static bool has_other_compression(const struct cmd_log_reader *r, ssize_t n, int error) {
    return !r->input.d && (n < 0 ? error == EBADMSG : es_name_is_compressed(r->log->file.path));
}

/* Returns whether what was read is text of the file that the look has found. */
static bool is_valid(struct cmd_log_reader *r, ssize_t n, int error) {
    struct cmd_log *log = r->log;
    int earlier_error = log->error;

    if (cmd_stopped || !cmd_log_has_guard(r, log->guard))
        return log->error == earlier_error && note_move(log);
    if (has_other_compression(r, n, error) && r->input.end < MAGIC_BYTES)
        fail(log, EBADMSG, "the compressed data is truncated");
    else if (has_other_compression(r, n, error))
        fail(log, ENOTSUP, "only gzip and zstd can be read; decompress this file, or leave it out with --exclude");
    else if (n < 0)
        fail(log, error, r->input.wrong);
    else
        return true;
    return false;
}

ssize_t cmd_log_read(struct cmd_log_reader *r, char *at, size_t room) {
    while (r->input.end > 0) {
        ssize_t n = cmd_input_read(&r->input, at, room);
        int error = errno;

        if (n < 0 && error == EINTR)
            continue;
        r->log->is_compressed = r->input.d != NULL;
        if (!is_valid(r, n, error))
            return -1;
        if (n == 0 || r->has_text)
            return n;
        size_t len = skip_hole(r, at, (size_t)n);

        if (len > 0)
            return (ssize_t)len;
    }
    return 0;
}

void cmd_log_seek(struct cmd_log_reader *r, uint64_t offset) {
    assert(r->has_text && !r->input.d);
    r->input.read = r->hole + offset;
}
