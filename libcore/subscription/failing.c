/* failing.c: see failing.h. */
#include "libcore/subscription/failing.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/subscription.h"

struct search {
    const esdb_subscription *sub;
    struct es_failing_range range;
    struct es_sub_checkpoints checkpoints;
    struct esdb_parked_entry first; /* position UINT64_MAX: none */
    struct esdb_error *err;
};

/* ESDB_END: the event was deleted, truncated or parked since it failed. */
static int check_waiting(const struct search *search, struct esdb_text stream, uint64_t position) {
    const unsigned with = fmt_is_system(stream) ? ESDB_WITH_SYSTEM : ESDB_WITH_ERASURES; /* it may be a notice */
    struct esdb_query q = es_stream_query(&stream, with | ES_OMITS_SILENTLY | es_sub_archive_flag(search->sub));
    struct esdb_parked_entry parked;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = es_parked_find(search->sub->db, es_sub_name(search->sub), position, &parked, search->err);
    if (rc != ESDB_END)
        return rc == 0 ? ESDB_END : rc;
    q.from_position = q.to_position = position;
    if ((rc = esdb_cursor_resume(search->sub->db, &q, NULL, ESDB_IGNORE_REMOVALS, &cursor, search->err)) != 0)
        return rc;
    struct esdb_error why = {0};
    rc = esdb_cursor_next(cursor, &e, &why);
    esdb_cursor_close(cursor);
    return rc == ESDB_EINCOMPLETE ? 0 : es_pass_on(search->err, rc, &why); /* it waits in an archive that is away */
}

static int note_record(void *context, const struct esdb_event *e) {
    struct search *search = context;
    struct es_copy_source source;
    uint64_t position;
    const bool is_of_earlier_subscription = e->epoch_us < search->sub->record.created_us;
    if (e->binary || is_of_earlier_subscription || !es_json_number(e->data, "position", &position) ||
        !es_copy_source_read(e->data, &source))
        return 0;

    const struct esdb_text stream = es_copy_source_stream(&source);
    if (position > search->first.position || position < es_sub_checkpoint_of(&search->checkpoints, stream))
        return 0;
    if (position < search->range.from || (search->range.stream.at && !fmt_text_equal(stream, search->range.stream)))
        return 0;

    const int rc = position == search->first.position ? 0 : check_waiting(search, stream, position);
    if (rc == 0)
        search->first = (struct esdb_parked_entry){.position = position, .version = e->version};
    return rc < 0 ? rc : 0;
}

static int find_first(struct search *search, struct es_failing *out) {
    const esdb_subscription *s = search->sub;
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_PARKED_PREFIX, es_sub_name(s));
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    q.types = &FMT_TEXT(ES_FAILING_TYPE);
    q.type_count = 1;
    q.from_version = s->state.parked_before_seek;
    search->first.position = UINT64_MAX;
    *out = (struct es_failing){0};
    int rc = es_sub_load_checkpoints(s, &search->checkpoints, search->err);
    if (rc == 0)
        rc = es_each_event(s->db, &q, note_record, search, search->err);
    if (rc == 0 && search->first.position != UINT64_MAX)
        rc = esdb_parked_get(s->db, es_sub_name(s), &search->first, &out->event, &out->texts, search->err);
    return rc < 0 ? rc : 0;
}

int es_failing_find(const esdb_subscription *s, struct es_failing *out, struct esdb_error *err) {
    return find_first(&(struct search){.sub = s, .err = err}, out);
}

int es_failing_locate(esdb *db, struct esdb_text name, struct es_failing_range range, struct es_failing_place *out,
                      struct esdb_error *err) {
    struct es_failing failing;
    esdb_subscription *s;
    int rc = esdb_subscription_open(db, name, 0, &s, err);
    if (rc != 0)
        return rc;
    rc = find_first(&(struct search){.sub = s, .range = range, .err = err}, &failing);
    esdb_subscription_close(s);
    if (rc != 0 || !failing.texts)
        return rc != 0 ? rc : ESDB_END;
    *out = (struct es_failing_place){failing.event.position, failing.event.version};
    free(failing.texts);
    return 0;
}

void es_failing_add_command(struct es_buffer *out, const char *store, const esdb_subscription *s,
                            const struct esdb_parked *event) {
    es_buffer_printf(out, "echo nack %llu it kept failing | esdb-tail -S %s --name=%s",
                     (unsigned long long)event->position, ES_SHELL_WORD(store), ES_SHELL_WORD(s->name));
    if (s->record.parts > 0 && !s->record.group)
        es_buffer_printf(out, " --partition %u/%u", esdb_partition(event->stream_id, s->record.parts), s->record.parts);
    es_buffer_add_string(out, " --wait --once --ack stdin >/dev/null");
}
