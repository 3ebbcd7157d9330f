/* ingest_rows.c: events from the rows of CSV and TSV. */
#include "format/text/encoding.h"
#include "libcore/import/ingest_inside.h"

static struct esdb_text rest(const struct es_input *in) {
    return (struct esdb_text){in->at + in->begin, in->end - in->begin};
}

bool es_ingest_header(struct es_ingest *g) {
    struct es_input *in = &g->in;
    size_t consumed = 0;
    enum es_rows_result answer;

    if ((g->o->form != ESDB_IMPORT_CSV && g->o->form != ESDB_IMPORT_TSV) || g->rows.separator)
        return true;
    answer = es_rows_header(&g->rows, rest(in), in->eof, &consumed);
    in->begin += consumed;
    return answer != ES_ROWS_MORE;
}

/* Reports an invalid row or header. `begin`: where the examined rows begin. */
static enum es_ingest_result refuse(struct es_ingest *g, size_t begin) {
    const char *at = g->in.at + begin + g->rows.wrong_at;

    if (g->rows.is_broken)
        return es_ingest_bad_syntax(g, at, g->rows.wrong);
    return es_ingest_bad(g, at, "%s", g->rows.wrong);
}

static enum es_ingest_result take_header(struct es_ingest *g, struct esdb_new_event *e) {
    const char *at = g->in.at + g->in.begin, *encoding = fmt_wide_encoding(at, g->in.end - g->in.begin);
    enum es_ingest_result answer;

    if (!encoding && (!es_ingest_header(g) || g->in.end == g->in.begin))
        return g->in.eof ? ES_INGEST_END : ES_INGEST_MORE;
    if (!encoding && g->rows.separator)
        return es_ingest_next_row(g, e);
    answer = encoding ? es_ingest_bad_encoding(g, at, encoding) : refuse(g, g->in.begin);
    g->event_at = g->in.begin;
    g->bad.final = true; /* without the header, no row can be parsed */
    return answer;
}

enum es_ingest_result es_ingest_next_row(struct es_ingest *g, struct esdb_new_event *e) {
    struct es_input *in = &g->in;
    size_t consumed = 0, row_at = 0, begin = in->begin;
    enum es_rows_result answer;

    if (!g->rows.separator)
        return take_header(g, e);
    answer = es_rows_next(&g->rows, rest(in), in->eof, &consumed, &row_at);
    in->begin += consumed;
    g->event_at = begin + row_at;
    switch (answer) {
    case ES_ROWS_ROW:
        *e = (struct esdb_new_event){.system = false};
        g->envelope = (struct fmt_envelope){.whole = {in->at + g->event_at, consumed - row_at}};
        g->is_cloudevent = false;
        g->is_mapped = true;
        g->room.len = 0;
        return es_ingest_take_mapped(g, es_buffer_text(&g->rows.object), e);
    case ES_ROWS_MORE:
        return in->end - in->begin <= EVENT_TEXT_MAX
                   ? ES_INGEST_MORE
                   : es_ingest_bad_syntax(g, in->at + in->begin,
                                          "row larger than 16 MiB; a closing quote may be missing");
    case ES_ROWS_END:
        return ES_INGEST_END;
    case ES_ROWS_BAD:
        return refuse(g, begin);
    default:
        return ES_INGEST_FAILED;
    }
}
