#include "replicate/common/name_list.h"

#include <stdio.h>
#include <string.h>

bool rd_name_list_next(const char **list, char out[RD_LISTED_NAME_SIZE]) {
    const char *at = *list;
    if (!at)
        return false;
    size_t len = strcspn(at, ",");
    snprintf(out, RD_LISTED_NAME_SIZE, "%.*s", (int)len, at);
    *list = at[len] ? at + len + 1 : NULL;
    return true;
}

bool rd_name_list_has(const char *list, const char *name) {
    for (char listed[RD_LISTED_NAME_SIZE]; rd_name_list_next(&list, listed);)
        if (strcmp(listed, name) == 0)
            return true;
    return false;
}

void rd_name_list_add(char *list, size_t size, const char *separator, const char *name) {
    size_t len = strlen(list);
    snprintf(list + len, size - len, "%s%s", len ? separator : "", name);
}
