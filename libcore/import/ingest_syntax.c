/* ingest_syntax.c: explains input that is not JSON, or is in another encoding. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/text/encoding.h"
#include "format/text/utf8.h"
#include "libcore/import/ingest_inside.h"

enum es_ingest_result es_ingest_bad_encoding(struct es_ingest *g, const char *at, const char *encoding) {
    bool is_start = g->in.base == 0 && at == g->in.at && g->o->form != ESDB_IMPORT_RAW;

    if (is_start && strcmp(encoding, "UTF-16LE") == 0)
        es_ingest_bad(g, at, "UTF-16LE text without a byte order mark: use --encoding utf-16le");
    else if (is_start && strcmp(encoding, "UTF-16BE") == 0)
        es_ingest_bad(g, at, "UTF-16BE text without a byte order mark: use --encoding utf-16be");
    else
        es_ingest_bad(g, at, FMT_WIDE_TEXT, encoding, encoding);
    g->bad.syntax = true;
    g->bad.final = is_start;
    return ES_INGEST_BAD;
}

bool es_ingest_refuse_rejected(struct es_ingest *g, const char *from, const char *to) {
    const char *at = es_input_find_rejected(&g->in, from, to);

    if (at)
        es_ingest_bad(g, at, ES_REJECTED_BYTES, g->in.converter.encoding);
    return at != NULL;
}

static bool is_invalid_utf8(const struct es_input *in, const char *at) {
    const char *end = in->at + in->end;

    return at < end && (unsigned char)*at >= 0x80 && fmt_utf8_sequence(at, end) == 0;
}

/* A log in UTF-8 may have one odd byte from a visitor. Another encoding would then garble its other lines. */
static const char *remedy_for_bytes(const struct es_ingest *g) {
    bool may_skip = !g->o->skip_bad && !g->o->atomic;

    if (es_input_has_utf8_character(&g->in))
        return may_skip ? "; other text here is UTF-8, so leave this event out with --on-error=skip" : "";
    return may_skip ? "; leave this event out with --on-error=skip, or, only if no line is in UTF-8, use --encoding "
                      "windows-1252"
                    : "; only if no line is in UTF-8, use --encoding windows-1252";
}

#define CUT_OFF "; the event that begins on line %" PRIu64 " may have been cut off"

/* Reports invalid JSON, and recognizes input in another format. */
enum es_ingest_result es_ingest_bad_json(struct es_ingest *g, const char *at, const char *what) {
    const struct es_input *in = &g->in;
    size_t begin = in->begin + fmt_space(in->at + in->begin, in->end - in->begin), len = in->end - begin;
    const char *encoding = fmt_wide_encoding(in->at + begin, len);

    if (encoding)
        return es_ingest_bad_encoding(g, in->at + begin, encoding);
    if (len > 0 && len < FMT_BOM_LEN && !in->eof && memcmp(in->at + begin, FMT_BOM, len) == 0)
        return ES_INGEST_MORE;
    bool is_array = len > 0 && at == in->at + begin && *at == '[' && g->array == ES_ARRAY_NONE;

    if (is_array && g->file && es_input_place(in, begin).line == 1)
        return es_ingest_bad_syntax(
            g, at, "expected a sequence of events, found an array; a file that is one array needs --finished");
    if (is_array)
        return es_ingest_bad_syntax(g, at, "expected a sequence of events, found an array; jq -c '.[]' converts it");
    bool is_other = len > 0 && in->at[begin] != '{' && es_input_place(in, begin).line == 1 && es_reads_json(g->o);
    const char *remedy = is_other ? "; for other input, use --lines or --csv" : "";

    if (!is_other && is_invalid_utf8(in, at) && es_reads_json(g->o))
        remedy = remedy_for_bytes(g);
    char cut[sizeof CUT_OFF + 20];

    if (!*remedy && at < in->at + in->end && at > in->at + begin && at[-1] == '\n' && *at == '{') {
        snprintf(cut, sizeof cut, CUT_OFF, es_input_place(in, begin).line);
        remedy = cut;
    }
    if (!es_ingest_refuse_rejected(g, at, at + (at < in->at + in->end)))
        es_ingest_bad(g, at, "invalid JSON: %s%s", what, remedy);
    g->bad.syntax = true;
    return ES_INGEST_BAD;
}
