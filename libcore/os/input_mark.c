/* input_mark.c: see input_mark.h. */
#include "libcore/os/input_mark.h"

#include <stdio.h>
#include <string.h>

#include "libcore/os/calls.h"

bool es_get_input_mark(int fd, char mark[ES_INPUT_MARK_ROOM]) {
    struct stat st;

    if (es_fstat(fd, &st) != 0)
        return false;
    snprintf(mark, ES_INPUT_MARK_ROOM, "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return true;
}

bool es_has_input_mark(int fd, const char *mark) {
    char own[ES_INPUT_MARK_ROOM];

    return mark && es_get_input_mark(fd, own) && strcmp(own, mark) == 0;
}
