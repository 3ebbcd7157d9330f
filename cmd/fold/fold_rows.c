/* fold_rows.c: see fold_rows.h. */
#include "cmd/fold/fold_rows.h"

#include "format/text/json_path.h"

static void add_value(struct esdb_text json) {
    if (*json.at == '{') {
        cmd_records_add(json);
        return;
    }
    struct es_buffer *b = cmd_record();

    es_put_json(b, "state", json);
    cmd_print_record(b);
}

static void add_stream(const struct esdb_fold_result *result) {
    struct es_buffer *b = cmd_record();
    struct esdb_text key, value;
    struct fmt_json_walk w;

    es_put_text(b, "stream_id", result->stream_id);
    es_put_signed(b, "version", result->version);
    es_put_number(b, "events", result->events);
    if (*result->state.at != '{')
        es_put_json(b, "state", result->state);
    fmt_json_walk_init(&w, result->state);
    while (*result->state.at == '{' && fmt_json_next_member(&w, &key, &value)) {
        es_buffer_add_string(b, ",\"state.");
        es_buffer_add(b, key.at + 1, key.len - 1);
        es_buffer_add_string(b, ":");
        es_buffer_add_text(b, value);
    }
    cmd_print_record(b);
}

void cmd_fold_add_rows(const struct esdb_fold_result *result, bool is_of_stream) {
    struct esdb_text element;
    struct fmt_json_walk w;

    if (is_of_stream) {
        add_stream(result);
    } else if (*result->state.at == '[') {
        for (fmt_json_walk_init(&w, result->state); fmt_json_element(&w, &element);)
            add_value(element);
    } else {
        add_value(result->state);
    }
}
