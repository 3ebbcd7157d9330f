/* kept_states.c: see kept_states.h. */
#include "libcore/query/kept_states.h"

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"

struct es_saved_state es_state_of_snapshot(struct esdb_text stream, struct esdb_text metadata) {
    const struct esdb_text fold = fmt_json_get(metadata, "fold");
    return (struct es_saved_state){stream, fold, !fold.at && fmt_json_get(metadata, "$aggregate").at};
}

struct esdb_text es_kept_states_of(const struct esdb_event *record) {
    struct esdb_text list;
    const bool has_list = !record->binary && fmt_json_find(record->data, ES_KEPT_KEY, &list) && *list.at == '[';
    return has_list ? list : FMT_TEXT("");
}

static bool has_string(struct esdb_text object, const char *key, struct esdb_text text) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && fmt_json_string_equal(value, text);
}

static bool names(struct esdb_text element, struct es_saved_state state) {
    if (state.stream.len == 0)
        return has_string(element, "projection", state.name);
    if (!has_string(element, "stream_id", state.stream))
        return false;
    const struct es_saved_state named = es_state_of_snapshot(state.stream, element);
    return named.is_aggregate == state.is_aggregate && fmt_text_equal(named.name, state.name);
}

bool es_kept_states_include(struct esdb_text list, struct es_saved_state state) {
    struct fmt_json_walk w;
    struct esdb_text element;
    if (list.len == 0)
        return false;
    for (fmt_json_walk_init(&w, list); fmt_json_element(&w, &element);)
        if (names(element, state))
            return true;
    return false;
}

static bool has_copy(struct esdb_text element, struct es_saved_state state, uint64_t copy) {
    struct fmt_json_walk w;
    struct esdb_text records, record;
    uint64_t number;
    if (names(element, state) && es_json_number(element, "since", &number) && copy >= number)
        return true;
    if (!has_string(element, "stream_id", state.stream) || !fmt_json_find(element, "records", &records) ||
        *records.at != '[')
        return false;
    for (fmt_json_walk_init(&w, records); fmt_json_element(&w, &record);)
        if (es_digits_parse(record, &number) && number == copy)
            return true;
    return false;
}

bool es_kept_states_include_copy(struct esdb_text list, struct es_saved_state state, uint64_t copy) {
    struct fmt_json_walk w;
    struct esdb_text element;
    if (list.len == 0)
        return false;
    for (fmt_json_walk_init(&w, list); fmt_json_element(&w, &element);)
        if (has_copy(element, state, copy))
            return true;
    return false;
}

bool es_kept_state_read(struct esdb_text element, char room[FMT_NAME_ROOM], struct es_saved_state *out) {
    struct esdb_text json;
    const bool is_projection = fmt_json_find(element, "projection", &json);
    if (!(is_projection || fmt_json_find(element, "stream_id", &json)) || *json.at != '"')
        return false;
    const struct esdb_text name = {room, fmt_json_decode(json, room, FMT_NAME_ROOM)};
    *out = is_projection ? (struct es_saved_state){.stream = FMT_TEXT(""), .name = name}
                         : es_state_of_snapshot(name, element);
    return name.len > 0 && name.len <= FMT_STREAM_NAME_MAX;
}

void es_kept_state_put(struct es_saved_state state, const struct es_kept_copies *copies, struct es_buffer *out) {
    es_put_object(out, NULL);
    if (state.stream.len == 0)
        es_put_text(out, "projection", state.name);
    else
        es_put_text(out, "stream_id", state.stream);
    if (state.stream.len > 0 && state.name.len > 0)
        es_put_json(out, "fold", state.name);
    if (state.is_aggregate)
        es_put_bool(out, "$aggregate", true);
    if (copies->record_count > 0) {
        es_put_array(out, "records");
        for (size_t i = 0; i < copies->record_count; i++)
            es_put_number(out, NULL, copies->records[i]);
        es_put_array_end(out);
    }
    es_put_number(out, "since", copies->since);
    es_put_end(out);
}
