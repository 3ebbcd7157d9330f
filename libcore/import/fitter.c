/* fitter.c: see fitter.h. */
#include "libcore/import/fitter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/append/append.h"
#include "libcore/append/idempotent.h"
#include "libcore/base/json_object.h"
#include "libcore/log/read_horizon.h"

#define ORIGINAL_TIME_KEY "original_epoch_us"

/* Busy writers can advance the store's time before every attempt. After so many, a frame takes the time of its append. */
#define TIME_TRIES 3

/* ---- known events ---- */

/* The record has the time of the frame's last event. If that event was known, its time may lie in the store's past. */
static void date_progress_record(struct es_fitter *fit, struct es_frame *frame) {
    struct es_batch_event *events = (void *)frame->batch->events.at;

    for (uint32_t record = es_frame_input_events(frame); record < esdb_batch_count(frame->batch); record++)
        if (events[record].epoch_us != 0)
            events[record].epoch_us = record > 0 ? events[record - 1].epoch_us : fit->newest_us;
}

static int remove_known(struct es_fitter *fit, esdb *db, struct es_frame *frame, bool searches_log,
                        struct esdb_error *err) {
    uint32_t before = esdb_batch_count(frame->batch);
    bool *is_known = calloc(before + 1, sizeof *is_known);

    if (!is_known)
        return es_fail(err, -ENOMEM, "--skip-known");
    int rc = searches_log ? es_mark_known(db, frame->batch, frame->flags, is_known, err) : 0;

    if (rc == 0) /* after the log, from which a scavenge may be moving events */
        rc = es_archived_ids_mark(&fit->archived, db, frame->batch, frame->flags, is_known, err);
    if (rc == 0 && memchr(is_known, 1, before)) {
        es_frame_remove(frame, is_known);
        date_progress_record(fit, frame);
    }
    fit->known += before - esdb_batch_count(frame->batch);
    free(is_known);
    return rc;
}

/* ---- times ---- */

static bool steps_back(const esdb_batch *b, uint64_t newest_us) {
    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        if (es_batch_event_at(b, i)->epoch_us < newest_us)
            return true;
        newest_us = es_batch_event_at(b, i)->epoch_us;
    }
    return false;
}

/* An event that an earlier import has raised keeps the original that it has. */
static int keep_original_time(struct esdb_new_event *e, struct es_buffer *metadata, struct esdb_error *err) {
    char digits[24];

    es_buffer_clear(metadata);
    if (e->metadata.at && !fmt_text_is(e->metadata, "null"))
        es_buffer_add_text(metadata, e->metadata);
    snprintf(digits, sizeof digits, "%" PRIu64, e->epoch_us);
    es_object_add_json(metadata, FMT_TEXT(ORIGINAL_TIME_KEY), fmt_text(digits));
    e->metadata = es_buffer_text(metadata);
    return metadata->failed ? es_fail(err, -ENOMEM, "--raise-times") : 0;
}

/* Fills fit->copy, and adds the number of raised events to *raised. */
static int copy_raised(struct es_fitter *fit, const esdb_batch *b, bool takes_clock, uint64_t *raised,
                       struct esdb_error *err) {
    struct es_buffer metadata = {0};
    uint64_t newest_us = fit->newest_us;
    int rc = 0;

    if (!fit->copy && esdb_batch_open(&fit->copy) != 0)
        return es_fail(err, -ENOMEM, "--raise-times");
    esdb_batch_clear(fit->copy);
    for (uint32_t i = 0; rc == 0 && i < esdb_batch_count(b); i++) {
        struct esdb_new_event e = es_batch_new_event(b, i);

        if (e.epoch_us > newest_us)
            newest_us = e.epoch_us;
        if (!e.system && (takes_clock || e.epoch_us < newest_us)) {
            rc = keep_original_time(&e, &metadata, err);
            ++*raised;
        }
        e.epoch_us = takes_clock ? 0 : newest_us;
        if (rc == 0)
            rc = es_batch_add_valid(fit->copy, &e, err);
    }
    es_buffer_release(&metadata);
    return rc == 0 ? es_batch_copy_conditions(fit->copy, b, err) : rc;
}

static int append_raised(struct es_fitter *fit, esdb *db, esdb_batch *b, unsigned flags, bool takes_clock,
                         struct esdb_receipt *out, struct esdb_error *err) {
    uint64_t raised = 0;
    int rc = 0;

    if (takes_clock || steps_back(b, fit->newest_us)) {
        rc = copy_raised(fit, b, takes_clock, &raised, err);
        b = fit->copy;
    }
    if (rc == 0)
        rc = esdb_append(db, b, flags, out, err);
    if (rc == 0 && out->count > 0 && !out->existed) {
        fit->raised += raised;
        fit->newest_us = out->epoch_us;
    }
    return rc;
}

/* Returns whether the store's time has advanced since it was last seen. */
static bool learn_time(struct es_fitter *fit, esdb *db) {
    struct es_horizon visible;

    if (es_horizon(db, &visible, NULL) != 0 || visible.last_epoch_us <= fit->newest_us)
        return false;
    fit->newest_us = visible.last_epoch_us;
    return true;
}

/* ---- frames ---- */

/* Repeats the append for as long as a conflict leads to a different frame. */
static int append_until_it_fits(struct es_fitter *fit, esdb *db, const struct es_dialect *d, struct es_frame *frame,
                                unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    for (unsigned time_tries = 0;;) {
        struct esdb_error why = {0};
        uint64_t known_before = fit->known;
        bool takes_clock = time_tries == TIME_TRIES;
        int rc = d->may_step_back ? append_raised(fit, db, frame->batch, flags, takes_clock, out, &why)
                                  : esdb_append(db, frame->batch, flags, out, &why);
        bool is_about_stream = why.stream_id[0] != '\0';

        if (rc != ESDB_ECONFLICT || is_about_stream)
            return es_pass_on(err, rc, &why);
        rc = esdb_confirm(db, db->lock_timeout_ms, err);
        bool is_later = learn_time(fit, db);

        if (rc == 0 && d->may_overlap)
            rc = remove_known(fit, db, frame, true, err);
        if (rc != 0)
            return rc;
        if (is_later && !takes_clock)
            time_tries++;
        else if (fit->known == known_before)
            return es_pass_on(err, ESDB_ECONFLICT, &why);
    }
}

static int append_unless_archived(struct es_fitter *fit, esdb *db, struct es_frame *frame, unsigned flags,
                                  struct esdb_receipt *out, struct esdb_error *err) {
    const int rc = es_archived_ids_find(&fit->archived, db, frame->batch, frame->flags, out, err);

    if (rc == ES_NOTHING_NEW)
        return 0;
    return rc != 0 ? rc : esdb_append(db, frame->batch, flags, out, err);
}

int es_fitter_append(struct es_fitter *fit, esdb *db, const struct es_dialect *dialect, struct es_frame *frame,
                     unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    flags &= ~ES_WITH_ARCHIVED_IDS;
    if (!dialect->may_overlap && !dialect->may_step_back)
        return append_unless_archived(fit, db, frame, flags, out, err);
    learn_time(fit, db);

    uint64_t known_before = fit->known;
    int rc = dialect->may_overlap ? remove_known(fit, db, frame, fit->expects_known, err) : 0;
    bool has_progress_record = esdb_batch_count(frame->batch) > es_frame_input_events(frame);

    if (rc == 0)
        rc = append_until_it_fits(fit, db, dialect, frame, flags, out, err);
    /* A progress record has a new id. If that exists, this very append was repeated after its daemon went away. */
    if (rc == 0 && out->existed && dialect->may_overlap && !has_progress_record) {
        fit->known += out->count;
        *out = (struct esdb_receipt){0};
    }
    fit->expects_known = fit->known > known_before;
    return rc;
}

void es_fitter_report(const struct es_fitter *fit, const struct esdb_import_options *o) {
    char text[160];

    if (!o->tell || !o->receipts)
        return;
    if (fit->known > 0) {
        snprintf(text, sizeof text, "skipped %" PRIu64 " known event%s", fit->known, fit->known == 1 ? "" : "s");
        o->tell(o->context, text);
    }
    if (fit->raised > 0) {
        snprintf(text, sizeof text,
                 "raised the time of %" PRIu64 " event%s; the original is in metadata." ORIGINAL_TIME_KEY, fit->raised,
                 fit->raised == 1 ? "" : "s");
        o->tell(o->context, text);
    }
}

void es_fitter_release(struct es_fitter *fit) {
    esdb_batch_close(fit->copy);
    es_archived_ids_release(&fit->archived);
}
