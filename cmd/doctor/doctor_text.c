/* doctor_text.c: the pieces of which findings and commands are made. See doctor.h. */
#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/doctor/doctor.h"
#include "cmd/process/sizes.h"
#include "libcore/base/shell_word.h"

static struct kept {
    struct kept *next;
    char text[];
} *texts;

const char *cmd_doctor_string(struct esdb_text text) {
    struct kept *k = cmd_alloc(sizeof *k + text.len + 1);
    if (text.len > 0)
        memcpy(k->text, text.at, text.len);
    k->next = texts;
    texts = k;
    return k->text;
}

void cmd_doctor_release_texts(void) {
    while (texts) {
        struct kept *next = texts->next;
        free(texts);
        texts = next;
    }
}

static const char *take(struct es_buffer *b) {
    const char *text = cmd_doctor_string(cmd_buffer_text(b));
    es_buffer_release(b);
    return text;
}

const char *cmd_doctor_text(const char *format, ...) {
    struct es_buffer b = {0};
    va_list args;
    va_start(args, format);
    es_buffer_vprintf(&b, format, args);
    va_end(args);
    return take(&b);
}

/* ---- quantities ---- */

const char *cmd_doctor_count(uint64_t n, const char *noun) {
    return cmd_doctor_text("%" PRIu64 " %s%s", n, noun, n == 1 ? "" : "s");
}

const char *cmd_doctor_age(uint64_t age_us) {
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{86400, "day"}, {3600, "hour"}, {60, "minute"}};
    const uint64_t seconds = age_us / 1000000;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (seconds >= 2 * units[i].seconds || seconds == units[i].seconds)
            return cmd_doctor_count(seconds / units[i].seconds, units[i].name);
    return cmd_doctor_count(seconds, "second");
}

const char *cmd_doctor_size(uint64_t bytes) {
    char text[CMD_SIZE_ROOM];
    return cmd_doctor_text("%s", cmd_size_whole(bytes, text));
}

/* ---- words of the shell ---- */

const char *cmd_doctor_word(const char *text) {
    struct es_buffer b = {0};
    es_shell_word_add(&b, fmt_text(text));
    return take(&b);
}

const char *cmd_doctor_operand(const char *text) {
    return cmd_doctor_text("%s%s", *text == '-' ? "-- " : "", cmd_doctor_word(text));
}

/* ---- paths ---- */

const char *cmd_doctor_absolute(const char *place) {
    char path[PATH_MAX];
    if (realpath(place, path))
        return cmd_doctor_text("%s", path);
    if (*place == '/' || fmt_begins(place, "exec:") || !getcwd(path, sizeof path))
        return place;
    return cmd_doctor_text("%s/%s", path, place);
}

static bool exists(const char *path) {
    struct stat st;
    return lstat(path, &st) == 0;
}

bool cmd_doctor_has_file(const char *directory, const char *name) {
    return exists(cmd_doctor_text("%s/%s", directory, name));
}

const char *cmd_doctor_parent(const char *path) {
    size_t len = strlen(path);
    assert(path[0] == '/');
    while (len > 1 && path[len - 1] == '/')
        len--;
    while (len > 1 && path[len - 1] != '/')
        len--;
    return cmd_doctor_string((struct esdb_text){path, len > 1 ? len - 1 : 1});
}

const char *cmd_doctor_existing_part(const char *place) {
    if (place[0] != '/')
        return NULL;
    while (place[1] && access(place, F_OK) != 0 && errno == ENOENT)
        place = cmd_doctor_parent(place);
    return place;
}

const char *cmd_doctor_unused_name(const char *path, const char *suffix) {
    const char *name = cmd_doctor_text("%s.%s", path, suffix);
    for (unsigned n = 2; exists(name); n++)
        name = cmd_doctor_text("%s.%s-%u", path, suffix, n);
    return cmd_doctor_word(name);
}
