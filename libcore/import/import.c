/* import.c: parses events from a stream of bytes, and appends them in frames. See esdb.h. */
#include "libcore/import/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/batch/batch.h"
#include "libcore/import/copied_store.h"
#include "libcore/import/ingest.h"
#include "libcore/import/mapping.h"
#include "libcore/import/pipeline.h"
#include "libcore/import/resume.h"
#include "libcore/import/source_event.h"
#include "libcore/os/calls.h"

#define FRAME_BYTES (1u << 20) /* append a frame that has reached this size */
#define BATCH_EVENTS_MAX (1u << 20)
#define BUSY_MS 10 /* delay until the program learns of a failure in the other thread */

struct esdb_import {
    struct esdb_import_options o;
    struct es_ingest ingest;
    struct es_pipeline *pipeline;
    esdb_batch *batch;      /* being filled */
    struct es_buffer lines; /* u64: the line of each of its events */
    uint64_t begin_ms;      /* when its first event arrived */
    uint64_t last_us;       /* epoch_us of its last event; 0: none was given */
    bool pauses;            /* the program reports pauses, so frames also end by time */
    bool looked;            /* incomplete input was examined since the last bytes came */
    bool passed;            /* input written by earlier runs was skipped */
    bool is_unfinished;     /* what is left of the input may be completed for a later run: never skip it */
    bool has_cloudevents, lacks_cause;
    bool has_warned; /* about a line that is stored differently than expected */
    struct es_resume resume;
    struct es_source_event source;
    const struct esdb_import_expectation *unnamed; /* applies to the input's only stream; NULL: none */
    char *only;                                    /* that stream; owned */
    size_t only_len;
    struct es_copied_store copied;
    uint64_t newest_us; /* newest time in the store and in the events so far, as known to this import */
    bool is_stores;     /* newest_us is from the store, not from this input */
    struct esdb_import_result result;
    int rc; /* the first failure */
    struct esdb_error err;
};

void esdb_import_options_init(struct esdb_import_options *o) {
    *o = (struct esdb_import_options){.batch_events = 4096, .linger_ms = 50};
}

/* ---- frames ---- */

/* Appends the batch. `before_last`: the event that was read last is not in it. */
static void submit(struct esdb_import *i, bool before_last, bool full) {
    struct es_reached reached = es_ingest_reached(&i->ingest, before_last);

    if (i->o.resume && esdb_batch_count(i->batch) > 0)
        i->rc = es_resume_add(&i->resume, i->batch, reached, i->last_us, &i->err);
    if (i->rc != 0)
        return;
    i->rc = es_pipeline_submit(i->pipeline, i->batch, &i->lines, reached.lines, i->has_cloudevents ? ESDB_BY_SOURCE : 0,
                               full);
    i->batch = es_pipeline_batch(i->pipeline);
    if (!i->batch && i->rc == 0)
        i->rc = es_fail(&i->err, -ENOMEM, "a frame");
}

/* Returns how many milliseconds the batch may wait for more events; -1: indefinitely. */
static int left_ms(const struct esdb_import *i) {
    uint64_t now = es_monotonic_ms(), end = i->begin_ms + i->o.linger_ms;

    if (i->o.atomic || esdb_batch_count(i->batch) == 0)
        return -1;
    return end > now ? (int)(end - now) : 0;
}

/* ---- events ---- */

static uint64_t line_of_event(const struct esdb_import *i) {
    return es_input_place(&i->ingest.in, i->ingest.event_at).line;
}

/* Checks that there is only one stream, as an expectation without a stream name requires. */
static int check_only(struct esdb_import *i, const struct esdb_new_event *e) {
    if (i->only && i->only_len == e->stream_id.len && memcmp(i->only, e->stream_id.at, i->only_len) == 0)
        return 0;
    if (i->only)
        return es_fail(&i->err, ESDB_EUSAGE,
                       "line %llu: a second stream, %.*s: --expect is ambiguous (use -e STREAM=VERSION)",
                       (unsigned long long)line_of_event(i), (int)e->stream_id.len, e->stream_id.at);
    if (!(i->only = malloc(e->stream_id.len + 1)))
        return es_fail(&i->err, -ENOMEM, "the stream");
    i->only_len = e->stream_id.len;
    memcpy(i->only, e->stream_id.at, e->stream_id.len);
    return es_pipeline_expect(i->pipeline, e->stream_id, i->unnamed->expected);
}

/* Returns whether the whole input is one line that contains CR, which old systems use to end lines. */
static bool has_old_lines(const struct es_ingest *g, const struct esdb_new_event *e) {
    return g->in.eof && g->in.base == 0 && g->event_at == 0 && e->data.len > 6 &&
           memchr(g->in.at, '\r', g->in.end - 1) && !memchr(g->in.at, '\n', g->in.end);
}

/* Warns, once, that a line is stored differently than the user may expect. */
static void warn_line(struct esdb_import *i, const struct esdb_new_event *e) {
    bool is_old = has_old_lines(&i->ingest, e);
    char text[160];

    if (i->has_warned || !i->o.tell || !(e->binary || is_old))
        return;
    i->has_warned = true;
    if (is_old)
        snprintf(text, sizeof text,
                 "warning: the input has no line feed, so it is stored as one event (tr '\\r' '\\n' converts its line "
                 "endings)");
    else
        snprintf(text, sizeof text,
                 "warning: line %llu is not UTF-8; this and any later such line is stored as binary data",
                 (unsigned long long)line_of_event(i));
    i->o.tell(i->o.context, text);
}

/* Passes on the warning about a row's columns. */
static void warn_row(struct esdb_import *i) {
    char text[400];

    snprintf(text, sizeof text, "warning: line %llu: %s", (unsigned long long)line_of_event(i), i->ingest.rows.warning);
    i->o.tell(i->o.context, text);
}

/* Reports an event that the batch has rejected. */
static void refuse(struct esdb_import *i, const struct esdb_new_event *e, const char *text) {
    char room[ES_WRONG_ROOM];
    enum fmt_envelope_key key;
    const char *wrong = es_event_wrong(e, &key, room);

    if (wrong)
        es_ingest_refuse_key(&i->ingest, key, wrong);
    else
        es_ingest_refuse(&i->ingest, text);
}

/* Checks that preserved times do not decrease. The append checks this, too, but does not know the line. If events may
 * already exist, only the append can decide. */
static bool check_time(struct esdb_import *i, const struct esdb_new_event *e) {
    char text[300], newest[ES_EVENT_TIME_TEXT], own[ES_EVENT_TIME_TEXT];

    if (e->epoch_us == 0 || e->epoch_us >= i->newest_us || i->o.idempotent || i->o.source.at) {
        i->newest_us = e->epoch_us ? e->epoch_us : i->newest_us;
        i->is_stores &= e->epoch_us == 0;
        return true;
    }
    es_event_time_put(own, e->epoch_us);
    es_event_time_put(newest, i->newest_us);
    snprintf(text, sizeof text,
             "the time %s is before that of %s, %s; %s, or drop --preserve or --map epoch_us to keep all events", own,
             i->is_stores ? "the store's newest event (system events count, too)" : "the previous event", newest,
             i->is_stores ? "import older history first, into a new store" : "sort the input by time");
    es_ingest_refuse(&i->ingest, text);
    return false;
}

/* Adds an event to the batch. Returns an error code if the event is invalid; 0 otherwise, even if the import has
 * failed. */
static int add_event(struct esdb_import *i, const struct esdb_new_event *e) {
    struct esdb_error err = {0};
    char why[256];
    int rc;

    if (i->unnamed && (i->rc = check_only(i, e)) != 0)
        return 0;
    if (i->o.system && !es_copied_store_check(&i->copied, &i->ingest, e, why)) {
        es_ingest_refuse_key(&i->ingest, FMT_KEY_POSITION, why);
        return ESDB_EINVALID;
    }
    if (!check_time(i, e))
        return ESDB_ECONFLICT;
    if (esdb_batch_count(i->batch) == 0)
        i->begin_ms = es_monotonic_ms();
    rc = es_batch_add_valid(i->batch, e, &err);
    if (rc == ESDB_EUSAGE && esdb_batch_count(i->batch) > 0 && !i->o.atomic) {
        /* The frame would become too large. */
        submit(i, true, true);
        if (i->rc != 0)
            return 0;
        err = (struct esdb_error){0};
        i->begin_ms = es_monotonic_ms();
        rc = es_batch_add_valid(i->batch, e, &err);
    }
    if (rc == ESDB_EINVALID || rc == ESDB_EUSAGE) {
        refuse(i, e, err.text);
        return ESDB_EINVALID;
    }
    if (rc == 0 && i->lacks_cause)
        rc = es_ingest_expect_repeat(i->batch, e, &err);
    if (rc != 0) {
        i->err = err;
        i->rc = rc;
        return 0;
    }
    uint64_t line = es_input_advance(&i->ingest.in, i->ingest.event_at);

    if (es_buffer_add(&i->lines, &line, sizeof line) != 0) {
        i->rc = es_fail(&i->err, -ENOMEM, "an event");
        return 0;
    }
    i->last_us = e->epoch_us;
    i->has_cloudevents |= i->ingest.is_cloudevent && i->o.idempotent;
    if (i->o.form == ESDB_IMPORT_LINES)
        warn_line(i, e);
    else if (i->ingest.rows.warning[0] && i->o.tell)
        warn_row(i);
    if (!i->o.atomic && (esdb_batch_count(i->batch) >= i->o.batch_events || esdb_batch_size(i->batch) >= FRAME_BYTES))
        submit(i, false, true);
    return 0;
}

static void take_bad(struct esdb_import *i, int code) {
    struct es_place place = es_input_place(&i->ingest.in, i->ingest.bad.at);
    char text[sizeof i->err.text];

    if (i->o.form == ESDB_IMPORT_EVENT)
        snprintf(text, sizeof text, "%s", i->ingest.bad.text);
    else
        snprintf(text, sizeof text, "line %llu, byte %llu: %s", (unsigned long long)place.line,
                 (unsigned long long)place.byte, i->ingest.bad.text);
    if (i->o.skip_bad && !i->ingest.bad.final && !i->is_unfinished) {
        i->result.skipped++;
        if (i->o.tell)
            i->o.tell(i->o.context, text);
        es_ingest_skip(&i->ingest);
        return;
    }
    if (!i->o.atomic && esdb_batch_count(i->batch) > 0)
        submit(i, true, false);
    if (i->rc == 0)
        i->rc = es_fail(&i->err, code, "%s", text);
}

/* Processes the input received so far. `paused`: examines incomplete input even if little of it is new. */
static int take(struct esdb_import *i, bool paused) {
    struct esdb_new_event e;

    while (i->rc == 0) {
        enum es_ingest_result answer = es_ingest_next(&i->ingest, &e, paused);
        int wrong;

        if (answer == ES_INGEST_MORE || answer == ES_INGEST_END)
            break;
        i->result.found++;
        if (answer == ES_INGEST_FAILED)
            i->rc = es_fail(&i->err, -ENOMEM, "an event");
        else if ((wrong = answer == ES_INGEST_BAD ? ESDB_EINVALID : add_event(i, &e)) != 0)
            take_bad(i, wrong);
    }
    return i->rc;
}

/* ---- input ---- */

/* Skips the input that earlier runs have written. False: more input is needed, or the import has failed. */
static bool pass_written(struct esdb_import *i) {
    struct es_input *in = &i->ingest.in;
    uint64_t bytes = i->resume.bytes, here = in->base + in->end;

    if (bytes > 0 && !es_ingest_header(&i->ingest))
        return false;
    if (here <= bytes && !in->eof) {
        in->begin = in->end - (in->end > in->begin); /* the last byte may be needed */
        return false;
    }
    if (here < bytes) {
        i->rc = es_fail(
            &i->err, ESDB_EINVALID,
            "--resume %s: %llu bytes were imported, but this input has only %llu; use a new NAME for another input",
            i->o.resume, (unsigned long long)bytes, (unsigned long long)here);
        return false;
    }
    in->begin = (size_t)(bytes - in->base);
    if (es_resume_is_other(&i->resume, es_input_sum(in)))
        i->rc = es_fail(&i->err, ESDB_EHISTORY,
                        "--resume %s: this input differs from the %llu bytes that were imported; use a new NAME for it",
                        i->o.resume, (unsigned long long)bytes);
    return i->rc == 0;
}

/* The file may still be growing, so this takes only what more input cannot change, and leaves an unterminated last line
 * to the next run. An unfinished event of several lines remains, and is reported as invalid. */
static void hold_back_unfinished(struct esdb_import *i) {
    struct es_input *in = &i->ingest.in;

    in->eof = false;
    i->ingest.scanned = 0;
    take(i, true);
    in->eof = true;
    i->ingest.scanned = 0;
    i->is_unfinished = true;
    if (i->rc == 0 && es_input_drop_partial_line(in) && i->o.tell)
        i->o.tell(i->o.context,
                  "warning: the last line has no line feed and was not imported; --resume imports it once it has one");
}

char *esdb_import_room(struct esdb_import *i, size_t *room) {
    char *at = es_input_room(&i->ingest.in, room);

    if (!at && i->rc == 0)
        i->rc = es_fail(&i->err, -ENOMEM, "the input");
    return at;
}

int esdb_import_put(struct esdb_import *i, const char *bytes, size_t len) {
    if (i->rc == 0 && i->pauses && left_ms(i) == 0)
        submit(i, false, true);
    if (i->rc != 0)
        return i->rc;
    i->looked = false;
    if ((i->rc = es_input_add(&i->ingest.in, bytes, len)) != 0)
        return es_fail(&i->err, i->rc, "the input");
    if (!i->passed)
        i->passed = pass_written(i);
    if (i->passed && len == 0 && i->o.resume && i->o.form != ESDB_IMPORT_RAW)
        hold_back_unfinished(i);
    return i->passed ? take(i, false) : i->rc;
}

int esdb_import_pause(struct esdb_import *i, int *wait_ms) {
    bool busy = false;
    int left, rc;

    i->pauses = true;
    if (!i->looked && i->passed)
        take(i, true);
    i->looked = true;
    if (i->rc == 0 && left_ms(i) == 0)
        submit(i, false, false);
    rc = es_pipeline_pause(i->pipeline, &busy);
    if (i->rc == 0)
        i->rc = rc;
    if (i->rc != 0)
        return i->rc;
    left = left_ms(i);
    *wait_ms = busy && (left < 0 || left > BUSY_MS) ? BUSY_MS : left;
    return 0;
}

int esdb_import_flush(struct esdb_import *i) {
    int wait_ms, rc = esdb_import_pause(i, &wait_ms);

    if (rc != 0 || i->o.atomic || esdb_batch_count(i->batch) == 0)
        return rc;
    submit(i, false, false);
    return i->rc;
}

int esdb_import_expect_seen(struct esdb_import *i, struct esdb_text seen, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc;

    if (i->rc != 0) /* esdb_import_close() reports it */
        return 0;
    rc = i->o.atomic ? esdb_batch_expect_seen(i->batch, seen, &why)
                     : es_fail(&why, ESDB_EUSAGE, "conditions require an atomic import");
    if (rc == 0)
        return 0;
    i->err = why;
    if (err && err->code == 0)
        *err = why;
    return i->rc = rc;
}

/* ---- opening and closing ---- */

static const char *wrong_options(const struct esdb_import_options *o) {
    bool is_raw = o->form == ESDB_IMPORT_RAW, is_text = is_raw || o->form == ESDB_IMPORT_LINES;
    bool is_rows = o->form == ESDB_IMPORT_CSV || o->form == ESDB_IMPORT_TSV, is_own = is_rows || o->map_count > 0;

    if (is_own && !o->stream_id.at && !es_mapping_gives(o, FMT_KEY_STREAM_ID))
        return "missing stream; name a STREAM, or map one, as in --map stream_id=.user";
    if (o->stream_id.at && es_mapping_gives(o, FMT_KEY_STREAM_ID))
        return "--map stream_id=... cannot be used with a STREAM";
    if (is_own && !o->event_type.at && !es_mapping_gives(o, FMT_KEY_EVENT_TYPE))
        return "missing event type; use -t TYPE, or map one, as in --map event_type=.kind";
    if (is_own && (o->ignore_unknown || o->preserve))
        return "--ignore-unknown and --preserve apply only to esdb's own format; use --map epoch_us=.PATH to keep "
               "times";
    if (o->map_count > 0 && !is_rows && o->form != ESDB_IMPORT_JSON)
        return "--map requires JSON input, --csv or --tsv";
    if (o->text_column_count > 0 && !is_rows)
        return "--text takes KEY=VALUE, or a column name with --csv and --tsv";
    if (is_text && !o->stream_id.at)
        return is_raw ? "--raw needs a STREAM" : "--lines needs a STREAM";
    if (is_text && !o->event_type.at)
        return is_raw ? "--raw needs -t TYPE" : "--lines needs -t TYPE";
    if (is_text && (o->ignore_unknown || o->preserve))
        return is_raw ? "--raw cannot be used with --ignore-unknown or --preserve"
                      : "--lines cannot be used with --ignore-unknown or --preserve";
    if (!is_text && o->content_type.at)
        return "--content-type requires --lines or --raw";
    if (o->system && !o->preserve)
        return "--system requires --preserve";
    if (o->idempotent && o->source.at)
        return "--source generates the event ids: --idempotent cannot be used with it";
    if (o->resume && (o->idempotent || o->source.at))
        return "--resume cannot be used with --idempotent or --source";
    if (o->resume && (*o->resume == '\0' || strlen(o->resume) > 240))
        return "--resume: NAME must be 1 to 240 bytes long";
    if (o->skip_bad && (o->source.at || o->atomic))
        return o->source.at ? "--source writes all or nothing: --on-error=skip cannot be used with it"
                            : "--atomic writes all or nothing: --on-error=skip cannot be used with it";
    if (o->batch_events < 1 || o->batch_events > BATCH_EVENTS_MAX)
        return "--batch is out of range (1 .. 1048576)";
    return o->linger_ms > INT32_MAX ? "--linger is too long" : NULL;
}

int esdb_import_options_check(const struct esdb_import_options *o, struct esdb_error *err) {
    const char *wrong = wrong_options(o);

    return wrong ? es_fail(err, ESDB_EUSAGE, "%s", wrong) : es_mapping_check(o, err);
}

/* Sets the expectations for the first frame. */
static int expect(struct esdb_import *i) {
    const struct esdb_import_options *o = &i->o;
    int rc = 0;

    if (o->resume)
        rc = es_pipeline_expect(i->pipeline, (struct esdb_text){i->resume.stream, strlen(i->resume.stream)},
                                i->resume.version);
    for (size_t k = 0; k < o->expectation_count && rc == 0; k++) {
        const struct esdb_import_expectation *x = &o->expectations[k];

        if (x->stream_id.at || o->stream_id.at)
            rc = es_pipeline_expect(i->pipeline, x->stream_id.at ? x->stream_id : o->stream_id, x->expected);
        else
            i->unnamed = x;
    }
    return rc;
}

static void release(struct esdb_import *i) {
    esdb_batch_close(i->batch);
    es_buffer_release(&i->lines);
    es_ingest_release(&i->ingest);
    es_source_event_release(&i->source);
    free(i->only);
    free(i);
}

/* One of db and remote is NULL. */
static int open_import(esdb *db, const struct es_remote_store *remote, const struct esdb_import_options *o,
                       esdb_import **out, struct esdb_error *err) {
    struct esdb_import *i;
    int rc = esdb_import_options_check(o, err);

    if (rc != 0)
        return rc;
    if (!(i = calloc(1, sizeof *i)))
        return es_fail(err, -ENOMEM, "import");
    i->o = *o;
    i->o.atomic |= o->source.at != NULL; /* a retry must find all events, or none */
    if (o->resume && o->batch_events == BATCH_EVENTS_MAX)
        i->o.batch_events--; /* the progress record takes a place in the frame */
    i->looked = true;
    i->passed = !o->resume;
    rc = es_members_check(o->metadata, err);
    if (rc == 0)
        rc = es_source_event_init(&i->source, db, remote, &i->o, err);
    if (rc == 0)
        rc = es_ingest_init(&i->ingest, &i->o, err);
    i->ingest.needs_object = o->metadata.at != NULL;
    if (rc == 0 && o->resume) {
        es_input_start_sum(&i->ingest.in);
        rc = es_resume_load(db, o, &i->resume, err);
    }
    if (rc == 0 && (o->preserve || es_mapping_gives(o, FMT_KEY_EPOCH_US)))
        i->is_stores = es_newest_time(db, &i->newest_us);
    if (rc == 0 && o->system)
        (void)esdb_end_position(db, &i->copied.next, NULL); /* the append reports errors */
    if (rc != 0) {
        release(i);
        return rc;
    }
    i->pipeline = es_pipeline_open(
        db, remote, &i->o, (o->idempotent ? ESDB_IDEMPOTENT : 0) | (o->source.at ? ESDB_IDEMPOTENT_ANYWHERE : 0));
    if (!i->pipeline || expect(i) != 0 || !(i->batch = es_pipeline_batch(i->pipeline))) {
        if (i->pipeline)
            es_pipeline_close(i->pipeline, &i->result, NULL);
        release(i);
        return es_fail(err, -ENOMEM, "import");
    }
    *out = i;
    return 0;
}

int esdb_import_open(esdb *db, const struct esdb_import_options *o, esdb_import **out, struct esdb_error *err) {
    return open_import(db, NULL, o, out, err);
}

int es_import_open_remote(const struct es_remote_store *store, const struct esdb_import_options *o, esdb_import **out,
                          struct esdb_error *err) {
    if (o->system)
        return es_fail(err, ESDB_EUSAGE,
                       "--system cannot be used with an address: system streams decide whom a store trusts, so no "
                       "grant covers them; copy the store on its host");
    if (o->resume)
        return es_fail(err, ESDB_EUSAGE,
                       "--resume cannot be used with an address: its progress is kept in a system stream, which no "
                       "grant covers; use --idempotent with ids from the input, or import on the store's host");
    if (o->preserve || es_mapping_gives(o, FMT_KEY_EPOCH_US))
        return es_fail(err, ESDB_EUSAGE,
                       "%s cannot be used with an address: a time from a client would bound those of all later "
                       "events; keep it in the data, or import on the store's host",
                       o->preserve ? "--preserve" : "--map epoch_us");
    return open_import(NULL, store, o, out, err);
}

void es_import_require_cause(esdb_import *i, bool is_gone) {
    i->lacks_cause = is_gone;
    es_ingest_require_cause(&i->ingest);
}

/* Warns of each map whose member no object had. */
static void warn_unused_maps(const struct esdb_import *i) {
    for (size_t k = 0; i->o.tell && i->ingest.has_mapped && k < i->o.map_count; k++) {
        const struct esdb_import_map *map = &i->o.maps[k];
        char text[300];

        if (i->ingest.used_maps >> k & 1)
            continue;
        snprintf(text, sizeof text, "warning: --map %.*s: no event of the input has %.*s", (int)map->key.len,
                 map->key.at, (int)map->from.len, map->from.at);
        i->o.tell(i->o.context, text);
    }
}

/* Appends the last frame; an empty one only checks the expectations. */
static void submit_rest(struct esdb_import *i) {
    bool has_ended = i->ingest.in.eof, is_empty = esdb_batch_count(i->batch) == 0;

    if (is_empty ? has_ended && i->result.found == i->result.skipped && !i->o.resume && !i->unnamed
                 : has_ended || !i->o.atomic)
        submit(i, false, false);
}

int esdb_import_close(struct esdb_import *i, struct esdb_import_result *out, struct esdb_error *err) {
    int rc;

    if (i->rc == 0)
        submit_rest(i);
    if ((rc = es_pipeline_close(i->pipeline, &i->result, err)) == 0 && (rc = i->rc) != 0 && err && err->code == 0)
        *err = i->err;
    if (rc == 0)
        warn_unused_maps(i);
    if (out)
        *out = i->result;
    release(i);
    return rc;
}
