/* logged_us.c: see logged_us.h. */
#include "libcore/filter/native/logged_us.h"

static _Thread_local struct {
    uint64_t position, version, logged_us;
} noted;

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
