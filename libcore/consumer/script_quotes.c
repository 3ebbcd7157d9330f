/* script_quotes.c: see script_quotes.h. */
#include "libcore/consumer/script_quotes.h"

#include <string.h>

enum { DEPTH_MAX = 8 };

/* Returns the length of the text in parentheses at `at`. 0: it has quotes or escapes, or does not end before `end`. */
static size_t plain_group_length(const char *at, const char *end) {
    size_t depth = 0;

    for (const char *c = at; c < end && !strchr("'\"`\\#", *c); c++) {
        depth += *c == '(';
        if (*c == ')' && --depth == 0)
            return (size_t)(c + 1 - at);
    }
    return 0;
}

char es_find_string_quote(const char *script, size_t offset, const char *quotes, const char *unsure) {
    char quote = 0;

    for (const char *at = script, *end = script + offset; at < end; at++) {
        if (!quote && strchr(unsure, *at))
            return 0;
        if (fmt_begins(at, "\\(") && !plain_group_length(at + 1, end)) /* code in a string of jq */
            return 0;
        if (*at == '\\')
            at++;
        else if (quote ? *at == quote : strchr(quotes, *at) != NULL)
            quote = quote ? 0 : *at;
    }
    return quote;
}

/* ---- shells ---- */

struct scan {
    struct es_shell_place *place;
    const char *begin, *end;
    const char *command;          /* where the outermost one begins */
    const char *inner[DEPTH_MAX]; /* behind each open "$(" */
    char outer_quotes[DEPTH_MAX]; /* around each open "$(" */
    size_t depth;
    bool is_in_word;
    bool has_lost_words; /* of this command */
    size_t redirected;   /* the number of words up to the file of the first redirection; 0: none */
};

static void add_to_word(struct scan *s, const char *at, size_t len) {
    struct es_shell_place *p = s->place;
    bool is_new = !s->is_in_word;

    s->is_in_word = true;
    if (s->depth > 0 || s->has_lost_words)
        return;
    if (is_new && p->count < ES_SCRIPT_WORDS_MAX)
        p->words[p->count++][0] = '\0';
    else if (is_new)
        s->has_lost_words = true;
    if (strlen(p->words[p->count - 1]) + len < ES_SCRIPT_WORD_ROOM)
        strncat(p->words[p->count - 1], at, len);
    else
        s->has_lost_words = true;
}

/* Returns the length of the expansion at `at`, other than "$(COMMAND)". 0: it is not plain, or the place is inside it. */
static size_t expansion_length(const char *at, const char *end) {
    if (fmt_begins(at, "$(("))
        return plain_group_length(at + 1, end) ? 1 + plain_group_length(at + 1, end) : 0;
    if (fmt_begins(at, "${")) {
        size_t start = 2 + (at[2] == '{'), len = start + strcspn(at + start, "'\"`\\({}");

        return at + len < end && at[len] == '}' ? len + 1 : 0;
    }
    if (*at == '`') {
        size_t len = 1 + strcspn(at + 1, "'\"`\\#");

        return at + len < end && at[len] == '`' ? len + 1 : 0;
    }
    return at[1] == '[' ? 0 : at[1] == '$' || at[1] == '#' ? 2 : 1;
}

/* Notes whether the place is in the text of the here-document whose operator ends at `at`. */
static void find_document(struct scan *s, const char *at) {
    const char *line_end = at + strcspn(at, "\n"), *word = at + (*at == '-');

    word += strspn(word, " \t");

    bool is_quoted = *word == '\'' || *word == '"';
    struct esdb_text delimiter = {word + is_quoted, strcspn(word + is_quoted, " \t\n;&|<>(){}'\"`$\\")};
    const char *rest = delimiter.at + delimiter.len;

    if (line_end >= s->end || (is_quoted && *rest++ != *word) || !strchr(" \t\n;&|>", *rest) ||
        rest + strcspn(rest, "\\(`\n") < line_end || es_find_string_quote(rest, (size_t)(line_end - rest), "'\"", "") ||
        memmem(line_end, (size_t)(s->end - line_end), delimiter.at, delimiter.len))
        return;
    for (size_t len; line_end < s->end; line_end += len) {
        len = !is_quoted && strchr("$`", *line_end) ? expansion_length(line_end, s->end) : 1;
        if (len == 0 || fmt_begins(line_end, "\\\n") ||
            (!is_quoted && fmt_begins(line_end, "$(") && !plain_group_length(line_end + 1, s->end)))
            return;
    }
    s->place->document = (size_t)(strchr(at, '\n') + 1 - s->begin);
    s->place->delimiter = delimiter;
}

/* The functions take_* return the number of characters that they have passed. 0: the quotes cannot be followed any further. */
static size_t take_expansion(struct scan *s, const char *at) {
    if (!s->place->quote && at[0] == '$' && at[1] == '\'')
        return 0;
    add_to_word(s, "$", 1);
    s->has_lost_words |= !s->place->quote && s->depth == 0; /* it may become any number of words */
    if (!fmt_begins(at, "$(") || at[2] == '(')
        return expansion_length(at, s->end);
    if (s->depth == DEPTH_MAX)
        return 0;
    s->inner[s->depth] = at + 2;
    s->outer_quotes[s->depth++] = s->place->quote;
    s->place->quote = 0;
    s->is_in_word = false;
    return 2;
}

static size_t take_operator(struct scan *s, const char *at) {
    s->is_in_word = false;
    if (fmt_begins(at, "<<") && at[2] != '<' && s->depth == 0)
        find_document(s, at + 2);
    if (fmt_begins(at, "<<"))
        return at[2] == '<' ? 3 : 0;
    if (*at == '(' && (s->depth > 0 || at[1] == '(' || s->place->count > 0)) /* not a plain subshell */
        return 0;
    if (*at == ')' && s->depth > 0) {
        s->place->quote = s->outer_quotes[--s->depth];
        s->is_in_word = true;
    } else if (strchr("<>", *at) || fmt_begins(at, "&>")) {
        if (s->depth == 0 && s->redirected == 0)
            s->redirected = s->place->count + 1;
        return at[1] == '&' || at[1] == '|' ? 2 : 1;
    } else if (s->depth == 0 && !strchr(" \t", *at)) {
        s->place->count = s->redirected = 0;
        s->has_lost_words = false;
        s->command = at;
    }
    return 1;
}

static size_t take_next(struct scan *s, const char *at) {
    struct es_shell_place *p = s->place;

    if (p->quote ? *at == p->quote : *at == '\'' || *at == '"') {
        p->quote = p->quote ? 0 : *at;
        add_to_word(s, "", 0);
        return 1;
    }
    if (p->quote != '\'' && *at == '\\' && (!p->quote || strchr("\"$`\\\n", at[1]))) {
        if (at[1] != '\n')
            add_to_word(s, at + 1, 1);
        return 2;
    }
    if (p->quote != '\'' && strchr("$`", *at))
        return take_expansion(s, at);
    if (!p->quote && strchr(" \t\n;&|()<>", *at))
        return take_operator(s, at);
    if (!s->is_in_word && *at == '#') {
        p->is_comment = at + strcspn(at, "\n") > s->end;
        return strcspn(at, "\n");
    }
    if (!s->is_in_word && s->depth > 0 && fmt_begins(at, "case")) /* its patterns end with a parenthesis */
        return 0;
    add_to_word(s, at, 1);
    return 1;
}

void es_find_shell_place(const char *script, size_t offset, struct es_shell_place *out) {
    struct scan s = {.place = out, .begin = script, .end = script + offset, .command = script};
    size_t len = 1;

    out->quote = 0;
    out->is_comment = false;
    out->count = out->document = 0;
    for (const char *at = script; at < s.end && len > 0; at += len)
        len = take_next(&s, at);
    add_to_word(&s, "", 0);
    if (len == 0)
        out->quote = 0;
    if (len == 0 || s.depth > 0 || s.has_lost_words || (s.redirected > 0 && out->count > s.redirected))
        out->count = 0;
    out->unread_end = out->count > 0 ? 0 : offset;
    if (len > 0 && s.depth > 0) {
        size_t inner = (size_t)(s.inner[s.depth - 1] - script);

        es_find_shell_place(script + inner, offset - inner, out);
        out->unread_end += inner;
    }
    out->unread_begin = (size_t)(s.command - script);
}
