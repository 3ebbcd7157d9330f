/* resume.c: see resume.h. */
#include "libcore/import/resume.h"

#include <stdio.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/files/handle.h"
#include "libcore/import/mapping.h"
#include "libcore/query/one_event.h"

#define SUM_MASK 0xffffu /* detects nearly every other input, but cannot confirm a guess of erased content */
#define TRIES 5          /* more conflicts come from another run that is active */

/* The stream, or what names it, and the form, which says what an event is. Defaults for types and metadata may change
 * between runs. The name itself is not recorded: it must not outlive a permanent deletion. */
uint64_t es_resume_target(const struct esdb_import_options *o) {
    struct esdb_text stream = o->stream_id.at ? o->stream_id : es_mapping_of(o, FMT_KEY_STREAM_ID);
    uint64_t seed = 2 * (uint64_t)o->form + (o->stream_id.at != NULL);

    return (uint32_t)XXH3_64bits_withSeed(stream.at, stream.len, seed);
}

int es_resume_refuse_target(const struct es_resume *r, struct esdb_error *err) {
    return es_fail(err, ESDB_EHISTORY,
                   "--resume %s: that import has another STREAM, --map stream_id or form of input; use a new NAME",
                   r->stream + strlen(FMT_IMPORT_PREFIX));
}

/* Reads the newest durable event. 0 or a code. */
static int read_newest(esdb *db, bool takes_files, struct es_resume *r, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t target;
    int rc = es_one_event(db, fmt_text(r->stream), -1, &cursor, &e, err);

    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    bool has_files = fmt_json_get(e.data, "files").at != NULL;

    r->version = (int64_t)e.version;
    es_buffer_clear(&r->files);
    (void)es_json_number(e.data, "lines", &r->lines);
    r->has_sum = es_json_number(e.data, "sum", &r->sum);
    r->had_other_target = es_json_number(e.data, "target", &target) && target != r->target;
    if (fmt_text_is(e.event_type, FMT_RECORD_LOST))
        rc = es_fail(err, ESDB_EINCOMPLETE,
                     "%s: its progress was lost when the store was restored; see which events are there, and import "
                     "the rest under another name",
                     r->stream);
    else if (fmt_json_get(e.data, "cursors").at)
        rc = es_fail(err, ESDB_EHISTORY, "--resume %s: that import was made with --cursor; use a new NAME",
                     r->stream + strlen(FMT_IMPORT_PREFIX));
    else if (has_files && !takes_files)
        rc = es_fail(err, ESDB_EHISTORY, "--resume %s: that import was made with --files; use a new NAME",
                     r->stream + strlen(FMT_IMPORT_PREFIX));
    else if (has_files && es_buffer_add_text(&r->files, e.data) != 0)
        rc = es_fail(err, -ENOMEM, "%s", r->stream);
    else if (!has_files && !es_json_number(e.data, "bytes", &r->bytes))
        rc = es_fail(err, ESDB_EINVALID, "%s: the newest event is not a progress record", r->stream);
    else if (r->had_other_target && !has_files)
        rc = es_resume_refuse_target(r, err);
    esdb_cursor_close(cursor);
    return rc;
}

/* Checks that it is also the newest event in the log. A run that was killed may have left frames that are not durable
 * yet: then the append makes them durable and returns ESDB_ECONFLICT. */
static int check_newest(esdb *db, const struct es_resume *r, struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);

    if (rc != 0)
        return es_fail(err, rc, "%s", r->stream);
    if ((rc = esdb_batch_expect(b, fmt_text(r->stream), r->version, err)) == 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

static void begin(const struct esdb_import_options *o, struct es_resume *r) {
    *r = (struct es_resume){.version = ESDB_NO_STREAM, .target = es_resume_target(o)};
    snprintf(r->stream, sizeof r->stream, FMT_IMPORT_PREFIX "%s", o->resume);
}

int es_resume_peek(esdb *db, const struct esdb_import_options *o, struct es_resume *r, struct esdb_error *err) {
    begin(o, r);
    return read_newest(db, true, r, err);
}

int es_resume_load(esdb *db, const struct esdb_import_options *o, bool takes_files, struct es_resume *r,
                   struct esdb_error *err) {
    struct esdb_error first;
    int rc, tries = 0;

    begin(o, r);
    do {
        first = (struct esdb_error){0};
        /* After a conflict, a node that is behind must first receive the record that the leader has. */
        rc = tries > 0 ? esdb_confirm(db, db->lock_timeout_ms, &first) : 0;
        if (rc == 0)
            rc = read_newest(db, takes_files, r, &first);
        if (rc == 0)
            rc = check_newest(db, r, &first);
    } while (rc == ESDB_ECONFLICT && ++tries < TRIES);
    es_resume_explain_conflict(&first);
    return es_pass_on(err, rc, &first);
}

void es_resume_explain_conflict(struct esdb_error *err) {
    if (err->code != ESDB_ECONFLICT || !fmt_text_begins(fmt_text(err->stream_id), FMT_IMPORT_PREFIX))
        return;
    snprintf(err->text, sizeof err->text,
             "%s: another import with this name is running; this one stops, so that nothing is written twice",
             err->stream_id);
}

bool es_resume_is_other(const struct es_resume *r, uint64_t sum) {
    return r->has_sum && (sum & SUM_MASK) != r->sum;
}

int es_resume_add(const struct es_resume *r, esdb_batch *b, struct es_reached reached, uint64_t epoch_us,
                  struct esdb_error *err) {
    struct es_buffer data = {0};

    es_put_object(&data, NULL);
    es_put_number(&data, "bytes", reached.bytes);
    es_put_number(&data, "lines", reached.lines);
    es_put_number(&data, "sum", reached.sum & SUM_MASK);
    es_put_number(&data, "target", r->target);
    es_put_end(&data);
    struct esdb_new_event e = {.stream_id = fmt_text(r->stream),
                               .event_type = FMT_TEXT("$imported"),
                               .data = es_buffer_text(&data),
                               .epoch_us = epoch_us,
                               .system = true};
    int rc = data.failed ? es_fail(err, -ENOMEM, "%s", r->stream) : esdb_batch_add(b, &e, err);

    es_buffer_release(&data);
    return rc;
}
