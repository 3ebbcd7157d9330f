/* import.c: the public interface: gives the input to the framer, and its frames to the pipeline when they are due. */
#include "libcore/import/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/import/importing.h"
#include "libcore/import/mapping.h"
#include "libcore/import/pipeline.h"
#include "libcore/import/resume.h"
#include "libcore/import/source_event.h"
#include "libcore/os/clock.h"

#define BUSY_MS 10 /* delay until the program learns of a failure in the other thread */

struct esdb_import {
    struct esdb_import_options o;
    struct es_framer framer;
    struct es_pipeline *pipeline;
    bool pauses; /* the program reports pauses, so frames also end by time */
    bool looked; /* incomplete input was examined since the last bytes came */
    bool passed; /* input written by earlier runs was skipped */
    struct es_resume resume;
    struct es_source_event source;
    struct es_sorting sorting; /* if the framer has a sorter */
    struct es_buffer maps;     /* those of the options, and one for sorting.by */
    int rc;                    /* the first failure */
    struct esdb_error err;
};

void esdb_import_options_init(struct esdb_import_options *o) {
    *o = (struct esdb_import_options){.batch_events = 4096, .linger_ms = 50};
}

/* ---- frames ---- */

static bool has_events(const struct esdb_import *i) {
    return i->framer.frame.event_lines.len > 0;
}

/* `full`: as for es_pipeline_submit(). */
static void submit(struct esdb_import *i, bool full) {
    struct es_framer *f = &i->framer;
    struct es_reached reached = es_framer_end_frame(f);

    if (f->cursor && has_events(i))
        i->rc = es_source_cursor_add(f->cursor, f->frame.batch, f->last_us, &i->err);
    else if (i->o.resume && has_events(i))
        i->rc = es_resume_add(&i->resume, f->frame.batch, reached, f->last_us, &i->err);
    if (i->rc != 0)
        return;
    i->rc = es_pipeline_submit(i->pipeline, &f->frame, full);
    if (!f->frame.batch && i->rc == 0)
        i->rc = es_fail(&i->err, -ENOMEM, "a frame");
}

/* Returns how many milliseconds the frame may wait for more events; -1: indefinitely. */
static int left_ms(const struct esdb_import *i) {
    uint64_t now = es_monotonic_ms(), end = i->framer.begin_ms + i->o.linger_ms;

    if (i->o.atomic || !has_events(i))
        return -1;
    return end > now ? (int)(end - now) : 0;
}

/* Reports the progress with sorted events, which all come out of one call. Returns whether to go on. */
static bool goes_on(const struct esdb_import *i) {
    const struct es_framer *f = &i->framer;
    uint64_t total = f->found - f->skipped;

    return !f->is_merging || i->sorting.progress(i->o.context, total - es_sorter_left(f->sorter), total);
}

/* Processes the input received so far. `paused`: examines incomplete input even if little of it is new. */
static int take(struct esdb_import *i, bool paused) {
    enum es_framer_state state = ES_FRAMER_FULL;

    while (i->rc == 0 && state == ES_FRAMER_FULL && goes_on(i)) {
        state = es_framer_fill(&i->framer, paused);
        if (state == ES_FRAMER_FULL || (state == ES_FRAMER_STOPPED && !i->o.atomic && has_events(i)))
            submit(i, state == ES_FRAMER_FULL);
        if (i->rc == 0)
            i->rc = es_pass_on(&i->err, i->framer.err.code, &i->framer.err);
    }
    return i->rc;
}

/* ---- input ---- */

/* Skips the input that earlier runs have written. False: more input is needed, or the import has failed. */
static bool pass_written(struct esdb_import *i) {
    struct es_input *in = &i->framer.ingest.in;
    uint64_t bytes = i->resume.bytes, here = in->base + in->end;
    enum es_ingest_result header = bytes > 0 ? es_ingest_header(&i->framer.ingest) : ES_INGEST_EVENT;

    if (header == ES_INGEST_FAILED)
        i->rc = es_fail(&i->err, -ENOMEM, "the header");
    if (header != ES_INGEST_EVENT && header != ES_INGEST_END)
        return header == ES_INGEST_BAD; /* parsing then stops at it */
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
    struct es_input *in = &i->framer.ingest.in;

    in->eof = false;
    i->framer.ingest.scanned = 0;
    take(i, true);
    in->eof = true;
    i->framer.ingest.scanned = 0;
    i->framer.skips_bad = false; /* what is left may be completed for a later run */
    if (i->rc == 0 && es_input_drop_partial_line(in) && i->o.tell)
        i->o.tell(i->o.context,
                  "warning: the last line has no line feed and was not imported; --resume imports it once it has one");
}

char *esdb_import_room(struct esdb_import *i, size_t *room) {
    char *at = es_input_room(&i->framer.ingest.in, room);

    if (!at && i->rc == 0)
        i->rc = es_fail(&i->err, -ENOMEM, "the input");
    return at;
}

int esdb_import_put(struct esdb_import *i, const char *bytes, size_t len) {
    if (i->rc == 0 && i->pauses && left_ms(i) == 0)
        submit(i, true);
    if (i->rc != 0)
        return i->rc;
    i->looked = false;
    if ((i->rc = es_input_add(&i->framer.ingest.in, bytes, len)) != 0)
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
        submit(i, false);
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

    if (rc != 0 || i->o.atomic || !has_events(i))
        return rc;
    submit(i, false);
    return i->rc;
}

int esdb_import_expect_seen(struct esdb_import *i, struct esdb_text seen, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc;

    if (i->rc != 0) /* esdb_import_close() reports it */
        return 0;
    rc = i->o.atomic ? esdb_batch_expect_seen(i->framer.frame.batch, seen, &why)
                     : es_fail(&why, ESDB_EUSAGE, "conditions require an atomic import");
    if (rc == 0)
        return 0;
    i->err = why;
    return i->rc = es_pass_on(err, rc, &why);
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
    if (o->batch_events < 1 || o->batch_events > FMT_FRAME_EVENTS_MAX)
        return "--batch is out of range (1 .. 1048576)";
    return o->linger_ms > INT32_MAX ? "--linger is too long" : NULL;
}

int esdb_import_options_check(const struct esdb_import_options *o, struct esdb_error *err) {
    const char *wrong = wrong_options(o);

    return wrong ? es_fail(err, ESDB_EUSAGE, "%s", wrong) : es_mapping_check(o, err);
}

static void release(struct esdb_import *i) {
    es_framer_release(&i->framer);
    es_buffer_release(&i->source.metadata);
    es_buffer_release(&i->maps);
    free(i);
}

/* Finds what the framer must know of the store. */
static int look_at_store(struct esdb_import *i, esdb *db, struct esdb_error *err) {
    struct es_framer *f = &i->framer;
    int rc;

    if (i->o.resume) {
        es_input_start_sum(&f->ingest.in);
        if ((rc = es_resume_load(db, &i->o, &i->resume, err)) != 0)
            return rc;
        if (es_framer_expect(f, fmt_text(i->resume.stream), i->resume.version) != 0)
            return es_fail(err, -ENOMEM, "import");
    }
    if (es_import_keeps_times(&i->o))
        f->is_stores = es_newest_time(db, &f->newest_us);
    if (i->o.system)
        (void)esdb_end_position(db, &f->next_position, NULL); /* the append reports errors */
    return 0;
}

bool es_import_keeps_times(const struct esdb_import_options *o) {
    return o->preserve || es_mapping_gives(o, FMT_KEY_EPOCH_US);
}

int es_import_open(esdb *db, const struct es_remote_store *remote, const struct esdb_import_options *o,
                   esdb_import **out, struct esdb_error *err) {
    struct esdb_import *i;
    int rc = esdb_import_options_check(o, err);

    if (rc != 0)
        return rc;
    if (!(i = calloc(1, sizeof *i)))
        return es_fail(err, -ENOMEM, "import");
    i->o = *o;
    i->o.atomic |= o->source.at != NULL; /* a retry must find all events, or none */
    if (o->resume && o->batch_events == FMT_FRAME_EVENTS_MAX)
        i->o.batch_events--; /* the progress record takes a place in the frame */
    i->looked = true;
    i->passed = !o->resume;
    rc = es_members_check(o->metadata, err);
    if (rc == 0)
        rc = es_source_event_init(&i->source, db, remote, &i->o, err);
    if (rc == 0)
        rc = es_framer_init(&i->framer, &i->o, err);
    i->framer.ingest.needs_object = o->metadata.at != NULL; /* not for the members of a source event alone */
    if (rc == 0)
        rc = look_at_store(i, db, err);
    if (rc == 0 && !(i->pipeline = es_pipeline_open(db, remote, &i->framer)))
        rc = es_fail(err, -ENOMEM, "import");
    if (rc != 0) {
        release(i);
        return rc;
    }
    *out = i;
    return 0;
}

int esdb_import_open(esdb *db, const struct esdb_import_options *o, esdb_import **out, struct esdb_error *err) {
    return es_import_open(db, NULL, o, out, err);
}

/* The source leaves out what earlier runs have written, so this begins like an import that does not resume. */
int es_import_open_at_cursor(esdb *db, const struct esdb_import_options *o, const struct es_cursor_options *cursor,
                             esdb_import **out, struct esdb_error *err) {
    struct esdb_import_options plain = *o;
    struct es_source_cursor *saved;
    int rc = es_source_cursor_open(db, cursor, es_resume_target(o), &saved, err);

    if (rc != 0)
        return rc;
    plain.resume = NULL;
    if (plain.batch_events == FMT_FRAME_EVENTS_MAX)
        plain.batch_events--;
    if ((rc = es_import_open(db, NULL, &plain, out, err)) != 0) {
        es_source_cursor_close(saved);
        return rc;
    }
    struct esdb_import *i = *out;

    i->o.resume = o->resume;
    i->framer.cursor = saved;
    if (es_framer_expect(&i->framer, fmt_text(saved->stream), saved->version) != 0)
        i->rc = es_fail(&i->err, -ENOMEM, "import");
    return 0;
}

struct es_framer *es_import_framer(esdb_import *i) {
    return &i->framer;
}

/* Times that are not kept are parsed as if they were, and dropped after sorting. */
void es_import_begin_sorting(esdb_import *i, const struct es_sorting *sorting) {
    struct esdb_import_options *o = &i->o;

    i->sorting = *sorting;
    i->framer.drops_times = !es_import_keeps_times(o);
    if (sorting->by.at) {
        es_buffer_add(&i->maps, o->maps, o->map_count * sizeof *o->maps);
        es_buffer_add(&i->maps, &(struct esdb_import_map){FMT_TEXT("epoch_us"), sorting->by}, sizeof *o->maps);
    } else if (i->framer.drops_times) {
        o->preserve = true;
    }
    if (i->maps.failed || !(i->framer.sorter = es_sorter_open(sorting->memory))) {
        i->rc = es_fail(&i->err, -ENOMEM, "--sort");
    } else if (sorting->by.at) {
        o->maps = (const void *)i->maps.at;
        o->map_count++;
        i->framer.ingest.has_sort_map = true;
    }
}

/* Returns whether the last frame is to be appended. An empty one checks the expectations, if no other frame has. */
static bool is_rest_due(const struct esdb_import *i) {
    const struct es_framer *f = &i->framer;

    if (has_events(i))
        return f->ingest.in.eof || !i->o.atomic;
    return f->ingest.in.eof && f->found == f->skipped && !i->o.resume && !f->unnamed;
}

int esdb_import_close(struct esdb_import *i, struct esdb_import_result *out, struct esdb_error *err) {
    struct esdb_import_result result;
    int rc;

    if (i->rc == 0 && is_rest_due(i))
        submit(i, false);
    rc = es_pipeline_close(i->pipeline, &result, err);
    if (rc == 0)
        rc = es_pass_on(err, i->rc, &i->err);
    if (rc == 0)
        es_framer_finish(&i->framer);
    result.found = i->framer.found;
    result.skipped = i->framer.skipped + i->framer.rejected.skipped;
    if (out)
        *out = result;
    release(i);
    return rc;
}
