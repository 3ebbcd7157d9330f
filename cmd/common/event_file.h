/* event_file.h: splits a file or standard input into lines, or into JSON objects, which may span them. The text is converted
 * to UTF-8 if it has a byte order mark. */
#ifndef CMD_COMMON_EVENT_FILE_H
#define CMD_COMMON_EVENT_FILE_H

#include "cmd/common/cmd.h"
#include "format/text/json.h"
#include "libcore/base/to_utf8.h"

struct cmd_event_file {
    const char *name; /* for messages */
    int fd;
    bool ended;
    struct es_text_decoder decoder;
    struct esdb_error failure; /* of the decoder; it is reported after the text before it was returned */
    struct es_buffer text;     /* from `begin` on, it was read and not returned yet */
    size_t begin;
    size_t searched; /* so many bytes from begin have no newline */
    uint64_t line;   /* at `begin`, from 1 */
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
