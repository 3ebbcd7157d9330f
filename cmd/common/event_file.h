/* event_file.h: splits a file or standard input into lines, or into JSON objects, which may span them. */
#ifndef CMD_COMMON_EVENT_FILE_H
#define CMD_COMMON_EVENT_FILE_H

#include "cmd/common/cmd.h"
#include "format/text/json.h"

struct cmd_event_file {
    const char *name; /* for messages */
    int fd;
    bool ended;
    char *at; /* owned; begin .. end was read and not returned yet */
    size_t begin, end, room;
    size_t searched; /* so many bytes from begin have no newline */
    uint64_t line;   /* of at[begin], from 1 */
};

/* "-" is standard input. Returns 0, or an exit status after a message. */
int cmd_event_file_open(struct cmd_event_file *f, const char *path);
void cmd_event_file_close(struct cmd_event_file *f);

/* Reads more input, which invalidates the objects returned so far. Returns 0, or an exit status after a message. */
int cmd_event_file_read(struct cmd_event_file *f);

/* Finds the next object of what was read, and its first line. Returns FMT_JSON_OK, FMT_JSON_MORE (read more),
 * FMT_JSON_EMPTY (the end), or FMT_JSON_ERROR with the line of the error, and *what. */
int cmd_event_file_next(struct cmd_event_file *f, struct fmt_envelope *out, uint64_t *line, const char **what);

/* Takes the next line of what was read, or more than max bytes of it. False: read more, unless the input has ended. */
bool cmd_event_file_line(struct cmd_event_file *f, size_t max, struct esdb_text *out);

#endif
