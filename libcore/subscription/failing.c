/* failing.c: see failing.h. */
#include "libcore/subscription/failing.h"

#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

struct search {
    struct es_sub_checkpoints checkpoints;
    uint64_t created_us;            /* older records are those of an earlier subscription of that name */
    struct esdb_parked_entry first; /* position UINT64_MAX: none */
};

static int note_record(void *context, const struct esdb_event *e) {
    struct search *search = context;
    struct es_copy_source source;
    uint64_t position;
    if (e->binary || e->epoch_us < search->created_us || !es_json_number(e->data, "position", &position) ||
        !es_copy_source_read(e->data, &source))
        return 0;
    if (position <= search->first.position &&
        position >= es_sub_checkpoint_of(&search->checkpoints, es_copy_source_stream(&source)))
        search->first = (struct esdb_parked_entry){.position = position, .version = e->version};
    return 0;
}

int es_failing_find(const esdb_subscription *s, struct es_failing *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_PARKED_PREFIX, es_sub_name(s));
    struct search search = {.created_us = s->record.created_us, .first.position = UINT64_MAX};
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    q.types = &FMT_TEXT(ES_FAILING_TYPE);
    q.type_count = 1;
    q.from_version = s->state.parked_before_seek;
    *out = (struct es_failing){0};
    int rc = es_sub_load_checkpoints(s, &search.checkpoints, err);
    if (rc == 0)
        rc = es_each_event(s->db, &q, note_record, &search, err);
    if (rc == 0 && search.first.position != UINT64_MAX)
        rc = esdb_parked_get(s->db, es_sub_name(s), &search.first, &out->event, &out->texts, err);
    return rc < 0 ? rc : 0;
}

void es_failing_add_command(struct es_buffer *out, const char *store, const esdb_subscription *s,
                            const struct esdb_parked *event) {
    es_buffer_printf(out, "echo nack %llu it kept failing | esdb-tail -S %s --name=%s",
                     (unsigned long long)event->position, ES_SHELL_WORD(store), ES_SHELL_WORD(s->name));
    if (s->record.parts > 0 && !s->record.group)
        es_buffer_printf(out, " --partition %u/%u", esdb_partition(event->stream_id, s->record.parts), s->record.parts);
    es_buffer_add_string(out, " --once --ack stdin >/dev/null");
}
