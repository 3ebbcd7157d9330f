#include "cmd/helpers/jq/oniguruma.h"

#include <oniguruma.h>
#include <stdlib.h>

struct oniguruma_pattern {
    struct es_regex_pattern pattern;
    OnigRegex regex;
    OnigRegion *region;
    struct oniguruma_pattern *next;
};

static enum es_regex_result search(struct es_regex_pattern *pattern, struct esdb_text text, size_t from,
                                   struct es_regex_span *spans) {
    const struct oniguruma_pattern *p = (const struct oniguruma_pattern *)pattern;
    const OnigUChar *begin = (const OnigUChar *)text.at, *end = begin + text.len;
    int at = onig_search(p->regex, begin, end, begin + from, end, spans ? p->region : NULL, ONIG_OPTION_NONE);

    if (at < 0)
        return at == ONIG_MISMATCH ? ES_SEARCH_NOT_FOUND : ES_SEARCH_FAILED;
    for (unsigned i = 0; spans && i < pattern->groups; i++)
        spans[i] = (struct es_regex_span){p->region->beg[i], p->region->end[i]};
    return ES_SEARCH_FOUND;
}

/* Returns false if jq's manual does not have one of the flags. */
static bool read_flags(struct esdb_text flags, OnigOptionType *out) {
    static const char letters[] = {'g', 'i', 'x', 'n', 'm', 's', 'p', 'l'};
    static const OnigOptionType options[sizeof letters] = {
        ONIG_OPTION_NONE,
        ONIG_OPTION_IGNORECASE,
        ONIG_OPTION_EXTEND,
        ONIG_OPTION_FIND_NOT_EMPTY,
        ONIG_OPTION_MULTILINE,
        ONIG_OPTION_SINGLELINE,
        ONIG_OPTION_MULTILINE | ONIG_OPTION_SINGLELINE,
        ONIG_OPTION_FIND_LONGEST,
    };

    *out = ONIG_OPTION_CAPTURE_GROUP; /* groups without a name count, even beside named ones */
    for (size_t i = 0; i < flags.len; i++) {
        const char *letter = memchr(letters, flags.at[i], sizeof letters);

        if (!letter)
            return false;
        *out |= options[letter - letters];
    }
    return true;
}

/* Stops at a name that several groups have. */
static int take_name(const OnigUChar *name, const OnigUChar *end, int count, int *groups, OnigRegex regex,
                     void *context) {
    struct es_regex_pattern *pattern = context;

    (void)regex;
    pattern->name[groups[0]] = (struct esdb_text){(const char *)name, (size_t)(end - name)};
    return count != 1;
}

static struct es_regex_pattern *compile(struct es_regex_engine *engine, struct esdb_text pattern,
                                        struct esdb_text flags) {
    struct oniguruma *o = (struct oniguruma *)engine;
    const OnigUChar *begin = (const OnigUChar *)pattern.at;
    OnigOptionType options;
    OnigErrorInfo unused;
    struct oniguruma_pattern *p = read_flags(flags, &options) ? calloc(1, sizeof *p) : NULL;

    if (!p)
        return NULL;
    if (onig_new(&p->regex, begin, begin + pattern.len, options, ONIG_ENCODING_UTF8, ONIG_SYNTAX_PERL_NG, &unused) !=
        ONIG_NORMAL) {
        free(p);
        return NULL;
    }
    p->next = o->patterns;
    o->patterns = p;
    p->region = onig_region_new();
    p->pattern.search = search;
    p->pattern.groups = (unsigned)onig_number_of_captures(p->regex) + 1;
    if (!p->region || p->pattern.groups > ES_REGEX_GROUPS_MAX)
        return NULL;
    return onig_foreach_name(p->regex, take_name, &p->pattern) == 0 ? &p->pattern : NULL;
}

void oniguruma_init(struct oniguruma *o) {
    onig_initialize((OnigEncoding[]){ONIG_ENCODING_UTF8}, 1);
    *o = (struct oniguruma){{compile}, NULL};
}

void oniguruma_release(struct oniguruma *o) {
    while (o->patterns) {
        struct oniguruma_pattern *p = o->patterns;

        o->patterns = p->next;
        if (p->region)
            onig_region_free(p->region, 1);
        onig_free(p->regex);
        free(p);
    }
}
