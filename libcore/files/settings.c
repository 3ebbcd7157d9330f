#include "libcore/files/settings.h"
#include "format/bytes.h"
#include "libcore/base/node_advice.h"
#include "libcore/base/number.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/base/yaml_reader.h"
#include "libcore/files/handle.h"
#include "libcore/os/calls.h"

#define STORE_YAML "store.yaml"
#define KEY_ROOM 64

size_t es_settings_print(const struct es_settings *s, char *out, size_t room) {
    char id[37], restored[48] = "";
    es_uuid_print(s->user.store_id, id);
    if (s->restored)
        snprintf(restored, sizeof restored, "restored_position: %llu\n", (unsigned long long)s->restored_position);
    int n = snprintf(out, room,
                     "# An esdb store. Made by esdb-init; do not edit while the store is in use.\n"
                     "format: %u\n"
                     "features_optional: 0x%llx\n"
                     "features_required: 0x%llx\n"
                     "store_id: %s\n"
                     "incarnation: 0x%llx\n"
                     "created_us: %llu\n"
                     "segment_size: %llu\n"
                     "durability: %s\n"
                     "shared: %s\n"
                     "%s%s%s",
                     s->version, (unsigned long long)s->features_optional, (unsigned long long)s->features_required, id,
                     (unsigned long long)s->incarnation, (unsigned long long)s->created_us,
                     (unsigned long long)s->user.segment_size,
                     s->user.durability == ESDB_NOT_DURABLE ? "none" : "fsync", s->user.shared_group ? "group" : "no",
                     s->replicated ? "replicated: yes\n" : "", restored, s->backup ? "backup: yes\n" : "");
    return n < 0 || (size_t)n >= room ? 0 : (size_t)n;
}

static bool parse_number(const char *text, uint64_t *out) {
    char *end;
    if (*text < '0' || *text > '9')
        return false;
    errno = 0;
    *out = strtoull(text, &end, 0);
    return errno == 0 && *end == '\0';
}

/* Applies one setting. Unknown keys are ignored: features_required covers what must be understood. */
static bool set(struct es_settings *s, const char *key, const char *value) {
    uint64_t n = 0;
    bool number = parse_number(value, &n);
    if (strcmp(key, "format") == 0)
        s->version = n > UINT32_MAX ? UINT32_MAX : (uint32_t)n;
    else if (strcmp(key, "features_optional") == 0)
        s->features_optional = n;
    else if (strcmp(key, "features_required") == 0)
        s->features_required = n;
    else if (strcmp(key, "incarnation") == 0)
        s->incarnation = n;
    else if (strcmp(key, "created_us") == 0)
        s->created_us = n;
    else if (strcmp(key, "segment_size") == 0)
        s->user.segment_size = n;
    else if (strcmp(key, "restored_position") == 0) {
        s->restored = true;
        s->restored_position = n;
    } else if (strcmp(key, "store_id") == 0)
        return es_uuid_parse(value, s->user.store_id);
    else if (strcmp(key, "durability") == 0) {
        s->user.durability = strcmp(value, "none") == 0 ? ESDB_NOT_DURABLE : ESDB_DURABLE;
        return strcmp(value, "none") == 0 || strcmp(value, "fsync") == 0;
    } else if (strcmp(key, "shared") == 0) {
        s->user.shared_group = strcmp(value, "group") == 0;
        return strcmp(value, "group") == 0 || strcmp(value, "no") == 0;
    } else if (strcmp(key, "replicated") == 0) {
        s->replicated = strcmp(value, "yes") == 0;
        return strcmp(value, "yes") == 0 || strcmp(value, "no") == 0;
    } else if (strcmp(key, "backup") == 0) {
        s->backup = strcmp(value, "yes") == 0;
        return strcmp(value, "yes") == 0 || strcmp(value, "no") == 0;
    } else
        return true;
    return number;
}

/* Takes an item of a flat mapping of scalars. `key` is "" unless a value is due. Returns NULL or what is wrong. */
static const char *take_item(const struct es_yaml *y, int *maps, char key[KEY_ROOM], struct es_settings *s) {
    *maps += y->kind == ES_YAML_MAP;
    if (*maps > 1 || y->kind == ES_YAML_LIST || y->kind == ES_YAML_ALIAS)
        return "a setting is not a plain value";
    if (!y->scalar)
        return y->has_anchor ? "an anchor" : NULL;
    if (*maps == 0 || y->has_anchor || y->has_tag)
        return "expected a flat mapping of settings";
    if (!key[0]) {
        snprintf(key, KEY_ROOM, "%s", y->scalar);
        return NULL;
    }
    bool is_valid = set(s, key, y->scalar);
    key[0] = '\0';
    return is_valid ? NULL : "invalid value for a setting";
}

static int check(const struct es_settings *s, const char *path, struct esdb_error *err) {
    if (s->version > FMT_VERSION || (s->features_required & ~ES_FEATURES_KNOWN) != 0)
        return es_fail(err, ESDB_EUSAGE,
                       "%s: the store has format %u (features 0x%llx), but this esdb supports only format %u", path,
                       s->version, (unsigned long long)s->features_required, FMT_VERSION);
    if (s->version == 0 || s->incarnation == 0 || s->user.segment_size < FMT_SEGMENT_SIZE_MIN ||
        s->user.segment_size > FMT_SEGMENT_SIZE_MAX)
        return es_fail_at(err, ESDB_EUSAGE, STORE_YAML, 0, "%s/" STORE_YAML ": a setting is missing or out of range",
                          path);
    return 0;
}

/* Parses unchanged output of es_settings_print, with one "key: value" per line. Accepts only text that printing
 * reproduces byte for byte, so libyaml would read the same; but libyaml takes longer than everything else in opening a
 * store. */
static bool parse_printed(const char *text, size_t len, struct es_settings *out) {
    char line[128], again[1024];
    struct es_settings s = {0};
    for (const char *at = text, *end = text + len; at < end;) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        size_t n = newline ? (size_t)(newline - at) : sizeof line;
        if (n >= sizeof line)
            return false;
        memcpy(line, at, n);
        line[n] = '\0';
        at += n + 1;
        char *value = strstr(line, ": ");
        if (line[0] == '#')
            continue;
        if (!value)
            return false;
        *value = '\0';
        if (!set(&s, line, value + 2))
            return false;
    }
    if (es_settings_print(&s, again, sizeof again) != len || memcmp(again, text, len) != 0)
        return false;
    *out = s;
    return true;
}

/* Parses settings that were edited by hand. */
static int parse_yaml(const unsigned char *text, size_t len, const char *path, struct es_settings *out,
                      struct esdb_error *err) {
    struct es_yaml y;
    char key[KEY_ROOM] = "";
    const char *wrong = NULL;
    int maps = 0, rc = es_yaml_init(&y, (const char *)text, len);
    while (rc == 0 && !wrong && (rc = es_yaml_next(&y)) == 0 && y.kind != ES_YAML_END)
        wrong = take_item(&y, &maps, key, out);
    es_yaml_release(&y);
    if (rc == ESDB_EUSAGE)
        return es_fail_at(err, rc, STORE_YAML, 0, "%s/" STORE_YAML ", line %zu, column %zu: not YAML: %s", path,
                          y.place.line, y.place.column, y.problem);
    if (rc != 0)
        return es_fail(err, rc, "%s/" STORE_YAML, path);
    return wrong ? es_fail_at(err, ESDB_EUSAGE, STORE_YAML, 0, "%s/" STORE_YAML ", line %zu: %s", path, y.place.line,
                              wrong)
                 : 0;
}

int es_settings_parse(const unsigned char *text, size_t len, const char *path, struct es_settings *out,
                      struct esdb_error *err) {
    struct es_settings s = {0};
    int rc = parse_printed((const char *)text, len, &s) ? 0 : parse_yaml(text, len, path, &s, err);
    if (rc == 0)
        rc = check(&s, path, err);
    if (rc == 0)
        *out = s;
    return rc;
}

/* ---- a log without its store.yaml ---- */

static int has_frames(void *context, const char *name) {
    const int *log = context;
    unsigned char block[4096];
    uint64_t index;
    if (!es_index_parse(name, &index) || strcmp(name + 16, ".log") != 0)
        return 0;
    if (index != 1)
        return 1;
    int fd = es_openat(*log, name, O_RDONLY, 0);
    ssize_t n = fd;
    for (uint64_t at = FMT_SEGMENT_HEADER_SIZE; n >= 0; at += sizeof block) {
        n = es_pread(fd, block, sizeof block, at);
        if (n <= 0 || !fmt_all_zero(block, (size_t)n))
            break;
    }
    es_close(&fd);
    return n > 0 ? 1 : (int)n;
}

int es_log_holds_frames(int dir) {
    int log = es_opendirat(dir, "log");
    if (log < 0)
        return log == -ENOENT ? 0 : log;
    int rc = es_list_dir(dir, "log", has_frames, &log);
    es_close(&log);
    return rc;
}

int es_fail_lost_settings(const char *path, struct esdb_error *err) {
    int dir = es_open_directory(path);
    bool node = dir >= 0 && es_fstatat(dir, "raft", &(struct stat){0}) == 0;
    es_close(&dir);
    if (node)
        return es_fail_at(
            err, ESDB_ECORRUPT, STORE_YAML, 0,
            "%s: damaged node: " STORE_YAML
            " is missing or empty; copy it from another node, or run esdb-raftd --rejoin. " ES_REJOIN_CONDITION,
            path);
    return es_fail_at(err, ESDB_ECORRUPT, "store.yaml", 0,
                      "%s: damaged store: log/ contains events, but store.yaml is missing or empty; restore it with "
                      "esdb-verify --repair --from-backup BACKUP STORE or from a "
                      "copy, or run esdb-init --from-log",
                      path);
}

static int fail_missing(int dir, const char *path, struct esdb_error *err) {
    struct stat st;
    bool node = es_fstatat(dir, "raft", &st) == 0, frames = es_log_holds_frames(dir) == 1;
    if (frames)
        return es_fail_lost_settings(path, err);
    if (node)
        return es_fail(
            err, ESDB_EUSAGE,
            "%s: this node has not joined its cluster yet; the log of esdb-raftd says what it is waiting for", path);
    return es_fail(err, ESDB_EUSAGE, "%s: not an esdb store (it has no " STORE_YAML ")", path);
}

static bool is_backup(const unsigned char *text, ssize_t len) {
    struct es_settings s;
    return len > 0 && parse_printed((const char *)text, (size_t)len, &s) && s.backup;
}

int es_settings_load(int dir, const char *path, struct es_settings *out, struct esdb_error *err) {
    struct es_buffer text = {0}; /* not an array of the maximum size: each process would touch its stack pages */
    struct stat st;
    int fd = es_openat_stat(dir, STORE_YAML, O_RDONLY, 0, &st);
    if (fd == -ENOENT || (fd >= 0 && st.st_size == 0 && es_log_holds_frames(dir) == 1)) {
        es_close(&fd);
        return fail_missing(dir, path, err);
    }
    if (fd < 0)
        return es_fail_open(err, fd, path, STORE_YAML);
    bool large = (uint64_t)st.st_size >= FMT_SETTINGS_SIZE_MAX;
    ssize_t n = large ? 0 : es_buffer_reserve(&text, (size_t)st.st_size + 1);
    if (n == 0 && !large)
        n = es_pread(fd, text.at, (size_t)st.st_size, 0);
    es_close(&fd);
    int rc;
    if (st.st_nlink > 1 && !is_backup(text.at, n)) /* rsync --link-dest links all files of a backup */
        rc = es_fail_open(err, -EMLINK, path, STORE_YAML);
    else if (n < 0)
        rc = es_fail(err, (int)n, "%s/" STORE_YAML, path);
    else if (large)
        rc = es_fail_at(err, ESDB_EUSAGE, STORE_YAML, 0, "%s/" STORE_YAML ": is larger than %u bytes", path,
                        FMT_SETTINGS_SIZE_MAX);
    else
        rc = es_settings_parse(text.at, (size_t)n, path, out, err);
    es_buffer_release(&text);
    return rc;
}
