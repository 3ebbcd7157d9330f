/* Fuzzes the analysis of jq programs and the pruning of events. The first newline separates the program from the event's data,
 * which need not be JSON. Answers are compared in tests/unit/features/test_jq_prune.c. */
#include <assert.h>
#include <string.h>

#include "format/text/json.h"
#include "libcore/filter/prune/pruner.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_json(const char *at, size_t len) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;

    return fmt_json_scan(at, len, &v, &wrong) == FMT_JSON_OK;
}

/* The program's input is valid JSON, unless it has the data unchanged. */
static void prune(struct esdb_text program, enum es_jq_purpose purpose, const struct esdb_event *e) {
    struct es_pruner *p = es_pruner_open(program, purpose);
    struct es_buffer line = {0};

    assert(p && es_pruner_guard_len(p) <= program.len);
    int rc = es_pruner_put(p, e, '\t', &line);

    assert(rc == 0);
    const char *input = es_pruner_guard_len(p) > 0 ? rawmemchr(line.chars, '\t') : line.chars;
    size_t len = line.len - (size_t)(input - line.chars);

    assert(is_json(input, len) || memmem(input, len, e->data.at, e->data.len));
    es_buffer_release(&line);
    es_pruner_close(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data, *newline = size > 0 ? memchr(text, '\n', size) : NULL;

    if (!newline)
        return 0;
    struct esdb_text program = {text, (size_t)(newline - text)};
    struct esdb_event e = {.stream_id = {"s", 1},
                           .event_type = {"T", 1},
                           .event_id = {"i", 1},
                           .data = {newline + 1, size - program.len - 1}};

    prune(program, ES_JQ_DECIDES, &e);
    prune(program, ES_JQ_PRINTS, &e);
    prune(program, ES_JQ_REDUCES, &e);
    return 0;
}
