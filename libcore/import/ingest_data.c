/* ingest_data.c: events that consist only of data: each line, or the whole input. */
#include <string.h>

#include "format/limits.h"
#include "format/text/encoding.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/import/ingest_inside.h"

/* Converts text to a JSON string; anything that is not UTF-8 stays binary. */
static void take_text_or_bytes(struct es_ingest *g, const char *at, size_t len, struct esdb_new_event *e) {
    bool is_text =
        !g->o->content_type.at || (g->o->content_type.len > 5 && memcmp(g->o->content_type.at, "text/", 5) == 0);
    char *p = es_ingest_room_end(g);
    size_t n = 1;

    e->binary = !(is_text || g->o->form == ESDB_IMPORT_LINES) || !fmt_utf8_valid(at, len, NULL);
    e->data_content_type = g->o->content_type;
    if (!e->data_content_type.at)
        e->data_content_type = e->binary ? binary_type : text_type;
    if (e->binary) {
        e->data = (struct esdb_text){at, len};
        return;
    }
    p[0] = '"';
    n += fmt_json_escape(at, len, p + 1);
    p[n++] = '"';
    e->data = es_ingest_keep(g, n);
}

/* Sets everything but the data, and leaves room for that. The maps of a line can only name its file. */
static enum es_ingest_result begin_event(struct es_ingest *g, size_t data_size, struct esdb_new_event *e) {
    if (g->is_mapped) {
        g->envelope = (struct fmt_envelope){.whole.at = g->in.at + g->event_at};
        return es_ingest_take_mapped(g, FMT_TEXT("{}"), data_size, e);
    }
    *e = (struct esdb_new_event){.stream_id = g->o->stream_id, .event_type = g->o->event_type};
    if (!es_ingest_make_room(g, data_size + 2 + g->members.size))
        return ES_INGEST_FAILED;
    if (g->members.count > 0)
        e->metadata = es_ingest_merge_members(g, (struct esdb_text){NULL, 0});
    return ES_INGEST_EVENT;
}

static enum es_ingest_result take_bytes(struct es_ingest *g, const char *at, size_t len, struct esdb_new_event *e) {
    bool is_json = fmt_text_equal(g->o->content_type, json_type);

    g->event_at = (size_t)(at - g->in.at);
    if (len > FMT_EVENT_SIZE_MAX)
        return es_ingest_bad(g, at, "event larger than 16 MiB");
    enum es_ingest_result begun = begin_event(g, (is_json ? len : 6 * len) + 2, e);

    if (begun != ES_INGEST_EVENT)
        return begun;
    if (is_json) {
        size_t bom = fmt_bom(at, len);
        const char *encoding = fmt_wide_encoding(at, len);
        struct fmt_json_error err;
        struct fmt_json_value v;

        if (encoding)
            return es_ingest_bad_encoding(g, at, encoding);
        if (fmt_json_scan(at + bom, len - bom, &v, &err) != FMT_JSON_OK)
            return es_ingest_bad(g, at + bom + err.offset, "invalid JSON: %s", err.what);
        e->data = es_ingest_take_json(g, &v);
    } else {
        take_text_or_bytes(g, at, len, e);
    }
    return ES_INGEST_EVENT;
}

/* Returns the text of a line, without a byte order mark and without the CR of a CRLF. */
static struct esdb_text text_of_line(const char *at, size_t len, bool has_newline) {
    size_t bom = fmt_bom(at, len);

    if (has_newline && len > bom && at[len - 1] == '\r')
        len--;
    return (struct esdb_text){at + bom, len - bom};
}

enum es_ingest_result es_ingest_next_line(struct es_ingest *g, struct esdb_new_event *e) {
    struct es_input *in = &g->in;

    for (;;) {
        const char *at = in->at + in->begin, *encoding;
        size_t len = in->end - in->begin;
        const char *newline = memchr(at + g->scanned, '\n', len - g->scanned);
        struct esdb_text line;

        if (!newline && !in->eof) {
            g->scanned = len;
            return len > FMT_EVENT_SIZE_MAX ? es_ingest_bad_syntax(g, at, "line larger than 16 MiB") : ES_INGEST_MORE;
        }
        g->scanned = 0;
        if (len == 0)
            return ES_INGEST_END;
        if (in->base + in->begin == 0 && (encoding = fmt_wide_encoding(at, len)))
            return es_ingest_bad_encoding(g, at, encoding);
        in->begin = newline ? (size_t)(newline + 1 - in->at) : in->end;
        line = text_of_line(at, newline ? (size_t)(newline - at) : len, newline != NULL);
        if (!fmt_text_equal(g->o->content_type, json_type) || fmt_space(line.at, line.len) < line.len)
            return take_bytes(g, line.at, line.len, e);
    }
}

enum es_ingest_result es_ingest_next_raw(struct es_ingest *g, struct esdb_new_event *e) {
    struct es_input *in = &g->in;
    const char *at = in->at + in->begin;
    size_t len = in->end - in->begin;

    if (len > FMT_EVENT_SIZE_MAX) {
        g->bad.final = true;
        return es_ingest_bad(g, at, "event larger than 16 MiB");
    }
    if (!in->eof)
        return ES_INGEST_MORE;
    if (len == 0)
        return ES_INGEST_END;
    in->begin = in->end;
    return take_bytes(g, at, len, e);
}
