/* ingest_values.c: tells the values of --json from text that merely begins like JSON, such as "404 not found" or "[1] started".
 *
 * An object counts as soon as it is closed, and anything else only if the rest of its line is JSON too. The answer is
 * FMT_JSON_MORE until that is known, so it does not depend on the pieces in which the input arrives. */
#include <string.h>

#include "format/text/encoding.h"
#include "libcore/import/ingest_inside.h"

#define LOOKAHEAD_MAX (64u << 10) /* a line may be endless, and one with this much JSON is no text */

/* The input that is examined without being consumed. */
struct lookahead {
    const char *at, *end;
    bool is_final;     /* the input ends at `end` */
    bool is_full;      /* LOOKAHEAD_MAX does */
    const char *wrong; /* with FMT_JSON_ERROR: what is wrong at `at` */
};

static struct lookahead look_from(const struct es_input *in, const char *at) {
    const char *end = in->at + in->end;

    if ((size_t)(end - at) >= LOOKAHEAD_MAX)
        return (struct lookahead){.at = at, .end = at + LOOKAHEAD_MAX, .is_full = true};
    return (struct lookahead){.at = at, .end = end, .is_final = in->eof};
}

static int fail(struct lookahead *l, const char *wrong) {
    l->wrong = wrong;
    return FMT_JSON_ERROR;
}

/* Passes blanks. FMT_JSON_OK: the line goes on. FMT_JSON_EMPTY: it ends, or another record or file begins. */
static int pass_blanks(struct lookahead *l) {
    while (l->at < l->end && (*l->at == ' ' || *l->at == '\t'))
        l->at++;
    size_t len = (size_t)(l->end - l->at);

    if (len == 0)
        return l->is_final ? FMT_JSON_EMPTY : FMT_JSON_MORE;
    if (*l->at == '\n' || *l->at == '\r' || *l->at == '\0' || *l->at == ES_RECORD_SEPARATOR || fmt_bom(l->at, len))
        return FMT_JSON_EMPTY;
    return *l->at == FMT_BOM[0] && len < FMT_BOM_LEN && !l->is_final ? FMT_JSON_MORE : FMT_JSON_OK;
}

/* Passes a value and the blanks after it. */
static int pass_value(struct lookahead *l) {
    struct fmt_envelope value;
    struct fmt_json_error err;
    size_t len;
    int status = fmt_json_scan_first(l->at, (size_t)(l->end - l->at), l->is_final, &len, &value, &err);

    if (status == FMT_JSON_ERROR) {
        l->at += err.offset;
        return fail(l, err.what);
    }
    if (status != FMT_JSON_OK)
        return status;
    l->at += len;
    return pass_blanks(l);
}

static int pass_punctuation(struct lookahead *l) {
    l->at++;
    return pass_blanks(l);
}

static int check_end_of_element(struct lookahead *l) {
    return *l->at == ',' || *l->at == ']' ? FMT_JSON_OK : fail(l, "expected ',' or ']' after an event");
}

/* Passes what follows a value on its line. In an array, a comma is proof enough. */
static int pass_rest_of_line(struct lookahead *l, bool is_in_array) {
    int status = pass_blanks(l);

    if (status == FMT_JSON_OK && is_in_array)
        return check_end_of_element(l);
    while (status == FMT_JSON_OK) {
        if (*l->at == '[')
            return fail(l, "'[' after a value; if it begins an array, jq -c '.[]' converts that");
        status = pass_value(l);
    }
    return status;
}

/* Passes the first line of an array, up to its first object. */
static int pass_start_of_array(struct lookahead *l) {
    int status = pass_punctuation(l);

    while (status == FMT_JSON_OK && *l->at != ']') {
        if (*l->at == '{')
            return FMT_JSON_OK;
        status = pass_value(l);
        if (status == FMT_JSON_OK)
            status = check_end_of_element(l);
        if (status == FMT_JSON_OK && *l->at == ',')
            status = pass_punctuation(l);
    }
    if (status == FMT_JSON_OK)
        status = pass_punctuation(l);
    if (status != FMT_JSON_OK)
        return status;
    return fail(l, *l->at == '[' ? ES_SEVERAL_ARRAYS : "the line goes on after its ']'");
}

/* Returns FMT_JSON_OK, FMT_JSON_MORE, or FMT_JSON_ERROR with an offset from `origin`. */
static int conclude(const struct lookahead *l, int status, const char *origin, struct fmt_json_error *err) {
    if (status == FMT_JSON_ERROR) {
        *err = (struct fmt_json_error){(size_t)(l->at - origin), l->wrong};
        return status;
    }
    return status == FMT_JSON_MORE && !l->is_full ? FMT_JSON_MORE : FMT_JSON_OK;
}

int es_ingest_check_bracket(const struct es_input *in, const char *bracket, struct fmt_json_error *err) {
    struct lookahead l = look_from(in, bracket);
    int status = pass_start_of_array(&l);

    return conclude(&l, status, in->at + in->begin, err);
}

/* Checks what follows the value that ends before in.at[after]. A line with many values is checked only once. */
static int check_rest_of_line(struct es_ingest *g, size_t after, struct fmt_json_error *err) {
    const struct es_input *in = &g->in;

    if (in->base + after < g->valid_until)
        return FMT_JSON_OK;
    struct lookahead l = look_from(in, in->at + after);
    int status = pass_rest_of_line(&l, g->array != ES_ARRAY_NONE);

    status = conclude(&l, status, in->at + in->begin, err);
    if (status == FMT_JSON_OK)
        g->valid_until = in->base + (uint64_t)(l.at - in->at);
    return status;
}

int es_ingest_scan_value(struct es_ingest *g, size_t *consumed, struct fmt_json_error *err) {
    const struct es_input *in = &g->in;
    const char *at = in->at + in->begin;
    size_t len = in->end - in->begin, first = fmt_space(at, len);
    int status;

    if (g->array == ES_ARRAY_NONE && first < len && at[first] == '[') {
        status = es_ingest_check_bracket(in, at + first, err);
        if (status == FMT_JSON_OK) /* in a sequence it could mean one event or many, so this refuses it */
            status = fmt_envelope_scan(at, len, in->eof, consumed, &g->envelope, err);
    } else {
        status = fmt_json_scan_first(at, len, in->eof, consumed, &g->envelope, err);
        if (status == FMT_JSON_OK && at[first] != '{' && at[first] != '[')
            status = check_rest_of_line(g, in->begin + *consumed, err);
    }
    if (status == FMT_JSON_MORE)
        *consumed = first;
    return status;
}
