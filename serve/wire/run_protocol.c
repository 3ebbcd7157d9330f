/* run_protocol.c: see run_protocol.h. */
#include "serve/wire/run_protocol.h"

void sv_replace_path(char *text, size_t room, const char *path, const char *instead) {
    size_t len = strlen(path), new_len = strlen(instead);
    const char *end = text + room - 1;

    for (char *at = text; path[0] == '/' && (at = strstr(at, path)) != NULL && new_len <= (size_t)(end - at);) {
        size_t rest = strnlen(at + len, (size_t)(end - at) - new_len);

        memmove(at + new_len, at + len, rest);
        memcpy(at, instead, new_len);
        at += new_len;
        at[rest] = '\0';
    }
}
