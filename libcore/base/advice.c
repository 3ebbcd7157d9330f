/* advice.c: see advice.h. */
#include "libcore/base/advice.h"

#include <assert.h>
#include <stdbool.h>
#include <string.h>

#include "format/text/compare.h"

static bool advises_parameters;

void es_advise_parameters(void) {
    advises_parameters = true;
}

const char *es_spell_advice(const char *advice, char room[ES_ADVICE_ROOM]) {
    const size_t size = strlen(advice) + 1;
    assert(size <= ES_ADVICE_ROOM);
    if (!advises_parameters)
        return advice;
    memcpy(room, advice, size);
    for (char *name = room; (name = strstr(name, "--"));) {
        memmove(name, name + 2, strlen(name + 2) + 1);
        char *end = name + strspn(name, "abcdefghijklmnopqrstuvwxyz-");
        if (*end == ' ' &&
            ((end[1] >= 'A' && end[1] <= 'Z') || fmt_begins(name, "no-warn ") || fmt_begins(name, "order ")))
            *end = '=';
    }
    return room;
}
