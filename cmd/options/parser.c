/* parser.c: parses options, and prints -h, --help and --help=options, from one table. See cmd.h. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/config_options.h"
#include "cmd/common/internal.h"

enum { OPT_HELP = 1000, OPT_VERSION };

static const struct cmd_option common_options[] = {
    {'h', NULL, NULL, "print a short help", OPT_HELP},
    {0, "help", "[options]", "print this help; with =options, list the options for programs", OPT_HELP},
    {0, "version", NULL, "print the version", OPT_VERSION},
    {0, NULL, NULL, NULL, 0},
};

#define OPTIONS_MAX 96
#define VAL_BASE 0x10000 /* for a long option, getopt_long returns this plus its index */

/* The groups of a tool in one list, and the tables that getopt_long needs. */
struct table {
    const struct cmd_option *option[OPTIONS_MAX];
    bool is_newer[OPTIONS_MAX], was_given[OPTIONS_MAX];
    bool has_ended; /* the command line; the options of the configuration follow */
    int count;
    int operands; /* found so far: moved to the beginning of argv, in order */
    struct option longs[OPTIONS_MAX + 1];
    char shorts[2 * OPTIONS_MAX + 4];
};

static const struct cmd_tool *the_tool;
static bool ignores_configuration;

const struct cmd_tool *cmd_tool(void) {
    return the_tool;
}

static int id_of(const struct cmd_option *o) {
    return (o->id & ~CMD_NEWER) != 0 ? o->id & ~CMD_NEWER : o->short_name;
}

static int index_of(const struct table *t, const char *long_name) {
    for (int i = 0; i < t->count; i++)
        if (t->option[i]->long_name && strcmp(t->option[i]->long_name, long_name) == 0)
            return i;
    return -1;
}

static bool has_long(const struct table *t, const char *name) {
    return index_of(t, name) >= 0;
}

static void add_options(struct table *t, const struct cmd_option *o, bool is_newer) {
    for (; o->short_name != 0 || o->long_name; o++) {
        if ((o->id == OPT_VERSION || o->id == CMD_OPT_JSON) && has_long(t, o->long_name))
            continue; /* the tool has its own --version N, see refuse(), or a --json that does more */
        if (t->count == OPTIONS_MAX)
            abort();
        t->is_newer[t->count] = is_newer || o->id & CMD_NEWER;
        t->option[t->count++] = o;
    }
}

static void prepare(struct table *t) {
    struct option *l = t->longs;
    char *s = t->shorts;

    *s++ = '-'; /* operands are returned one by one, to know which of them follow "--" */
    *s++ = ':';
    for (int i = 0; i < t->count; i++) {
        const struct cmd_option *o = t->option[i];

        if (o->long_name)
            *l++ = (struct option){o->long_name,
                                   !o->argument            ? no_argument
                                   : o->argument[0] == '[' ? optional_argument
                                                           : required_argument,
                                   NULL, VAL_BASE + i};
        if (o->short_name == 0)
            continue;
        *s++ = o->short_name;
        if (o->argument && o->argument[0] != '[')
            *s++ = ':';
    }
}

#define HELP_WIDTH 80u
#define HELP_COLUMN 31u /* where the description of an option begins */

/* Prints text from `column` on. A word that would cross the margin begins a new line, indented by `indent`. Returns the
 * column after the last word. */
static unsigned put_words(struct cmd_out *out, unsigned column, unsigned indent, const char *text, size_t len) {
    const char *end = text + len;

    while (text < end) {
        size_t spaces = strspn(text, " "), word;

        if (spaces > (size_t)(end - text))
            spaces = (size_t)(end - text);
        word = strcspn(text + spaces, " \n");
        if (column > indent && column + spaces + word > HELP_WIDTH) {
            cmd_out_printf(out, "\n%*s", (int)indent, "");
            column = indent;
            spaces = 0;
            text += strspn(text, " ");
        }
        cmd_out_add(out, text, spaces + word);
        column += (unsigned)(spaces + word);
        text += spaces + word;
    }
    return column;
}

static void print_option(struct cmd_out *out, const struct cmd_option *o) {
    char left[64];
    const char *argument = o->argument ? o->argument : "";
    const char *separator = *argument == '\0' ? "" : *argument == '[' ? "[=" : " ";

    snprintf(left, sizeof left, "  %c%c%s%s%s%s%s", o->short_name ? '-' : ' ', o->short_name ? o->short_name : ' ',
             !o->long_name   ? ""
             : o->short_name ? ", --"
                             : "  --",
             o->long_name ? o->long_name : "", separator, *argument == '[' ? argument + 1 : argument, "");
    if (strlen(left) > HELP_COLUMN - 2)
        cmd_out_printf(out, "%s\n%*s", left, (int)HELP_COLUMN, "");
    else
        cmd_out_printf(out, "%-*s", (int)HELP_COLUMN, left);
    put_words(out, HELP_COLUMN, HELP_COLUMN, o->help, strlen(o->help));
    cmd_out_text(out, "\n");
}

static void print_indented(struct cmd_out *out, const char *text, const char *prefix) {
    for (const char *end; *text; text = *end ? end + 1 : end) {
        end = strchrnul(text, '\n');
        cmd_out_printf(out, "%s%.*s\n", prefix, (int)(end - text), text);
    }
}

/* Returns where the second column of an indented line begins. */
static unsigned second_column(const char *line) {
    size_t lead = strspn(line, " "), len = strcspn(line, "\n");

    for (size_t i = lead; i + 2 < len; i++)
        if (line[i] == ' ' && line[i + 1] == ' ')
            return (unsigned)(i + strspn(line + i, " "));
    return (unsigned)lead;
}

/* Fills lines up to the margin. An empty line ends a paragraph; a line that begins with a space is printed
 * separately. */
static void print_notes(struct cmd_out *out, const char *text) {
    while (*text) {
        const char *end = text;
        unsigned column = 0, indent = *text == ' ' ? second_column(text) : 0;

        do {
            size_t len = strcspn(end, "\n");

            if (column > 0 && column + 1 + strcspn(end, " \n") <= HELP_WIDTH) {
                cmd_out_text(out, " ");
                column++;
            } else if (column > 0) {
                cmd_out_text(out, "\n");
                column = 0;
            }
            column = put_words(out, column, indent, end, len);
            end += len + (end[len] == '\n');
        } while (indent == 0 && *end && *end != ' ' && *end != '\n' && *text != '\n');
        cmd_out_text(out, "\n");
        text = end;
    }
}

static void print_usage(struct cmd_out *out, const struct cmd_tool *tool) {
    const char *word = "Usage:";
    const char *text = tool->synopsis;

    for (const char *end; *text; text = *end ? end + 1 : end) {
        end = strchrnul(text, '\n');
        cmd_out_printf(out, "%-6s %s %.*s\n", word, tool->name, (int)(end - text), text);
        word = "";
    }
}

/* Descriptions of the exit statuses, as in esdb(7). Those from 123 on are the same as in xargs(1). */
static const char *const status_texts[] = {
    "success",
    "system or I/O error, or a poisoned store",
    "usage or configuration error; no such store",
    "conflict: expected version or event id; nothing of that frame was written",
    "no such stream, or nothing matched",
    "damage was found",
    "unavailable: nothing was written, try again",
    "permission denied",
    "invalid input; the message gives the line, byte and reason",
    "negative or incomplete result",
    "outcome unknown: retrying with the same event ids and --idempotent is safe",
    [CMD_STATUS_BIT(123)] = "events failed permanently",
    [CMD_STATUS_BIT(124)] = "the command exited with status 255",
    [CMD_STATUS_BIT(126)] = "the command cannot be run",
    [CMD_STATUS_BIT(127)] = "the command was not found",
};

static void print_long_help(struct cmd_out *out, const struct cmd_tool *tool) {
    cmd_out_printf(out, "%s - %s\n", tool->name, tool->summary);
    if (tool->examples) {
        cmd_out_text(out, "\nExamples:\n");
        print_indented(out, tool->examples, "  ");
    }
    cmd_out_text(out, "\n");
    print_usage(out, tool);
    for (const struct cmd_group *g = tool->groups; g && g->title; g++) {
        cmd_out_printf(out, "\n%s:\n", g->title);
        for (const struct cmd_option *o = g->options; o->short_name != 0 || o->long_name; o++)
            print_option(out, o);
    }
    cmd_out_text(out, "\nHelp:\n");
    for (const struct cmd_option *o = common_options; o->help; o++)
        print_option(out, o);
    if (tool->notes) {
        cmd_out_text(out, "\n");
        print_notes(out, tool->notes);
    }
    cmd_out_text(out, "\nExit status:\n");
    for (unsigned i = 0; i < sizeof status_texts / sizeof *status_texts; i++)
        if (status_texts[i] && tool->statuses & 1u << i) {
            cmd_out_printf(out, "  %2u  ", i < CMD_STATUS_BIT(123) ? i : i + 123 - CMD_STATUS_BIT(123));
            put_words(out, 7, 7, status_texts[i], strlen(status_texts[i]));
            cmd_out_text(out, "\n");
        }
}

static void print_short_help(struct cmd_out *out, const struct cmd_tool *tool, const struct table *t) {
    print_usage(out, tool);
    for (int i = 0; i < t->count; i++)
        print_option(out, t->option[i]);
}

static void print_option_lines(struct cmd_out *out, const struct table *t) {
    for (int i = 0; i < t->count; i++) {
        const struct cmd_option *o = t->option[i];
        char short_name[3] = {'-', o->short_name, '\0'};

        cmd_out_printf(out, "%s\t%s%s\t%s\t%s\n", o->short_name ? short_name : "", o->long_name ? "--" : "",
                       o->long_name ? o->long_name : "", o->argument ? o->argument : "", o->help);
    }
}

static void help(const struct cmd_args *args, const struct table *t, bool is_short) {
    struct cmd_out *out = cmd_stdout();

    if (args->value && strcmp(args->value, "options") != 0)
        cmd_usage_error("--help=%s: only --help=options is known", args->value);
    if (args->value)
        print_option_lines(out, t);
    else if (is_short)
        print_short_help(out, the_tool, t);
    else
        print_long_help(out, the_tool);
    exit(cmd_finish(0));
}

static void version(void) {
    const char *name = the_tool->name;

    cmd_out_printf(cmd_stdout(), "%.*s %s\n", (int)strcspn(name, " "), name, ESDB_VERSION);
    exit(cmd_finish(0));
}

void cmd_begin_action(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv) {
    static struct table table; /* only one command line is parsed at a time */
    struct table *t = &table;

    the_tool = tool;
    *t = (struct table){0};
    for (const struct cmd_group *g = tool->groups; g && g->title; g++)
        add_options(t, g->options, tool->newer_groups >> (g - tool->groups) & 1);
    add_options(t, common_options, false);
    prepare(t);
    *args = (struct cmd_args){.argc = argc, .argv = argv, .table = t};
    optind = 0;
    opterr = 0;
}

/* Rejects an option of other programs by naming the equivalent, if the tool has the option `needs`. */
static void suggest(const struct table *t, const char *word, size_t len) {
    static const struct {
        const char *word, *needs, *advice;
    } habits[] = {
        {"--grep", "select", "--select '.data | tostring | test(\"TEXT\")'"},
        {"--follow", "count-by", "esdb-tail"},
        {"-f", "count-by", "esdb-tail"},
        {"-o", "output", "--output"},
        {"--backwards", "reverse", "--reverse"},
        {"--expected-version", "expect", "--expect"},
    };

    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++)
        if (strlen(habits[i].word) == len && memcmp(habits[i].word, word, len) == 0 && has_long(t, habits[i].needs))
            cmd_usage_error("unknown option %s; use %s", habits[i].word, habits[i].advice);
}

static void refuse(const struct cmd_args *args, const struct table *t, int answer) {
    const char *word = args->argv[optind > 0 ? optind - 1 : 0];

    if (optopt != 0 && optopt < VAL_BASE) {
        if (answer == ':')
            cmd_usage_error("-%c needs an argument", optopt);
        suggest(t, (char[]){'-', (char)optopt}, 2);
        cmd_usage_error("unknown option -%c", optopt);
    }
    if (optopt >= VAL_BASE) {
        const struct cmd_option *o = t->option[optopt - VAL_BASE];

        /* Without other arguments, this is the --version that every tool has. Otherwise, its number is missing, for
         * example because a variable was empty: nothing was done, and that must not look like success. */
        if (answer == ':' && strcmp(o->long_name, "version") == 0 && args->argc == 2)
            version();
        if (answer == ':')
            cmd_usage_error("--%s needs an argument", o->long_name);
        cmd_usage_error("--%s takes no argument", o->long_name);
    }

    size_t len = strcspn(word, "=");
    int near = 0;

    for (int i = 0; i < t->count; i++)
        if (t->option[i]->long_name && len > 2 && strncmp(t->option[i]->long_name, word + 2, len - 2) == 0)
            near++;
    suggest(t, word, len);
    cmd_usage_error("%s option %.*s", near > 1 ? "ambiguous" : "unknown", (int)len, word);
}

static const struct cmd_option *find_option(const struct table *t, int answer) {
    if (answer >= VAL_BASE)
        return t->option[answer - VAL_BASE];
    for (int i = 0; i < t->count; i++)
        if (t->option[i]->short_name == answer)
            return t->option[i];
    return NULL;
}

/* Joins a replacement for a word of the command line. Like argv, it is valid until the process exits. */
static char *new_word(const char *dashes, const char *name, const char *rest) {
    static struct word {
        struct word *next;
        char text[];
    } * words;
    size_t size = strlen(dashes) + strlen(name) + strlen(rest) + 1;
    struct word *w = cmd_alloc(sizeof *w + size);

    snprintf(w->text, size, "%s%s%s", dashes, name, rest);
    w->next = words;
    words = w;
    return w->text;
}

/* Treats "-20" as "-n 20", as head and tail do, if the tool has -n. */
static void take_bare_number(const struct cmd_args *args, const struct table *t) {
    int at = optind > 0 ? optind : 1;
    char *word = at < args->argc ? args->argv[at] : NULL;
    const struct cmd_option *n = find_option(t, 'n');

    if (!n || !n->argument || !word || word[0] != '-' || word[1] < '1' || word[1] > '9' ||
        word[strspn(word + 1, "0123456789") + 1] != '\0')
        return;
    args->argv[at] = new_word("-n", "", word + 1);
}

/* Expands an abbreviation that matches newer options, too, but only one older one. */
static void expand(const struct cmd_args *args, const struct table *t) {
    int at = optind > 0 ? optind : 1, older = 0, newer = 0;
    char *word = at < args->argc ? args->argv[at] : NULL;
    const char *name = NULL;
    size_t len = word ? strcspn(word, "=") : 0;

    if (len <= 2 || strncmp(word, "--", 2) != 0)
        return;
    for (int i = 0; i < t->count; i++) {
        const struct cmd_option *o = t->option[i];

        if (!o->long_name || strncmp(o->long_name, word + 2, len - 2) != 0)
            continue;
        if (o->long_name[len - 2] == '\0')
            return;
        if (t->is_newer[i]) {
            newer++;
        } else {
            older++;
            name = o->long_name;
        }
    }
    if (older != 1 || newer == 0)
        return;
    args->argv[at] = new_word("--", name, word + len);
}

void cmd_ignore_configured_options(void) {
    ignores_configuration = true;
}

static bool was_given(const struct cmd_args *args, const char *long_name) {
    const struct table *t = args->table;
    int i = index_of(t, long_name);

    return i >= 0 && t->was_given[i];
}

/* Returns the next option of the command line; NULL after the last one. */
static const struct cmd_option *next_given(struct cmd_args *args, struct table *t) {
    static char name[64];
    int answer;

    do {
        take_bare_number(args, t);
        expand(args, t);
        answer = getopt_long(args->argc, args->argv, t->shorts, t->longs, NULL);
        if (answer == 1)
            args->argv[++t->operands] = optarg;
    } while (answer == 1);
    if (answer == -1) {
        args->behind = args->argc - optind;
        args->operands = args->argv + optind - t->operands;
        args->count = t->operands + args->behind;
        memmove(args->operands, args->argv + 1, (size_t)t->operands * sizeof *args->operands);
        return NULL;
    }
    if (answer == '?' || answer == ':')
        refuse(args, t, answer);

    const struct cmd_option *o = find_option(t, answer);

    if (answer >= VAL_BASE)
        snprintf(name, sizeof name, "--%s", o->long_name);
    else
        snprintf(name, sizeof name, "-%c", answer);
    args->option = name;
    args->value = optarg;
    if (id_of(o) == OPT_HELP)
        help(args, t, answer < VAL_BASE);
    if (id_of(o) == OPT_VERSION)
        version();
    if (o->long_name)
        t->was_given[index_of(t, o->long_name)] = true;
    return o;
}

/* Returns the next option that the configuration adds; NULL after the last one. */
static const struct cmd_option *next_configured(struct cmd_args *args, struct table *t) {
    const char *name;

    if (ignores_configuration)
        return NULL;
    if (!t->has_ended)
        cmd_config_begin_options();
    t->has_ended = true;
    while ((name = cmd_config_next_option(args, was_given)))
        if (index_of(t, name) >= 0)
            return t->option[index_of(t, name)];
    return NULL;
}

int cmd_next_option(struct cmd_args *args) {
    struct table *t = args->table;

    for (;;) {
        const struct cmd_option *o = t->has_ended ? NULL : next_given(args, t);

        if (!o && !(o = next_configured(args, t)))
            return 0;
        if (!cmd_store_option(args, id_of(o)) && !cmd_output_option(args, id_of(o)) &&
            !cmd_selection_option(args, id_of(o)))
            return id_of(o);
    }
}
