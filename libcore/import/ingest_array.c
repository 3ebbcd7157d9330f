/* ingest_array.c: the brackets and commas of an input that is one JSON array. Its elements are scanned like any other events, so
 * it may be of any size. */
#include <string.h>

#include "format/text/encoding.h"
#include "libcore/import/ingest_inside.h"

/* Consumes the "[" with which the input begins, if it does. False: more input is needed. */
static bool find_array(struct es_ingest *g) {
    struct es_input *in = &g->in;

    es_input_skip_marks(in);
    size_t first = in->begin + fmt_space(in->at + in->begin, in->end - in->begin), len = in->end - first;

    if (!in->eof && len < FMT_BOM_LEN && memcmp(in->at + first, FMT_BOM, len) == 0) {
        in->begin = first;
        return false;
    }
    bool is_array = len > 0 && in->at[first] == '[' && !fmt_wide_encoding(in->at + first, len);

    if (is_array && g->o->form == ESDB_IMPORT_VALUES) {
        struct fmt_json_error err;
        int status = es_ingest_check_bracket(in, in->at + first, &err);

        if (status == FMT_JSON_MORE)
            return false;
        is_array = status == FMT_JSON_OK;
    }
    g->array = ES_ARRAY_NONE;
    if (is_array) {
        g->array = ES_ARRAY_OPENED;
        in->begin = first + 1;
    }
    return true;
}

/* Consumes the next byte if it is a "," or "]" that may be there. */
static bool take_punctuation(struct es_ingest *g) {
    char c = g->in.at[g->in.begin];
    bool is_after = g->array == ES_ARRAY_AFTER || g->array == ES_ARRAY_SKIPPED;

    if (c == ',' && is_after)
        g->array = ES_ARRAY_ELEMENT;
    else if (c == ']' && (is_after || g->array == ES_ARRAY_OPENED))
        g->array = ES_ARRAY_CLOSED;
    else
        return false;
    g->in.begin++;
    return true;
}

/* A line such as "[INFO] started" is no array, and can be skipped. Otherwise it is unknown where the next event begins. */
static enum es_ingest_result refuse(struct es_ingest *g, const char *what) {
    if (g->array == ES_ARRAY_OPENED)
        g->array = ES_ARRAY_NONE;
    else
        g->bad.final = true;
    return es_ingest_bad_syntax(g, g->in.at + g->in.begin, what);
}

enum es_ingest_result es_ingest_before_element(struct es_ingest *g) {
    struct es_input *in = &g->in;

    if (g->array == ES_ARRAY_POSSIBLE && !find_array(g))
        return ES_INGEST_MORE;
    if (g->array == ES_ARRAY_NONE)
        return ES_INGEST_EVENT;
    do
        in->begin += fmt_space(in->at + in->begin, in->end - in->begin);
    while (in->begin < in->end && take_punctuation(g));
    if (in->begin == in->end && !in->eof)
        return ES_INGEST_MORE;
    if (in->begin == in->end)
        return g->array == ES_ARRAY_CLOSED ? ES_INGEST_END : refuse(g, "invalid JSON: the array does not end");
    if (g->array == ES_ARRAY_CLOSED)
        return refuse(g, g->o->form == ESDB_IMPORT_VALUES ? ES_SEVERAL_ARRAYS
                                                          : "invalid JSON: the input goes on after its array");
    if (g->array == ES_ARRAY_AFTER)
        return refuse(g, "invalid JSON: expected ',' or ']' after an event");
    if (in->at[in->begin] != '{' && g->o->form != ESDB_IMPORT_VALUES)
        return refuse(g, g->array == ES_ARRAY_OPENED
                             ? "invalid JSON: expected an array of objects; for other input, use --lines or --csv"
                             : "invalid JSON: expected an array of objects");
    g->array = ES_ARRAY_ELEMENT;
    return ES_INGEST_EVENT;
}

/* Takes the comma at once, so that the element's line counts as done if a frame ends here. */
void es_ingest_after_element(struct es_ingest *g) {
    struct es_input *in = &g->in;

    g->array = ES_ARRAY_AFTER;
    while (in->begin < in->end && (in->at[in->begin] == ' ' || in->at[in->begin] == '\t'))
        in->begin++;
    if (in->begin < in->end)
        take_punctuation(g);
}
