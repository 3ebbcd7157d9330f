/* pattern_piece.c: see pattern_piece.h. A function that returns false has met syntax that is not the most common. */
#include "libcore/filter/native/pattern_piece.h"

#include "format/text/compare.h"
#include "libcore/filter/native/builtin.h"

#define OPERATORS "\\.*+?()[]{}^$|"
#define ESCAPED_LITERALS OPERATORS "/\"-: "
#define REPEAT_MAX 999u

/* `ranges` has the first and the last character of each range within ASCII. */
static const struct named_class {
    const char *name, *ranges;
    bool is_negated;
} named_classes[] = {
    {"\\d", "09", false},
    {"\\D", "09", true},
    {"\\s", "\t\r  ", false},
    {"\\S", "\t\r  ", true},
    {"\\w", "09AZ__az", false},
    {"\\W", "09AZ__az", true},
    {"[:digit:]", "09", false},
    {"[:space:]", "\t\r  ", false},
    {"[:alpha:]", "AZaz", false},
    {"[:alnum:]", "09AZaz", false},
    {"[:upper:]", "AZ", false},
    {"[:lower:]", "az", false},
    {"[:xdigit:]", "09AFaf", false},
};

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

/* ---- characters: each function adds what it takes to the piece ---- */

static void add_range(struct es_byte_set *s, char first, char last) {
    for (char c = first; c <= last; c++)
        es_byte_set_add(s, (unsigned char)c);
}

static void negate(struct es_byte_set *ascii) {
    *ascii = (struct es_byte_set){{~ascii->bits[0], ~ascii->bits[1]}};
}

static bool take_named_class(struct esdb_text *rest, struct es_pattern_piece *p) {
    for (size_t i = 0; i < sizeof named_classes / sizeof *named_classes; i++) {
        const struct named_class *c = &named_classes[i];
        struct es_byte_set set = {0};
        if (!fmt_text_skip(rest, c->name))
            continue;
        for (const char *range = c->ranges; *range; range += 2)
            add_range(&set, range[0], range[1]);
        if (c->is_negated)
            negate(&set);
        p->ascii.bits[0] |= set.bits[0];
        p->ascii.bits[1] |= set.bits[1];
        p->exceeds_ascii = true;
        return true;
    }
    return false;
}

static bool take_literal(struct esdb_text *rest, const char *operators, struct es_pattern_piece *p) {
    const bool is_escaped = fmt_text_skip(rest, "\\");
    const char *at = rest->at;
    if (is_escaped ? !skip_one_of(rest, ESCAPED_LITERALS) : !skip_other_than(rest, operators))
        return false;
    p->literal = (struct esdb_text){at, (size_t)(rest->at - at)};
    if ((unsigned char)*at < 0x80)
        es_byte_set_add(&p->ascii, (unsigned char)*at);
    else
        p->exceeds_ascii = true;
    return true;
}

static bool take_range(struct esdb_text *rest, struct es_pattern_piece *p) {
    const char *at = rest->at;
    if (rest->len < 3 || at[1] != '-' || at[0] > at[2])
        return false;
    if (!(at[0] >= '0' && at[2] <= '9') && !(at[0] >= 'a' && at[2] <= 'z') && !(at[0] >= 'A' && at[2] <= 'Z'))
        return false;
    add_range(&p->ascii, at[0], at[2]);
    *rest = (struct esdb_text){at + 3, rest->len - 3};
    return true;
}

/* Takes what follows "[" or "[^". A hyphen must be in a range, or come last. */
static bool take_class(struct esdb_text *rest, struct es_pattern_piece *p) {
    do {
        if (!take_named_class(rest, p) && !take_range(rest, p) && !take_literal(rest, "[]&-", p))
            return false;
        if (fmt_text_begins(*rest, "-]"))
            take_literal(rest, "", p);
    } while (!fmt_text_skip(rest, "]"));
    p->literal = (struct esdb_text){0};
    return true;
}

static bool take_character(struct esdb_text *rest, bool ignores_case, struct es_pattern_piece *p) {
    bool is_negated = false;
    if (fmt_text_skip(rest, ".")) {
        es_byte_set_add(&p->ascii, '\n');
        is_negated = true;
    } else if (fmt_text_skip(rest, "[")) {
        is_negated = fmt_text_skip(rest, "^");
        if (!take_class(rest, p) || (ignores_case && p->exceeds_ascii))
            return false;
    } else if (!take_named_class(rest, p)) {
        if (!take_literal(rest, OPERATORS, p) || (ignores_case && p->exceeds_ascii))
            return false;
    }
    if (ignores_case) {
        es_byte_set_ignore_case(&p->ascii);
        p->literal = (struct esdb_text){0};
    }
    if (is_negated)
        negate(&p->ascii);
    p->exceeds_ascii |= is_negated || ignores_case; /* strasse finds Straße */
    return true;
}

/* ---- repetitions ---- */

static bool take_count(struct esdb_text *rest, unsigned *out) {
    const char *first = rest->at;
    for (*out = 0; *out <= REPEAT_MAX && skip_one_of(rest, "0123456789");)
        *out = *out * 10 + (unsigned)(rest->at[-1] - '0');
    return rest->at > first && *out <= REPEAT_MAX;
}

/* Takes what follows a '{'. */
static bool take_counts(struct esdb_text *rest, struct es_pattern_piece *p) {
    unsigned most;
    if (!take_count(rest, &p->least))
        return false;
    p->may_be_more = fmt_text_skip(rest, ",");
    return fmt_text_skip(rest, "}") || (take_count(rest, &most) && p->least <= most && fmt_text_skip(rest, "}"));
}

/* Takes the repetition of what precedes, if there is one. */
static bool take_repetition(struct esdb_text *rest, struct es_pattern_piece *p) {
    if (fmt_text_skip(rest, "{"))
        return take_counts(rest, p);
    if (skip_one_of(rest, "*+?")) {
        p->least = rest->at[-1] == '+';
        p->may_be_more = true;
        fmt_text_skip(rest, "?");
    }
    return true;
}

/* Oniguruma refuses to repeat an anchor, as in (?:a|^)*, and only it can report that. */
static bool end_group(struct esdb_text *rest, struct es_pattern_piece *p) {
    const char *end = rest->at;
    return take_repetition(rest, p) && (rest->at == end || !p->has_met_final_anchor);
}

bool es_pattern_take_piece(struct esdb_text *rest, bool ignores_case, struct es_pattern_piece *p) {
    *p = (struct es_pattern_piece){.has_met_final_anchor = p->has_met_final_anchor, .least = 1};
    if (skip_one_of(rest, "^$") || fmt_text_skip(rest, "\\b")) {
        p->kind = ES_PIECE_ANCHOR;
        p->has_met_final_anchor |= fmt_text_begins(*rest, "|") || fmt_text_begins(*rest, ")");
    } else if (fmt_text_skip(rest, "|")) {
        p->kind = ES_PIECE_BAR;
    } else if (fmt_text_skip(rest, "(?:") || fmt_text_skip(rest, "(")) {
        p->kind = ES_PIECE_OPEN;
    } else if (fmt_text_skip(rest, ")")) {
        p->kind = ES_PIECE_CLOSE;
        return end_group(rest, p);
    } else {
        p->kind = ES_PIECE_CHARACTER;
        return take_character(rest, ignores_case, p) && take_repetition(rest, p);
    }
    return true;
}
