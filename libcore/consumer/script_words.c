/* script_words.c: see script_words.h. */
#include "libcore/consumer/script_words.h"

#include <string.h>

#include "libcore/os/c_locale.h"

bool es_is_listed(const char *list, struct esdb_text word) {
    for (size_t len; *list; list += len + (list[len] == ' '))
        if (fmt_text_equal(word, (struct esdb_text){list, len = strcspn(list, " ")}))
            return true;
    return false;
}

/* ---- other languages ---- */

/* Returns whether a word of the list is the same, or with `is_prefix` its beginning, in upper or lower case. */
static bool matches(const char *list, struct esdb_text word, bool is_prefix) {
    for (size_t len; *list; list += len + (list[len] == ' ')) {
        len = strcspn(list, " ");
        if ((is_prefix ? len <= word.len : len == word.len) && es_strncasecmp(word.at, list, len) == 0)
            return true;
    }
    return false;
}

/* "execvp(" and "shell_exec(" run a string. "payload", "executed_at" and "INTO system_log(" do not. */
static bool runs_string(struct esdb_text previous, struct esdb_text word) {
    static const char runners[] = "system popen exec execute spawn subprocess child_process eval";
    static const char nouns[] = "function shell program prepare query load pipe edit"; /* also names of columns */
    const char next = word.at[word.len];

    if (matches("into table", previous, false) || (fmt_text_is(previous, "json") && word.at[-1] == '.'))
        return false;
    if (matches(runners, word, false) || (matches(nouns, word, false) && next != ',' && next != ')'))
        return true;
    for (size_t i = 0; i < word.len && (next == '(' || next == '.'); i++) {
        struct esdb_text part = {word.at + i, word.len - i};

        if ((i == 0 || word.at[i - 1] == '_') && (matches(runners, part, true) || matches(nouns, part, true)))
            return true;
    }
    return matches("f fr rf", word, false) && (next == '\'' || next == '"'); /* Python evaluates braces in it */
}

/* Returns the length of the sign at `at`. 0: it is a pipe, or makes strings hard to delimit. */
static size_t pass_sign(const char *at) {
    if (fmt_begins(at, "||") || fmt_begins(at, "\\n") || fmt_begins(at, "\\t"))
        return 2;
    if (*at == '|' || *at == '\\' || fmt_begins(at, "\n.") || fmt_begins(at, "'''") || fmt_begins(at, "\"\"\""))
        return 0;
    return fmt_begins(at, "--") && strchr(at, '\n') ? 0 : 1; /* a quote in a comment would mislead about later lines */
}

bool es_is_intricate(struct esdb_text script) {
    struct esdb_text previous = FMT_TEXT("");

    for (const char *at = script.at; at < script.at + script.len;) {
        struct esdb_text word = {at, strspn(at, ES_LETTERS ES_DIGITS "_")};
        size_t len = word.len > 0 ? word.len : pass_sign(at);

        if (len == 0 || (word.len > 0 && runs_string(previous, word)))
            return true;
        if (word.len > 0 || (*at != ' ' && *at != '.'))
            previous = word;
        at += len;
    }
    return fmt_text_begins(script, "."); /* a command of sqlite3 */
}

/* ---- shells ---- */

static bool ends_with(const char *script, const char *end, const char *text) {
    return (size_t)(end - script) >= strlen(text) && fmt_begins(end - strlen(text), text);
}

static bool is_text(const char *at) {
    return *at && strchr(ES_LETTERS "{", *at);
}

bool es_is_among_words(const char *before, const char *after) {
    return !strpbrk(before, "|;&(") && (strchr(before, ' ') || (*after == ' ' && is_text(after + 1)));
}

bool es_is_operand(const char *script, struct esdb_text word) {
    const char *before = word.at, *after = word.at + word.len;

    if (*after == '=' || (ends_with(script, word.at, ":") && fmt_begins(word.at, "//")))
        return true;
    if (ends_with(script, word.at, "$") || ends_with(script, word.at, "${") || ends_with(script, word.at, "${{"))
        return !memchr(word.at, '/', word.len);
    while (before > script && !strchr(" \t\n;|&(<>", before[-1]))
        before--;
    if (fmt_begins(before, "--") && word.at[-1] == '=')
        return *after == ' ' && is_text(after + 1 + (fmt_begins(after, " \"{") || fmt_begins(after, " '{")));
    while (before > script && before[-1] == ' ')
        before--;
    return ends_with(script, before, ">");
}

bool es_creates_file(const char *script) {
    for (const char *at = script; (at = strchr(at, '>')); at += strspn(at, ">"))
        if (at[1] != '>' && at[1] != '&' && !fmt_begins(at + 1 + strspn(at + 1, " "), "/dev/null"))
            return true;
    return strstr(script, "chmod ") || (strstr(script, "tee ") && !strstr(script, "tee -a "));
}

bool es_has_unknown_command(const char *script, size_t end) {
    for (size_t at = 0; at < end; at += strcspn(script + at, ";|&(\n") + 1)
        if (script[at + strspn(script + at, " \t\"")] == '$')
            return true;
    return false;
}

struct esdb_text es_shell_word_at(const char *at) {
    size_t len = 0;

    for (char quote = 0; at[len] && (quote || !strchr(" \t\n;|&<>)", at[len])); len++)
        if (at[len] == '\\' && quote != '\'' && at[len + 1])
            len++;
        else if (quote ? at[len] == quote : at[len] == '\'' || at[len] == '"')
            quote = quote ? 0 : at[len];
    return (struct esdb_text){at, len};
}

/* Returns whether the word at `at` is the operand of a test such as "[ -f". */
static bool is_tested(const char *script, const char *at) {
    return at - script > 3 && at[-3] == '-' && (ends_with(script, at - 3, "test ") || ends_with(script, at - 3, "[ "));
}

bool es_was_named(const char *script, const char *command, struct esdb_text name) {
    size_t lead = (size_t)(name.at - command);

    for (const char *at = script; (at = memmem(at, (size_t)(command - at), name.at, name.len)); at++) {
        const char *word = at;

        while (word > script && word[-1] != ' ')
            word--;
        if (!is_tested(script, word) && ((size_t)(at - script) < lead || memcmp(at - lead, command, lead) != 0))
            return true;
    }
    return false;
}

struct esdb_text es_find_file_name(struct esdb_text path) {
    const char *end = path.at + path.len, *slash = memrchr(path.at, '/', path.len);
    const char *first = path.at + strspn(path.at, "'\""), *at = slash ? slash + 1 : first + strspn(first, "${");
    struct esdb_text name = {at, strspn(at, ES_LETTERS ES_DIGITS "._-")};
    bool has_argument = fmt_begins(end, " \"{") || fmt_begins(end, " '{");

    if (*first == '-' || memmem(path.at, path.len, "/dev/", 5) || memmem(path.at, path.len, "/proc/", 6) ||
        at + name.len + strspn(at + name.len, "}'\"") != end)
        name.len = 0;
    else if (!slash && (*first == '$' ? !has_argument : !memchr(name.at, '.', name.len)))
        name.len = 0;
    return name;
}
