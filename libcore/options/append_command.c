/* append_command.c: see append_command.h. Events, versions and conditions go to the parsers of ordinary input and options. */
#include "libcore/options/append_command.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/limits.h"
#include "format/text/encoding.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/batch/batch.h"
#include "libcore/import/framer.h"
#include "libcore/options/value.h"

#define SHOWN_MAX 100 /* bytes of a key in a message */

struct es_append_parser {
    struct esdb_import_options o;
    struct es_framer framer;
    struct es_buffer compact; /* room for a line without its white space */
};

/* The values of a command's keys; at == NULL: absent. */
struct members {
    struct esdb_text events, expect, seen;
};

int es_append_parser_open(const struct esdb_import_options *o, struct es_append_parser **out, struct esdb_error *err) {
    struct es_append_parser *p = calloc(1, sizeof *p);

    if (!p)
        return es_fail(err, -ENOMEM, "commands");
    p->o = *o;
    p->o.form = ESDB_IMPORT_EVENT;
    p->o.atomic = true;
    int rc = es_framer_init(&p->framer, &p->o, err);

    if (rc == 0)
        *out = p;
    else
        es_append_parser_close(p);
    return rc;
}

void es_append_parser_close(struct es_append_parser *p) {
    es_framer_release(&p->framer);
    es_buffer_release(&p->compact);
    free(p);
}

/* ---- commands ---- */

static int shown(struct esdb_text key) {
    return key.len < SHOWN_MAX ? (int)key.len : SHOWN_MAX;
}

/* *out is the line's object, without white space. */
static int scan(struct es_append_parser *p, struct esdb_text line, struct esdb_text *out, struct esdb_error *err) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;

    if (line.len == 0)
        return es_fail(err, ESDB_EINVALID, "the line is empty");
    size_t mark = fmt_bom(line.at, line.len);

    if (fmt_json_scan(line.at + mark, line.len - mark, &v, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EINVALID, "byte %zu: invalid JSON: %s", mark + wrong.offset + 1, wrong.what);
    if (v.kind != '{')
        return es_fail(err, ESDB_EINVALID, "a command must be an object, like {\"events\":[...]}");
    if (!v.has_space) {
        *out = (struct esdb_text){v.at, v.len};
        return 0;
    }
    if (es_buffer_reserve(&p->compact, v.len) != 0)
        return es_fail(err, -ENOMEM, "the line");
    *out = (struct esdb_text){p->compact.chars, fmt_json_strip(&v, p->compact.chars)};
    return 0;
}

static struct esdb_text *member_named(struct members *m, struct esdb_text key) {
    if (fmt_json_string_equal(key, FMT_TEXT("events")))
        return &m->events;
    if (fmt_json_string_equal(key, FMT_TEXT("expect")))
        return &m->expect;
    return fmt_json_string_equal(key, FMT_TEXT("seen")) ? &m->seen : NULL;
}

/* An unknown key may be a misspelled condition, so even ignore_unknown does not drop it. */
static int find_members(struct esdb_text object, struct members *m, struct esdb_error *err) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        struct esdb_text *member = member_named(m, key);

        if (!member)
            return es_fail(err, ESDB_EINVALID, "unknown key %.*s: a command has events, expect and seen", shown(key),
                           key.at);
        if (member->at)
            return es_fail(err, ESDB_EINVALID, "%.*s is given twice", shown(key), key.at);
        *member = value;
    }
    return 0;
}

static int take_events(struct es_framer *f, struct esdb_text events, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text event;

    if (!events.at || *events.at != '[')
        return es_fail(err, ESDB_EINVALID, "events %s", events.at ? "must be an array" : "is missing");
    fmt_json_walk_init(&w, events);
    for (size_t number = 1; fmt_json_element(&w, &event); number++) {
        if (*event.at != '{')
            return es_fail(err, ESDB_EINVALID, "event %zu: must be an object", number);
        if (es_input_add(&f->ingest.in, event.at, event.len, NULL) != 0)
            return es_fail(err, -ENOMEM, "event %zu", number);
        enum es_framer_state state = es_framer_fill(f, true);

        if (state == ES_FRAMER_STOPPED)
            return es_fail(err, f->err.code, "event %zu: %s", number, f->err.text);
        if (state == ES_FRAMER_FAILED)
            return es_pass_on(err, f->err.code, &f->err);
        assert(esdb_batch_count(f->frame.batch) == number);
    }
    return 0;
}

static int parse_version(struct esdb_text value, int64_t *out, struct esdb_error *err) {
    struct esdb_text word = *value.at == '"' ? fmt_json_body(value) : value;
    char text[32];

    if (word.len >= sizeof text)
        return es_fail(err, ESDB_EINVALID, "the value is too long for a version");
    snprintf(text, sizeof text, "%.*s", (int)word.len, word.at);
    return es_parse_expected(text, out, err);
}

static int take_version(esdb_batch *b, struct esdb_text key, struct esdb_text value, struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX];
    struct esdb_text stream = {name, fmt_json_decode(key, name, sizeof name)};
    int64_t expected = ESDB_ANY;
    uint32_t index;

    if (stream.len == SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "the name is too long");
    if (fmt_json_has_lone_surrogate(key))
        return es_fail(err, ESDB_EINVALID, "the name contains an unpaired surrogate escape");
    if (stream.len == 0)
        return es_fail(err, ESDB_EINVALID, "the name is empty");
    if (es_batch_find_stream(b, stream, &index) < 0)
        return es_fail(err, -ENOMEM, "expect");
    if (es_batch_stream_at(b, index)->expects)
        return es_fail(err, ESDB_EINVALID, "is given twice");
    int rc = parse_version(value, &expected, err);

    return rc != 0 ? rc : esdb_batch_expect(b, stream, expected, err);
}

static int take_expect(esdb_batch *b, struct esdb_text expect, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_text key, value;
    struct fmt_json_walk w;

    if (*expect.at != '{')
        return es_fail(err, ESDB_EINVALID, "expect must be an object, like {\"order-1\":4}");
    fmt_json_walk_init(&w, expect);
    while (fmt_json_next_member(&w, &key, &value)) {
        int rc = take_version(b, key, value, &why);

        if (rc == -ENOMEM)
            return es_pass_on(err, rc, &why);
        if (rc != 0)
            return es_fail(err, ESDB_EINVALID, "expect: %.*s: %s", shown(key), key.at, why.text);
    }
    return 0;
}

static int take_condition(esdb_batch *b, struct esdb_text condition, struct esdb_error *err) {
    struct esdb_error why = {0};

    if (*condition.at != '{')
        return es_fail(err, ESDB_EINVALID, "seen must be an object from esdb-read --seen, or an array of them");
    int rc = esdb_batch_expect_seen(b, condition, &why);

    return rc == ESDB_EUSAGE ? es_fail(err, ESDB_EINVALID, "seen: %s", why.text) : es_pass_on(err, rc, &why);
}

static int take_seen(esdb_batch *b, struct esdb_text seen, struct esdb_error *err) {
    struct esdb_text condition;
    struct fmt_json_walk w;
    int rc = 0;

    if (*seen.at != '[')
        return take_condition(b, seen, err);
    if (fmt_text_is(seen, "[]")) /* what jq --slurpfile makes of the file of a failed read */
        return es_fail(err, ESDB_EINVALID, "seen is empty");
    fmt_json_walk_init(&w, seen);
    while (rc == 0 && fmt_json_element(&w, &condition))
        rc = take_condition(b, condition, err);
    return rc;
}

int es_append_command_parse(struct es_append_parser *p, struct esdb_text line, struct es_append_command *out,
                            struct esdb_error *err) {
    struct es_framer *f = &p->framer;
    struct esdb_text object = {0};
    struct members m = {0};
    int rc = scan(p, line, &object, err);

    es_framer_clear(f);
    if (rc == 0)
        rc = find_members(object, &m, err);
    if (rc == 0)
        rc = take_events(f, m.events, err);
    if (rc == 0 && m.expect.at)
        rc = take_expect(f->frame.batch, m.expect, err);
    if (rc == 0 && m.seen.at)
        rc = take_seen(f->frame.batch, m.seen, err);
    if (rc == 0)
        *out = (struct es_append_command){f->frame.batch, es_framer_flags(f)};
    return rc;
}

/* ---- answers ---- */

static int name_event(void *context, uint32_t index, const struct esdb_error *why) {
    struct esdb_error *err = context;

    *err = (struct esdb_error){0};
    es_fail(err, ESDB_EINVALID, "event %zu: %s", (size_t)index + 1, why->text);
    return ESDB_END;
}

void es_append_command_explain(const struct es_append_command *c, esdb *db, const struct es_remote_store *remote,
                               struct esdb_error *err) {
    if (db)
        es_rejected_each(db, c->batch, name_event, err);
    else
        remote->each_invalid(c->batch, name_event, err);
}

void es_append_command_put_success(struct es_buffer *b, uint64_t line, const struct esdb_receipt *r) {
    es_put_object(b, NULL);
    es_put_number(b, "exit_status", 0);
    if (r->count > 0) {
        es_put_receipt_members(b, r, line);
    } else {
        es_put_number(b, "count", 0);
        es_put_number(b, "lines", line);
    }
    es_buffer_add_string(b, "}\n");
}

/* The members are named as in the server's problem documents. */
void es_append_command_put_failure(struct es_buffer *b, uint64_t line, int code, const struct esdb_error *err) {
    es_put_object(b, NULL);
    es_put_signed(b, "exit_status", esdb_exit_status(code));
    es_put_number(b, "lines", line);
    es_put_string(b, "detail", err->code != 0 ? err->text : esdb_strerror(code));
    if (code == ESDB_ECONFLICT && err->stream_id[0] && err->expected != ESDB_ANY && err->expected != err->actual) {
        es_put_string(b, "stream_id", err->stream_id);
        es_put_signed(b, "expected", err->expected);
        es_put_signed(b, "actual", err->actual);
    }
    if (code == ESDB_EUNKNOWN || code == ESDB_EPOISONED)
        es_put_string(b, "outcome", "unknown");
    es_buffer_add_string(b, "}\n");
}
