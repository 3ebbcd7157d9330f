#include "libcore/filter/libjq/jq_source.h"

#include "libcore/filter/syntax/lexer.h"

static bool begins_like_exponent(struct esdb_text text) {
    if (!fmt_text_skip(&text, "e") && !fmt_text_skip(&text, "E"))
        return false;
    size_t sign_len = fmt_text_begins(text, "+") || fmt_text_begins(text, "-");
    return text.len > sign_len && fmt_is_digit(text.at[sign_len]);
}

void es_jq_source_add(struct es_buffer *out, struct esdb_text program) {
    struct es_jq_words w = {.rest = program};
    struct esdb_text left = program; /* what has not been added yet */
    while (es_jq_words_next(&w)) {
        for (const char *at = w.word.text.at; w.word.kind == ES_JQ_WORD_PATH && at < w.rest.at; at++) {
            size_t before = (size_t)(at + 1 - left.at);
            struct esdb_text rest = {at + 1, left.len - before};
            if (*at != '.' || !begins_like_exponent(rest))
                continue;
            size_t len = es_jq_name_length(rest);
            es_buffer_add(out, left.at, before);
            es_buffer_printf(out, "\"%.*s\"", (int)len, rest.at);
            left = (struct esdb_text){rest.at + len, rest.len - len};
            at += len;
        }
    }
    es_buffer_add_text(out, left);
}
