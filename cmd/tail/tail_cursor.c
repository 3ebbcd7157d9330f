/* tail_cursor.c: --cursor-file: saves a position in a file outside of the store, which is replaced by rename. See
 * tail.h.
 *
 *   esdb-cursor 1 STORE_ID POSITION        everything before POSITION was printed
 *   history HISTORY                        history mark of that position, see esdb_history; may be missing */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/remote/served.h"
#include "cmd/tail/tail.h"

static void put_store_id(const esdb *db, char out[33]) {
    struct esdb_settings settings;

    esdb_get_settings(db, &settings);
    for (int i = 0; i < 16; i++)
        snprintf(out + 2 * i, 3, "%02x", settings.store_id[i]);
}

/* Parses the position and its history mark; NULL: there is none. Returns 0, or an exit status after a message. */
static int parse(const esdb *db, const char *path, char *text, uint64_t *position, char **history) {
    char expected[64], id[33];
    char *second = text + strcspn(text, "\n");

    put_store_id(db, id);

    size_t head = (size_t)snprintf(expected, sizeof expected, "esdb-cursor 1 %s ", id);

    if (*second)
        *second++ = '\0';
    second[strcspn(second, "\n")] = '\0';
    if (strncmp(text, "esdb-cursor 1 ", 14) == 0 && strncmp(text, expected, head) != 0) {
        cmd_message("%s: belongs to another store", path);
        return 2;
    }
    if (strncmp(text, expected, head) != 0 || !cmd_parse_number(text + head, position)) {
        cmd_message("%s: is not a cursor file", path);
        return 2;
    }
    *history = strncmp(second, "history ", 8) == 0 ? second + 8 : NULL;
    return 0;
}

int cmd_tail_cursor_read(const char *path, char text[TAIL_CURSOR_ROOM], bool *found) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd >= 0 ? read(fd, text, TAIL_CURSOR_ROOM - 1) : -1;
    int error = errno;

    if (fd >= 0)
        close(fd);
    *found = len > 0;
    text[len > 0 ? len : 0] = '\0';
    if (len == 0)
        cmd_message("%s: is empty: beginning as if it did not exist", path);
    if (len >= 0 || (fd < 0 && error == ENOENT))
        return 0;
    cmd_message("%s: %s", path, strerror(error));
    return 1;
}

int cmd_tail_cursor_load(esdb *db, const char *path, bool *found, uint64_t *position) {
    const char *sent = cmd_client_variable("CURSOR");
    char text[TAIL_CURSOR_ROOM], *history;
    struct esdb_error err = {0};
    int status = 0, rc;

    if (!cmd_is_served())
        status = cmd_tail_cursor_read(path, text, found);
    else if ((*found = sent != NULL))
        snprintf(text, sizeof text, "%s", sent);
    if (status != 0 || !*found ||
        (status = parse(db, path ? path : cmd_store_label(db), text, position, &history)) != 0)
        return status;
    if ((rc = esdb_history_check(db, *position, history, &err)) != 0) {
        status = cmd_report(rc, &err);
        if (rc == ESDB_EHISTORY && path)
            cmd_message("remove %s and use --from to choose where to continue", path);
    }
    return status;
}

int cmd_tail_cursor_write(const char *path, struct esdb_text text) {
    size_t size = strlen(path) + 8;
    char *temporary = cmd_alloc(size);
    bool ok;

    snprintf(temporary, size, "%s.tmp", path);

    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);

    ok = fd >= 0 && write(fd, text.at, text.len) == (ssize_t)text.len;
    ok = (fd < 0 || close(fd) == 0) && ok && rename(temporary, path) == 0;
    if (!ok) {
        cmd_message("%s: %s", path, strerror(errno));
        if (fd >= 0)
            unlink(temporary);
    }
    free(temporary);
    return ok ? 0 : 1;
}

static struct esdb_text describe(esdb *db, uint64_t position, char text[TAIL_CURSOR_ROOM]) {
    char id[33], history[ESDB_HISTORY_SIZE];
    bool known = esdb_history(db, position, history, NULL) == 0; /* fails where the log is damaged */

    put_store_id(db, id);
    snprintf(text, TAIL_CURSOR_ROOM, "esdb-cursor 1 %s %llu\n%s%s%s", id, (unsigned long long)position,
             known ? "history " : "", known ? history : "", known ? "\n" : "");
    return cmd_text(text);
}

int cmd_tail_cursor_save(esdb *db, const char *path, uint64_t position) {
    char text[TAIL_CURSOR_ROOM];

    if (!cmd_is_served())
        return cmd_tail_cursor_write(path, describe(db, position, text));
    cmd_served_send(RUN_CURSOR, describe(db, position, text));
    return 0;
}

/* A position beyond the end, from --from, would be taken for one of another history. The command line finds it again. */
void cmd_tail_mark(esdb *db, uint64_t position, bool can_continue) {
    char text[TAIL_CURSOR_ROOM];
    uint64_t end;

    if (!cmd_is_served() || cmd_print_written() != 0)
        return;
    if (!can_continue)
        cmd_served_send(RUN_LAST_MARK, cmd_text(""));
    else if (esdb_end_position(db, &end, NULL) == 0 && position > end)
        cmd_served_send(RUN_MARK, cmd_text(""));
    else
        cmd_served_send(RUN_MARK, describe(db, position, text));
}

void cmd_tail_mark_history(esdb *db, uint64_t position) {
    static uint64_t end;
    char text[TAIL_CURSOR_ROOM];

    if (cmd_is_served() && position >= end && esdb_end_position(db, &end, NULL) == 0)
        cmd_served_send(RUN_MARK, describe(db, end, text));
}
