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

static void cut_out(char *at, size_t len) {
    memmove(at, at + len, strlen(at + len) + 1);
}

/* jq 1.8 adds a column to the place, indents the quoted line, and underlines it with carets. The carets mean nothing in a
 * message of one line, and the column counts what esdb has added to the program. */
static void remove_column(char *place) {
    static const char indent[] = "    ";
    char *column = strstr(place, ", column "), *quoted = strchr(place, '\n');

    if (!column || !quoted || column > quoted)
        return;
    quoted++;
    quoted[strcspn(quoted, "\n")] = '\0';
    if (strncmp(quoted, indent, strlen(indent)) == 0)
        cut_out(quoted, strlen(indent));
    cut_out(column, strcspn(column, ":"));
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
        cut_out(at, strlen(shell));
    if ((at = strstr(one, place))) {
        cut_out(at, strlen(place) - strlen(", "));
        remove_column(at);
    }
    len = (int)strlen(one);
    while (len > 0 && (one[len - 1] == '\n' || one[len - 1] == ':' || one[len - 1] == ' '))
        len--;
    reason_set_text(one, (size_t)len);
}
