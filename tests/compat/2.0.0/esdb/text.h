/* A borrowed string. Include esdb.h, not this file. */
#ifndef ESDB_TEXT_H
#define ESDB_TEXT_H

#include <stddef.h>

/* Not NUL-terminated, and owned by someone else. at == NULL: absent. */
struct esdb_text {
    const char *at;
    size_t len;
};

#endif
