/* tail_cursor.c: --cursor-file: saves a bookmark in a file outside of the store, which is replaced by rename. See
 * tail.h.
 *
 *   esdb-cursor 1 STORE_ID POSITION        everything before POSITION was printed
 *   history HISTORY                        the other members of its bookmark; each may be missing
 *   checked POSITION
 *   time EPOCH_US                          see bookmark_time.h
 *   link CREATED_US                        with --link: which one of that name was read */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/select/link_option.h"
#include "cmd/tail/tail.h"
#include "format/text/hex.h"
#include "libcore/base/status.h"
#include "libcore/index/bookmark_time.h"
#include "libcore/os/replace.h"

static void put_store_id(const esdb *db, char out[33]) {
    struct esdb_settings settings;

    esdb_get_settings(db, &settings);
    fmt_hex_print(settings.store_id, sizeof settings.store_id, out);
}

/* Returns what follows the word in a line, or NULL. */
static const char *value_of(const char *line, const char *word) {
    return line && fmt_begins(line, word) ? line + strlen(word) : NULL;
}

/* Returns 0, or an exit status after a message. */
static int parse(const esdb *db, const char *path, char *text, struct esdb_bookmark *b, uint64_t *time_us) {
    char expected[64], id[33];
    uint64_t link_us = 0;
    const char *line = strsep(&text, "\n");

    put_store_id(db, id);
    snprintf(expected, sizeof expected, "esdb-cursor 1 %s ", id);

    const char *position = value_of(line, expected);

    if (!position && value_of(line, "esdb-cursor 1 ")) {
        cmd_message("%s: belongs to another store", path);
        return ES_EXIT_USAGE;
    }
    *b = (struct esdb_bookmark){0};

    bool is_valid = position && cmd_parse_number(position, &b->position);

    while (is_valid && (line = strsep(&text, "\n"))) {
        const char *history = value_of(line, "history "), *checked = value_of(line, "checked ");
        const char *link = value_of(line, "link "), *time = value_of(line, "time ");

        if (history)
            is_valid = *history && snprintf(b->history, sizeof b->history, "%s", history) < (int)sizeof b->history;
        else if (checked)
            is_valid = cmd_parse_number(checked, &b->checked);
        else if (time)
            is_valid = cmd_parse_number(time, time_us);
        else if (link)
            is_valid = cmd_parse_number(link, &link_us);
    }
    if (!is_valid) {
        cmd_message("%s: is not a cursor file", path);
        return ES_EXIT_USAGE;
    }
    return cmd_link_admit(path, link_us);
}

/* Opens without waiting, as a FIFO would make it do. Returns the descriptor, or -1 and errno; ENXIO: a special file. */
static int open_regular(const char *path) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &st) != 0 || S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))
        return fd;
    close(fd);
    errno = ENXIO;
    return -1;
}

static int report_file(const char *path, int error) {
    cmd_message("%s: %s", path, error == ENXIO ? "is not a regular file" : strerror(error));
    return ES_EXIT_SYSTEM;
}

int cmd_tail_cursor_read(const char *path, char text[TAIL_CURSOR_ROOM], bool *found) {
    int fd = open_regular(path);
    ssize_t len = fd >= 0 ? read(fd, text, TAIL_CURSOR_ROOM - 1) : -1;
    int error = errno;

    if (fd >= 0)
        close(fd);
    *found = len > 0;
    text[len > 0 ? len : 0] = '\0';
    if (len == 0)
        es_warn(ES_WARN_SAVED_STATE, "%s: is empty: beginning as if it did not exist", path);
    if (len >= 0 || (fd < 0 && error == ENOENT))
        return 0;
    return report_file(path, error);
}

int cmd_tail_cursor_load(esdb *db, const char *path, bool *found, struct esdb_bookmark *out) {
    const char *sent = cmd_client_variable("CURSOR");
    char text[TAIL_CURSOR_ROOM];
    struct esdb_error err = {0};
    uint64_t time_us = ES_TIME_UNKNOWN;
    int status = 0, rc;

    if (!cmd_is_served())
        status = cmd_tail_cursor_read(path, text, found);
    else if ((*found = sent != NULL))
        snprintf(text, sizeof text, "%s", sent);
    if (status != 0 || !*found || (status = parse(db, path ? path : cmd_store_label(db), text, out, &time_us)) != 0)
        return status;
    if ((rc = es_bookmark_check_with_time(db, out, time_us, &err)) != 0) {
        status = cmd_report(rc, &err);
        if (rc == ESDB_EHISTORY && path)
            cmd_message("remove %s and use --from to choose where to continue", path);
    }
    return status;
}

/* A file that an interrupted run has left is not used again: it may be root's, or have a second name. Returns as
 * open_regular(). */
static int create_temporary(const char *path) {
    struct stat st;

    if (lstat(path, &st) == 0) {
        if (!S_ISREG(st.st_mode)) {
            errno = S_ISLNK(st.st_mode) ? ELOOP : ENXIO;
            return -1;
        }
        if (unlink(path) != 0 && errno != ENOENT)
            return -1;
    }
    return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
}

int cmd_tail_cursor_write(const char *path, struct esdb_text text) {
    size_t size = strlen(path) + 8;
    char *temporary = cmd_alloc(size);

    snprintf(temporary, size, "%s.tmp", path);

    int fd = create_temporary(temporary);

    /* Without the sync, a power cut could leave an empty file. If it undoes the rename, events are only repeated. */
    int rc = fd < 0 ? -errno : es_replace_by_text(fd, temporary, path, text, ES_SYNC_CONTENT);
    if (rc < 0)
        report_file(rc == -ENXIO || rc == -ELOOP ? temporary : path, -rc);
    free(temporary);
    return rc == 0 ? 0 : ES_EXIT_SYSTEM;
}

struct esdb_bookmark cmd_tail_bookmark(esdb *db, esdb_cursor *cursor, uint64_t position) {
    struct esdb_bookmark now, earlier = {.position = position};

    esdb_cursor_bookmark(cursor, &now);
    if (now.position == position)
        return now;
    (void)esdb_bookmark_make(db, position, &earlier, NULL); /* fails where the log is damaged */
    earlier.checked = now.checked;
    return earlier;
}

static struct esdb_text describe(esdb *db, const struct esdb_bookmark *b, char text[TAIL_CURSOR_ROOM]) {
    const uint64_t time_us = es_bookmark_time(db, b);
    char id[33];

    put_store_id(db, id);

    size_t len = (size_t)snprintf(text, TAIL_CURSOR_ROOM, "esdb-cursor 1 %s %" PRIu64 "\n", id, b->position);

    if (b->history[0])
        len += (size_t)snprintf(text + len, TAIL_CURSOR_ROOM - len, "history %s\n", b->history);
    if (b->checked > b->position)
        len += (size_t)snprintf(text + len, TAIL_CURSOR_ROOM - len, "checked %" PRIu64 "\n", b->checked);
    if (time_us != ES_TIME_UNKNOWN)
        len += (size_t)snprintf(text + len, TAIL_CURSOR_ROOM - len, "time %" PRIu64 "\n", time_us);
    if (cmd_link_selected())
        snprintf(text + len, TAIL_CURSOR_ROOM - len, "link %" PRIu64 "\n", cmd_link_created_us());
    return fmt_text(text);
}

int cmd_tail_cursor_save(esdb *db, const char *path, const struct esdb_bookmark *b) {
    char text[TAIL_CURSOR_ROOM];

    if (!cmd_is_served())
        return cmd_tail_cursor_write(path, describe(db, b, text));
    cmd_served_send(RUN_CURSOR, describe(db, b, text));
    return 0;
}

/* A position beyond the end, from --from, would be taken for one of another history. The command line finds it again. */
void cmd_tail_send_bookmark(esdb *db, esdb_cursor *cursor, uint64_t position, bool can_continue) {
    char text[TAIL_CURSOR_ROOM];
    struct esdb_bookmark b;
    uint64_t end;

    if (!cmd_is_served() || cmd_print_written() != 0)
        return;
    b = cmd_tail_bookmark(db, cursor, position);
    if (!can_continue)
        cmd_served_send(RUN_LAST_BOOKMARK, fmt_text(""));
    else if (!b.history[0] && esdb_end_position(db, &end, NULL) == 0 && b.position > end)
        cmd_served_send(RUN_BOOKMARK, fmt_text(""));
    else
        cmd_served_send(RUN_BOOKMARK, describe(db, &b, text));
}

void cmd_tail_send_history(esdb *db, uint64_t position) {
    static uint64_t end;
    char text[TAIL_CURSOR_ROOM];

    if (!cmd_is_served() || position < end || esdb_end_position(db, &end, NULL) != 0)
        return;

    struct esdb_bookmark b = {.position = end};

    (void)esdb_bookmark_make(db, end, &b, NULL); /* fails where the log is damaged */
    cmd_served_send(RUN_BOOKMARK, describe(db, &b, text));
}

void cmd_tail_announce_event(struct tail *t, uint64_t position) {
    if (t->o.limit == 0 && t->name)
        cmd_tail_send_history(t->db, position);
    if (t->o.limit > 0 && !t->has_used_limit && cmd_is_served())
        cmd_served_send(RUN_LAST_BOOKMARK, fmt_text(""));
    t->has_used_limit = t->o.limit > 0;
}
