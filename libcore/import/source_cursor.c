/* source_cursor.c: see source_cursor.h. */
#include "libcore/import/source_cursor.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"
#include "libcore/import/mapping.h"
#include "libcore/query/one_event.h"

struct partition {
    struct es_buffer name, cursor;
};

static size_t partition_count(const struct es_source_cursor *c) {
    return c->partitions.len / sizeof(struct partition);
}

static struct partition *partition_at(const struct es_source_cursor *c, size_t i) {
    return (struct partition *)(void *)c->partitions.at + i;
}

/* Returns the number of the partition, or their count if it is new. */
static size_t find_partition(const struct es_source_cursor *c, struct esdb_text name) {
    size_t i = 0;

    while (i < partition_count(c) && !fmt_text_equal(es_buffer_text(&partition_at(c, i)->name), name))
        i++;
    return i;
}

static void release(struct es_source_cursor *c) {
    for (size_t i = 0; i < partition_count(c); i++) {
        es_buffer_release(&partition_at(c, i)->name);
        es_buffer_release(&partition_at(c, i)->cursor);
    }
    es_buffer_release(&c->partitions);
}

/* ---- the input ---- */

/* Returns what keeps a JSON value from being printed as a field of a line, or NULL. */
static const char *why_unusable(struct esdb_text value) {
    char text[ES_SOURCE_CURSOR_MAX];

    if (value.len > sizeof text)
        return "is longer than 1024 bytes";
    if (*value.at == '-' || fmt_is_digit(*value.at))
        return NULL;
    if (*value.at != '"')
        return "is not a string or a number";
    size_t len = fmt_json_decode(value, text, sizeof text);

    if (len == 0)
        return "is empty";
    return fmt_has_control(text, len) ? "holds a control character" : NULL;
}

static bool find_member(struct es_source_cursor *c, struct esdb_text object, const char *option, const char *path,
                        struct esdb_text *out) {
    struct esdb_text value = es_mapping_find(object, fmt_text(path));
    const char *wrong = value.at ? why_unusable(value) : "is missing";

    if (wrong) {
        snprintf(c->wrong, sizeof c->wrong, "%s: %.200s %s", option, path, wrong);
        return false;
    }
    *out = *value.at == '"' ? fmt_json_body(value) : value;
    return true;
}

bool es_source_cursor_find(struct es_source_cursor *c, struct esdb_text object, struct es_source_place *out) {
    out->partition = FMT_TEXT("");
    if (c->has_partitions && !find_member(c, object, "--cursor-per", c->o.partition, &out->partition))
        return false;
    if (partition_count(c) >= ES_PARTITIONS_MAX && find_partition(c, out->partition) == partition_count(c)) {
        snprintf(c->wrong, sizeof c->wrong, "--cursor-per: an import can have at most %u partitions",
                 ES_PARTITIONS_MAX);
        return false;
    }
    return find_member(c, object, "--cursor", c->o.path, &out->cursor);
}

bool es_source_cursor_is_at(const struct es_source_cursor *c, struct es_source_place place) {
    size_t i = find_partition(c, place.partition);

    return i < partition_count(c) && fmt_text_equal(es_buffer_text(&partition_at(c, i)->cursor), place.cursor);
}

int es_source_cursor_advance(struct es_source_cursor *c, struct es_source_place place) {
    size_t i = find_partition(c, place.partition);

    if (i == partition_count(c)) {
        struct partition empty = {0};

        if (es_buffer_add(&c->partitions, &empty, sizeof empty) != 0)
            return -ENOMEM;
        if (es_buffer_add_text(&partition_at(c, i)->name, place.partition) != 0)
            return -ENOMEM;
    }
    es_buffer_clear(&partition_at(c, i)->cursor);
    return es_buffer_add_text(&partition_at(c, i)->cursor, place.cursor);
}

/* ---- the record ---- */

static void add_quoted(struct es_buffer *out, const char *before, const struct es_buffer *body) {
    es_buffer_printf(out, "%s\"", before);
    es_buffer_add_text(out, es_buffer_text(body));
    es_buffer_add_string(out, "\"");
}

int es_source_cursor_add(const struct es_source_cursor *c, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err) {
    struct esdb_new_event e = {
        .stream_id = fmt_text(c->stream), .event_type = FMT_TEXT("$imported"), .epoch_us = epoch_us, .system = true};
    struct es_buffer data = {0}, metadata = {0};

    es_put_object(&data, NULL);
    es_put_object(&data, "cursors");
    for (size_t i = 0; i < partition_count(c); i++) {
        add_quoted(&data, i > 0 ? "," : "", &partition_at(c, i)->name);
        add_quoted(&data, ":", &partition_at(c, i)->cursor);
    }
    es_put_end(&data);
    es_put_number(&data, "target", c->target);
    es_put_end(&data);
    return es_batch_add_written(b, e, &data, &metadata, err);
}

static int take_record(struct es_source_cursor *c, const struct esdb_event *e, struct esdb_error *err) {
    struct esdb_text cursors, name, cursor;
    struct fmt_json_walk walk;

    if (fmt_text_is(e->event_type, FMT_RECORD_LOST))
        return es_fail(err, ESDB_EINCOMPLETE,
                       "--resume %s: its cursor was lost when the store was restored; see which events are there, and "
                       "import the rest under another name",
                       c->o.name);
    if (!fmt_json_find(e->data, "cursors", &cursors) || !es_json_number(e->data, "target", &c->target))
        return es_fail(err, ESDB_EHISTORY, "--resume %s: that import was made without --cursor; use a new NAME",
                       c->o.name);
    c->version = (int64_t)e->version;
    fmt_json_walk_init(&walk, cursors);
    while (fmt_json_next_member(&walk, &name, &cursor)) {
        struct es_source_place place = {fmt_json_body(name), fmt_json_body(cursor)};

        c->has_partitions = place.partition.len > 0;
        if (es_source_cursor_advance(c, place) != 0)
            return es_fail(err, -ENOMEM, "%s", c->stream);
    }
    return 0;
}

/* Confirming first brings to light what a killed importer has left, and what other nodes have written. */
static int load(esdb *db, struct es_source_cursor *c, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *reader;
    int rc = esdb_confirm(db, db->lock_timeout_ms, err);

    c->version = ESDB_NO_STREAM;
    snprintf(c->stream, sizeof c->stream, FMT_IMPORT_PREFIX "%s", c->o.name);
    if (rc == 0)
        rc = es_one_event(db, fmt_text(c->stream), -1, &reader, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    rc = take_record(c, &e, err);
    esdb_cursor_close(reader);
    return rc;
}

/* ---- as text ---- */

static void add_field(struct es_buffer *out, const struct es_buffer *body, const char *after) {
    const char *at = body->chars;
    char character[4];

    while (body->len > 0 && at < body->chars + body->len)
        es_buffer_add(out, character, fmt_json_next_character(&at, body->chars + body->len, character));
    es_buffer_add_string(out, after);
}

static int print(const struct es_source_cursor *c, struct es_buffer *out, struct esdb_error *err) {
    for (size_t i = 0; i < partition_count(c); i++) {
        if (c->has_partitions)
            add_field(out, &partition_at(c, i)->name, "\t");
        add_field(out, &partition_at(c, i)->cursor, "\n");
    }
    return out->failed ? es_fail(err, -ENOMEM, "%s", c->stream) : 0;
}

int es_source_cursor_print(esdb *db, const char *name, struct es_buffer *out, struct esdb_error *err) {
    struct es_source_cursor c = {.o.name = name};
    int rc = load(db, &c, err);

    if (rc == 0)
        rc = print(&c, out, err);
    release(&c);
    return rc;
}

/* A shell drops the last line feed of a command's output, and other programs keep it. */
static struct esdb_text without_line_feed(struct esdb_text text) {
    if (text.len > 0 && text.at[text.len - 1] == '\n')
        text.len--;
    return text;
}

static int check_after(const struct es_source_cursor *c, struct esdb_error *err) {
    struct es_buffer saved = {0};
    int rc = print(c, &saved, err);

    if (rc == 0 && !fmt_text_equal(without_line_feed(es_buffer_text(&saved)), without_line_feed(fmt_text(c->o.after))))
        rc = es_fail(err, ESDB_ECONFLICT,
                     "--after: that is not the saved cursor of %s, perhaps because another run has imported more; "
                     "nothing was written, so begin again with --print-cursor",
                     c->o.name);
    es_buffer_release(&saved);
    return rc;
}

/* ---- opening and closing ---- */

int es_source_cursor_check(const struct es_cursor_options *o, const struct esdb_import_options *import,
                           struct esdb_error *err) {
    bool is_text = import->form == ESDB_IMPORT_LINES && !fmt_text_is(import->content_type, "application/json");

    if (!o->name)
        return es_fail(err, ESDB_EUSAGE, "--cursor requires --resume NAME, under which the cursor is saved");
    if (is_text || import->form == ESDB_IMPORT_RAW)
        return es_fail(err, ESDB_EUSAGE, "--cursor requires JSON input, --csv or --tsv");
    if (!es_mapping_is_path(fmt_text(o->path)))
        return es_fail(err, ESDB_EUSAGE, "--cursor: '%.200s' must be a path like .offset", o->path);
    if (o->partition && !es_mapping_is_path(fmt_text(o->partition)))
        return es_fail(err, ESDB_EUSAGE, "--cursor-per: '%.200s' must be a path like .partition", o->partition);
    return 0;
}

int es_source_cursor_open(esdb *db, const struct es_cursor_options *o, uint64_t target, struct es_source_cursor **out,
                          struct esdb_error *err) {
    struct es_source_cursor *c = malloc(sizeof *c);
    bool has_partitions = o->partition != NULL;

    if (!c)
        return es_fail(err, -ENOMEM, "--cursor");
    *c = (struct es_source_cursor){.o = *o, .target = target, .has_partitions = has_partitions};
    int rc = load(db, c, err);

    if (rc == 0 && (c->target != target || c->has_partitions != has_partitions))
        rc = es_fail(
            err, ESDB_EHISTORY,
            "--resume %s: that import has another STREAM, --map stream_id, --cursor-per or form of input; use a "
            "new NAME",
            o->name);
    if (rc == 0 && o->after)
        rc = check_after(c, err);
    if (rc != 0) {
        es_source_cursor_close(c);
        return rc;
    }
    *out = c;
    return 0;
}

void es_source_cursor_close(struct es_source_cursor *c) {
    if (c)
        release(c);
    free(c);
}
