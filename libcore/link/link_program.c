#include "libcore/link/link_program.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "format/system_streams.h"
#include "format/text/base64.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/search.h"
#include "libcore/schema/large_numbers.h"

#define VERSION_KEY "schema_version"

/* ---- the program ---- */

/* An empty line ends each part, since it may end with a comment, which jq 1.8 continues after a backslash. */
static void wrap(struct es_buffer *b, struct esdb_text program, struct esdb_text select) {
    static const char decide[] =
        "\n\n)] as $__answers | if $__answers == [false] then empty elif $__answers - [true, false] != [] then "
        "error(\"--select gave \\($__answers - [true, false] | .[0] | tojson), which is neither true nor false\") "
        "elif $__answers - [false] == [] then empty else ";
    es_buffer_add_string(b, "try [");
    if (select.at)
        es_buffer_printf(b, "[(%.*s%s", (int)select.len, select.at, decide);
    es_buffer_add_string(b, "(");
    es_buffer_add_text(b, program);
    es_buffer_add_string(b, select.at ? "\n\n) end] catch tostring" : "\n\n)] catch tostring");
}

static int put_wrapped(struct esdb_text program, struct esdb_text select, uint32_t timeout_ms, struct es_jq_queue *q,
                       struct es_buffer *text, struct esdb_error *err) {
    struct es_pool memory = {0};
    struct es_search *searches;
    struct esdb_text rest;
    es_buffer_clear(text);
    if (es_search_split(select, &memory, &searches, &rest) == 0)
        wrap(text, program, rest);
    else
        text->failed = true;
    q->program = es_buffer_text(text);
    q->options = (struct es_jq_options){.transform = true, .timeout_ms = timeout_ms, .timeout_option = "--jq-timeout"};
    if (searches)
        q->options.searches = select;
    es_pool_release(&memory);
    q->retry = ES_JQ_RETRY_CRASHES;
    q->takes_events = true;
    q->ignores_rounding = true; /* a link restores such numbers, or the event fails */
    return es_buffer_check(text) ? es_fail(err, -ENOMEM, "jq") : 0;
}

int es_link_program_check(struct esdb_text program, struct esdb_text select, struct esdb_error *err) {
    struct es_jq_queue q = {.program =
                                program}; /* first alone, so that messages refer to the text that the user wrote */
    struct es_buffer text = {0};
    int rc = es_jq_queue_start(&q, err);
    es_jq_queue_release(&q);
    if (rc == 0)
        rc = put_wrapped(program, select, 0, &q, &text, err);
    if (rc == 0)
        rc = es_jq_queue_start(&q, err);
    es_jq_queue_release(&q);
    es_buffer_release(&text);
    return rc;
}

/* This has no output if --select gives anything but one true or one false. */
static void compile_natively(struct esdb_text program, struct esdb_text select, struct es_jq_native *out) {
    struct es_buffer text = {0};
    if (select.at)
        es_buffer_printf(&text,
                         "[%.*s] as $__answers | if $__answers == [false] then [] "
                         "elif $__answers != [true] then empty else [%.*s] end",
                         (int)select.len, select.at, (int)program.len, program.at);
    else
        es_buffer_printf(&text, "[%.*s]", (int)program.len, program.at);
    if (!text.failed)
        es_jq_native_init(out, es_buffer_text(&text), ES_DEFERS_LONG_INTEGERS);
    es_buffer_release(&text);
}

int es_link_program_init(struct es_link_program *p, const esdb_link *l, struct esdb_error *err) {
    const struct esdb_query *query = esdb_selector_query(l->selector);
    uint64_t timeout_ms = (l->record.timeout_ms ? l->record.timeout_ms : 1000) + query->select_timeout_ms;
    int rc = put_wrapped(l->record.program, query->select, timeout_ms < UINT32_MAX ? (uint32_t)timeout_ms : UINT32_MAX,
                         &p->queue, &p->text, err);
    if (rc < 0)
        return rc;
    if (!p->queue.options.searches.at) /* only the helper can run those */
        compile_natively(l->record.program, query->select, &p->native);
    return p->native.program ? 0 : es_jq_queue_start(&p->queue, err);
}

void es_link_program_release(struct es_link_program *p) {
    es_jq_native_release(&p->native);
    es_jq_queue_release(&p->queue);
    es_buffer_release(&p->text);
}

/* ---- copies ---- */

void es_link_put_origin(struct es_buffer *out, const struct esdb_event *e) {
    struct esdb_text origin;
    if (fmt_is_link_stream(e->stream_id) && e->metadata.at && fmt_json_find(e->metadata, ES_LINK_ORIGIN_KEY, &origin) &&
        origin.len > 2 && origin.at[0] == '{') {
        es_buffer_add_text(out, origin);
        return;
    }
    es_buffer_add_string(out, "{"); /* without a comma, whatever precedes it */
    es_put_text(out, "stream_id", e->stream_id);
    es_put_number(out, "version", e->version);
    es_put_number(out, "position", e->position);
    es_put_end(out);
}

struct esdb_text es_link_schema_version(struct esdb_text metadata) {
    return metadata.len > 0 ? fmt_json_get(metadata, VERSION_KEY) : (struct esdb_text){0};
}

__attribute__((format(printf, 2, 3))) static int refuse(char reason[ES_LINK_REASON_SIZE], const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(reason, ES_LINK_REASON_SIZE, format, args);
    va_end(args);
    return ES_LINK_FAILED;
}

static bool is_given(const struct fmt_json_value *v) {
    return v->at && v->kind != 'n';
}

/* The following functions write to `scratch`, which has room for everything, so that it does not move. That, and
 * the cost for each copy, is why they do not use json_writer.h. */

static struct esdb_text decode(struct es_buffer *scratch, struct esdb_text string) {
    char *at = (char *)scratch->at + scratch->len;
    size_t len = fmt_json_decode(string, at, string.len);
    scratch->len += len;
    return (struct esdb_text){at, len};
}

/* The program's metadata, with the origin in place of any that it has, and with `version` unless it has one. */
static struct esdb_text put_metadata(struct es_buffer *scratch, const struct fmt_json_value *given,
                                     struct esdb_text origin, struct esdb_text version) {
    struct esdb_text members = is_given(given) ? (struct esdb_text){given->at, given->len} : fmt_text("{}");
    size_t begin = scratch->len;
    struct esdb_text key, value;
    struct fmt_json_walk w;
    es_buffer_add_string(scratch, "{");
    fmt_json_walk_init(&w, members);
    while (fmt_json_next_member(&w, &key, &value))
        if (!fmt_json_string_equal(key, fmt_text(ES_LINK_ORIGIN_KEY))) {
            es_buffer_add(scratch, key.at, (size_t)(value.at + value.len - key.at));
            es_buffer_add_string(scratch, ",");
        }
    if (version.len > 0 && es_link_schema_version(members).len == 0) {
        es_buffer_add_string(scratch, "\"" VERSION_KEY "\":");
        es_buffer_add(scratch, version.at, version.len);
        es_buffer_add_string(scratch, ",");
    }
    es_buffer_add_string(scratch, "\"" ES_LINK_ORIGIN_KEY "\":");
    es_buffer_add(scratch, origin.at, origin.len);
    es_buffer_add_string(scratch, "}");
    return (struct esdb_text){(char *)scratch->at + begin, scratch->len - begin};
}

/* Takes the members of a copy from the program's output. Its place and identity are not the program's to choose, so
 * stream_id, event_id, position, version and epoch_us may be present but have no effect. */
static int take_members(const struct fmt_envelope *v, const struct es_link_source *source, struct es_buffer *scratch,
                        struct esdb_new_event *e, char reason[ES_LINK_REASON_SIZE]) {
    const struct fmt_json_value *data = &v->key[FMT_KEY_DATA], *metadata = &v->key[FMT_KEY_METADATA];
    struct esdb_text base64 = {0};
    const struct {
        enum fmt_envelope_key key;
        struct esdb_text *text;
    } strings[] = {{FMT_KEY_EVENT_TYPE, &e->event_type},
                   {FMT_KEY_DATA_CONTENT_TYPE, &e->data_content_type},
                   {FMT_KEY_METADATA_CONTENT_TYPE, &e->metadata_content_type},
                   {FMT_KEY_DATA_BASE64, &base64}};
    if (v->unknown)
        return refuse(reason, "the output is not an event: unknown member \"%.*s\"; put it into data",
                      (int)(v->unknown_len < 100 ? v->unknown_len : 100), v->unknown);
    for (size_t i = 0; i < sizeof strings / sizeof *strings; i++) {
        const struct fmt_json_value *s = &v->key[strings[i].key];
        if (is_given(s) && s->kind != '"')
            return refuse(reason, "%s is not a string", fmt_envelope_key_name(strings[i].key));
        if (is_given(s))
            *strings[i].text = decode(scratch, (struct esdb_text){s->at, s->len});
    }
    if (is_given(metadata) && metadata->kind != '{')
        return refuse(reason, "metadata is not an object");
    if (base64.at && is_given(data))
        return refuse(reason, "data and data_base64 are mutually exclusive");
    /* Without its version, a copy would count as version 1, and would be upcast again. */
    bool same_type = fmt_text_equal(e->event_type, source->event_type);
    e->metadata = put_metadata(scratch, metadata, source->origin, same_type ? source->schema_version : fmt_text(""));
    e->binary = base64.at != NULL;
    e->data = e->binary ? base64 : (struct esdb_text){data->at, data->len};
    if (e->binary && fmt_base64_decode(base64.at, base64.len, (char *)base64.at, &e->data.len, NULL) < 0)
        return refuse(reason, "data_base64 is not valid base64");
    return ES_LINK_COPIED;
}

/* Finds the only output in an answer. */
static int scan_answer(struct esdb_text answer, struct es_buffer *scratch, struct fmt_envelope *out,
                       char reason[ES_LINK_REASON_SIZE]) {
    struct fmt_json_error wrong;
    size_t used;
    if (answer.len >= 2 && answer.at[0] == '"') {
        struct esdb_text text = decode(scratch, answer);
        return refuse(reason, "%.*s", (int)text.len, text.at);
    }
    if (answer.len <= 2)
        return ES_LINK_NOTHING;
    if (answer.at[1] != '{')
        return refuse(reason, "the output is not an event: it is not an object");
    if (fmt_envelope_scan(answer.at + 1, answer.len - 2, true, &used, out, &wrong) != FMT_JSON_OK)
        return refuse(reason, "the output is not an event: %s", wrong.what);
    if (used < answer.len - 2)
        return refuse(reason, "the program gave %zu outputs; it must give one or none", fmt_json_count(answer));
    return ES_LINK_COPIED;
}

static int add_copy(esdb_batch *b, const esdb_link *l, const struct es_link_source *s, struct esdb_text answer,
                    struct es_buffer *scratch, char reason[ES_LINK_REASON_SIZE], struct esdb_error *err) {
    struct esdb_new_event e = {
        .stream_id = l->stream[ES_LINK_COPIES], .event_type = s->event_type, .event_id = s->event_id, .system = true};
    struct fmt_envelope output;
    struct esdb_error why;
    scratch->len = 0;
    if (es_buffer_reserve(scratch, answer.len + s->origin.len + s->schema_version.len +
                                       sizeof "{,\"" VERSION_KEY "\":,\"" ES_LINK_ORIGIN_KEY "\":}") < 0)
        return es_fail(err, -ENOMEM, "%s", l->name);
    int rc = scan_answer(answer, scratch, &output, reason);
    if (rc == ES_LINK_COPIED)
        rc = take_members(&output, s, scratch, &e, reason);
    if (rc != ES_LINK_COPIED)
        return rc;
    why.code = 0;
    rc = esdb_batch_add(b, &e, &why);
    if (rc == ESDB_EINVALID)
        return refuse(reason, "%s", why.text);
    return rc < 0 ? es_fail(err, rc, "%s", l->name) : ES_LINK_COPIED;
}

int es_link_add_copy(esdb_batch *b, const esdb_link *l, const struct es_link_source *s, struct esdb_text answer,
                     struct es_buffer *scratch, char reason[ES_LINK_REASON_SIZE], struct esdb_error *err) {
    struct es_buffer room = {0};
    int rc = es_large_numbers_restore(s->large_numbers, &answer, &room);
    if (rc == 0)
        rc = add_copy(b, l, s, answer, scratch, reason, err);
    else
        rc = rc == ESDB_EINVALID ? refuse(reason, ES_LARGE_NUMBERS_MERGED) : es_fail(err, rc, "%s", l->name);
    es_buffer_release(&room);
    return rc;
}

int es_link_add_skip(esdb_batch *b, const esdb_link *l, const struct es_link_source *s, const char *reason,
                     struct es_buffer *scratch, struct esdb_error *err) {
    struct esdb_text text = fmt_text(reason);
    size_t bad;
    if (!fmt_utf8_valid(text.at, text.len, &bad)) /* it was cut within a character */
        text.len = bad;
    es_buffer_clear(scratch);
    es_buffer_add(scratch, s->origin.at, s->origin.len - 1);
    es_put_text(scratch, "event_id", s->event_id);
    es_put_text(scratch, "event_type", s->event_type);
    es_put_text(scratch, "reason", text);
    es_put_end(scratch);
    if (es_buffer_check(scratch) != 0)
        return es_fail(err, -ENOMEM, "%s", l->name);
    const struct esdb_new_event e = {.stream_id = l->stream[ES_LINK_SKIPS],
                                     .event_type = fmt_text("$link-skipped"),
                                     .event_id = s->event_id,
                                     .data = es_buffer_text(scratch),
                                     .system = true};
    return esdb_batch_add(b, &e, err);
}

int es_link_add_removal(esdb_batch *b, const esdb_link *l, const struct esdb_error *report, uint64_t position,
                        struct es_buffer *scratch, struct esdb_error *err) {
    struct esdb_event last = {.stream_id = fmt_text(report->stream_id), .position = position};
    struct es_stream_tombstones tombstones;
    struct es_buffer origin = {0};
    int rc = es_tombstones_of(l->db, last.stream_id, UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    last.version = tombstones.truncated_before > 0 ? tombstones.truncated_before - 1 : 0;
    es_link_put_origin(&origin, &last);
    struct es_link_source s = {.origin = es_buffer_text(&origin)};
    rc = es_buffer_check(&origin) ? es_fail(err, -ENOMEM, "%s", l->name)
                                  : es_link_add_skip(b, l, &s, report->text, scratch, err);
    es_buffer_release(&origin);
    return rc;
}
