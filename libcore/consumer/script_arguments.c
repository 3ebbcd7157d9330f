/* script_arguments.c: see script_arguments.h. */
#include "libcore/consumer/script_arguments.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

enum language {
    SHELL,  /* with the quotes of POSIX */
    OTHER,  /* with strings in quotes */
    UNSURE, /* quotes protect nothing, for example because a second program interprets the text after the first */
};

enum script_place {
    OF_OPTION,     /* the value of the option */
    AFTER_OPTIONS, /* the first operand, if the option is given */
    FIRST_OPERAND, /* the value of the option; without that or -f, the first operand */
    REST,          /* all arguments after the option or, if there is no such option, after the name */
};

static const struct interpreter {
    const char *names; /* without a version at their end */
    enum language language;
    enum script_place place;
    const char *letters, *long_names; /* of the option */
    const char *with_value;           /* other options that take a value; NULL: options may also follow operands */
    bool is_common_word;              /* so it counts only as the command, or behind a wrapper */
} interpreters[] = {
    {"sh ash bash rbash dash hush ksh mksh oksh posh yash zsh", SHELL, AFTER_OPTIONS, "c", "", "oO", false},
    {"csh tcsh fish nu rc", UNSURE, OF_OPTION, "c", "--command --commands", "", false},
    {"su runuser flock script", SHELL, OF_OPTION, "c", "--command --session-command", NULL, true},
    {"ssh autossh rsh sg", SHELL, REST, "", "", NULL, false},
    {"eval trap watch parallel tmux", UNSURE, REST, "", "", NULL, true},
    {"sudo", UNSURE, REST, "is", "--login --shell", "CDghpRrTtUu", false},
    {"env", UNSURE, REST, "S", "--split-string", "Cu", true},
    {"python pypy", OTHER, OF_OPTION, "c", "", "WX", false},
    {"perl", OTHER, OF_OPTION, "eE", "", "I", false},
    {"ruby lua luajit Rscript", OTHER, OF_OPTION, "e", "", "Ilr", false},
    {"node nodejs bun", OTHER, OF_OPTION, "ep", "--eval --print", "r", false},
    {"php", OTHER, OF_OPTION, "rRBE", "--run", "cd", false},
    {"psql", OTHER, OF_OPTION, "c", "--command", NULL, false},
    {"mysql mariadb", OTHER, OF_OPTION, "e", "--execute", NULL, false},
    {"sqlite duckdb", OTHER, REST, "", "", NULL, true},
    {"awk gawk mawk nawk", OTHER, FIRST_OPERAND, "e", "--source", "Fv", true},
    {"sed", UNSURE, FIRST_OPERAND, "e", "--expression", "l", true},
};

static const char wrappers[] =
    "env sudo doas timeout nice ionice chrt taskset nohup setsid stdbuf time chronic flock runuser "
    "setpriv chroot unshare nsenter xargs busybox systemd-run docker podman kubectl";

/* ---- programs ---- */

static bool is_listed(const char *list, struct esdb_text word) {
    for (size_t len; *list; list += len + (list[len] == ' '))
        if (fmt_text_equal(word, (struct esdb_text){list, len = strcspn(list, " ")}))
            return true;
    return false;
}

/* "/usr/bin/python3.11" is "python". */
static struct esdb_text program_name(struct esdb_text path) {
    const char *slash = memrchr(path.at, '/', path.len);
    struct esdb_text name = slash ? (struct esdb_text){slash + 1, (size_t)(path.at + path.len - slash - 1)} : path;

    while (name.len > 0 && strchr(DIGITS ".", name.at[name.len - 1]))
        name.len--;
    return name;
}

static const struct interpreter *find_interpreter(struct esdb_text path) {
    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        if (is_listed(interpreters[i].names, program_name(path)))
            return &interpreters[i];
    return NULL;
}

/* Any word may name the program, because the options of all that can come before it cannot be known. */
static const struct interpreter *interpreter_at(char *const *argv, size_t index) {
    const struct interpreter *found = find_interpreter(fmt_text(argv[index]));
    struct esdb_text command = fmt_text(argv[0]);

    if (!found || !found->is_common_word)
        return found;
    return find_interpreter(command) || is_listed(wrappers, program_name(command)) ? found : NULL;
}

/* Common words count only before `offset`, where they may have the text there as their argument. */
static bool names_interpreter(const char *script, size_t offset) {
    for (size_t at = 0, len; script[at]; at += len + (script[at + len] != '\0')) {
        len = strspn(script + at, LETTERS DIGITS "/._-");

        const struct interpreter *p = find_interpreter((struct esdb_text){script + at, len});

        if (p && (at < offset || !p->is_common_word))
            return true;
    }
    return false;
}

/* ---- their arguments ---- */

static bool has_letter(const char *word, const char *letters) {
    return word[0] == '-' && strcspn(word + 1, letters) < strspn(word + 1, LETTERS DIGITS);
}

static bool is_script_option(const struct interpreter *p, const char *word) {
    return has_letter(word, p->letters) || is_listed(p->long_names, (struct esdb_text){word, strcspn(word, "=")});
}

static bool is_option(const struct interpreter *p, const char *word) {
    return word[0] == '-' || (word[0] == '+' && p->place == AFTER_OPTIONS);
}

/* Returns whether the word is the option for the script, and its value is the next word. */
static bool precedes_script(const struct interpreter *p, char *const *word) {
    if (!is_script_option(p, *word) || is_option(p, word[1]))
        return false;
    return (*word)[1] == '-' ? !strchr(*word, '=') : strchr(p->letters, (*word)[strlen(*word) - 1]) != NULL;
}

/* Returns whether another option has the next word as its value. A long option may have, unless the script is due. */
static bool takes_next(const struct interpreter *p, char *const *word, bool is_script_due) {
    if (!p->with_value || (*word)[1] == '\0')
        return false;
    if ((*word)[1] == '-')
        return !is_script_due && (*word)[2] != '\0' && !strchr(*word, '=') && !is_option(p, word[1]);
    return strchr(p->with_value, (*word)[strlen(*word) - 1]) && !is_option(p, word[1]);
}

/* Returns whether *wanted, which is one of the program's arguments from `word` on, is its script or a part of that. */
static bool is_script(const struct interpreter *p, char *const *word, char *const *wanted) {
    bool is_script_due = p->place == FIRST_OPERAND; /* as the next operand */

    if (p->place == REST && p->letters[0] == '\0')
        return true;
    for (; word < wanted; word++) {
        if (p->place == REST && is_script_option(p, *word))
            return true;
        if (p->place == AFTER_OPTIONS && is_script_option(p, *word)) {
            is_script_due = true;
            word += takes_next(p, word, true);
        } else if (precedes_script(p, word)) {
            if (++word == wanted)
                return true;
            is_script_due = false;
        } else if (is_option(p, *word)) {
            is_script_due &= p->place != FIRST_OPERAND || strcmp(*word, "-f") != 0;
            word += takes_next(p, word, is_script_due);
        } else if (p->with_value) { /* the rest belongs to the script, or to another command */
            return false;
        }
    }
    if (word > wanted) /* the value of another option */
        return false;
    return is_script_option(p, *wanted) || (is_script_due && !is_option(p, *wanted));
}

/* ---- their scripts ---- */

/* Returns whether a construct begins here in which quotes follow other rules. "${NAME}" has none. */
static bool changes_quoting(const char *at, char quote) {
    if (fmt_begins(at, "${"))
        return at[1 + strspn(at + 1, "{" LETTERS DIGITS "_")] != '}';
    if (at[0] == '`' || fmt_begins(at, "$(") || fmt_begins(at, "$["))
        return true;
    return !quote && (at[0] == '#' || fmt_begins(at, "$'") || fmt_begins(at, "<<") || fmt_begins(at, "(("));
}

/* Returns the quote that is open at `offset`. 0: none is, or that is not certain. */
static char find_open_quote(const char *script, size_t offset) {
    char quote = 0;

    for (size_t i = 0; i < offset; i++) {
        if (quote && script[i] == quote)
            quote = 0;
        else if (quote == '\'')
            continue;
        else if (changes_quoting(script + i, quote))
            return 0;
        else if (script[i] == '\\')
            i++;
        else if (!quote && strchr("'\"", script[i]))
            quote = script[i];
    }
    return quote;
}

static bool is_interpreted(char c, bool is_first, enum language language, char quote) {
    if ((unsigned char)c < ' ')
        return true;
    if (language == SHELL && quote)
        return strchr(quote == '"' ? "\"$`\\" : "'", c);
    if ((unsigned char)c >= 0x80 || strchr(LETTERS DIGITS "_-.,:/@+%", c))
        return false;
    if (quote)
        return !strchr(" =#~", c);
    return is_first || !strchr(language == SHELL ? "=#~" : "=", c);
}

static bool stays_text(const char *script, size_t offset, enum language language, struct esdb_text value) {
    char quote = language == UNSURE ? 0 : find_open_quote(script, offset);

    if (offset == 0 && fmt_text_begins(value, "-")) /* an option, which can name a command too */
        return false;
    for (size_t i = 0; i < value.len; i++)
        if (is_interpreted(value.at[i], i == 0, language, quote))
            return false;
    return true;
}

/* A slash would end the pattern or the replacement in "s/old/new/". */
static bool ends_pattern(const struct interpreter *p, const char *script, size_t offset, struct esdb_text value) {
    bool has_patterns = p->place == FIRST_OPERAND || p->language == OTHER;

    return has_patterns && memchr(value.at, '/', value.len) && memchr(script, '/', offset) &&
           strchr(script + offset, '/') && !find_open_quote(script, offset);
}

/* Where all arguments are joined, a quote in an earlier one may still be open, and a word may name another interpreter. */
static bool are_simple(char *const *word, char *const *end) {
    for (; word < end; word++)
        if (strpbrk(*word, "'\"\\`(<#") || names_interpreter(*word, SIZE_MAX))
            return false;
    return true;
}

const char *es_find_interpreter_of(char *const *argv, size_t index, size_t offset, struct esdb_text value) {
    const char *script = argv[index];

    assert(offset < strlen(script));
    for (size_t i = 0; i < index; i++) {
        const struct interpreter *p = interpreter_at(argv, i);

        if (!p || !is_script(p, argv + i + 1, argv + index))
            continue;

        bool is_nested =
            names_interpreter(script, offset) || (p->place == REST && !are_simple(argv + i + 1, argv + index));

        if (!stays_text(script, offset, is_nested ? UNSURE : p->language, value) ||
            ends_pattern(p, script, offset, value))
            return argv[i];
    }
    return NULL;
}
