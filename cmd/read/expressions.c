/* expressions.c: see expressions.h. */
#include "cmd/read/expressions.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cmd/common/cmd.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/syntax/lexer.h"

static void advise_path(struct esdb_text text) {
    if (!es_is_expression(text))
        return;
    if (es_begins_with_bare_path(text))
        cmd_message("%s was read as jq; if it names a field, put the name in quotes, as in 'data.\"a + b\"'",
                    ES_SHELL_TEXT(text));
    else if (fmt_text_skip(&text, ".") && es_path_parse_option(text, &(struct es_path){0}, NULL) == 0)
        cmd_message("with its first dot, a path is read as jq; for a field with this name, write %s",
                    ES_SHELL_TEXT(text));
}

/* .data.content-type is valid jq, because type is a function. */
static bool subtracts_word(struct esdb_text text) {
    for (struct es_jq_words w = {.rest = text}; es_jq_words_next(&w);)
        if (w.word.kind == ES_JQ_WORD_NAME && es_jq_word_is(w.previous, "-"))
            return true;
    return false;
}

esdb_jq *cmd_expressions_open(struct esdb_text program, const struct esdb_text *texts, size_t count) {
    uint64_t timeout_ms = cmd_milliseconds_in("jq-timeout", 1, 86400000, 0, "from 1ms to 24h");
    struct esdb_jq_options o = {.timeout_ms = (uint32_t)timeout_ms, .timeout_option = "--jq-timeout"};
    struct esdb_error err = {0};
    esdb_jq *jq = NULL;
    int rc = esdb_jq_open(program, &o, &jq, &err);

    if (rc == 0)
        return jq;

    int status = cmd_report(rc, &err);

    for (size_t i = 0; rc == ESDB_EUSAGE && i < count; i++)
        advise_path(texts[i]);
    exit(cmd_finish(status));
}

int cmd_expressions_report(const esdb_jq *jq, const char *prefix, const struct esdb_text *texts, size_t count) {
    struct esdb_jq_failures failures;

    esdb_jq_get_failures(jq, &failures);
    if (failures.count == 0)
        return 0;
    cmd_out_flush(cmd_stdout());
    cmd_message("%sleft out %" PRIu64 " event%s on which an expression failed (first at position %" PRIu64 ": %s)",
                prefix, failures.count, failures.count == 1 ? "" : "s", failures.position, failures.text);
    for (size_t i = 0; i < count; i++)
        if (subtracts_word(texts[i]))
            advise_path(texts[i]);
    return ES_EXIT_INVALID;
}
