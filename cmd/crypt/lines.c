/* lines.c: the loop of both filters. All that one read brings is printed before the next, once its keys are durable. */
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
    struct fmt_json_value value = {line.at, line.len, '{', true};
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
    stripped.len = fmt_json_strip(&value, cmd_crypt_room(&stripped, value.len));
    size_t before = output.len;
    int rc = edit(es_buffer_text(&stripped), &output, err);
    if (output.len - before > LINE_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "longer than 128 MiB when encrypted");
    if (rc == 0) /* without its newline, a line is never printed */
        es_buffer_add(&output, "\n", 1);
    return rc;
}

int cmd_crypt_filter(crypt_edit *edit) {
    struct esdb_error err = {0};
    struct cmd_event_file input;
    int status = cmd_event_file_open(&input, "-");
    for (int rc = 0; !input.ended && rc == 0;) {
        struct esdb_text line;
        if (cmd_event_file_read(&input) != 0)
            exit(cmd_finish(ES_EXIT_SYSTEM));
        cmd_crypt_forget_stale_keys();
        while (rc == 0 && cmd_event_file_line(&input, LINE_SIZE_MAX, &line)) {
            rc = edit_line(line, edit, &err);
            if (err.code != 0)
                cmd_message("line %llu: %s", (unsigned long long)input.line - 1, err.text);
            status = MAX(status, esdb_exit_status(err.code));
            err.code = 0;
        }
        if (edit == cmd_crypt_encrypt)
            cmd_crypt_sync();
        cmd_out_stored_lines(cmd_stdout(), cmd_buffer_text(&output));
        es_buffer_clear(&output);
        if (cmd_out_flush(cmd_stdout()) != 0)
            exit(cmd_finish(ES_EXIT_SYSTEM));
    }
    cmd_event_file_close(&input);
    cmd_crypt_warn_of_unmatched();
    return status;
}
