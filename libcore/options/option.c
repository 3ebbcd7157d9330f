/* option.c: see option.h. */
#include "libcore/options/option.h"

#include <string.h>

const struct es_option *es_option_find(const struct es_option *table, const char *name) {
    for (const struct es_option *o = table; o->help; o++)
        if (o->name && strcmp(o->name, name) == 0)
            return o;
    return NULL;
}

bool es_has_word(const char *list, const char *word) {
    for (size_t len; list && *list; list += len + strspn(list + len, ", "))
        if ((len = strcspn(list, ", ")) == strlen(word) && memcmp(list, word, len) == 0)
            return true;
    return false;
}
