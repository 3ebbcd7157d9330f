/* lines.c: the loop of both filters, which handles all the lines that one read brings before it reads again.
 *
 * After each read it checks whether keys were destroyed, so a destroyed key is not used for any line that arrives
 * later. Before it prints ciphertext, it makes the keys durable, so a crash cannot leave ciphertext without its key. */
#include "cmd/common/event_file.h"
#include "cmd/crypt/crypt.h"

#define LINE_SIZE_MAX (128u << 20) /* twice the largest state of a fold */

static struct es_buffer stripped, output;

/* An event may be nested one level deeper than other JSON, since the limit applies to its data. */
static bool is_event(struct esdb_text line) {
    struct fmt_envelope event;
    struct fmt_json_error why;
    size_t len;
    return fmt_envelope_scan(line.at, line.len, true, &len, &event, &why) == FMT_JSON_OK && len == line.len;
}

static int edit_line(struct esdb_text line, crypt_edit *edit, struct esdb_error *err) {
    /* This stands if only is_event() accepts the line. */
    struct fmt_json_value value = {.at = line.at, .len = line.len, .kind = '{', .has_space = true};
    struct fmt_json_error why;
    if (line.len > LINE_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "longer than 128 MiB");
    while (line.len > 0 && memchr(" \t\r", line.at[line.len - 1], 3))
        line.len--;
    if (line.len == 0)
        return 0;
    if (fmt_json_scan(line.at, line.len, &value, &why) != FMT_JSON_OK && !is_event(line))
        return es_fail(err, ESDB_EINVALID, "byte %zu: %s (each line must be JSON, as from jq -c)", why.offset + 1,
                       why.what);

    stripped.len = 0;
    char *room = cmd_crypt_room(&stripped, value.len);
    stripped.len = fmt_json_strip(&value, room);

    size_t before = output.len;
    int rc = edit(es_buffer_text(&stripped), &output, err);
    if (output.len - before > LINE_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "longer than 128 MiB when encrypted");
    if (rc == 0) /* without its newline, a line is never printed */
        es_buffer_add(&output, "\n", 1);
    return rc;
}

/* Edits the whole lines that were read, and raises *status for each error. Returns false if one ends the filter. */
static bool edit_lines(struct cmd_event_file *input, crypt_edit *edit, int *status) {
    struct esdb_error err = {0};
    struct esdb_text line;
    while (cmd_event_file_line(input, LINE_SIZE_MAX, &line)) {
        int rc = edit_line(line, edit, &err);
        if (err.code != 0) {
            cmd_message("line %llu: %s", (unsigned long long)input->line - 1, err.text);
            *status = MAX(*status, esdb_exit_status(err.code));
            err.code = 0;
        }
        if (rc != 0)
            return false;
    }
    return true;
}

static void print_output(void) {
    cmd_out_stored_lines(cmd_stdout(), cmd_buffer_text(&output));
    es_buffer_clear(&output);
    if (cmd_out_flush(cmd_stdout()) != 0)
        exit(cmd_finish(ES_EXIT_SYSTEM));
}

int cmd_crypt_filter(crypt_edit *edit) {
    struct cmd_event_file input;
    int status = cmd_event_file_open(&input, "-");
    bool goes_on = true;
    while (goes_on && !input.ended) {
        int failure = cmd_event_file_read(&input);
        if (failure != 0)
            exit(cmd_finish(failure));
        cmd_crypt_forget_stale_keys();
        goes_on = edit_lines(&input, edit, &status);
        if (edit == cmd_crypt_encrypt)
            cmd_crypt_sync();
        print_output();
    }
    cmd_event_file_close(&input);
    cmd_crypt_warn_of_unmatched();
    return status;
}
