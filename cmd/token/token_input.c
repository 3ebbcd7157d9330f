/* token_input.c: where esdb-token gets tokens and stores from. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/token/token.h"
#include "libcore/base/rfc3339.h"

bool cmd_token_is_text(const char *argument) {
    return strstr(argument, "eyJ") && strlen(argument) > 200 && !strchr(argument, '/');
}

static struct esdb_text trim(const char *at, size_t len) {
    while (len > 0 && memchr(" \t\r\n", at[len - 1], 4))
        len--;
    for (; len > 0 && memchr(" \t\r\n", *at, 4); len--)
        at++;
    return (struct esdb_text){at, len};
}

int cmd_token_read(const char *file, struct esdb_text *out) {
    static char text[2 * ESDB_TOKEN_SIZE_MAX];
    bool from_stdin = !file || strcmp(file, "-") == 0;

    if (!from_stdin && cmd_token_is_text(file))
        cmd_usage_error("pass a token in a file or on standard input: other users can see arguments");
    if (!file && isatty(STDIN_FILENO))
        cmd_usage_error("missing FILE; use - to paste a token");
    FILE *f = from_stdin ? stdin : fopen(file, "re");
    size_t len = f ? fread(text, 1, sizeof text, f) : 0;
    int error = !f || ferror(f) ? errno : 0;

    if (f && !from_stdin)
        fclose(f);
    if (error) {
        cmd_message("%s: %s", from_stdin ? "standard input" : file, strerror(error));
        return esdb_exit_status(-error);
    }
    *out = len < sizeof text ? trim(text, len) : (struct esdb_text){text, len};
    if (!from_stdin && out->len > 5 && fmt_text_begins(*out, "-----")) {
        explicit_bzero(text, len);
        *out = (struct esdb_text){NULL, 0};
    }
    return 0;
}

int cmd_token_store_open(unsigned flags, struct token_store *out) {
    struct esdb_error err = {0};
    int status = cmd_open_store(flags, &out->db);

    if (status != 0)
        return status;
    status = cmd_report(esdb_access_open(out->db, &out->access, &err), &err);
    if (status != 0)
        cmd_leave_store(out->db);
    return status;
}

void cmd_token_store_close(struct token_store *s) {
    esdb_access_close(s->access);
    cmd_leave_store(s->db);
}

const char *cmd_token_ttl(uint64_t seconds, char out[CMD_TOKEN_TTL_ROOM]) {
    static const struct {
        uint64_t seconds;
        char name;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    size_t i = 0;

    while (seconds % units[i].seconds != 0)
        i++;
    snprintf(out, CMD_TOKEN_TTL_ROOM, "%llu%c", (unsigned long long)(seconds / units[i].seconds), units[i].name);
    return out;
}

struct esdb_text cmd_token_time(uint64_t seconds, char out[CMD_TIME_ROOM]) {
    size_t len = es_rfc3339_local(seconds * 1000000, ES_TO_SECONDS, out);

    return (struct esdb_text){out, len > 0 ? len : cmd_put_number(out, seconds * 1000000)};
}
