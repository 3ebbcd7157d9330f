#include "libcore/backup/backup_manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/index/backup_ends.h"
#include "libcore/os/calls.h"

#define LINE_MAX_MANIFEST 160

static const char no_memory[] = "no memory";
static const char newer[] = "was written by a newer version of esdb-backup";

/* The lines with a number, in the order in which they are written. */
#define NUMBER(name, is_hex) {#name, offsetof(struct es_backup_manifest, name), is_hex}
static const struct {
    const char *key;
    size_t offset;
    bool is_hex;
} numbers[] = {
    NUMBER(incarnation, true),    NUMBER(made_us, false),     NUMBER(end_index, false), NUMBER(end_position, false),
    NUMBER(last_epoch_us, false), NUMBER(end_checksum, true), NUMBER(checked, true),
};

/* Numbers of the bits for the lines that were seen. All are mandatory but "checked". */
enum { CHECKED = sizeof numbers / sizeof *numbers - 1, VERSION, STORE_ID, SEGMENT, KEYS };

static int by_name(const void *name, const void *segment) {
    const uint64_t a = *(const uint64_t *)name, b = ((const struct es_backup_segment *)segment)->name;
    return (a > b) - (a < b);
}

struct es_backup_segment *es_manifest_find(const struct es_backup_manifest *m, uint64_t name) {
    size_t count = es_manifest_count(m);
    return count ? bsearch(&name, m->segments.at, count, sizeof(struct es_backup_segment), by_name) : NULL;
}

const struct es_backup_archive *es_manifest_find_archive(const struct es_backup_manifest *m, const char *key) {
    const struct es_backup_archive wanted = {.key = fmt_checksum(key, strlen(key))};
    const size_t count = es_manifest_archive_count(m);
    return count ? bsearch(&wanted, m->archives.at, count, sizeof wanted, es_by_number) : NULL;
}

void es_manifest_release(struct es_backup_manifest *m) {
    es_buffer_release(&m->known_ends);
    es_buffer_release(&m->archives);
    es_buffer_release(&m->segments);
}

/* ---- writing ---- */

int es_manifest_print(const struct es_backup_manifest *m, struct es_buffer *out) {
    char id[37];
    es_uuid_print(m->store_id, id);
    es_buffer_printf(out, "# A backup of an esdb store. Made by esdb-backup; do not edit.\nbackup: 1\nstore_id: %s\n",
                     id);
    for (size_t i = 0; i <= CHECKED; i++) {
        uint64_t n;
        memcpy(&n, (const char *)m + numbers[i].offset, sizeof n);
        es_buffer_printf(out, numbers[i].is_hex ? "%s: 0x%" PRIx64 "\n" : "%s: %" PRIu64 "\n", numbers[i].key, n);
    }
    for (size_t i = 0; i < es_manifest_count(m); i++) {
        const struct es_backup_segment *s = es_manifest_segment(m, i);
        es_buffer_printf(out, "segment: %016" PRIx64 " %" PRIu64 " %016" PRIx64 " %016" PRIx64 " %" PRIu64 "\n",
                         s->name, s->size, s->digest, s->checksum, s->inode);
    }
    if (m->end_listed > 0)
        es_buffer_printf(out, "end_listed: %" PRIu64 "\n", m->end_listed);
    for (ES_EACH(es_listed_end, end, m->known_ends))
        es_buffer_printf(out, "known_end: %016" PRIx64 " %016" PRIx64 "\n", end->index, end->checksum);
    if (m->with_archive > 0)
        es_buffer_printf(out, "with_archive: %" PRIu64 "\n", m->with_archive);
    if (m->no_archive > 0)
        es_buffer_printf(out, "no_archive: %" PRIu64 "\n", m->no_archive);
    if (m->archive_runs > 0)
        es_buffer_printf(out, "archive_runs: %" PRIu64 "\n", m->archive_runs);
    for (size_t i = 0; i < es_manifest_archive_count(m); i++) {
        const struct es_backup_archive *a = es_manifest_archive(m, i);
        es_buffer_printf(out, "archive: %016" PRIx64 " %" PRIu64 " %016" PRIx64 " %016" PRIx64 "\n", a->key, a->size,
                         a->digest, a->identity);
    }
    if (!out->failed)
        es_buffer_printf(out, "digest: %016" PRIx64 "\n", fmt_checksum(out->at, out->len));
    return es_buffer_check(out);
}

/* ---- reading ---- */

/* es_manifest_print writes one line for each key, in a fixed order, so the text is unambiguous. */
static const char *parse_segment(const char *value, struct es_backup_manifest *m) {
    struct es_backup_segment s;
    int end = 0;
    size_t count = es_manifest_count(m);
    if (sscanf(value, "%16" SCNx64 " %" SCNu64 " %16" SCNx64 " %16" SCNx64 " %" SCNu64 "%n", &s.name, &s.size,
               &s.digest, &s.checksum, &s.inode, &end) != 5 ||
        value[end] != '\0')
        return "invalid segment line";
    if (count && s.name <= es_manifest_segment(m, count - 1)->name)
        return "segments are out of order";
    return es_buffer_add(&m->segments, &s, sizeof s) < 0 ? no_memory : NULL;
}

static const char *parse_archive(const char *value, struct es_backup_manifest *m) {
    struct es_backup_archive a;
    int end = 0;
    const int fields = sscanf(value, "%16" SCNx64 " %" SCNu64 " %16" SCNx64 " %16" SCNx64 "%n", &a.key, &a.size,
                              &a.digest, &a.identity, &end);
    if (fields != 4 || value[end] != '\0')
        return "invalid archive line";
    return es_buffer_add(&m->archives, &a, sizeof a) < 0 ? no_memory : NULL;
}

static const char *parse_known_end(const char *value, struct es_backup_manifest *m) {
    struct es_listed_end known;
    int end = 0;
    if (sscanf(value, "%16" SCNx64 " %16" SCNx64 "%n", &known.index, &known.checksum, &end) != 2 || value[end] != '\0')
        return "invalid line of a known end";
    return es_buffer_add(&m->known_ends, &known, sizeof known) < 0 ? no_memory : NULL;
}

static const char *parse_number(const char *value, void *out) {
    char *end;
    errno = 0;
    const uint64_t n = strtoull(value, &end, 0);
    memcpy(out, &n, sizeof n);
    return !fmt_is_digit(value[0]) || errno || *end ? "invalid number" : NULL;
}

static const char *parse_line(const char *line, struct es_backup_manifest *m, unsigned *seen) {
    const char *value = strstr(line, ": ");
    if (line[0] == '#')
        return NULL;
    if (!value)
        return "invalid line";
    const struct esdb_text key = {line, (size_t)(value - line)};
    value += 2;
    if (fmt_text_is(key, "backup")) {
        uint64_t version;
        const char *wrong = parse_number(value, &version);
        *seen |= 1u << VERSION;
        return !wrong && version != 1 ? newer : wrong;
    }
    if (fmt_text_is(key, "store_id")) {
        *seen |= 1u << STORE_ID;
        return es_uuid_parse(value, m->store_id) ? NULL : "invalid store id";
    }
    if (fmt_text_is(key, "end_listed"))
        return parse_number(value, &m->end_listed);
    if (fmt_text_is(key, "known_end"))
        return parse_known_end(value, m);
    if (fmt_text_is(key, "with_archive"))
        return parse_number(value, &m->with_archive);
    if (fmt_text_is(key, "no_archive"))
        return parse_number(value, &m->no_archive);
    if (fmt_text_is(key, "archive_runs"))
        return parse_number(value, &m->archive_runs);
    if (fmt_text_is(key, "archive"))
        return parse_archive(value, m);
    if (fmt_text_is(key, "segment")) {
        *seen |= 1u << SEGMENT;
        return parse_segment(value, m);
    }
    for (size_t i = 0; i <= CHECKED; i++)
        if (fmt_text_is(key, numbers[i].key)) {
            *seen |= 1u << i;
            return parse_number(value, (char *)m + numbers[i].offset);
        }
    return NULL; /* from a later version, and can be ignored */
}

const char *es_manifest_parse(const char *text, size_t len, struct es_backup_manifest *out) {
    static const char last[] = "digest: ";
    char line[LINE_MAX_MANIFEST];
    struct es_backup_manifest m = {0};
    const char *wrong = NULL;
    unsigned seen = 1u << CHECKED;
    uint64_t digest = 0;
    bool whole = false;
    for (size_t at = 0; at < len && !wrong && !whole;) {
        const char *newline = memchr(text + at, '\n', len - at);
        size_t n = newline ? (size_t)(newline - (text + at)) : sizeof line;
        if (n >= sizeof line) {
            wrong = "invalid line";
            break;
        }
        memcpy(line, text + at, n);
        line[n] = '\0';
        if (!fmt_begins(line, last))
            wrong = parse_line(line, &m, &seen);
        else if (sscanf(line + strlen(last), "%16" SCNx64, &digest) == 1 && digest == fmt_checksum(text, at) &&
                 at + n + 1 == len)
            whole = true;
        else
            wrong = "checksum mismatch";
        at += n + 1;
    }
    if (!wrong && (!whole || seen != (1u << KEYS) - 1))
        wrong = "is incomplete";
    if (m.archives.len > 0)
        qsort(m.archives.at, es_manifest_archive_count(&m), sizeof(struct es_backup_archive), es_by_number);
    if (wrong)
        es_manifest_release(&m);
    else
        *out = m;
    return wrong;
}

int es_manifest_load(int dir, const char *path, struct es_backup_manifest *out, struct esdb_error *err) {
    struct stat st;
    int fd = es_openat_stat(dir, ES_BACKUP_MANIFEST, O_RDONLY, 0, &st);
    if (fd == -ENOENT)
        return es_fail(err, ESDB_EUSAGE, "%s: is not a backup (it has no " ES_BACKUP_MANIFEST ")", path);
    if (fd < 0)
        return es_fail_open(err, fd, path, ES_BACKUP_MANIFEST);
    size_t size = (uint64_t)st.st_size > ES_MANIFEST_SIZE_MAX ? ES_MANIFEST_SIZE_MAX : (size_t)st.st_size;
    char *text = malloc(size + 1);
    ssize_t n = text ? es_pread(fd, text, size, 0) : -ENOMEM;
    es_close(&fd);
    const char *wrong = n >= 0 ? es_manifest_parse(text, (size_t)n, out) : NULL;
    free(text);
    if (n < 0 || wrong == no_memory)
        return es_fail(err, n < 0 ? (int)n : -ENOMEM, "%s/" ES_BACKUP_MANIFEST, path);
    if (!wrong)
        return 0;
    return es_fail_at(err, wrong == newer ? ESDB_EUSAGE : ESDB_ECORRUPT, ES_BACKUP_MANIFEST, 0,
                      "%s/" ES_BACKUP_MANIFEST ": %s", path, wrong);
}
