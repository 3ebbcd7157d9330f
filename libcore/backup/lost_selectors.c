/* lost_selectors.c: see lost_selectors.h. */
#include "libcore/backup/lost_selectors.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/warning.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

static bool is_of_state(struct esdb_text key) {
    static const char *const keys[] = {
        "position", "epoch", "holder", "lease", "counts", "dropped", "saved_us", "parked_before_seek", "link_us"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (fmt_json_string_equal(key, fmt_text(keys[i])))
            return true;
    return false;
}

/* Adds either the members that describe the state, or the others, as they are written there. */
static void put_members(struct es_buffer *b, struct esdb_text object, bool of_state) {
    struct esdb_text key, value;
    struct fmt_json_walk w;
    for (fmt_json_walk_init(&w, object); fmt_json_next_member(&w, &key, &value);)
        if (is_of_state(key) == of_state && !fmt_json_string_equal(key, FMT_TEXT("record")) &&
            !fmt_json_string_equal(key, FMT_TEXT("checked")))
            es_put_json(b, NULL, (struct esdb_text){key.at, (size_t)(value.at + value.len - key.at)});
}

struct next_record {
    struct es_buffer *data;
    bool is_found, is_restatement;
};

/* Adds the members of the first record, other than its state. */
static int take_first_record(void *context, const struct esdb_event *e) {
    struct next_record *next = context;
    struct es_sub_state state;
    if (next->is_found || !es_sub_decode(e, &state) || state.kind == ES_SUB_REMOVED || state.record != e->version)
        return 0;
    put_members(next->data, e->data, false);
    next->is_found = true;
    next->is_restatement = fmt_json_get(e->data, "saved_us").at != NULL;
    return 0;
}

/* Begins the data of a record that continues the newest checkpoint. ESDB_END: that one has its record, or needs none. */
static int put_orphaned_state(esdb *to, struct esdb_text stream, uint64_t *version, struct es_buffer *data,
                              struct esdb_error *err) {
    struct es_sub_state state;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = es_one_event(to, stream, -1, &cursor, &e, err);
    if (rc != 0)
        return rc;
    const bool needs_record = es_sub_decode(&e, &state) && state.kind != ES_SUB_REMOVED;
    *version = e.version + 1;
    es_put_object(data, NULL);
    put_members(data, e.data, true);
    esdb_cursor_close(cursor);
    if (!needs_record)
        return ESDB_END;
    es_put_number(data, "checked", state.checked);
    es_put_number(data, "record", *version);
    rc = es_one_event(to, stream, (int64_t)state.record, &cursor, &e, err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    return rc == 0 ? ESDB_END : rc == ESDB_END ? 0 : rc;
}

static int restate(esdb *from, esdb *to, struct esdb_text stream, uint64_t *losses, struct esdb_error *err) {
    struct es_buffer data = {0};
    struct next_record next = {.data = &data};
    struct esdb_query later = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    int rc = put_orphaned_state(to, stream, &later.from_version, &data, err);
    if (rc == 0)
        rc = es_each_event(from, &later, take_first_record, &next, err);
    if (rc == 0 && !next.is_restatement) {
        es_notice("%.*s: its selector of that time was scavenged: %s", (int)stream.len, stream.at,
                  next.is_found ? "it has the next one of the backup" : "the subscription cannot be used");
        ++*losses;
    }
    if (rc == 0 && next.is_found)
        return es_append_record(to, stream, fmt_text(es_sub_type(ES_SUB_CHANGED)), &data, 0, err);
    es_buffer_release(&data);
    return rc == ESDB_END ? 0 : rc;
}

int es_lost_selectors_restate(esdb *from, esdb *to, uint64_t *losses, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count;
    int rc = es_stream_names(to, FMT_TEXT(FMT_SUB_PREFIX), &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = restate(from, to, names[i], losses, err);
    free(names);
    return rc;
}
