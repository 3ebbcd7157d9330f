/* kept_states.c: see kept_states.h. */
#include "libcore/query/kept_states.h"

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"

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
    struct esdb_text fold;
    if (state.stream.len == 0)
        return has_string(element, "projection", state.name);
    if (!has_string(element, "stream_id", state.stream))
        return false;
    return fmt_json_find(element, "fold", &fold) ? fmt_text_equal(fold, state.name) : state.name.len == 0;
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

void es_kept_state_put(struct es_saved_state state, struct es_buffer *out) {
    es_put_object(out, NULL);
    if (state.stream.len == 0)
        es_put_text(out, "projection", state.name);
    else
        es_put_text(out, "stream_id", state.stream);
    if (state.stream.len > 0 && state.name.len > 0)
        es_put_json(out, "fold", state.name);
    es_put_end(out);
}
