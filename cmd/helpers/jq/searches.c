#include "cmd/helpers/jq/searches.h"

#include <oniguruma.h>
#include <unistd.h>

#include "cmd/helpers/jq/reason.h"

struct compiled_pattern {
    OnigRegex regex;
    int status; /* of compiling it */
    OnigErrorInfo error;
};

/* Oniguruma leaves out the places at which it thinks that no match can begin, and it overlooks some assertions in doing so. It
 * tries \b.*k only at the beginning of a line, as it would .*k, and it misses the empty match of (?<=a)$. A first alternative that
 * never matches changes nothing else, but makes it try every place. That is slow for .*k, so only doubtful patterns get it. */
#define AT_EVERY_PLACE "(?!)|"

static bool skip_escape(struct esdb_text *text, const char *letters) {
    const bool is_there = text->len > 1 && text->at[0] == '\\' && memchr(letters, text->at[1], strlen(letters));

    if (is_there)
        *text = (struct esdb_text){text->at + 2, text->len - 2};
    return is_there;
}

/* Returns whether an alternative begins with assertions that a dot may follow, or with an unusual group such as a lookaround. */
static bool begins_doubtfully(struct esdb_text rest) {
    bool has_assertion = false;

    for (;;) {
        if (skip_escape(&rest, "bBzZyYK") || fmt_text_skip(&rest, "$"))
            has_assertion = true;
        else if (fmt_text_skip(&rest, "(?:") || fmt_text_skip(&rest, "(?i)") || fmt_text_skip(&rest, "(?s)"))
            continue;
        else if (fmt_text_begins(rest, "(?"))
            return true;
        else if (!fmt_text_skip(&rest, "(") && !fmt_text_skip(&rest, ")"))
            return has_assertion &&
                   (fmt_text_begins(rest, ".") || fmt_text_begins(rest, "|") || skip_escape(&rest, "NO"));
    }
}

/* A bar that separates no alternatives can only cost time here. */
static bool is_doubtful(struct esdb_text pattern) {
    for (size_t i = 0; i < pattern.len; i++)
        if ((i == 0 || pattern.at[i - 1] == '|') &&
            begins_doubtfully((struct esdb_text){pattern.at + i, pattern.len - i}))
            return true;
    return false;
}

/* The result is in the pool, because the description of an error points into it. */
static struct esdb_text text_to_compile(struct es_pool *memory, struct esdb_text pattern) {
    if (!is_doubtful(pattern))
        return pattern;
    const size_t len = FMT_LEN(AT_EVERY_PLACE) + pattern.len;
    char *text = es_pool_alloc(memory, len);

    if (!text)
        _exit(ES_JQ_EXIT_MEMORY);
    memcpy(mempcpy(text, AT_EVERY_PLACE, FMT_LEN(AT_EVERY_PLACE)), pattern.at, pattern.len);
    return (struct esdb_text){text, len};
}

static void add_compiled(struct searches *s, const struct es_search_pattern *p) {
    const struct esdb_text text = text_to_compile(&s->memory, p->text);
    const OnigUChar *begin = (const OnigUChar *)text.at;
    const OnigOptionType options = ONIG_OPTION_CAPTURE_GROUP | (p->ignores_case ? ONIG_OPTION_IGNORECASE : 0);
    struct compiled_pattern c = {0};

    c.status = onig_new(&c.regex, begin, begin + text.len, options, ONIG_ENCODING_UTF8, ONIG_SYNTAX_PERL_NG, &c.error);
    s->compiled = grow(s->compiled, (s->count + 1) * sizeof c);
    s->compiled[s->count++] = c;
}

void searches_init(struct searches *s, struct esdb_text condition) {
    struct esdb_text rest;

    *s = (struct searches){0};
    onig_initialize((OnigEncoding[]){ONIG_ENCODING_UTF8}, 1);
    if (es_search_split(condition, &s->memory, &s->first, &rest) < 0)
        _exit(ES_JQ_EXIT_MEMORY);
    for (const struct es_search *search = s->first; search; search = search->next)
        for (const struct es_search_pattern *p = search->patterns; p; p = p->next)
            add_compiled(s, p);
}

/* Oniguruma needs valid UTF-8. libjq replaces what is not, so that a pattern meets the same characters as in jq. */
static struct esdb_text make_valid(struct bytes *room, struct esdb_text text) {
    jv valid = jv_string_sized(text.at, (int)text.len);
    const size_t len = (size_t)jv_string_length_bytes(jv_copy(valid));
    const char *copy = memcpy(reserve(room, len), jv_string_value(valid), len);

    jv_free(valid);
    return (struct esdb_text){copy, len};
}

static struct esdb_text subject_of(struct searches *s, const struct es_search *search, struct esdb_text data) {
    const bool is_binary = data.len > 0 && *data.at == ES_JQ_BINARY;
    const struct esdb_text encoded = {data.at + is_binary, data.len - is_binary};
    char *room = reserve(&s->subject, ES_SUBJECT_ROOM(data.len));
    struct esdb_text subject;

    return es_search_decode(search, encoded, is_binary, room, &subject) ? subject : make_valid(&s->subject, subject);
}

static enum es_regex_result run_pattern(struct compiled_pattern *c, struct esdb_text subject) {
    const OnigUChar *begin = (const OnigUChar *)subject.at, *end = begin + subject.len;
    OnigUChar message[ONIG_MAX_ERROR_MESSAGE_LEN];
    int status = c->status;

    if (status == ONIG_NORMAL)
        status = onig_search(c->regex, begin, end, begin, end, NULL, ONIG_OPTION_NONE);
    if (status >= 0)
        return ES_SEARCH_FOUND;
    if (status == ONIG_MISMATCH)
        return ES_SEARCH_NOT_FOUND;
    onig_error_code_to_str(message, status, &c->error);
    reason_set_value(jv_string_fmt("Regex failure: %s", (const char *)message));
    return ES_SEARCH_FAILED;
}

enum es_regex_result searches_run(struct searches *s, struct esdb_text data) {
    struct compiled_pattern *c = s->compiled;

    for (const struct es_search *search = s->first; search; search = search->next) {
        const struct esdb_text subject = subject_of(s, search, data);
        enum es_regex_result result = ES_SEARCH_NOT_FOUND;

        for (const struct es_search_pattern *p = search->patterns; p; p = p->next, c++)
            if (result == ES_SEARCH_NOT_FOUND)
                result = run_pattern(c, subject);
        if (search->excludes && result != ES_SEARCH_FAILED)
            result = result == ES_SEARCH_FOUND ? ES_SEARCH_NOT_FOUND : ES_SEARCH_FOUND;
        if (result != ES_SEARCH_FOUND)
            return result;
    }
    return ES_SEARCH_FOUND;
}
