/* help.c: -h, --help and --help=options (for pages and completions). */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/common/cmd.h"
#include "cmd/output/pager.h"

#define HELP_WIDTH 80u
#define HELP_COLUMN 31u /* where the description of an option begins */
#define SHORT_USAGES 3u /* of more usages, -h only names the actions */
#define SHORT_EXAMPLES 3u
#define NAMES_ROOM 64

/* Prints text from `column` on. A word that would cross the margin begins a new line, indented by `indent`. Returns the
 * column after the last word. */
static unsigned put_words(struct cmd_out *out, unsigned column, unsigned indent, const char *text, size_t len) {
    const char *end = text + len;

    while (text < end) {
        size_t spaces = strspn(text, " "), word;

        if (spaces > (size_t)(end - text))
            spaces = (size_t)(end - text);
        word = strcspn(text + spaces, " \n");
        if (word > (size_t)(end - text) - spaces)
            word = (size_t)(end - text) - spaces;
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

/* Writes the left column: "  -n, --limit N". Returns its length. */
static unsigned name_option(char left[NAMES_ROOM], const struct es_option *o) {
    size_t len = (size_t)snprintf(left, NAMES_ROOM, "      ");

    if (o->short_name)
        len = (size_t)snprintf(left, NAMES_ROOM, "  -%c%s", o->short_name, o->name ? ", " : "");
    if (o->name)
        len += (size_t)snprintf(left + len, NAMES_ROOM - len, "--%s", o->name);
    if (o->argument && o->argument[0] == '[')
        snprintf(left + len, NAMES_ROOM - len, "[=%s", o->argument + 1);
    else if (o->argument)
        snprintf(left + len, NAMES_ROOM - len, " %s", o->argument);
    return (unsigned)strlen(left);
}

/* Prints an option with the first `len` bytes of its description, which begins at `column`. */
static void print_option_at(struct cmd_out *out, const struct es_option *o, unsigned column, size_t len) {
    char left[NAMES_ROOM];

    if (name_option(left, o) > column - 2)
        cmd_out_printf(out, "%s\n%*s", left, (int)column, "");
    else
        cmd_out_printf(out, "%-*s", (int)column, left);
    put_words(out, column, column, o->help, len);
    cmd_out_text(out, "\n");
}

static void print_option(struct cmd_out *out, const struct es_option *o) {
    print_option_at(out, o, HELP_COLUMN, strlen(o->help));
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
    "system error, or an earlier I/O error that needs esdb-verify --repair",
    "usage error: an option or setting is wrong, or the store does not exist",
    "conflict with what is stored, such as a version, an event id or a name",
    "not found: what was named does not exist, or nothing matched",
    "damage was found",
    "unavailable: nothing was written, try again",
    "permission denied",
    "invalid input; the message gives the line, byte and reason",
    "the result is incomplete, or a check failed",
    "outcome unknown: the change may have been made; see the manual page",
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
    if (tool->print_contents)
        tool->print_contents(out);
    cmd_out_text(out, "\n");
    print_usage(out, tool);
    for (const struct es_option_group *g = tool->groups; g && g->title; g++) {
        if (g == tool->groups || strcmp(g->title, g[-1].title) != 0)
            cmd_out_printf(out, "\n%s:\n", g->title);
        for (const struct es_option *o = g->options; o->help; o++)
            print_option(out, o);
    }
    cmd_out_text(out, "\nHelp:\n");
    for (const struct es_option *o = cmd_help_options; o->help; o++)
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

/* ---- -h: one screen, made of parts of --help ---- */

static const char *next_line(const char *text) {
    const char *end = strchrnul(text, '\n');

    return *end ? end + 1 : end;
}

/* Prints the usages that begin with an action as one: "create | list | remove ...". */
static void print_short_usage(struct cmd_out *out, const struct cmd_tool *tool) {
    const unsigned indent = (unsigned)(strlen("Usage: ") + strlen(tool->name) + 1);
    struct es_buffer actions = {0};
    const char *word = "Usage:", *last = "";
    unsigned count = 0;

    for (const char *line = tool->synopsis; *line; line = next_line(line))
        count++;
    for (const char *line = tool->synopsis; *line; line = next_line(line)) {
        size_t len = strcspn(line, " \n");

        if (count <= SHORT_USAGES || !islower((unsigned char)*line)) {
            cmd_out_printf(out, "%-6s %s %.*s\n", word, tool->name, (int)strcspn(line, "\n"), line);
            word = "";
        } else if (strncmp(line, last, len + 1) != 0) {
            es_buffer_add_string(&actions, *last ? " | " : "");
            for (size_t i = 0; i < len; i++)
                es_buffer_add_text(&actions, line[i] == '|' ? FMT_TEXT(" | ") : (struct esdb_text){line + i, 1});
            last = line;
        }
    }
    if (*last) {
        es_buffer_add(&actions, " ...", sizeof " ...");
        cmd_out_printf(out, "%-6s %s ", word, tool->name);
        put_words(out, indent, indent, cmd_buffer_text(&actions).at, actions.len - 1);
        cmd_out_text(out, "\n");
    }
    es_buffer_release(&actions);
}

/* Leaves out comments, and commands that only prepare for the tool. An indented line continues a command. */
static void print_first_examples(struct cmd_out *out, const struct cmd_tool *tool) {
    unsigned count = 0;
    bool is_shown = false;

    cmd_out_text(out, "\nExamples:\n");
    for (const char *line = tool->examples; *line; line = next_line(line)) {
        size_t len = strcspn(line, "\n");

        if (*line != ' ')
            is_shown = *line != '#' && memmem(line, len, tool->name, strlen(tool->name)) && ++count <= SHORT_EXAMPLES;
        if (is_shown)
            cmd_out_printf(out, "  %.*s\n", (int)len, line);
    }
}

/* Returns the length of the first clause of a description, and of those after it that fit into `room`. */
static size_t clauses_within(const char *help, size_t room) {
    size_t len = 0;
    int depth = 0;

    for (size_t i = 0; len == 0 || i <= room; i++) {
        if (help[i] == '\0')
            return i;
        depth += (help[i] == '(') - (help[i] == ')');
        if (help[i] == ';' && depth == 0)
            len = i;
    }
    return len;
}

static bool is_main_option(const struct cmd_tool *tool, const struct es_option *o) {
    if (tool->main_options)
        return o->name && es_has_word(tool->main_options, o->name);
    return o->id != CMD_OPT_HELP && o->id != CMD_OPT_VERSION;
}

static void print_main_options(struct cmd_out *out, const struct cmd_tool *tool) {
    char left[NAMES_ROOM];
    unsigned column = 0;

    for (const struct es_option *const *o = cmd_all_options(); *o; o++)
        if (is_main_option(tool, *o) && name_option(left, *o) + 2 > column)
            column = name_option(left, *o) + 2;
    if (column == 0)
        return;
    cmd_out_text(out, "\nOptions:\n");
    for (const struct es_option *const *o = cmd_all_options(); *o; o++)
        if (is_main_option(tool, *o))
            print_option_at(out, *o, column, clauses_within((*o)->help, HELP_WIDTH - column));
}

void cmd_print_short_help(const struct cmd_tool *tool) {
    struct cmd_out *out = cmd_stdout();

    print_short_usage(out, tool);
    cmd_out_printf(out, "%c%s.\n", toupper((unsigned char)*tool->summary), tool->summary + 1);
    print_first_examples(out, tool);
    if (tool->print_contents)
        tool->print_contents(out);
    print_main_options(out, tool);
    cmd_out_printf(out, "For the rest, see '%s --help' or 'man %s'.\n", tool->name, tool->name);
}

/* ---- for programs ---- */

static void print_option_lines(struct cmd_out *out) {
    for (const struct es_option *const *all = cmd_all_options(); *all; all++) {
        const struct es_option *o = *all;
        char short_name[3] = {'-', o->short_name, '\0'};

        cmd_out_printf(out, "%s\t%s%s\t%s\t%s\n", o->short_name ? short_name : "", o->name ? "--" : "",
                       o->name ? o->name : "", o->argument ? o->argument : "", o->help);
    }
}

void cmd_help(const struct cmd_tool *tool, const struct cmd_given *g) {
    struct cmd_out *out = cmd_stdout();

    if (g->value && strcmp(g->value, "options") != 0)
        cmd_usage_error("--help=%s: only --help=options is known", g->value);
    if (g->value) {
        print_option_lines(out);
    } else if (strcmp(g->option, "-h") == 0) {
        cmd_print_short_help(tool);
    } else {
        if (!cmd_was_given("no-pager"))
            cmd_page_if_long();
        print_long_help(out, tool);
    }
    exit(cmd_finish(0));
}
