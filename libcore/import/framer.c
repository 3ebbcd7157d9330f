#include "libcore/import/framer.h"

#include <assert.h>
#include <stdio.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/append/idempotent.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/batch/batch.h"
#include "libcore/import/ingest_inside.h"
#include "libcore/import/mapping.h"
#include "libcore/os/clock.h"

#define EVENT_EXTRA (FMT_EVENT_HEADER_SIZE + 36 + 7) /* its header, a new UUID, and padding */

static_assert(ES_FRAME_BYTES + FMT_EVENT_SIZE_MAX < FMT_FRAME_SIZE_MAX, "any event fits into a frame that is not full");

int es_framer_expect(struct es_framer *f, struct esdb_text stream_id, int64_t expected) {
    struct esdb_import_expectation x = {stream_id, expected};

    return es_buffer_add(&f->expectations, &x, sizeof x);
}

int es_framer_init(struct es_framer *f, const struct esdb_import_options *o, struct esdb_error *err) {
    *f = (struct es_framer){.o = o, .skips_bad = o->skip_bad};
    int rc = es_ingest_init(&f->ingest, o, err);

    for (size_t k = 0; k < o->expectation_count; k++) {
        const struct esdb_import_expectation *x = &o->expectations[k];

        if (x->stream_id.at || o->stream_id.at)
            es_framer_expect(f, x->stream_id.at ? x->stream_id : o->stream_id, x->expected);
        else
            f->unnamed = x;
    }
    if (rc == 0 && (f->expectations.failed || esdb_batch_open(&f->frame.batch) != 0))
        return es_fail(err, -ENOMEM, "import");
    if (rc == 0 && o->source.at && es_mapping_gives(o, FMT_KEY_EVENT_ID))
        es_import_warn(o, ES_WARN_IGNORED_OPTION, "--source generates the event ids, which replace those of --map");
    return rc;
}

void es_framer_release(struct es_framer *f) {
    es_ingest_release(&f->ingest);
    esdb_batch_close(f->frame.batch);
    es_buffer_release(&f->frame.event_lines);
    es_buffer_release(&f->only);
    es_sorter_close(f->sorter);
    es_stream_order_release(&f->order);
    es_source_cursor_close(f->cursor);
    es_buffer_release(&f->expectations);
}

void es_framer_require_cause(struct es_framer *f, bool is_gone) {
    assert(f->found == 0);
    es_members_set_rule(&f->ingest.members, "causation_id", ES_MEMBER_REQUIRED);
    f->lacks_cause = is_gone;
    if (is_gone) {
        f->unnamed = NULL;
        es_buffer_clear(&f->expectations);
    }
}

/* ---- events ---- */

static bool checks_ids(const struct es_framer *f) {
    return f->o->idempotent || f->ingest.dialect.may_overlap;
}

static uint64_t line_of_event(const struct es_framer *f) {
    return es_input_place(&f->ingest.in, f->ingest.event_at).line;
}

/* Checks that there is only one stream, as an expectation without a stream name requires. */
static int check_only(struct es_framer *f, struct esdb_text stream) {
    if (f->only.at && fmt_text_equal(es_buffer_text(&f->only), stream))
        return 0;
    if (f->only.at)
        return es_fail(&f->err, ESDB_EUSAGE,
                       "line %llu: a second stream, %.*s: --expect is ambiguous (use -e STREAM=VERSION)",
                       (unsigned long long)line_of_event(f), (int)stream.len, stream.at);
    if (es_buffer_add_text(&f->only, stream) != 0 ||
        es_framer_expect(f, es_buffer_text(&f->only), f->unnamed->expected) != 0)
        return es_fail(&f->err, -ENOMEM, "the stream");
    return 0;
}

/* Returns whether the whole input is one line that contains CR, which old systems use to end lines. */
static bool has_old_lines(const struct es_ingest *g, const struct esdb_new_event *e) {
    return g->in.eof && g->in.base == 0 && g->event_at == 0 && e->data.len > 6 &&
           memchr(g->in.at, '\r', g->in.end - 1) && !memchr(g->in.at, '\n', g->in.end);
}

/* Warns, once, that a line is stored differently than the user may expect. */
static void warn_line(struct es_framer *f, const struct esdb_new_event *e) {
    bool is_old = has_old_lines(&f->ingest, e);

    if (f->has_warned || !(e->binary || is_old))
        return;
    f->has_warned = true;
    if (is_old)
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT,
                       "the input has no line feed, so it is stored as one event (tr '\\r' '\\n' converts its line "
                       "endings)");
    else
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT,
                       "line %llu is not UTF-8; this and any later such line is stored as binary data",
                       (unsigned long long)line_of_event(f));
}

static bool looks_like_event(struct esdb_text json) {
    return fmt_json_get(json, "event_type").at && fmt_json_get(json, "data").at;
}

/* Returns whether maps that only name the file have made the first object data, although it is an event already. */
static bool is_nested_by_maps(const struct es_framer *f) {
    const struct es_ingest *g = &f->ingest;

    return g->file && f->found == 1 && f->o->form == ESDB_IMPORT_JSON && g->is_mapped &&
           es_mapping_needs_only_file(f->o) && looks_like_event(g->mapped);
}

/* Warns, once, that an event is appended although an option cannot do its work on it. */
static void warn_of_unserved_options(struct es_framer *f, const struct esdb_new_event *e) {
    if (is_nested_by_maps(f))
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT,
                       "with --map, each object is stored whole as data, although these look like events; "
                       "add --map event_type=.event_type --map data=.data");
    if (f->found == 1 && f->o->form == ESDB_IMPORT_VALUES && f->o->map_count == 0 && looks_like_event(f->ingest.mapped))
        es_hint("--json stores each object whole as data; to append these as the events that they are, leave it out");
    if (es_ingest_is_delivered(&f->ingest, e) && !f->has_kept_type) {
        f->has_kept_type = true;
        es_import_warn(f->o, ES_WARN_DOUBTFUL_ARGUMENT,
                       "-t has no effect: the input has the type of the event that esdb-tail "
                       "delivered; for a new event, pass only its data, as with jq '{data}'");
    }
    if (f->o->source_event_id.len > 0 && e->metadata.at && *e->metadata.at != '{' && !f->has_lacked_object) {
        f->has_lacked_object = true;
        es_import_warn(f->o, ES_WARN_IGNORED_OPTION,
                       "an event's metadata is not an object, so --source cannot record its cause");
    }
}

/* Reports an event that the batch has rejected. */
static void refuse(struct es_framer *f, const struct esdb_new_event *e, const char *text) {
    char room[ES_WRONG_ROOM];
    enum fmt_envelope_key key;
    const char *wrong = es_event_wrong(e, &key, room);

    if (wrong)
        es_ingest_refuse_key(&f->ingest, key, wrong);
    else
        es_ingest_refuse(&f->ingest, text);
}

/* Tells a person that a time which a map takes from the input can stay in the data instead. There is no advice if the data is
 * only a part of the input, or for a template, which may join members or add a zone. */
static void advise_log_time(const struct esdb_import_options *o, char *out, size_t room) {
    const struct esdb_text map = es_mapping_of(o, FMT_KEY_EPOCH_US);
    const bool needs_json =
        o->form == ESDB_IMPORT_JSON && o->map_count == 1; /* without a map, the input must be events */
    char path[64];

    *out = '\0';
    if (!es_is_watched() || !es_mapping_is_path(map) || es_mapping_gives(o, FMT_KEY_DATA) ||
        FMT_LEN(".data") + map.len >= sizeof path)
        return;
    snprintf(path, sizeof path, ".data%.*s", (int)map.len, map.at);
    snprintf(out, room, "; or %s, and read with --log-time %s",
             needs_json ? "use --json instead of --map" : "do not map the time", ES_SHELL_WORD(path));
}

/* Checks that preserved times do not decrease. The append checks this, too, but does not know the line. If events may
 * already exist, only the append can decide. */
static bool check_time(struct es_framer *f, const struct esdb_new_event *e) {
    char text[sizeof f->ingest.bad.text], other_way[140], newest[ES_RFC3339_ROOM], own[ES_RFC3339_ROOM];
    bool is_older = e->epoch_us < f->newest_us;

    if (e->epoch_us == 0 || f->ingest.dialect.may_step_back)
        return true;
    f->is_unsorted |= is_older && !f->is_stores;
    if (!is_older || checks_ids(f) || f->o->source.at) {
        if (!f->sorter) {
            f->newest_us = e->epoch_us;
            f->is_stores = false;
        }
        return true;
    }
    const char *advice =
        f->o->system || f->o->resume ? "sort the input by time" : "order the input by time with --sort";

    es_rfc3339(e->epoch_us, ES_TO_MICROSECONDS, own);
    es_rfc3339(f->newest_us, ES_TO_MICROSECONDS, newest);
    advise_log_time(f->o, other_way, sizeof other_way);
    snprintf(text, sizeof text, "the time %s is before that of %s, %s; %s%s%s", own,
             f->is_stores ? "the store's newest event (system events count, too)" : "the previous event", newest,
             f->is_stores ? "import older history first, into a new store" : advice,
             f->o->system ? "" : ", or keep the order with --raise-times", other_way);
    es_ingest_refuse(&f->ingest, text);
    return false;
}

/* Checks that system streams remain valid in a copy of a store. They refer to versions and positions, which change if events
 * are missing in the input (truncated, deleted or erased ones), or if the copy had other events before. An event without a
 * position does not come from another store. */
static bool check_copy(struct es_framer *f, const struct esdb_new_event *e) {
    const struct fmt_json_value *v = &f->ingest.envelope.key[FMT_KEY_POSITION];
    uint64_t position;
    char why[256];

    if (es_digits_parse((struct esdb_text){v->at, v->len}, &position)) {
        f->has_moved |= position != f->next_position;
        if (f->has_moved && fmt_system_stream_has(e->stream_id, FMT_HOLDS_POSITIONS)) {
            snprintf(why, sizeof why,
                     "%llu is %llu in the copy, and %.*s%s would refer to different events there; esdb-backup copies a "
                     "whole store",
                     (unsigned long long)position, (unsigned long long)f->next_position,
                     e->stream_id.len < 60 ? (int)e->stream_id.len : 60, e->stream_id.at,
                     e->stream_id.len < 60 ? "" : "...");
            es_ingest_refuse_key(&f->ingest, FMT_KEY_POSITION, why);
            return false;
        }
    }
    f->next_position++;
    return true;
}

/* ESDB_EINVALID, ESDB_EUSAGE: the batch rejects the event. */
static int add_to_batch(struct es_framer *f, const struct esdb_new_event *e, struct esdb_error *err) {
    if (f->frame.event_lines.len == 0)
        f->begin_ms = es_monotonic_ms();
    int rc = es_batch_add_valid(f->frame.batch, e, err);

    return rc == 0 && f->lacks_cause ? esdb_batch_expect(f->frame.batch, e->stream_id, ES_REPEAT_ONLY, err) : rc;
}

/* Returns the rank of struct es_sorter_origin. Events without a version that name their streams are taken to be in order, as in an
 * export. Sorting other events into one STREAM can only be meant to reorder it. */
static uint64_t rank_of_event(const struct es_framer *f) {
    const struct es_ingest *g = &f->ingest;
    const struct fmt_json_value *v = &g->envelope.key[FMT_KEY_VERSION];
    struct esdb_text given =
        g->is_mapped ? es_mapping_find(g->mapped, FMT_TEXT(".version")) : (struct esdb_text){v->at, v->len};
    uint64_t version;

    if (es_digits_parse(given, &version))
        return version + 1;
    return f->o->stream_id.at ? 0 : f->found;
}

/* Moves the event from the frame, which has shown that it is valid, to the sorter. */
static int hold_back(struct es_framer *f, const struct esdb_new_event *e, uint64_t line) {
    esdb_batch_clear(f->frame.batch);
    return es_sorted_events_add(f->sorter, e, (struct es_sorter_origin){.line = line, .rank = rank_of_event(f)},
                                &f->err);
}

/* Returns what the event lacks for the options of the import, or NULL. */
static const char *what_is_missing(const struct es_framer *f, const struct esdb_new_event *e) {
    const struct es_dialect *d = &f->ingest.dialect;

    if (f->sorter && e->epoch_us == 0)
        return f->ingest.is_cloudevent ? "CloudEvent: time is missing, which --sort needs"
                                       : "epoch_us is missing, which --sort needs";
    if (d->may_overlap && e->event_id.len == 0)
        return "event_id is missing, which --skip-known needs";
    if (d->may_step_back && e->epoch_us == 0)
        return "the time is missing, which --raise-times needs";
    if (d->may_step_back && e->metadata.at && *e->metadata.at != '{' && !fmt_text_is(e->metadata, "null"))
        return "metadata must be an object, because --raise-times may add to it";
    return NULL;
}

/* Adds an event to the frame, or to the sorter. *code: of the import if it stops at this event. */
static enum es_ingest_result add_event(struct es_framer *f, const struct esdb_new_event *e, int *code) {
    if (f->unnamed && check_only(f, e->stream_id) != 0)
        return ES_INGEST_FAILED;
    if (f->o->system && !check_copy(f, e))
        return ES_INGEST_BAD;
    const char *missing = what_is_missing(f, e);

    if (missing) {
        es_ingest_refuse(&f->ingest, missing);
        return ES_INGEST_BAD;
    }
    if (f->o->idempotent && e->event_id.len == 0 &&
        es_ingest_doubt(&f->ingest, ES_WARN_IDEMPOTENCY, f->ingest.in.at + f->ingest.event_at,
                        "the event has no event_id, so --idempotent could not recognize a repeat of it") ==
            ES_INGEST_BAD)
        return ES_INGEST_BAD;
    if (!check_time(f, e)) {
        *code = ESDB_ECONFLICT;
        return ES_INGEST_BAD;
    }
    int rc = add_to_batch(f, e, &f->err);

    if (rc == ESDB_EINVALID || rc == ESDB_EUSAGE) {
        refuse(f, e, f->err.text);
        f->err = (struct esdb_error){0};
        return ES_INGEST_BAD;
    }
    uint64_t line = es_input_advance(&f->ingest.in, f->ingest.event_at);

    if (rc == 0)
        rc = f->sorter ? hold_back(f, e, line) : es_buffer_add(&f->frame.event_lines, &line, sizeof line);
    if (rc != 0) {
        es_fail(&f->err, rc, "an event");
        return ES_INGEST_FAILED;
    }
    f->last_us = e->epoch_us;
    f->has_cloudevents |= f->ingest.is_cloudevent;
    warn_of_unserved_options(f, e);
    if (f->o->form == ESDB_IMPORT_LINES)
        warn_line(f, e);
    else if (f->ingest.rows.warning[0])
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT, "line %llu: %s", (unsigned long long)line_of_event(f),
                       f->ingest.rows.warning);
    return ES_INGEST_EVENT;
}

static enum es_ingest_result fail_cursor(struct es_framer *f) {
    es_fail(&f->err, -ENOMEM, "--cursor");
    return ES_INGEST_FAILED;
}

/* The cursor advances only with an event that is in the frame, so the source delivers an invalid one again. */
static enum es_ingest_result add_event_and_cursor(struct es_framer *f, const struct esdb_new_event *e, int *code) {
    struct esdb_text object = es_ingest_object(&f->ingest, e);
    struct es_source_place place;

    if (!object.at)
        return fail_cursor(f);
    if (!es_source_cursor_find(f->cursor, object, &place)) {
        es_ingest_refuse(&f->ingest, f->cursor->wrong);
        return ES_INGEST_BAD;
    }
    if (!f->ingest.dialect.may_overlap && es_source_cursor_is_at(f->cursor, place)) {
        es_ingest_refuse(
            &f->ingest,
            "--cursor: the previous entry had the same cursor; let the source continue after it, or use --skip-known");
        return ES_INGEST_BAD;
    }
    enum es_ingest_result result = add_event(f, e, code);

    if (result == ES_INGEST_EVENT && es_source_cursor_advance(f->cursor, place) != 0)
        return fail_cursor(f);
    return result;
}

/* Returns whether the input is refused whole, because a doubt has come before its first frame. ESDB_EINCOMPLETE promises that nothing
 * was written, except of a file, so a later doubt ends the input as an invalid event does. */
static bool is_refused_whole(const struct es_framer *f) {
    return f->ingest.bad.is_doubt && !f->has_ended_frame && !f->ingest.file;
}

/* Skips the invalid event, or stops at it. Returns whether parsing goes on. */
static bool take_bad(struct es_framer *f, int code) {
    struct es_text_place place = es_input_place(&f->ingest.in, f->ingest.bad.at);
    char text[sizeof f->err.text];

    if (f->o->form == ESDB_IMPORT_EVENT)
        snprintf(text, sizeof text, "%s", f->ingest.bad.text);
    else
        snprintf(text, sizeof text, "line %llu, byte %llu: %s", (unsigned long long)place.line,
                 (unsigned long long)place.byte, f->ingest.bad.text);
    f->has_stopped = !f->skips_bad || f->ingest.bad.final;
    if (f->has_stopped) {
        bool is_incomplete = f->ingest.file ? f->ingest.bad.is_doubt : is_refused_whole(f);

        es_fail(&f->err, is_incomplete ? ESDB_EINCOMPLETE : code, "%s", text);
        return false;
    }
    f->skipped++;
    if (f->o->tell)
        f->o->tell(f->o->context, text);
    es_ingest_skip(&f->ingest);
    return true;
}

/* ---- frames ---- */

static bool is_full(const struct es_framer *f) {
    const esdb_batch *b = f->frame.batch;

    return !f->o->atomic && (esdb_batch_count(b) >= f->o->batch_events || esdb_batch_size(b) >= ES_FRAME_BYTES);
}

static bool has_room(const struct es_framer *f, const struct esdb_new_event *e) {
    if (f->bytes_max == 0 || f->o->atomic || f->frame.event_lines.len == 0)
        return true;
    size_t size = EVENT_EXTRA + e->stream_id.len + e->event_type.len + e->event_id.len + e->data.len + e->metadata.len +
                  e->data_content_type.len + e->metadata_content_type.len;

    return esdb_batch_size(f->frame.batch) + size <= f->bytes_max;
}

static enum es_ingest_result next_event(struct es_framer *f, struct esdb_new_event *e, bool paused) {
    if (f->holds) {
        f->holds = false;
        *e = f->held;
        return ES_INGEST_EVENT;
    }
    enum es_ingest_result result = es_ingest_next(&f->ingest, e, paused);

    if (result == ES_INGEST_MORE || result == ES_INGEST_END)
        return result;
    f->found++;
    if (result == ES_INGEST_FAILED)
        es_fail(&f->err, -ENOMEM, "an event");
    return result == ES_INGEST_EVENT && f->admit ? f->admit(f->o->context, e) : result;
}

static int add_sorted(struct es_framer *f, struct esdb_new_event *e, uint64_t line) {
    struct esdb_error why = {0};

    if (f->drops_times)
        e->epoch_us = 0;
    int rc = add_to_batch(f, e, &why);

    if (rc == ESDB_EUSAGE) /* an atomic frame is too large */
        return es_fail(&f->err, ESDB_EINVALID, "line %llu: %s", (unsigned long long)line, why.text);
    if (rc == 0)
        rc = es_buffer_add(&f->frame.event_lines, &line, sizeof line);
    return rc == 0 ? 0 : es_fail(&f->err, rc, "an event");
}

/* Warns, once, that sorting changes the order within a stream. */
static int watch_order(struct es_framer *f, struct esdb_text stream_id, struct es_sorter_origin origin) {
    if (f->has_swapped || origin.rank == 0)
        return 0;
    if (es_stream_order_add(&f->order, stream_id, origin.rank, &f->has_swapped) != 0)
        return es_fail(&f->err, -ENOMEM, "--sort");
    if (f->has_swapped)
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT,
                       "line %llu: --sort changes the order of the events within %.*s, and perhaps within other "
                       "streams%s",
                       (unsigned long long)origin.line, (int)stream_id.len, stream_id.at,
                       f->drops_times ? "" : "; --raise-times instead keeps the order of the input");
    return 0;
}

static enum es_framer_state fill_from_sorter(struct es_framer *f) {
    while (es_sorter_left(f->sorter) > 0) {
        struct esdb_new_event e;
        struct es_sorter_origin origin;

        if (es_sorted_events_first(f->sorter, &e, &origin, &f->err) != 0)
            return ES_FRAMER_FAILED;
        if (is_full(f) || !has_room(f, &e))
            return ES_FRAMER_FULL;
        if (watch_order(f, e.stream_id, origin) != 0)
            return ES_FRAMER_FAILED;
        if (add_sorted(f, &e, origin.line) != 0 || es_sorter_remove(f->sorter, &f->err) != 0)
            return ES_FRAMER_FAILED;
    }
    return ES_FRAMER_END;
}

static enum es_framer_state fill_from_input(struct es_framer *f, bool paused) {
    for (;;) {
        struct esdb_new_event e;
        enum es_ingest_result result = next_event(f, &e, paused);
        int code = ESDB_EINVALID;

        if (result == ES_INGEST_MORE || result == ES_INGEST_END)
            return result == ES_INGEST_END ? ES_FRAMER_END : ES_FRAMER_MORE;
        if (result == ES_INGEST_EVENT && !has_room(f, &e)) {
            f->held = e;
            f->holds = true;
            return ES_FRAMER_FULL;
        }
        if (result == ES_INGEST_EVENT)
            result = f->cursor ? add_event_and_cursor(f, &e, &code) : add_event(f, &e, &code);
        if (result == ES_INGEST_FAILED)
            return ES_FRAMER_FAILED;
        if (result == ES_INGEST_BAD && !take_bad(f, code))
            return is_refused_whole(f) ? ES_FRAMER_FAILED : ES_FRAMER_STOPPED;
        if (result == ES_INGEST_EVENT && is_full(f))
            return ES_FRAMER_FULL;
    }
}

enum es_framer_state es_framer_fill(struct es_framer *f, bool paused) {
    assert(!f->has_stopped);
    if (!f->is_merging) {
        enum es_framer_state state = fill_from_input(f, paused);

        f->has_ended = state == ES_FRAMER_END;
        if (f->has_ended)
            es_framer_warn_early(f);
        if (state != ES_FRAMER_END || !f->sorter)
            return state;
        if (es_sorter_finish(f->sorter, &f->err) != 0)
            return ES_FRAMER_FAILED;
        f->is_merging = true;
    }
    return fill_from_sorter(f);
}

enum es_framer_state es_framer_stop(struct es_framer *f, const char *why) {
    es_ingest_bad_syntax(&f->ingest, f->ingest.in.at + f->ingest.in.end, why);
    f->ingest.bad.final = true;
    take_bad(f, ESDB_EINVALID);
    return ES_FRAMER_STOPPED;
}

void es_framer_clear(struct es_framer *f) {
    assert(f->o->form == ESDB_IMPORT_EVENT && f->ingest.scanned == 0 && !f->holds);
    esdb_batch_clear(f->frame.batch);
    es_buffer_clear(&f->frame.event_lines);
    f->ingest.in.begin = f->ingest.in.end;
    f->has_cloudevents = f->has_stopped = false;
    f->err = (struct esdb_error){0};
}

unsigned es_framer_flags(const struct es_framer *f) {
    unsigned flags = f->o->source.at ? ESDB_IDEMPOTENT_ANYWHERE : 0;

    if (checks_ids(f))
        flags |= f->has_cloudevents ? ESDB_IDEMPOTENT | ESDB_BY_SOURCE : ESDB_IDEMPOTENT;
    return flags;
}

static bool checks_archived_ids(const struct es_framer *f) {
    return checks_ids(f) && !f->ingest.dialect.ignores_archives;
}

struct es_reached es_framer_end_frame(struct es_framer *f) {
    struct es_reached reached = es_ingest_reached(&f->ingest, f->has_stopped || f->holds);

    f->frame.lines = f->sorter && es_sorter_left(f->sorter) > 0 ? 0 : reached.lines;
    f->frame.flags = es_framer_flags(f) | (checks_archived_ids(f) ? ES_WITH_ARCHIVED_IDS : 0);
    f->has_ended_frame = true;
    return reached;
}

void es_framer_finish(struct es_framer *f) {
    for (size_t k = 0; f->ingest.has_mapped && k < f->o->map_count; k++) {
        const struct esdb_import_map *map = &f->o->maps[k];

        if (f->ingest.used_maps >> k & 1 || (f->reported_maps && *f->reported_maps >> k & 1))
            continue;
        if (f->reported_maps)
            *f->reported_maps |= UINT64_C(1) << k;
        es_import_warn(f->o, ES_WARN_INPUT_FORMAT, "--map %.*s: no event of the input has %.*s", (int)map->key.len,
                       map->key.at, (int)map->from.len, map->from.at);
    }
}

void es_framer_warn_early(struct es_framer *f) {
    if (!es_audience()->is_strict)
        return;
    es_framer_finish(f);
    f->ingest.used_maps = UINT64_MAX; /* so that none is reported again */
}
