/* import.c: the public interface: gives the input to the framer, and its frames to the pipeline when they are due. */
#include "libcore/import/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/limits.h"
#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/import/importing.h"
#include "libcore/import/mapping.h"
#include "libcore/import/pipeline.h"
#include "libcore/import/resume.h"
#include "libcore/import/source_event.h"
#include "libcore/import/source_sync.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/clock.h"

#define BUSY_MS 10          /* delay until the program learns of a failure in the other thread */
#define UNCONFIRMED_MS 2000 /* a pipe that has not caught up with earlier runs by then may be another input */
#define TITLE_MS 5000       /* lines of one cell that are still alone by then are a table of one column, not a title */

struct esdb_import {
    struct esdb_import_options o;
    struct es_framer framer;
    struct es_pipeline *pipeline;
    bool pauses;   /* the program reports pauses, so frames also end by time */
    bool looked;   /* incomplete input was examined since the last bytes came */
    bool passed;   /* input written by earlier runs was skipped */
    bool has_text; /* the NUL bytes at the beginning, if any, have ended */
    uint64_t
        notice_ms; /* when to say that skipped input is not confirmed; 0: none was skipped, UINT64_MAX: it was said */
    uint64_t title_end_ms; /* of the wait for the rows below a possible title; 0: it has not begun */
    struct es_resume resume;
    bool syncs_standard_input;
    bool *last_line_is_left_out; /* see es_import_watch_last_line(); may be NULL */
    uint64_t durable_bytes;      /* of standard input */
    struct es_file_import file;  /* all NULL unless the input is one of several files */
    enum es_file_state file_state;
    bool has_cut_line; /* see es_import_has_cut_line() */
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

/* Returns the flags that say where in a JSON array the counted input ends. That may be before an invalid last element. */
static uint64_t flags_of_array(const struct es_ingest *g) {
    if (g->array == ES_ARRAY_NONE || g->array == ES_ARRAY_POSSIBLE)
        return 0;
    bool is_past = g->array == ES_ARRAY_CLOSED && g->in.counted == g->in.base + g->in.begin;

    return is_past ? ES_FILE_IS_PAST_ARRAY : ES_FILE_IS_IN_ARRAY;
}

/* After a skipped line, as after a frame, a comma, an element or the end of the array may come next. */
static enum es_array_state array_state_of(const struct es_file_import *file) {
    if (file->record->flags & ES_FILE_IS_IN_ARRAY)
        return ES_ARRAY_SKIPPED;
    if (file->record->flags & ES_FILE_IS_PAST_ARRAY)
        return ES_ARRAY_CLOSED;
    return file->is_finished && file->record->text.bytes == 0 ? ES_ARRAY_POSSIBLE : ES_ARRAY_NONE;
}

/* Call it after es_framer_end_frame(), which counts the input up to the end of the frame. */
static void advance_file(struct esdb_import *i) {
    struct es_file_record *record = i->file.record;

    *i->file.mark = es_input_mark(&i->framer.ingest.in);
    if (i->file.mark->bytes > record->text.bytes)
        record->flags &= ~(uint64_t)ES_FILE_WAS_REPORTED;
    record->flags &= ~(uint64_t)(ES_FILE_IS_IN_ARRAY | ES_FILE_IS_PAST_ARRAY);
    record->flags |= flags_of_array(&i->framer.ingest);
    record->text = es_text_sum_of(i->file.mark);
    record->state = i->file_state;
    record->is_changed = true;
}

static int add_file_progress(struct esdb_import *i) {
    advance_file(i);
    return es_file_records_put(i->file.records, i->file.record, i->framer.frame.batch, i->framer.last_us, &i->err);
}

static int sync_standard_input(struct esdb_import *i) {
    int rc = i->durable_bytes == 0 ? es_source_sync_name("/proc/self/fd/0", NULL) : 0;

    return rc != 0 ? rc : es_source_sync_read_part(STDIN_FILENO, &i->durable_bytes);
}

static int add_input_progress(struct esdb_import *i, struct es_reached reached) {
    int rc = i->syncs_standard_input ? sync_standard_input(i) : 0;

    if (rc != 0)
        return es_fail(&i->err, rc, "standard input: cannot sync it to disk");
    return es_resume_add(&i->resume, i->framer.frame.batch, reached, i->framer.last_us, &i->err);
}

/* `full`: as for es_pipeline_submit(). */
static void submit(struct esdb_import *i, bool full) {
    struct es_framer *f = &i->framer;
    struct es_reached reached = es_framer_end_frame(f);

    if (f->cursor && has_events(i))
        i->rc = es_source_cursor_add(f->cursor, f->frame.batch, f->last_us, &i->err);
    else if (i->file.record && has_events(i))
        i->rc = add_file_progress(i);
    else if (i->o.resume && has_events(i))
        i->rc = add_input_progress(i, reached);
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
    if (here < bytes && !in->eof) {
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
    if (i->file.record ? !es_file_record_fits(i->file.record, in) : es_resume_is_other(&i->resume, es_input_sum(in)))
        i->rc = es_fail(&i->err, ESDB_EHISTORY,
                        "--resume %s: this input differs from the %llu bytes that were imported; use a new NAME for it",
                        i->o.resume, (unsigned long long)bytes);
    return i->rc == 0;
}

/* Consumes the NUL bytes that logrotate's copytruncate leaves before the text. False: the text has not begun. */
static bool pass_hole(struct esdb_import *i) {
    struct es_input *in = &i->framer.ingest.in;
    uint64_t limit = i->resume.bytes > 0 ? i->resume.bytes : UINT64_MAX;
    size_t end = in->begin;

    while (end < in->end && in->at[end] == '\0' && in->base + end < limit)
        end++;
    if (in->base + end >= ES_HOLE_LEAST)
        in->begin = end;
    return end < in->end || in->eof;
}

/* Says, once, that a pipe is being skipped on trust. Returns in how many milliseconds that is due; -1: it is not. */
static int warn_of_unconfirmed(struct esdb_import *i) {
    const struct es_input *in = &i->framer.ingest.in;
    uint64_t now = es_monotonic_ms(), here = in->base + in->end;

    if (here == 0 || here >= i->resume.bytes || i->notice_ms == UINT64_MAX)
        return -1;
    if (i->notice_ms == 0)
        i->notice_ms = now + UNCONFIRMED_MS;
    if (now < i->notice_ms)
        return (int)(i->notice_ms - now);
    i->notice_ms = UINT64_MAX;
    es_import_warn(&i->o, ES_WARN_FILE_IDENTITY,
                   "--resume %s is skipping the %llu bytes that were imported before, and cannot tell whether this is "
                   "the same input until all of them have come; for a log that is rotated, use --files",
                   i->o.resume, (unsigned long long)i->resume.bytes);
    return -1;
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
    if (i->rc != 0 || !es_input_drop_partial_line(in))
        return;
    if (i->last_line_is_left_out)
        *i->last_line_is_left_out = true;
    else
        es_import_warn(&i->o, ES_WARN_INCOMPLETE_LINE,
                       "the last line has no line feed and was not imported; --resume imports it once it has one");
}

/* Looks at what follows a line that was taken without its end. False: more input is needed. */
static bool pass_open_end(struct esdb_import *i) {
    struct es_input *in = &i->framer.ingest.in;
    struct esdb_text rest = {in->at + in->begin, in->end - in->begin};
    char text[200];

    if (!i->file.record || !(i->file.record->flags & ES_FILE_HAS_OPEN_END))
        return true;
    if (rest.len == 0 || fmt_text_is(rest, "\r"))
        return in->eof;
    i->file.record->flags &= ~(uint64_t)ES_FILE_HAS_OPEN_END;
    i->has_cut_line = !fmt_text_skip(&rest, "\n") && !fmt_text_skip(&rest, "\r\n");
    in->begin = in->end - rest.len;
    snprintf(text, sizeof text,
             "line %llu seemed complete and was imported, but it went on; it is now stored in two parts",
             (unsigned long long)i->file.record->text.lines + 1);
    if (i->has_cut_line && i->o.tell)
        i->o.tell(i->o.context, text);
    return true;
}

static bool awaits_rows(const struct esdb_import *i) {
    const struct es_ingest *g = &i->framer.ingest;

    return i->rc == 0 && !i->o.atomic && (g->title == ES_TITLE_AWAITS_ROWS || g->rows.awaits_fraction);
}

/* Lets the rows at hand decide whether there is a title, and what a point in a number means. */
static void end_wait_for_rows(struct esdb_import *i) {
    i->framer.ingest.title = ES_TITLE_CANNOT_WAIT;
    i->framer.ingest.cannot_await_fraction = true;
    i->framer.ingest.scanned = 0;
    take(i, true);
}

/* The rows of a slow table must become durable, even if they look like a title. Returns how many milliseconds they may still wait;
 * -1: none are waiting. */
static int limit_wait_for_rows(struct esdb_import *i) {
    if (!awaits_rows(i)) {
        i->title_end_ms = 0;
        return -1;
    }
    uint64_t now = es_monotonic_ms();

    if (i->title_end_ms == 0)
        i->title_end_ms = now + TITLE_MS;
    if (now < i->title_end_ms)
        return (int)(i->title_end_ms - now);
    end_wait_for_rows(i);
    return -1;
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
    if ((i->rc = es_input_add(&i->framer.ingest.in, bytes, len, &i->err)) != 0)
        return i->rc;
    if (!i->has_text)
        i->has_text = pass_hole(i);
    if (i->has_text && !i->passed)
        i->passed = pass_written(i);
    if (i->passed && len == 0 && i->o.resume && !i->file.record && i->o.form != ESDB_IMPORT_RAW)
        hold_back_unfinished(i);
    return i->passed && pass_open_end(i) ? take(i, false) : i->rc;
}

int esdb_import_pause(struct esdb_import *i, int *wait_ms) {
    bool busy = false;
    int left, rc;

    i->pauses = true;
    if (!i->looked && i->passed)
        take(i, true);
    i->looked = true;
    left = limit_wait_for_rows(i);
    if (i->rc == 0 && left_ms(i) == 0)
        submit(i, false);
    rc = es_pipeline_pause(i->pipeline, &busy);
    if (i->rc == 0)
        i->rc = rc;
    if (i->rc != 0)
        return i->rc;
    if (left < 0)
        left = i->passed ? left_ms(i) : warn_of_unconfirmed(i);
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
    bool is_rows = o->form == ESDB_IMPORT_CSV || o->form == ESDB_IMPORT_TSV, is_own = es_maps_its_input(o);

    if (is_own && !o->stream_id.at && !es_mapping_gives(o, FMT_KEY_STREAM_ID))
        return "missing stream; name a STREAM, or map one, as in --map stream_id=.user";
    if (o->stream_id.at && es_mapping_gives(o, FMT_KEY_STREAM_ID))
        return "--map stream_id=... cannot be used with a STREAM; use only one of them";
    if (is_own && !o->event_type.at && !es_mapping_gives(o, FMT_KEY_EVENT_TYPE))
        return o->form == ESDB_IMPORT_VALUES
                   ? "--json needs -t TYPE or --map type=.PATH; for events that have event_type and data, leave out "
                     "--json"
                   : "missing event type; use -t TYPE, or map one, as in --map event_type=.kind";
    if (is_own && (o->ignore_unknown || o->preserve))
        return "--ignore-unknown and --preserve apply only to esdb's own format; use --map epoch_us=.PATH to keep "
               "times";
    bool names_file = o->form == ESDB_IMPORT_LINES && es_mapping_needs_only_file(o);

    if (o->map_count > 0 && !is_rows && !es_reads_json(o) && !names_file)
        return "--map requires JSON input, --csv or --tsv; with --lines and --files, it can take {file.path}, "
               "{file.name} and {file.folder}";
    if (o->text_column_count > 0 && !is_rows)
        return "--text takes KEY=VALUE, or a column name with --csv and --tsv";
    if (is_text && !is_own && !o->stream_id.at)
        return is_raw ? "--raw needs a STREAM" : "--lines needs a STREAM";
    if (is_text && !is_own && !o->event_type.at)
        return is_raw ? "--raw needs -t TYPE" : "--lines needs -t TYPE";
    if (is_text && (o->ignore_unknown || o->preserve))
        return is_raw ? "--raw cannot be used with --ignore-unknown or --preserve; leave them out"
                      : "--lines cannot be used with --ignore-unknown or --preserve; leave them out";
    if (!is_text && o->content_type.at)
        return "--content-type requires --lines or --raw";
    if (o->system && !o->preserve)
        return "--system requires --preserve";
    if (o->idempotent && o->source.at)
        return "--source generates the event ids: --idempotent cannot be used with it; use only one of them";
    if (o->resume && (o->idempotent || o->source.at))
        return "--resume cannot be used with --idempotent or --source; use only one of them";
    if (o->resume && (*o->resume == '\0' || strlen(o->resume) > 240))
        return "--resume: NAME must be 1 to 240 bytes long";
    if (o->skip_bad && (o->source.at || o->atomic))
        return o->source.at
                   ? "--source writes all or nothing: --on-error=skip cannot be used with it; use only one of them"
                   : "--atomic writes all or nothing: --on-error=skip cannot be used with it; use only one of them";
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
        if ((rc = es_resume_load(db, &i->o, false, &i->resume, err)) != 0)
            return rc;
        i->passed = i->resume.bytes == 0;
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
    i->has_text = !o->resume || o->form == ESDB_IMPORT_RAW;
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

/* Opens an import whose progress record the caller has loaded. It begins like one that does not resume. */
static int open_with_record(esdb *db, const struct esdb_import_options *o, const char *stream, int64_t version,
                            esdb_import **out, struct esdb_error *err) {
    struct esdb_import_options plain = *o;

    plain.resume = NULL;
    if (plain.batch_events > FMT_FRAME_EVENTS_MAX - ES_FILE_PROGRESS_EVENTS)
        plain.batch_events = FMT_FRAME_EVENTS_MAX - ES_FILE_PROGRESS_EVENTS;
    int rc = es_import_open(db, NULL, &plain, out, err);

    if (rc != 0)
        return rc;
    struct esdb_import *i = *out;

    i->o.resume = o->resume;
    if (es_framer_expect(&i->framer, fmt_text(stream), version) != 0)
        i->rc = es_fail(&i->err, -ENOMEM, "import");
    return 0;
}

/* The source leaves out what earlier runs have written, so no input is skipped. */
int es_import_open_at_cursor(esdb *db, const struct esdb_import_options *o, const struct es_cursor_options *cursor,
                             esdb_import **out, struct esdb_error *err) {
    struct es_source_cursor *saved;
    int rc = es_source_cursor_open(db, cursor, es_resume_target(o), &saved, err);

    if (rc != 0)
        return rc;
    if ((rc = open_with_record(db, o, saved->stream, saved->version, out, err)) != 0) {
        es_source_cursor_close(saved);
        return rc;
    }
    (*out)->framer.cursor = saved;
    return 0;
}

int es_import_open_file(esdb *db, const struct esdb_import_options *o, const struct es_file_import *file,
                        esdb_import **out, struct esdb_error *err) {
    const struct es_resume *saved = &file->records->resume;
    int rc = open_with_record(db, o, saved->stream, saved->version, out, err);

    if (rc != 0)
        return rc;
    struct esdb_import *i = *out;

    i->file = *file;
    i->framer.reported_maps = file->reported_maps;
    i->resume.bytes = file->record->text.bytes;
    i->passed = i->resume.bytes == 0;
    i->framer.ingest.array = array_state_of(file);
    i->framer.ingest.in.has_hash = true;
    i->framer.ingest.file = file->names;
    es_ingest_set_growing(&i->framer.ingest, !file->is_finished);
    if (file->record->state == ES_FILE_FROM_INPUT)
        es_input_start_sum(&i->framer.ingest.in);
    return 0;
}

bool es_import_jump(esdb_import *i) {
    struct es_ingest *g = &i->framer.ingest;

    if (i->passed || g->in.converter.may_have_mark || g->in.converter.encoding ||
        g->in.line_ends.kind == FMT_ENDS_ARE_CR || !es_file_record_is_at(i->file.record, i->file.mark) ||
        es_ingest_header(g) != ES_INGEST_EVENT)
        return false;
    es_input_jump(&g->in, i->file.mark);
    i->passed = true;
    return true;
}

void es_import_end_file(esdb_import *i, bool is_complete) {
    struct es_ingest *g = &i->framer.ingest;

    g->scanned = 0;
    g->cannot_await_fraction = !is_complete;
    if (i->passed && pass_open_end(i))
        take(i, true);
    bool has_open_end = i->passed && is_complete && g->in.begin < g->in.end && g->in.at[g->in.end - 1] != '\n';

    g->scanned = 0;
    if (is_complete)
        (void)esdb_import_put(i, NULL, 0); /* i->rc has the result */
    if (i->rc != 0 || !i->passed)
        return;
    es_framer_warn_early(&i->framer);
    if (has_open_end)
        i->file.record->flags |= ES_FILE_HAS_OPEN_END;
    i->file_state = is_complete || (g->in.begin == g->in.end && !es_converter_stop(&g->in.converter)) ? ES_FILE_FINISHED
                                                                                                      : ES_FILE_WAITING;
    if (has_events(i)) {
        submit(i, false);
    } else {
        es_framer_end_frame(&i->framer);
        advance_file(i);
    }
}

void es_import_sync_standard_input(esdb_import *i) {
    i->syncs_standard_input = true;
}

void es_import_watch_last_line(esdb_import *i, bool *is_left_out) {
    i->last_line_is_left_out = is_left_out;
}

bool es_import_has_stopped(esdb_import *i) {
    return i->framer.has_stopped;
}

bool es_import_is_unreadable(const esdb_import *i) {
    return i->framer.ingest.bad.final;
}

bool es_import_has_cut_line(const esdb_import *i) {
    return i->has_cut_line;
}

void es_import_rest(esdb *db) {
    es_release_replaced(db);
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
    if (i->maps.failed || !(i->framer.sorter = es_sorted_events_open(sorting->memory))) {
        i->rc = es_fail(&i->err, -ENOMEM, "--sort");
    } else if (sorting->by.at) {
        o->maps = (const void *)i->maps.at;
        o->map_count++;
        es_mapping_init(&i->framer.ingest.mapping, o);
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

    if (awaits_rows(i))
        end_wait_for_rows(i);
    if (i->rc == 0 && is_rest_due(i))
        submit(i, false);
    rc = es_pipeline_close(i->pipeline, &result, err);
    if (rc == 0)
        rc = es_pass_on(err, i->rc, &i->err);
    if (rc == 0)
        es_framer_finish(&i->framer);
    if (es_audience()->is_strict && i->framer.has_written && !i->file.record)
        es_audience()->is_strict = false; /* to fail now would say that nothing was written */
    result.found = i->framer.found;
    result.skipped = i->framer.skipped + i->framer.rejected.skipped;
    if (out)
        *out = result;
    release(i);
    return rc;
}
