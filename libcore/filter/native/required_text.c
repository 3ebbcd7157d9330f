/* required_text.c: see required_text.h. A function that returns false has met syntax that is not the most common. */
#include "libcore/filter/native/required_text.h"

#include "format/text/compare.h"
#include "libcore/filter/native/builtin.h"

#define OPERATORS "\\.*+?()[]{}^$|"
#define ESCAPED_LITERALS OPERATORS "/\"-: "
#define ESCAPED_CLASSES "dDsSwW"
#define DEPTH_MAX 16u
#define REPEAT_MAX 999u

static bool is_one_of(char c, const char *set) {
    return c != '\0' && strchr(set, c);
}

static bool skip_one_of(struct esdb_text *rest, const char *set) {
    if (rest->len == 0 || !is_one_of(*rest->at, set))
        return false;
    *rest = (struct esdb_text){rest->at + 1, rest->len - 1};
    return true;
}

/* Skips a whole character, unless it is in the set or a control character. */
static bool skip_other_than(struct esdb_text *rest, const char *set) {
    if (rest->len == 0 || (unsigned char)*rest->at < ' ' || is_one_of(*rest->at, set))
        return false;
    do
        *rest = (struct esdb_text){rest->at + 1, rest->len - 1};
    while (rest->len > 0 && !es_starts_character(*rest->at));
    return true;
}

static bool skip_range(struct esdb_text *rest) {
    const char *at = rest->at;
    if (rest->len < 3 || at[1] != '-' || at[0] > at[2])
        return false;
    if (!(at[0] >= '0' && at[2] <= '9') && !(at[0] >= 'a' && at[2] <= 'z') && !(at[0] >= 'A' && at[2] <= 'Z'))
        return false;
    *rest = (struct esdb_text){at + 3, rest->len - 3};
    return true;
}

/* Skips what follows a '['. A hyphen must be in a range, or come last. */
static bool skip_class(struct esdb_text *rest) {
    fmt_text_skip(rest, "^");
    do {
        if (fmt_text_skip(rest, "\\") ? !skip_one_of(rest, ESCAPED_LITERALS ESCAPED_CLASSES)
                                      : !skip_range(rest) && !skip_other_than(rest, "[]&-"))
            return false;
    } while (!fmt_text_skip(rest, "]") && !fmt_text_skip(rest, "-]"));
    return true;
}

static bool take_count(struct esdb_text *rest, unsigned *out) {
    const char *first = rest->at;
    for (*out = 0; *out <= REPEAT_MAX && skip_one_of(rest, "0123456789");)
        *out = *out * 10 + (unsigned)(rest->at[-1] - '0');
    return rest->at > first && *out <= REPEAT_MAX;
}

/* Skips what follows a '{'. */
static bool skip_counts(struct esdb_text *rest) {
    unsigned least, most;
    if (!take_count(rest, &least))
        return false;
    if (fmt_text_skip(rest, "}") || fmt_text_skip(rest, ",}"))
        return true;
    return fmt_text_skip(rest, ",") && take_count(rest, &most) && least <= most && fmt_text_skip(rest, "}");
}

/* Skips the repetition of what precedes, if there is one. */
static bool skip_repetition(struct esdb_text *rest) {
    if (fmt_text_skip(rest, "{"))
        return skip_counts(rest);
    if (skip_one_of(rest, "*+?"))
        fmt_text_skip(rest, "?");
    return true;
}

static bool skip_anchor(struct esdb_text *rest) {
    return skip_one_of(rest, "^$") || fmt_text_skip(rest, "\\b");
}

/* Skips one character or class. *literal: where the character is, if it matches only itself; otherwise NULL. */
static bool skip_atom(struct esdb_text *rest, const char **literal) {
    bool is_escaped = fmt_text_skip(rest, "\\");
    *literal = rest->at;
    if (is_escaped ? skip_one_of(rest, ESCAPED_LITERALS) : skip_other_than(rest, OPERATORS))
        return true;
    *literal = NULL;
    if (is_escaped)
        return skip_one_of(rest, ESCAPED_CLASSES);
    return fmt_text_skip(rest, ".") || (fmt_text_skip(rest, "[") && skip_class(rest));
}

struct esdb_text es_required_text(struct esdb_text pattern) {
    const struct esdb_text none = {pattern.at, 0};
    struct esdb_text rest = pattern, run = none, longest = none;
    unsigned depth = 0;
    while (rest.len > 0) {
        const char *literal = NULL;
        if (skip_anchor(&rest) || (depth > 0 && fmt_text_skip(&rest, "|")))
            continue;
        if (depth < DEPTH_MAX && (fmt_text_skip(&rest, "(?:") || fmt_text_skip(&rest, "("))) {
            depth++;
            continue;
        }
        if (depth > 0 && fmt_text_skip(&rest, ")"))
            depth--;
        else if (!skip_atom(&rest, &literal))
            return none;
        const char *end = rest.at;
        if (!skip_repetition(&rest))
            return none;
        if (!literal || depth > 0 || rest.at != end)
            continue;
        if (run.at + run.len != literal)
            run.at = literal;
        run.len = (size_t)(end - run.at);
        if (run.len > longest.len)
            longest = run;
    }
    return depth == 0 ? longest : none;
}
