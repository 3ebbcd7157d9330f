/* script_arguments.c: see script_arguments.h. */
#include "libcore/consumer/script_arguments.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "libcore/consumer/script_quotes.h"
#include "libcore/consumer/script_words.h"

#define ECHO_ESCAPES "\\abcefnrtuvx" ES_DIGITS

enum language {
    SHELL, /* with the quotes of POSIX */
    JQ,
    PERL,   /* and others that expand variables in strings, and have many forms of quotes */
    OTHER,  /* with strings in quotes */
    SQL,    /* like OTHER, and often read from standard input */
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
    {"perl", PERL, OF_OPTION, "eE", "", "I", false},
    {"ruby", PERL, OF_OPTION, "e", "", "Ilr", false},
    {"lua luajit Rscript", OTHER, OF_OPTION, "e", "", "Ilr", false},
    {"node nodejs bun", OTHER, OF_OPTION, "ep", "--eval --print", "r", false},
    {"php", PERL, OF_OPTION, "rRBE", "--run", "cd", false},
    {"psql", SQL, OF_OPTION, "c", "--command", NULL, false},
    {"mysql mariadb", SQL, OF_OPTION, "e", "--execute", NULL, false},
    {"sqlite duckdb", SQL, REST, "", "", NULL, true},
    {"awk gawk mawk nawk", OTHER, FIRST_OPERAND, "e", "--source", "Fv", true},
    {"sed", UNSURE, FIRST_OPERAND, "e", "--expression", "l", true},
    {"jq gojq jaq", JQ, FIRST_OPERAND, "", "", "", true},
    {"esdb esdb-read esdb-tail esdb-fold", JQ, OF_OPTION, "", "--jq --select", NULL, true},
};

static const char wrappers[] =
    "env sudo doas timeout nice ionice chrt taskset nohup setsid stdbuf time chronic flock runuser "
    "setpriv chroot unshare nsenter xargs busybox systemd-run docker podman kubectl";
static const char printers[] = "echo printf logger";

/* ---- programs ---- */

/* "/usr/bin/python3.11" is "python". */
static struct esdb_text program_name(struct esdb_text path) {
    const char *slash = memrchr(path.at, '/', path.len);
    struct esdb_text name = slash ? (struct esdb_text){slash + 1, (size_t)(path.at + path.len - slash - 1)} : path;

    while (name.len > 0 && strchr(ES_DIGITS ".", name.at[name.len - 1]))
        name.len--;
    return name;
}

static const struct interpreter *find_interpreter(struct esdb_text path) {
    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        if (es_is_listed(interpreters[i].names, program_name(path)))
            return &interpreters[i];
    return NULL;
}

static bool is_known_command(const char *path) {
    return find_interpreter(fmt_text(path)) || es_is_listed(wrappers, program_name(fmt_text(path)));
}

/* Any word may name the program, because the options of all that can come before it cannot be known. */
static const struct interpreter *interpreter_at(char *const *argv, size_t index) {
    const struct interpreter *found = find_interpreter(fmt_text(argv[index]));

    return found && (!found->is_common_word || is_known_command(argv[0])) ? found : NULL;
}

/* In "notify --via ssh NAME", ssh is the value of an option: as a program, it would have no command to run. */
static bool is_option_value(char *const *argv, size_t at, size_t index) {
    const char *next = argv[at + 1];

    return at > 1 && !is_known_command(argv[0]) && argv[at - 1][0] == '-' && strcmp(argv[at - 1], "--") != 0 &&
           (next[0] == '-' ? next[1] == '-' && next[2] != '\0' : index == at + 1 && !argv[index + 1]);
}

/* ---- their arguments ---- */

static bool has_letter(const char *word, const char *letters) {
    return word[0] == '-' && strcspn(word + 1, letters) < strspn(word + 1, ES_LETTERS ES_DIGITS);
}

static bool is_script_option(const struct interpreter *p, const char *word) {
    return has_letter(word, p->letters) || es_is_listed(p->long_names, (struct esdb_text){word, strcspn(word, "=")});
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

static bool is_jq_program(char *const *word, char *const *wanted) {
    for (; word < wanted; word++) {
        int values = es_is_listed("--indent -L", fmt_text(*word));

        if (**word != '-' || has_letter(*word, "f") || strcmp(*word, "--from-file") == 0)
            return false;
        if (es_is_listed("--arg --argjson --argfile --slurpfile --rawfile", fmt_text(*word)))
            values = 2;
        if (wanted - word <= values)
            return false;
        word += values;
    }
    return true;
}

/* Returns whether *wanted, which is one of the program's arguments from `word` on, is its script or a part of that. */
static bool is_script(const struct interpreter *p, char *const *word, char *const *wanted) {
    bool is_script_due = p->place == FIRST_OPERAND; /* as the next operand */

    if (p->place == REST && p->letters[0] == '\0')
        return true;
    if (p->language == JQ && p->place == FIRST_OPERAND)
        return is_jq_program(word, wanted);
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

/* ---- interpreters that a script starts ---- */

/* Passes the flags at `at` that neither take a value nor change where the script comes from, and the space after them. */
static const char *pass_flags(const struct interpreter *p, const char *at) {
    for (at += strspn(at, " "); *at == '-';) {
        size_t len = strspn(at + 1, "BEIOSeuwx");

        if (len == 0 || at[1 + len] != ' ' || strcspn(at + 1, p->letters) < len || strcspn(at + 1, p->with_value) < len)
            break;
        at += 1 + len + strspn(at + 1 + len, " ");
    }
    return at;
}

/* Returns whether the interpreter that is named by `word` runs a program that the value cannot have got into: a file that the script
 * has not written, a module of Python, or a simple script of its own. */
static bool runs_other_program(const struct interpreter *p, const char *script, struct esdb_text word, size_t offset) {
    if (p->place == REST || p->place == FIRST_OPERAND || !p->with_value || word.at[word.len] != ' ')
        return false;

    const char *at = pass_flags(p, word.at + word.len), *value = script + offset;

    if (p->language == OTHER && at[0] == '-' && at[1] && at[2] == ' ') {
        struct esdb_text next = es_shell_word_at(at + 3);

        if (at[1] == 'm')
            return !es_is_listed("asyncio code pdb sqlite3 timeit", next); /* these run what they are given */
        return strchr(p->letters, at[1]) && !es_is_intricate(next) && !memchr(next.at, '$', next.len) &&
               !memchr(next.at, '`', next.len) && (value < next.at || value >= next.at + next.len);
    }

    struct esdb_text name = es_find_file_name(es_shell_word_at(at));

    return name.len > 0 && !es_was_named(script, word.at, name);
}

static bool may_run_arguments(const struct es_shell_place *place) {
    for (size_t i = 0; i + 1 < place->count; i++)
        if (is_known_command(place->words[i]) || strpbrk(place->words[i], "$=") ||
            es_is_listed("-c -e", fmt_text(place->words[i])))
            return true;
    return place->count < 2 || strchr(place->words[place->count - 1], '=');
}

/* Returns whether `word` in a shell's script is a part of a comment or of a message. */
static bool is_prose(const char *script, struct esdb_text word) {
    const char *next = word.at + word.len;
    struct es_shell_place place;

    es_find_shell_place(script, (size_t)(word.at - script), &place);
    if (place.is_comment || (place.document && !es_creates_file(script)))
        return true;
    if (place.count < 2 || place.unread_end > 0)
        return false;
    if (es_is_listed(printers, fmt_text(place.words[0])) && !strpbrk(word.at, "|("))
        return true;
    if (may_run_arguments(&place) || fmt_begins(next, " -") || strstr(script, "chmod "))
        return false;
    if (place.quote)
        return es_is_among_words(place.words[place.count - 1], next);
    return fmt_begins(place.words[place.count - 2], "--") && (fmt_begins(next, " \"{") || fmt_begins(next, " '{"));
}

/* Common words count only before `end`, where they may have the placeholder as their argument. */
static bool names_interpreter(const char *script, size_t end) {
    for (size_t at = 0, len; script[at]; at += len + (script[at + len] != '\0')) {
        len = strspn(script + at, ES_LETTERS ES_DIGITS "/._-");

        const struct interpreter *p = find_interpreter((struct esdb_text){script + at, len});

        if (p && (at < end || !p->is_common_word))
            return true;
    }
    return false;
}

/* Returns the program of a command in a shell's script that has the last word as its own script. NULL: none has. */
static const struct interpreter *find_inner_interpreter(struct es_shell_place *place) {
    char *words[ES_SCRIPT_WORDS_MAX + 1] = {0};

    for (size_t i = 0; i < place->count; i++)
        words[i] = place->words[i];
    for (size_t i = 0; i + 1 < place->count && !es_is_listed(printers, fmt_text(words[0])); i++) {
        const struct interpreter *p = find_interpreter(fmt_text(words[i]));

        if (p && is_script(p, words + i + 1, words + place->count - 1))
            return p;
    }
    return NULL;
}

/* Where all arguments are joined, a quote in an earlier one may still be open, and a word may name another interpreter. */
static bool are_simple(char *const *word, char *const *end) {
    for (; word < end; word++)
        if (strpbrk(*word, "'\"\\`(<#") || names_interpreter(*word, SIZE_MAX))
            return false;
    return true;
}

/* ---- values in scripts ---- */

static bool has_any(struct esdb_text value, const char *characters) {
    for (size_t i = 0; i < value.len; i++)
        if ((unsigned char)value.at[i] < ' ' || strchr(characters, value.at[i]))
            return true;
    return false;
}

/* Returns whether the value has only letters, digits, harmless signs and `others`, which must not come first if !is_quoted. */
static bool is_plain(struct esdb_text value, const char *others, bool is_quoted) {
    for (size_t i = 0; i < value.len; i++) {
        char c = value.at[i];

        if ((unsigned char)c < 0x80 && !strchr(ES_LETTERS ES_DIGITS "_-.,:/@+%", c) &&
            !(strchr(others, c) && (is_quoted || i > 0)))
            return false;
    }
    return !has_any(value, "");
}

static size_t count_before(const char *script, size_t offset, const char *characters) {
    size_t n = 0;

    while (n < offset && strchr(characters, script[offset - n - 1]))
        n++;
    return n;
}

static bool is_escaped(const char *script, size_t offset) {
    return count_before(script, offset, "\\") % 2 == 1;
}

/* Returns whether the value would begin an expansion behind one of `sigils`, or continue the name of a variable. A backslash
 * before the sigil prevents that only if the script is interpreted once. */
static bool joins_variable(const char *script, size_t offset, struct esdb_text value, const char *sigils,
                           bool is_nested) {
    size_t name_len = count_before(script, offset, ES_LETTERS ES_DIGITS "_"), name = offset - name_len;
    size_t count = count_before(script, name, sigils);

    if (count > 0 && !is_nested && is_escaped(script, name - count))
        count--;
    if (count % 2 == 0) /* "$$" is complete */
        return false;
    return name_len == 0 ||
           (!fmt_is_digit(script[name]) && value.len > 0 && strchr(ES_LETTERS ES_DIGITS "_[", value.at[0]));
}

static bool stays_text_anywhere(const char *script, size_t offset, struct esdb_text value) {
    return is_plain(value, "=", false) && !joins_variable(script, offset, value, "$", true) &&
           !(value.len > 0 && count_before(script, offset, "\\") > 0);
}

static bool stays_text_in_jq(const char *script, size_t offset, struct esdb_text value) {
    if (es_find_string_quote(script, offset, "\"", "#"))
        return !has_any(value, "\"\\") && !is_escaped(script, offset);
    return stays_text_anywhere(script, offset, value);
}

static bool may_run_in_perl(const char *script) {
    static const char *const signs[] = {"`", "<", "=~", "qx", "%x", "open", "pipe", "passthru"};

    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (strstr(script, signs[i]))
            return true;
    return es_is_intricate(fmt_text(script));
}

/* Perl expands "@name" in a string, and Ruby "#@name". */
static bool stays_text_in_perl(const char *script, size_t offset, struct esdb_text value, bool has_arrays) {
    char quote = es_find_string_quote(script, offset, "'\"", "#`");
    bool has_variable = has_arrays ? has_any(value, "@") : memmem(value.at, value.len, "#@", 2) != NULL;

    if (quote != '\'' && (has_variable || (value.len > 0 && is_escaped(script, offset)) ||
                          joins_variable(script, offset, value, has_arrays ? "$@" : "$", false)))
        return false;
    if (quote && !may_run_in_perl(script) && !fmt_text_begins(value, "|") && !fmt_text_ends(value, "|"))
        return is_plain(value, " =#~|&", true);
    return is_plain(value, quote ? " =#~" : "=", quote);
}

static bool stays_text_in_other(const char *script, size_t offset, struct esdb_text value) {
    char quote = es_find_string_quote(script, offset, "'\"", "#`");

    if (!es_is_intricate(fmt_text(script)) && es_find_string_quote(script, offset, "'\"", "#`/$["))
        return !has_any(value, quote == '"' ? "\"\\" : "'\\");
    if (!quote)
        return stays_text_anywhere(script, offset, value);
    return is_plain(value, " =#~", true) && !(value.len > 0 && is_escaped(script, offset));
}

/* ---- values in the scripts of shells ---- */

static bool has_word(const struct es_shell_place *place, const char *list) {
    for (size_t i = 0; i + 1 < place->count; i++)
        if (es_is_listed(list, fmt_text(place->words[i])))
            return true;
    return false;
}

/* Returns whether the value may reach another command, through a variable, a function, a pipe or a file. */
static bool may_leave_command(const char *script, const struct es_shell_place *place) {
    if (place->count == 0 || place->unread_end > 0 || strpbrk(script, "|<>") || strstr(script, "()") ||
        strstr(script, "function ") || strstr(script, "$_"))
        return true;

    const char *word = place->words[place->count - 1];

    return word[strspn(word, ES_LETTERS ES_DIGITS "_+[]")] == '=' || strchr(word, '$') ||
           has_word(place, "set for select -v");
}

/* Returns whether the value is an argument that its command, which may be an interpreter, gives no sign of running. */
static bool is_mere_argument(const struct es_shell_place *place, struct esdb_text value) {
    for (size_t i = 0; i + 1 < place->count; i++) {
        const char *word = place->words[i];

        if (find_interpreter(fmt_text(word)) &&
            !is_plain(value, " =#~", true)) /* Perl runs a "file" that ends with "|" */
            return false;
        if (strpbrk(word, "$`") ||
            (strpbrk(word, " (") && (es_is_intricate(fmt_text(word)) || names_interpreter(word, SIZE_MAX))))
            return false;
    }
    return !fmt_text_begins(value, "-");
}

/* Returns whether the command at `at` has fixed statements as its last argument, so that it takes none from its input. */
static bool has_own_statements(const char *script, size_t at) {
    struct es_shell_place place;
    size_t end = at;

    for (;; end++) {
        end += strcspn(script + end, ";|&>\n");
        es_find_shell_place(script, end, &place);
        if (!place.quote || script[end] == '\0')
            break;
    }

    size_t count = place.count - (place.count > 0 && place.words[place.count - 1][0] == '\0');

    return count > 2 && at + strcspn(script + at, "$`<") >= end && !strstr(script + at, ".read") &&
           !strstr(script + at, "-init") && strchr(place.words[count - 1], ' ') && place.words[count - 2][0] != '-' &&
           !find_interpreter(fmt_text(place.words[count - 2]));
}

/* Returns whether the word of a script is a command that takes code from a variable, a file or its input. */
static bool takes_code(const char *script, struct esdb_text word, const struct interpreter *p) {
    size_t at = (size_t)(word.at - script), start = at - count_before(script, at, " \t");
    struct es_shell_place place;

    if (p && p->language == SQL)
        return !is_prose(script, word) && !has_own_statements(script, at);
    if (fmt_text_is(word, "eval"))
        return !is_prose(script, word);
    if (!es_is_listed(". source su at batch crontab parallel", word) ||
        (start > 0 && !strchr(";|&(\n", script[start - 1])))
        return false;
    es_find_shell_place(script, at, &place);
    return !place.quote && !place.is_comment;
}

/* Returns whether the text at `at` may run later than what follows it. */
static bool may_run_later(const char *script, size_t at) {
    static const char *const signs[] = {"()", "function ", "trap ", "for ", "while ", "until "};

    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (memmem(script, at, signs[i], strlen(signs[i])))
            return true;
    return false;
}

/* For a value in a statement of SQL. Returns whether the word at `at` is in it too, and so names a table or the like. */
static bool is_in_same_statement(const char *script, size_t at, size_t offset, const struct es_shell_place *place) {
    size_t first = at < offset ? at : offset, last = at < offset ? offset : at;

    return place->quote == '"' && first + strcspn(script + first, "\"$`") > last && !es_is_intricate(fmt_text(script));
}

/* Returns the language in which the value may be interpreted after the shell has passed it on. SHELL: it is not. */
static enum language find_second_language(const char *script, size_t offset, const struct es_shell_place *place,
                                          const struct interpreter *inner, struct esdb_text value) {
    bool may_leave = may_leave_command(script, place), is_apart = !may_leave && is_mere_argument(place, value);
    enum language found = SHELL;

    for (size_t at = 0, len; script[at] && !is_apart; at += len + (script[at + len] != '\0')) {
        struct esdb_text word = {script + at, len = strspn(script + at, ES_LETTERS ES_DIGITS "/._-")};
        const struct interpreter *p = find_interpreter(word);
        bool is_in_command = at >= place->unread_begin && at < place->unread_end, gets_value;

        if (len == 0 || es_is_operand(script, word))
            continue;
        if (p && (found == SQL || (inner && inner->language == SQL)) && is_in_same_statement(script, at, offset, place))
            continue;
        if (p && p == inner && p->language == OTHER && !es_is_intricate(fmt_text(script)))
            continue; /* the caller looks at the string that has the value */
        if (p && (is_in_command || !p->is_common_word))
            gets_value = !runs_other_program(p, script, word, offset) && !is_prose(script, word);
        else
            gets_value =
                may_leave && (is_in_command || at > offset || may_run_later(script, at)) && takes_code(script, word, p);
        if (gets_value && !(p && p->language == SQL))
            return UNSURE;
        if (gets_value)
            found = SQL;
    }
    return found;
}

/* Returns whether the value is in the format of printf. */
static bool is_format(const struct es_shell_place *place) {
    size_t n = place->count - (place->count > 2 && strcmp(place->words[place->count - 2], "--") == 0);

    return n > 1 && fmt_text_is(program_name(fmt_text(place->words[n - 2])), "printf");
}

/* Returns whether the value is an argument of printf whose format puts each one between single quotes. */
static bool is_quoted_by_format(const struct es_shell_place *place) {
    const char *format = place->words[1];

    if (place->count < 3 || strcmp(place->words[0], "printf") != 0 || !strchr(format, '%') || format[0] == '.')
        return false;
    for (const char *at = format; (at = strchr(at, '%')); at++)
        if (at[1] != 's' || es_find_string_quote(format, (size_t)(at - format), "'\"", "#`") != '\'')
            return false;
    return true;
}

/* The commands of the clients, which begin with a dot or a backslash, have quotes of their own. */
static bool is_in_sql_string(const char *script, size_t offset, const struct es_shell_place *place,
                             struct esdb_text value) {
    if (is_quoted_by_format(place))
        return es_is_intricate(fmt_text(place->words[1])) ? is_plain(value, " =#~", true) : !has_any(value, "'\\");

    const char *text, *end = script + offset;

    if (place->document) {
        text = script + place->document;
    } else if (place->count > 0) {
        text = place->words[place->count - 1];
        end = text + strlen(text);
    } else if (place->quote == '"') { /* behind a variable without quotes */
        text = (const char *)memrchr(script, '"', offset) + 1;
        if (text + strcspn(text, "$`") < end)
            return false;
    } else {
        return false;
    }

    size_t len = (size_t)(end - text);

    return text[0] != '.' && !strstr(text, "\n.") && !memchr(text, '\\', len) &&
           es_find_string_quote(text, len, "'\"", "#`") && stays_text_in_other(text, len, value);
}

/* Returns whether the value has a backslash at its end, or before one of the characters. */
static bool has_escape(struct esdb_text value, const char *characters) {
    for (size_t i = 0; i < value.len; i++)
        if (value.at[i] == '\\' && (i + 1 == value.len || strchr(characters, value.at[i + 1])))
            return true;
    return false;
}

/* Returns whether the value may make its line the last one of the here-document. */
static bool ends_document(const char *script, size_t offset, const struct es_shell_place *place,
                          struct esdb_text value) {
    const char *line = memrchr(script, '\n', offset);

    return value.len > 0 && memmem(place->delimiter.at, place->delimiter.len, value.at, value.len) &&
           !memchr(line + 1, ' ', strcspn(line + 1, "\n"));
}

/* Returns whether the shell itself, with its echo and printf, leaves the value as it is. */
static bool passes_shell(const char *script, size_t offset, const struct es_shell_place *place,
                         struct esdb_text value) {
    bool may_be_echoed = place->count == 0 || has_word(place, "echo");

    if (is_format(place) && (has_any(value, "%") || has_escape(value, ECHO_ESCAPES "EU\"'?")))
        return false;
    if (place->quote == '\'')
        return !has_any(value, "'");
    if (joins_variable(script, offset, value, "$", false))
        return false;
    if (place->document) {
        bool may_run = es_creates_file(script) || es_has_unknown_command(script, place->document);

        return (may_run ? is_plain(value, " =#~", true) : !has_any(value, "'\"$`\\")) &&
               !ends_document(script, offset, place, value);
    }
    if (place->quote)
        return !has_any(value, "\"$`") && !has_escape(value, may_be_echoed ? ECHO_ESCAPES : "\\");
    return is_plain(value, "=#~", false);
}

static bool stays_text_in_shell(const char *script, size_t offset, struct esdb_text value) {
    struct es_shell_place place;

    es_find_shell_place(script, offset, &place);
    if (place.is_comment)
        return !has_any(value, "");
    if (!passes_shell(script, offset, &place, value))
        return false;

    const struct interpreter *inner = find_inner_interpreter(&place);
    enum language second = find_second_language(script, offset, &place, inner, value);

    if (inner && inner->language != JQ && second != UNSURE)
        second =
            inner->language == SQL || (inner->language == OTHER && !es_is_intricate(fmt_text(script))) ? SQL : UNSURE;
    if (second != SHELL && !(second == SQL && is_in_sql_string(script, offset, &place, value)))
        return stays_text_anywhere(script, offset, value) && !(inner && inner->language == PERL && has_any(value, "@"));
    return !inner || inner->language != JQ ||
           stays_text_in_jq(place.words[place.count - 1], strlen(place.words[place.count - 1]), value);
}

/* ---- values in any script ---- */

/* A slash would end the pattern or the replacement in "s/old/new/". */
static bool ends_pattern(const char *script, size_t offset, struct esdb_text value) {
    return has_any(value, "/") && memchr(script, '/', offset) && strchr(script + offset, '/') &&
           !es_find_string_quote(script, offset, "'\"", "#`");
}

static bool stays_text(const struct interpreter *p, const char *name, const char *script, size_t offset,
                       struct esdb_text value) {
    if (p->language == SHELL)
        return stays_text_in_shell(script, offset, value);
    if (p->language == JQ)
        return stays_text_in_jq(script, offset, value);
    if ((p->language != UNSURE || p->place == FIRST_OPERAND) && ends_pattern(script, offset, value))
        return false;
    if (p->language == PERL &&
        !stays_text_in_perl(script, offset, value, fmt_text_is(program_name(fmt_text(name)), "perl")))
        return false;

    bool may_start_program = p->language == PERL || es_is_intricate(fmt_text(script)) || strstr(script, "-c");

    if (p->language == UNSURE || (may_start_program && names_interpreter(script, offset)))
        return stays_text_anywhere(script, offset, value);
    return p->language == PERL || stays_text_in_other(script, offset, value);
}

const char *es_find_interpreter_of(char *const *argv, size_t index, size_t offset, struct esdb_text value) {
    const char *script = argv[index];

    assert(offset < strlen(script));
    for (size_t i = 0; i < index; i++) {
        const struct interpreter *p = interpreter_at(argv, i);

        if (!p || !is_script(p, argv + i + 1, argv + index))
            continue;
        if (offset == 0 && fmt_text_begins(value, "-")) /* an option, which can name a command too */
            return argv[i];
        if (p->place == REST && is_option_value(argv, i, index))
            continue;
        if (!stays_text(p, argv[i], script, offset, value) ||
            (p->place == REST && !are_simple(argv + i + 1, argv + index) &&
             !stays_text_anywhere(script, offset, value)))
            return argv[i];
    }
    return NULL;
}

const char *es_find_runner_of(char *const *argv, size_t index) {
    for (size_t i = 0; i < index; i++) {
        const struct interpreter *p = interpreter_at(argv, i);

        if (p && is_script(p, argv + i + 1, argv + index) && !(p->place == REST && is_option_value(argv, i, index)))
            return argv[i];
    }
    return NULL;
}

bool es_is_plain_value(struct esdb_text value) {
    return is_plain(value, "", false);
}
