#include "cmd/helpers/jq/reason.h"

#include <stdio.h>
#include <string.h>

struct reason reason;

void reason_set_text(const char *at, size_t len) {
    reason.len = len < sizeof reason.at ? len : sizeof reason.at;
    if (reason.len < len)
        while (reason.len > 0 && ((unsigned char)at[reason.len] & 0xc0) == 0x80)
            reason.len--;
    memcpy(reason.at, at, reason.len);
    for (size_t i = 0; i < reason.len; i++)
        if ((unsigned char)reason.at[i] < ' ')
            reason.at[i] = ' ';
}

void reason_set_string(const char *message) {
    reason_set_text(message, strlen(message));
}

void reason_set_value(jv message) {
    if (jv_get_kind(message) != JV_KIND_STRING)
        message = jv_dump_string(message, 0);
    if (strcmp(jv_string_value(message), "break") == 0)
        reason_set_string("No more inputs");
    else
        reason_set_text(jv_string_value(message), (size_t)jv_string_length_bytes(jv_copy(message)));
    jv_free(message);
}

void reason_set_compile_error(void *unused, jv message) {
    static const char prefix[] = "jq: error: ", shell[] = " (Unix shell quoting issues?)",
                      place[] = " at <top-level>, ";
    char one[ES_JQ_TEXT_MAX], *at;
    int len;

    (void)unused;
    if (jv_get_kind(message) != JV_KIND_STRING)
        message = jv_dump_string(message, 0);
    at = strstr(jv_string_value(message), prefix);
    len = snprintf(one, sizeof one, "%s",
                   at == jv_string_value(message) ? at + strlen(prefix) : jv_string_value(message));
    jv_free(message);
    if (reason.len > 0 || len < 0)
        return;
    if ((at = strstr(one, shell)))
        memmove(at, at + strlen(shell), strlen(at + strlen(shell)) + 1);
    if ((at = strstr(one, place))) {
        memcpy(at, ", ", 2);
        memmove(at + 2, at + strlen(place), strlen(at + strlen(place)) + 1);
    }
    len = (int)strlen(one);
    while (len > 0 && (one[len - 1] == '\n' || one[len - 1] == ':' || one[len - 1] == ' '))
        len--;
    reason_set_text(one, (size_t)len);
}
