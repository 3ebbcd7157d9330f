/* parse.c: see parse.h. */
#include "libcore/filter/parse.h"

#include <stdlib.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/filter/line_fields.h"
#include "libcore/filter/prune/reads.h"

struct es_parser {
    struct es_pool memory;
    enum { PATTERN, COMBINED, LOGFMT } form;
    struct es_line_pattern pattern;
    bool has_all; /* otherwise only the wanted fields */
    struct esdb_text wanted[ES_PLACES_MAX];
    size_t wanted_count;
    _Atomic bool has_matched;
};

static int compile(struct es_parser *p, struct esdb_text text, struct esdb_error *err) {
    p->form = fmt_text_is(text, "combined") ? COMBINED : fmt_text_is(text, "logfmt") ? LOGFMT : PATTERN;
    return p->form == PATTERN ? es_line_pattern_compile(&p->memory, text, &p->pattern, err) : 0;
}

int es_parser_check(struct esdb_text pattern, struct esdb_error *err) {
    struct es_parser p = {0};
    int rc = compile(&p, pattern, err);
    es_pool_release(&p.memory);
    return rc;
}

int es_parser_open(struct esdb_text json, struct es_parser **out, struct esdb_error *err) {
    struct esdb_text text;
    struct es_parser *p = calloc(1, sizeof *p);
    int rc = p ? es_pool_string(&p->memory, json, &text) : -ENOMEM;
    if (rc == ESDB_EINVALID)
        rc = es_fail(err, ESDB_EUSAGE, "match: $parse takes a string: a pattern, combined or logfmt");
    if (rc == 0)
        rc = compile(p, text, err);
    if (rc < 0) {
        es_parser_close(p);
        return es_fail(err, rc, "match");
    }
    p->has_all = true;
    *out = p;
    return 0;
}

void es_parser_close(struct es_parser *p) {
    if (p)
        es_pool_release(&p->memory);
    free(p);
}

static bool is_read_by_names(const struct es_jq_place *place) {
    return !place->reads_all && !place->reads_keys && !place->each;
}

/* Adds the members of the data that are read. Returns false if there may be others. */
static bool want_fields(struct es_parser *p, const struct es_jq_place *event) {
    const struct es_jq_place *data = event->members;
    while (data && !fmt_text_is(data->name, "data"))
        data = data->next;
    if (!is_read_by_names(event) || (data && !is_read_by_names(data)))
        return false;
    for (const struct es_jq_place *field = data ? data->members : NULL; field; field = field->next) {
        struct esdb_text name = field->name;
        if (p->wanted_count == ES_PLACES_MAX || es_pool_keep(&p->memory, &name) < 0)
            return false;
        p->wanted[p->wanted_count++] = name;
    }
    return true;
}

void es_parser_serve_only(struct es_parser *p, const struct esdb_text *programs, size_t count) {
    p->has_all = false;
    for (size_t i = 0; i < count && !p->has_all; i++) {
        struct es_pool memory = {0};
        struct es_syntax_tree tree = es_syntax_parse(programs[i], &memory);
        struct es_reads reads;
        es_reads_find(tree.is_complete ? tree.root : NULL, ES_JQ_PRINTS, &reads);
        p->has_all = !want_fields(p, &reads.place[0]);
        es_pool_release(&memory);
    }
}

/* A line that is not UTF-8 is stored as binary data. */
static bool is_text(const struct esdb_event *e) {
    struct esdb_text type = e->data_content_type;
    if (!e->binary)
        return e->data.len > 0 && e->data.at[0] == '"';
    return type.len == 0 || fmt_text_is(type, "application/octet-stream") ||
           (type.len > strlen("text/") && memcmp(type.at, "text/", strlen("text/")) == 0);
}

/* Returns false, and may have written a part, if the line does not match. */
static bool put_fields(const struct es_parser *p, const struct es_field_sink *s, struct esdb_text quoted,
                       struct es_parsed *room) {
    struct fmt_json_value string = {.at = quoted.at, .len = quoted.len, .kind = '"'};
    struct esdb_text line = {room->line.chars, 0};
    if (fmt_json_unescape(&string, room->line.chars, &line.len) != 0)
        return false;
    while (line.len > 0 && (line.at[line.len - 1] == '\n' || line.at[line.len - 1] == '\r'))
        line.len--;
    if (p->form == PATTERN)
        return es_put_pattern_fields(s, &p->pattern, line);
    return p->form == COMBINED ? es_put_combined_fields(s, line) : es_put_logfmt_fields(s, line);
}

int es_parse_event(struct es_parser *p, struct esdb_event *e, struct es_parsed *room) {
    struct es_buffer *b = &room->data;
    const struct es_field_sink sink = {b, p->has_all ? NULL : p->wanted, p->has_all ? 0 : p->wanted_count};
    struct esdb_text quoted = e->data;
    es_buffer_clear(b);
    es_buffer_clear(&room->quoted);
    room->is_unmatched = true;
    if (!is_text(e))
        return 0;
    if (e->binary) {
        es_put_text(&room->quoted, NULL, e->data);
        quoted = es_buffer_text(&room->quoted);
    }
    b->failed = room->quoted.failed || es_buffer_reserve(&room->line, quoted.len) < 0;
    if (b->failed || es_buffer_add_text(b, FMT_TEXT("{")) < 0)
        return -ENOMEM;
    room->is_unmatched = !put_fields(p, &sink, quoted, room);
    if (room->is_unmatched)
        b->len = strlen("{");
    else if (!p->has_matched) /* so that threads do not contend */
        p->has_matched = true;
    if (es_field_is_wanted(&sink, FMT_TEXT("line"))) {
        es_buffer_add_text(b, FMT_TEXT("\"line\":"));
        es_buffer_add_text(b, quoted);
    } else if (b->len > strlen("{")) {
        b->len -= strlen(",");
    }
    es_buffer_add_text(b, FMT_TEXT("}"));
    if (!b->failed)
        es_parsed_show(es_buffer_text(b), e);
    return es_buffer_check(b);
}

bool es_parser_has_matched(const struct es_parser *p) {
    return p->has_matched;
}

const char *es_parser_format_name(const struct es_parser *p) {
    return p->form == COMBINED ? "combined" : p->form == LOGFMT ? "logfmt" : NULL;
}

void es_parsed_show(struct esdb_text data, struct esdb_event *e) {
    if (data.len == 0)
        return;
    e->data = data;
    e->data_content_type = (struct esdb_text){es_parsed_content_type, 0};
    e->binary = false;
}

void es_parsed_release(struct es_parsed *room) {
    es_buffer_release(&room->data);
    es_buffer_release(&room->quoted);
    es_buffer_release(&room->line);
}
