/* logged_us.c: see logged_us.h. */
#include "libcore/filter/native/logged_us.h"

#include <string.h>

#include "libcore/filter/native/path.h"

static _Thread_local struct { uint64_t position, version, logged_us; } noted;

uint64_t es_logged_us(const struct esdb_event *e) {
    return noted.position == e->position && noted.version == e->version ? noted.logged_us : 0;
}

void es_logged_us_note(const struct esdb_event *e, uint64_t logged_us) {
    if (logged_us == 0 && noted.position != e->position)
        return;
    noted.position = e->position;
    noted.version = e->version;
    noted.logged_us = logged_us;
}

/* Returns whether the text before `at` ends like ".data.". A variable, as in "$e.", may hold the event. */
static bool follows_step(const char *begin, const char *at) {
    if (at == begin || *--at != '.')
        return false;
    const char *dot = at;
    while (at > begin && es_is_name(at[-1]))
        at--;
    return at < dot && at > begin && at[-1] == '.';
}

bool es_names_field(struct esdb_text program, const char *name) {
    size_t len = strlen(name);
    for (size_t i = 0; i + len <= program.len; i++) {
        const char *at = program.at + i;
        if (memcmp(at, name, len) == 0 && (i == 0 || !es_is_name(at[-1])) &&
            (i + len == program.len || !es_is_name(at[len])) && !follows_step(program.at, at))
            return true;
    }
    return false;
}
