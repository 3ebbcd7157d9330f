#include "libcore/stream/origin.h"

#include <errno.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/query/erased_event.h"

static const struct esdb_text origins_stream = {FMT_ORIGINS_STREAM, 8};

static struct es_origin *records(const struct es_buffer *origins, size_t *count) {
    *count = origins->len / sizeof(struct es_origin);
    return (struct es_origin *)(void *)origins->at;
}

void es_origin_narrow(struct es_origin *o, uint64_t version) {
    if (version == o->from)
        o->last_epoch_us = o->first_epoch_us;
    else if (version == o->to)
        o->first_epoch_us = o->last_epoch_us;
    o->from = o->to = version;
}

int es_origin_add(esdb_batch *b, const struct es_origin *o, uint64_t epoch_us, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_number(&data, "origin", o->origin);
    es_put_number(&data, "into", o->into);
    es_put_number(&data, "from", o->from);
    es_put_number(&data, "to", o->to);
    es_put_number(&data, "first_epoch_us", o->first_epoch_us);
    es_put_number(&data, "last_epoch_us", o->last_epoch_us);
    es_put_end(&data);
    const struct esdb_new_event e = {.stream_id = origins_stream,
                                     .event_type = fmt_text(o->into ? "$restored" : "$origin-erased"),
                                     .system = true,
                                     .epoch_us = epoch_us};
    return es_batch_add_written(b, e, &data, &(struct es_buffer){0}, err);
}

static int add_record(void *out, const struct esdb_event *e) {
    struct es_origin o = {.epoch_us = e->epoch_us};
    bool is_valid = !e->binary && es_json_number(e->data, "origin", &o.origin) &&
                    es_json_number(e->data, "into", &o.into) && es_json_number(e->data, "from", &o.from) &&
                    es_json_number(e->data, "to", &o.to) &&
                    es_json_number(e->data, "first_epoch_us", &o.first_epoch_us) &&
                    es_json_number(e->data, "last_epoch_us", &o.last_epoch_us);
    return is_valid ? es_buffer_add(out, &o, sizeof o) : 0;
}

int es_origins_load(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&origins_stream, ESDB_WITH_SYSTEM);
    return es_each_event(db, &q, add_record, out, err);
}

int es_origins_erase(esdb *db, struct esdb_text stream, uint64_t version, esdb_batch *b, struct esdb_error *err) {
    struct es_buffer origins = {0};
    uint64_t name = es_origin_name(db->settings.user.store_id, stream);
    size_t count;
    int rc = es_origins_load(db, &origins, err);
    for (struct es_origin *o = records(&origins, &count); rc == 0 && count-- > 0;) { /* from the copy to the original */
        if (o[count].into != name || version < o[count].from || version > o[count].to)
            continue;
        name = o[count].origin;
        o[count].into = 0;
        es_origin_narrow(&o[count], version);
        rc = es_origin_add(b, &o[count], 0, err);
    }
    es_buffer_release(&origins);
    return rc;
}

bool es_origin_is_erased(const struct es_buffer *origins, uint64_t name, uint64_t version, uint64_t epoch_us) {
    size_t count;
    for (const struct es_origin *o = records(origins, &count); count-- > 0; o++)
        if (!o->into && o->origin == name && o->from == version && epoch_us >= o->first_epoch_us &&
            epoch_us <= o->last_epoch_us)
            return true;
    return false;
}

bool es_origin_is_copy(const struct es_buffer *origins, uint64_t name, uint64_t version) {
    size_t count;
    for (const struct es_origin *o = records(origins, &count); count-- > 0; o++)
        if (o->into == name && version >= o->from && version <= o->to)
            return true;
    return false;
}
