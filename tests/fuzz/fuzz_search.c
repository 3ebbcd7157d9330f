/* Reads any text as a pattern of -E, and checks with Oniguruma what its requirements decide. The first newline separates the
 * pattern from the subject. The whole input is also split as a condition. */
#include <assert.h>
#include <oniguruma.h>

#include "format/text/utf8.h"
#include "libcore/filter/native/required_text.h"
#include "libcore/filter/native/requirements.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_answer(const struct es_search_pattern *p, struct esdb_text subject, int answer) {
    const OnigUChar *pattern = (const OnigUChar *)p->text.at, *begin = (const OnigUChar *)subject.at,
                    *end = begin + subject.len;
    const OnigOptionType options = ONIG_OPTION_CAPTURE_GROUP | (p->ignores_case ? ONIG_OPTION_IGNORECASE : 0);
    OnigRegex regex;

    onig_initialize((OnigEncoding[]){ONIG_ENCODING_UTF8}, 1);
    onig_set_retry_limit_in_search(10000);
    onig_set_match_stack_limit_size(10000);
    int status =
        onig_new(&regex, pattern, pattern + p->text.len, options, ONIG_ENCODING_UTF8, ONIG_SYNTAX_PERL_NG, NULL);
    assert(status == ONIG_NORMAL);
    status = onig_search(regex, begin, end, begin, end, NULL, ONIG_OPTION_NONE);
    assert(answer == ES_PREDICATE_YES ? status != ONIG_MISMATCH : status < 0);
    onig_free(regex);
}

static void judge(struct es_search_pattern pattern, struct esdb_text subject, struct es_pool *memory) {
    struct es_search search = {.patterns = &pattern};

    es_requirements_find(&search, memory);
    const int answer = es_requirements_judge(&search, &(struct esdb_event){.data = subject, .binary = true});
    if (answer != ES_PREDICATE_ASK)
        check_answer(&pattern, subject, answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data, *newline = size ? memchr(text, '\n', size) : NULL;
    struct es_pool memory = {0};
    struct es_search *first;
    struct esdb_text rest;

    if (es_search_split((struct esdb_text){text, size}, &memory, &first, &rest) == 0)
        es_requirements_find(first, &memory);
    if (newline && fmt_utf8_valid(text, (size_t)(newline - text), NULL)) {
        const struct esdb_text pattern = {text, (size_t)(newline - text)},
                               subject = {newline + 1, size - pattern.len - 1};

        assert(es_required_text(pattern).len <= pattern.len);
        judge((struct es_search_pattern){.text = pattern}, subject, &memory);
        judge((struct es_search_pattern){.text = pattern, .ignores_case = true}, subject, &memory);
    }
    es_pool_release(&memory);
    return 0;
}
