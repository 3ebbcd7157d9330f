/* lines.c: the loop of both filters. All that one read brings is printed before the next, once its keys are durable. */
#include <poll.h>
#include <unistd.h>

#include "cmd/crypt/crypt.h"
#include "format/text/encoding.h"
#include "format/text/json.h"

#define READ_SIZE (256u << 10)
#define LINE_SIZE_MAX (128u << 20) /* twice the largest state of a fold */

static struct es_buffer input, stripped, output;

/* An event may be nested one level deeper than other JSON, since the limit applies to its data. */
static bool is_event(struct esdb_text line) {
    struct fmt_envelope event;
    struct fmt_json_error why;
    size_t len;
    return fmt_envelope_scan(line.at, line.len, true, &len, &event, &why) == FMT_JSON_OK && len == line.len;
}

static int edit_line(struct esdb_text line, crypt_edit *edit, struct esdb_error *err) {
    struct fmt_json_value value = {line.at, line.len, '{', true};
    struct fmt_json_error why;
    if (line.len > LINE_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "longer than 128 MiB");
    if (strspn(line.at, " \t\r") == line.len)
        return 0;
    if (fmt_json_scan(line.at, line.len, &value, &why) != FMT_JSON_OK && !is_event(line))
        return es_fail(err, ESDB_EINVALID, "byte %zu: %s (each line must be JSON, as from jq -c)", why.offset + 1,
                       why.what);
    stripped.len = 0;
    stripped.len = fmt_json_strip(&value, cmd_crypt_room(&stripped, value.len));
    size_t before = output.len;
    int rc = edit(es_buffer_text(&stripped), &output, err);
    if (output.len - before > LINE_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "longer than 128 MiB when encrypted");
    if (rc == 0) /* without its newline, a line is never printed */
        es_buffer_add(&output, "\n", 1);
    return rc;
}

/* Reads until there is a newline, which it adds to the last line and to one that is too long. Returns 0, ESDB_END or -errno. */
static int read_lines(void) {
    for (;;) {
        char *at = cmd_crypt_room(&input, READ_SIZE);
        poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, -1); /* it may be non-blocking */
        ssize_t n = read(STDIN_FILENO, at, READ_SIZE);
        if (n < 0)
            return -errno;
        if (n == 0 || input.len > LINE_SIZE_MAX) {
            input.chars[input.len++] = '\n';
            return ESDB_END;
        }
        input.len += (size_t)n;
        if (memchr(at, '\n', (size_t)n))
            return 0;
    }
}

/* Removes the first line from a text. False: it has no newline. */
static bool take_line(struct esdb_text *text, struct esdb_text *line) {
    const char *end = memchr(text->at, '\n', text->len);
    if (end) {
        *line = (struct esdb_text){text->at, (size_t)(end - text->at)};
        *text = (struct esdb_text){end + 1, text->len - line->len - 1};
    }
    return end != NULL;
}

static int print_output(void) {
    for (struct esdb_text rest = cmd_buffer_text(&output), line; take_line(&rest, &line);) {
        cmd_out_stored_json(cmd_stdout(), line);
        cmd_out_add(cmd_stdout(), "\n", 1);
    }
    es_buffer_clear(&output);
    return cmd_out_flush(cmd_stdout());
}

int cmd_crypt_filter(crypt_edit *edit) {
    struct esdb_error err = {0};
    size_t number = 1;
    int status = 0;
    for (int reading = 0, rc = 0; reading != ESDB_END && rc == 0;) {
        reading = read_lines();
        if (reading < 0)
            return cmd_report(es_fail(&err, reading, "standard input"), &err);
        cmd_crypt_forget_stale_keys();
        struct esdb_text rest = es_buffer_text(&input), line;
        for (; rc == 0 && take_line(&rest, &line); number++) {
            size_t bom = number == 1 ? fmt_bom(line.at, line.len) : 0;
            rc = edit_line((struct esdb_text){line.at + bom, line.len - bom}, edit, &err);
            if (err.code != 0) {
                cmd_message("line %zu: %s", number, err.text);
                status = MAX(status, esdb_exit_status(err.code));
                err.code = 0;
            }
        }
        memmove(input.at, rest.at, rest.len);
        input.len = rest.len;
        if (edit == cmd_crypt_encrypt)
            cmd_crypt_sync();
        if (print_output() != 0)
            return ES_EXIT_SYSTEM;
    }
    cmd_crypt_warn_of_unmatched();
    return status;
}
