/* owner.c: which names are valid, and whether one belongs to a projection or to consumers. Neither may hold,
 * move or change what is the other's. */
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/number.h"
#include "libcore/index/segment_view.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

int es_sub_check_name(struct esdb_text name, struct esdb_error *err) {
    if (name.len == 0 || name.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "a subscription's name must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    if (!fmt_utf8_valid(name.at, name.len, NULL) || fmt_has_control(name.at, name.len))
        return es_fail(err, ESDB_EINVALID, "a subscription's name must be UTF-8 without control characters");
    if (fmt_is_system(name))
        return es_fail(err, ESDB_EINVALID, "%.*s: a subscription's name must not start with $", (int)name.len, name.at);
    return 0;
}

/* For a record that does not say: it is a projection's if a state was saved for it. Of a blanked state only the time is
 * left. */
static int has_state(const esdb_subscription *s, bool *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_text stream = fmt_name_join(room, FMT_FOLD_PREFIX, es_sub_name(s));
    struct es_event_trace trace;
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t created_us;
    int64_t version;
    *out = false;
    int rc = es_stream_version_before(s->db, stream, UINT64_MAX, &version, err);
    if (rc < 0 || version < 0)
        return rc;
    rc = es_one_event(s->db, stream, version, &cursor, &e, err);
    if (rc == ESDB_END) {
        rc = es_stream_trace(s->db, stream, (uint64_t)version, &trace, NULL);
        *out = rc == 0 && trace.epoch_us >= s->record.created_us;
        return 0;
    }
    if (rc < 0)
        return rc;
    *out = es_json_number(e.data, "created_us", &created_us) && created_us == s->record.created_us;
    esdb_cursor_close(cursor);
    return 0;
}

int es_sub_check_owner(esdb_subscription *s, struct esdb_error *err) {
    if (s->record.owner == ES_SUB_OWNER_UNKNOWN) {
        bool is_projection;
        int rc = has_state(s, &is_projection, err);
        if (rc < 0)
            return rc;
        s->record.owner = is_projection ? ES_SUB_OWNER_PROJECTION : ES_SUB_OWNER_CONSUMER;
    }
    if (s->is_of_fold == (s->record.owner == ES_SUB_OWNER_PROJECTION))
        return 0;
    return es_fail(err, ESDB_ECONFLICT, "%s: is a %s", s->name,
                   s->is_of_fold ? "subscription, not a projection" : "projection, not a subscription");
}
