/* parser.c: see parser.h. */
#include "cmd/options/parser.h"

#include <assert.h>
#include <ctype.h>
#include <getopt.h>
#include <stdio.h>

#include "cmd/options/advice.h"
#include "cmd/options/aliases.h"
#include "libcore/options/common_options.h"

const struct es_option cmd_help_options[] = {
    {'h', NULL, NULL, "print a short help", .id = CMD_OPT_HELP},
    {0, "help", "[options]", "print this help; with =options, list the options for programs", .id = CMD_OPT_HELP},
    {0, "version", NULL, "print the version", .id = CMD_OPT_VERSION, .other_names = "-V"},
    {0},
};

#define OPTIONS_MAX 96
#define TYPED_ROOM 256   /* for an option as it was typed; a message shows no more of it */
#define VAL_BASE 0x10000 /* for a long option, getopt_long returns this plus its index */

/* The groups of the tool in one list, and the tables that getopt_long needs. */
static struct {
    const struct es_option *option[OPTIONS_MAX + 1];
    char initials[OPTIONS_MAX + 1]; /* of their names, because a tool looks up most of them when it starts */
    int count;
    int operands; /* found so far: moved to the beginning of argv, in order */
    const char *time_action;
    struct option longs[OPTIONS_MAX + 1];
    char shorts[2 * OPTIONS_MAX + 4];
} table;

static struct cmd_command_line line;

/* ---- the options of the tool ---- */

const struct es_option *const *cmd_all_options(void) {
    return table.option;
}

const struct es_option *cmd_find_option(const char *name) {
    if (name[0] == '\0' || name[0] == '-')
        return NULL;
    for (const char *at = table.initials; (at = strchr(at, name[0])) != NULL; at++)
        if (strcmp(table.option[at - table.initials]->name, name) == 0)
            return table.option[at - table.initials];
    return NULL;
}

static void add_options(const struct es_option *o) {
    for (; o->help; o++) {
        if ((o->id == CMD_OPT_VERSION || o->id == ES_OPT_JSON) && cmd_find_option(o->name))
            continue; /* the tool has its own --version N, see asks_for_version(), or a --json that does more */
        assert(table.count < OPTIONS_MAX);
        table.initials[table.count] = o->name ? o->name[0] : '-';
        table.option[table.count++] = o;
    }
}

static int argument_kind(const struct es_option *o) {
    if (!o->argument)
        return no_argument;
    return o->argument[0] == '[' ? optional_argument : required_argument;
}

static void prepare(void) {
    struct option *l = table.longs;
    char *s = table.shorts;

    *s++ = '-'; /* operands are returned one by one, to know which of them follow "--" */
    *s++ = ':';
    for (int i = 0; i < table.count; i++) {
        const struct es_option *o = table.option[i];

        if (o->name)
            *l++ = (struct option){o->name, argument_kind(o), NULL, VAL_BASE + i};
        if (o->short_name)
            *s++ = o->short_name;
        if (o->short_name && argument_kind(o) == required_argument)
            *s++ = ':';
    }
}

void cmd_parser_begin(const struct es_option_group *groups, const char *time_action, struct cmd_args *args, int argc,
                      char **argv) {
    for (const struct es_option_group *g = groups; g && g->title; g++)
        add_options(g->options);
    add_options(cmd_help_options);
    prepare();
    table.time_action = time_action;
    *args = (struct cmd_args){.argc = argc, .argv = argv};
    line.args = args;
    optind = 0;
    opterr = 0;
}

/* ---- what was given ---- */

const struct cmd_command_line *cmd_command_line(void) {
    return &line;
}

bool cmd_was_given(const char *name) {
    for (const struct cmd_given *g = line.given; g; g = g->next)
        if (!g->is_configured && strcmp(g->row->name, name) == 0)
            return true;
    return false;
}

struct cmd_given *cmd_give(const struct es_option *row, const char *option, const char *value) {
    static struct cmd_given **end = &line.given;
    size_t size = strlen(option) + 1;
    struct cmd_given *g = cmd_alloc(sizeof *g + size);

    *g = (struct cmd_given){.row = row, .option = memcpy(g + 1, option, size), .value = value};
    *end = g;
    end = &g->next;
    return g;
}

/* ---- parsing ---- */

/* Copies "--NAME" from "--NAME=VALUE". */
static const char *without_value(const char *word, char name[TYPED_ROOM]) {
    snprintf(name, TYPED_ROOM, "%.*s", (int)strcspn(word, "="), word);
    return name;
}

/* A number after --version is meant as the version of a stream. Printing the release would look like success. */
static void check_version(const struct es_option *o, const char *after) {
    if (o->id == CMD_OPT_VERSION && after && isdigit((unsigned char)after[*after == '-']))
        cmd_refuse_version_number(table.option);
}

static void refuse(const char *word, int answer) {
    char typed[TYPED_ROOM];

    without_value(word, typed);
    if (optopt < VAL_BASE) {
        if (answer == ':')
            cmd_usage_error("-%c needs an argument", optopt);
        if (typed[1] && cmd_find_option(typed + 1))
            cmd_usage_error("unknown option %s; use -%s", typed, typed);
        cmd_refuse_option(table.option, (char[]){'-', (char)optopt, '\0'});
    }
    const struct es_option *o = table.option[optopt - VAL_BASE];

    if (answer == ':')
        cmd_usage_error("--%s needs an argument", o->name);
    check_version(o, word + strcspn(word, "=") + 1);
    cmd_usage_error("--%s takes no argument", o->name);
}

static const struct es_option *find_option(int answer) {
    if (answer >= VAL_BASE)
        return table.option[answer - VAL_BASE];
    for (int i = 0; i < table.count; i++)
        if (table.option[i]->short_name == answer)
            return table.option[i];
    return NULL;
}

/* Joins a replacement for a word of the command line. Like argv, it is valid until the process exits. */
static char *new_word(const char *dashes, const char *name, const char *rest) {
    static struct word {
        struct word *next;
        char text[];
    } *words;
    size_t size = strlen(dashes) + strlen(name) + strlen(rest) + 1;
    struct word *w = cmd_alloc(sizeof *w + size);

    snprintf(w->text, size, "%s%s%s", dashes, name, rest);
    w->next = words;
    words = w;
    return w->text;
}

/* Returns the word that getopt_long takes next, or NULL. */
static char *next_word(const struct cmd_args *args) {
    int at = optind > 0 ? optind : 1;

    return at < args->argc ? args->argv[at] : NULL;
}

static void replace_option_alias(const struct cmd_args *args) {
    char typed[TYPED_ROOM], note[2 * TYPED_ROOM];
    const char *word = next_word(args);
    const char *usual = word ? cmd_usual_name(cmd_tool_name(), CMD_ALIAS_OPTION, without_value(word, typed)) : NULL;

    if (!usual)
        return;
    if (strchr(usual, '=') && strchr(word, '='))
        cmd_usage_error("%s takes no argument", typed);
    snprintf(note, sizeof note, "%s was read as %s", typed, usual);
    cmd_add_usage_note(fmt_text(note));
    args->argv[optind > 0 ? optind : 1] = new_word("", usual, word + strlen(typed));
}

/* The value is VERSION or STREAM=VERSION. */
static void replace_expected_alias(struct cmd_given *g) {
    const char *equals = strrchr(g->value, '='), *version = equals ? equals + 1 : g->value;
    const char *usual = cmd_usual_name(cmd_tool_name(), CMD_ALIAS_EXPECTED, version);

    if (!usual)
        return;
    char *stream = new_word("", g->value, "");

    stream[version - g->value] = '\0';
    g->value = new_word("", stream, usual);
}

static void replace_action_alias(const struct cmd_args *args) {
    const bool is_parked = args->count > 1 && strcmp(args->operands[0], "parked") == 0;
    const enum cmd_alias_place place = is_parked ? CMD_ALIAS_PARKED_ACTION : CMD_ALIAS_ACTION;
    char **action = &args->operands[is_parked ? 1 : 0];
    const char *usual = args->count > 0 ? cmd_usual_name(cmd_tool_name(), place, *action) : NULL;

    if (usual)
        *action = new_word("", usual, "");
}

/* Treats "-20" as "-n 20", as head and tail do, if the tool has -n. */
static void take_bare_number(const struct cmd_args *args) {
    int at = optind > 0 ? optind : 1;
    char *word = next_word(args);
    const struct es_option *n = find_option('n');

    if (!n || !n->argument || !word || word[0] != '-' || word[1] < '1' || word[1] > '9' ||
        word[strspn(word + 1, "0123456789") + 1] != '\0')
        return;
    args->argv[at] = new_word("-n", "", word + 1);
}

/* Takes a word like "-1h" as an operand, if it follows the action that needs a time. */
static void take_relative_time(const struct cmd_args *args) {
    char *word = next_word(args);

    if (!table.time_action || table.operands == 0 || strcmp(args->argv[1], table.time_action) != 0)
        return;
    if (word && word[0] == '-' && isdigit((unsigned char)word[1])) {
        args->argv[++table.operands] = word;
        optind++;
    }
}

/* getopt_long would accept any beginning of a name, so that a new option could change the meaning of a command. */
static void require_whole_name(const struct cmd_args *args) {
    char typed[TYPED_ROOM];
    const char *word = next_word(args);

    if (word && fmt_begins(word, "--") && word[2] != '\0' && !cmd_find_option(without_value(word, typed) + 2))
        cmd_refuse_option(table.option, typed);
}

/* Without other arguments, this is the --version that every tool has. Otherwise, the number of a tool's own --version N is
 * missing, for example because a variable was empty: nothing was done, and that must not look like success. */
static bool asks_for_version(const struct cmd_args *args, int answer) {
    return answer == ':' && args->argc == 2 && optopt >= VAL_BASE && strcmp(find_option(optopt)->name, "version") == 0;
}

/* Returns the value of the option that was just parsed. The two words of --arg NAME VALUE are joined as NAME=VALUE. The form
 * --arg=NAME=VALUE, which the server uses, never takes another word. */
static const char *take_value(const struct cmd_args *args, const struct es_option *o) {
    bool has_two_words = optarg && (fmt_begins(o->argument, "NAME ") || fmt_begins(o->argument, "N ")) &&
                         optarg == args->argv[optind - 1];

    if (!has_two_words)
        return optarg;
    if (optind == args->argc || strchr(optarg, '='))
        cmd_usage_error("--%s needs two arguments: --%s %s", o->name, o->name, o->argument);
    return new_word(optarg, "=", args->argv[optind++]);
}

static void end_options(struct cmd_args *args) {
    args->behind = args->argc - optind;
    args->operands = args->argv + optind - table.operands;
    args->count = table.operands + args->behind;
    memmove(args->operands, args->argv + 1, (size_t)table.operands * sizeof *args->operands);
}

struct cmd_given *cmd_parse_option(struct cmd_args *args) {
    static struct cmd_given unnamed;
    static char name[64];
    const char *word;
    int answer;

    do {
        take_relative_time(args);
        replace_option_alias(args);
        word = next_word(args);
        take_bare_number(args);
        require_whole_name(args);
        answer = getopt_long(args->argc, args->argv, table.shorts, table.longs, NULL);
        if (answer == 1)
            args->argv[++table.operands] = optarg;
    } while (answer == 1);
    if (answer == -1) {
        end_options(args);
        replace_action_alias(args);
        return NULL;
    }
    if (asks_for_version(args, answer))
        return cmd_give(&cmd_help_options[2], "--version", NULL);
    if (answer == '?' || answer == ':')
        refuse(word, answer);

    const struct es_option *o = find_option(answer);

    if (answer >= VAL_BASE) {
        check_version(o, next_word(args));
        snprintf(name, sizeof name, "--%s", o->name);
    } else {
        snprintf(name, sizeof name, "-%c", answer);
    }
    if (!o->name) {
        unnamed = (struct cmd_given){.row = o, .option = name};
        return &unnamed;
    }
    if (o->flags & ES_ONCE && cmd_was_given(o->name))
        cmd_usage_error("%s is given twice", name);

    struct cmd_given *g = cmd_give(o, name, take_value(args, o));

    if (strcmp(o->name, "expect") == 0)
        replace_expected_alias(g);
    if (!optarg && optind < args->argc && args->argv[optind][0] != '-')
        g->operand_after = args->argv[optind];
    return g;
}
