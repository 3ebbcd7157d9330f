/* framer_append.c: the side of framer.h that appends. */
#include <inttypes.h>
#include <stdlib.h>

#include "libcore/base/json_writer.h"
#include "libcore/files/handle.h"
#include "libcore/import/framer.h"
#include "libcore/schema/schema.h"

#define STREAMS_SHOWN 100 /* in a receipt */

void es_frame_remove(struct es_frame *frame, const bool *removed) {
    uint64_t *lines = (void *)frame->event_lines.at;
    uint32_t kept = 0;

    es_batch_remove(frame->batch, removed);
    for (uint32_t i = 0; i < es_frame_input_events(frame); i++)
        if (!removed[i])
            lines[kept++] = lines[i];
    frame->event_lines.len = kept * sizeof *lines;
}

/* ---- expectations ---- */

static struct esdb_import_expectation *expectation_at(const struct es_framer *f, size_t i) {
    struct esdb_import_expectation *all = (void *)f->expectations.at;

    return i < f->expectations.len / sizeof *all ? &all[i] : NULL;
}

int es_framer_demand(const struct es_framer *f, struct es_frame *frame, struct esdb_error *err) {
    const struct esdb_import_expectation *x;
    int rc = f->has_written && !f->ingest.file ? 0 : es_audience_check(es_audience(), err);

    for (size_t i = 0; rc == 0 && (x = expectation_at(f, i)); i++)
        rc = esdb_batch_expect(frame->batch, x->stream_id, x->expected, err);
    return rc;
}

void es_framer_chain(struct es_framer *f, const struct esdb_receipt *r) {
    struct esdb_import_expectation *x;

    f->has_written |= r->count > 0 && !r->existed;
    for (size_t i = 0; (x = expectation_at(f, i)); i++)
        for (size_t k = 0; k < r->stream_count && x->expected != ESDB_ANY; k++)
            if (fmt_text_equal(r->streams[k].stream_id, x->stream_id))
                x->expected = (int64_t)r->streams[k].last_version;
}

/* ---- receipts ---- */

static void put_stream(struct es_buffer *b, const struct esdb_receipt_stream *s) {
    es_put_text(b, "stream_id", s->stream_id);
    es_put_number(b, "first_version", s->first_version);
    es_put_number(b, "last_version", s->last_version);
}

void es_put_receipt_members(struct es_buffer *b, const struct esdb_receipt *r, uint64_t lines) {
    if (r->frame_index != 0)
        es_put_number(b, "frame", r->frame_index);
    es_put_number(b, "first_position", r->first_position);
    es_put_number(b, "last_position", r->last_position);
    es_put_number(b, "count", r->count);
    es_put_number(b, "lines", lines);
    if (r->stream_count == 1)
        put_stream(b, r->streams);
    else
        es_put_number(b, "stream_count", r->stream_count);
    if (r->stream_count > 1 && r->stream_count <= STREAMS_SHOWN) {
        es_put_array(b, "streams");
        for (size_t i = 0; i < r->stream_count; i++) {
            es_put_object(b, NULL);
            put_stream(b, &r->streams[i]);
            es_put_end(b);
        }
        es_put_array_end(b);
    }
    if (r->existed)
        es_put_bool(b, "existed", true);
}

void es_put_receipt(struct es_buffer *b, const struct esdb_receipt *r, uint64_t lines) {
    es_put_object(b, NULL);
    es_put_receipt_members(b, r, lines);
    es_buffer_add_string(b, "}\n");
}

/* ---- events that fail their schemas ---- */

struct removal {
    struct es_rejected *rejected;
    const struct esdb_import_options *o;
    uint64_t *lines;
    uint32_t count;
    bool *removed; /* by index in the batch */
    bool any;
};

static int take_invalid(void *context, uint32_t index, const struct esdb_error *why) {
    struct removal *m = context;
    struct esdb_error named = {0};

    if (m->o->form == ESDB_IMPORT_EVENT)
        named = *why;
    else
        es_fail(&named, why->code, "line %" PRIu64 ": %s", m->lines[index], why->text);
    m->any = m->removed[index] = true;
    if (m->o->skip_bad) {
        m->rejected->skipped++;
        if (m->o->tell)
            m->o->tell(m->o->context, named.text);
        return 0;
    }
    m->rejected->line = m->lines[index];
    m->rejected->err = named;
    while (index < m->count)
        m->removed[index++] = true;
    return ESDB_END;
}

/* If the check breaks down midway, the next attempt to append reports that. */
void es_rejected_each(esdb *db, const esdb_batch *b, es_rejected_fn fn, void *context) {
    if (db->schemas)
        (void)es_schemas_each_invalid(db->schemas, b, db->checks_all, fn, context, NULL);
}

bool es_framer_reject(struct es_framer *f, esdb *db, const struct es_remote_store *remote, struct es_frame *frame) {
    const struct esdb_import_options *o = f->o;
    struct removal m = {&f->rejected, o, (void *)frame->event_lines.at, es_frame_input_events(frame), NULL, false};
    esdb_batch *b = frame->batch;

    if (!(m.removed = calloc(esdb_batch_count(b) + 1, sizeof *m.removed)))
        return false;
    if (remote)
        remote->each_invalid(b, take_invalid, &m);
    else
        es_rejected_each(db, b, take_invalid, &m);
    if (f->rejected.line > 0)
        frame->lines = f->sorter ? 0 : f->rejected.line - 1;

    /* The progress record of `resume` covers the whole frame. */
    bool again = m.any && (o->skip_bad || (!o->atomic && !o->resume && !m.removed[0]));

    if (again)
        es_frame_remove(frame, m.removed);
    free(m.removed);
    return again;
}
