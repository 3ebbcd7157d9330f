/* Fuzzes --select and --jq and, where the expression is valid for it, --match. The first newline separates the expression
 * from the event, which need not be JSON. Checks only for crashes, out-of-bounds reads and hangs; results are
 * compared in tests/unit/features/test_predicate_jq.c and test_predicate_output.c. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "libcore/esdb.h"
#include "libcore/filter/filter.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/native/predicate.h"
#include "libcore/fold/not_a_number.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A block of its exact size. */
static struct esdb_text copy(const uint8_t *bytes, size_t len) {
    char *at = malloc(len > 0 ? len : 1);

    assert(at);
    if (len > 0)
        memcpy(at, bytes, len);
    return (struct esdb_text){at, len};
}

/* Each line is valid JSON. The room is small, so that its end is reached. */
static void print(const struct es_predicate *p, const struct esdb_event *e, enum es_numbers numbers) {
    char room[1024];
    struct esdb_text lines = es_predicate_print(p, e, &numbers, room, sizeof room, NULL);

    for (size_t at = 0, len; at < lines.len; at += len + 1) {
        struct fmt_json_error wrong;
        struct fmt_json_value v;

        len = (size_t)((const char *)memchr(lines.at + at, '\n', lines.len - at) - (lines.at + at));
        assert(fmt_json_scan(lines.at + at, len, &v, &wrong) == FMT_JSON_OK);
    }
}

static void ask(const struct es_predicate *p, struct esdb_text bytes, bool is_match) {
    struct esdb_event e = {
        .position = 3,
        .version = UINT64_MAX,
        .epoch_us = 1,
        .stream_id = bytes,
        .event_type = {"a", 1},
        .event_id = {"b", 1},
        .data = bytes,
        .metadata = bytes,
    };
    int answer = es_predicate_eval(p, &e);

    assert(answer == ES_PREDICATE_NO || answer == ES_PREDICATE_YES || (answer == ES_PREDICATE_ASK && !is_match));
    assert(es_predicate_eval(p, &e) == answer);
    if (!is_match) {
        print(p, &e, ES_NUMBERS_ROUNDED);
        print(p, &e, ES_NUMBERS_KEPT);
    }
    e.binary = true;
    e.metadata = (struct esdb_text){NULL, 0};
    es_predicate_eval(p, &e);
}

/* Tries the members of a `match` that are filters of their own, such as "$grep" and "$log_time". */
static void judge(struct esdb_text match, struct esdb_text bytes) {
    struct esdb_event e = {.stream_id = {"s", 1}, .event_type = {"T", 1}, .event_id = {"e", 1}, .data = bytes};
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    struct es_filter f;

    if (es_filter_init(&f, &(struct esdb_query){.match = match}, NULL) != 0)
        return;
    e.binary =
        fmt_json_scan(bytes.at, bytes.len, &value, &wrong) != FMT_JSON_OK || value.has_space || value.len < bytes.len;
    assert(es_filter_judge(&f, &e) != ES_VERDICT_ASK);
    es_filter_release(&f);
}

static void explain(struct esdb_text json) {
    char room[ES_NOT_A_NUMBER_ROOM];
    struct fmt_json_value scanned;
    struct fmt_json_error wrong;
    struct es_value v;

    if (fmt_json_scan(json.at, json.len, &scanned, &wrong) != FMT_JSON_OK || scanned.len < json.len)
        return;
    es_value_of_json(json, &v);
    es_explain_not_a_number(&v, NULL, room);
}

/* Whatever is a path in jq is the same path in an option. */
static void parse_path(struct esdb_text text) {
    struct es_path in_jq, in_option;
    const bool is_path = es_path_parse_option(text, &in_option, NULL) == 0;

    assert(es_path_length_in_list(text) <= text.len);
    if (es_path_parse(text, &in_jq, NULL) != 0)
        return;
    assert(is_path && !es_is_expression(text) && in_jq.field == in_option.field && in_jq.count == in_option.count);
    for (size_t i = 0; i < in_jq.count; i++)
        assert(in_jq.step[i].name.at == in_option.step[i].name.at &&
               in_jq.step[i].name.len == in_option.step[i].name.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t len = newline ? (size_t)(newline - data) : size;
    struct esdb_text expr = copy(data, len), bytes = copy(newline ? newline + 1 : data, newline ? size - len - 1 : 0);
    struct es_predicate *p = NULL;
    struct esdb_error err = {0};
    int rc = es_predicate_compile(expr, &p, &err);

    assert(rc == 0 || rc == ESDB_END || rc == ESDB_EUSAGE);
    assert((rc == ESDB_EUSAGE) == (err.code != 0));
    if (rc == 0)
        ask(p, bytes, false);
    es_predicate_close(p);
    p = NULL;
    err.code = 0;
    rc = es_match_compile(expr, &p, &err);
    assert(rc == 0 || (rc == ESDB_EUSAGE && err.code != 0));
    if (rc == 0)
        ask(p, bytes, true);
    es_predicate_close(p);
    judge(expr, bytes);
    parse_path(expr);
    explain(bytes);
    free((char *)expr.at);
    free((char *)bytes.at);
    return 0;
}
