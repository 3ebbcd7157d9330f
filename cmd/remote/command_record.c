/* command_record.c: see command_record.h. */
#include "cmd/remote/command_record.h"

#include "cmd/common/internal.h"

static const struct cmd_args *arguments;
static struct es_buffer options; /* packets */
static size_t last;              /* where the last one begins */

void cmd_record_begin(const struct cmd_args *args) {
    arguments = args;
}

static const char *long_name(const char *option) {
    if (option[1] == '-')
        return option + 2;
    for (const struct cmd_group *g = cmd_tool()->groups; g->title; g++)
        for (const struct cmd_option *o = g->options; o->short_name || o->long_name; o++)
            if (o->short_name == option[1])
                return o->long_name;
    return NULL;
}

static void add_pair(struct es_buffer *b, char type, struct esdb_text name, const char *value) {
    struct es_buffer pair = {0};

    es_buffer_printf(&pair, "%.*s%s%s", (int)name.len, name.at, value ? "=" : "", value ? value : "");
    sv_packet_add_record(b, type, &pair);
}

void cmd_add_variable(struct es_buffer *request, const char *name, const char *value) {
    if (value)
        add_pair(request, RUN_VARIABLE, fmt_text(name), value);
}

void cmd_add_option(struct es_buffer *request, const char *name, const char *value) {
    add_pair(request, RUN_OPTION, fmt_text(name), value);
}

void cmd_record_option(const struct cmd_args *args) {
    const char *name = long_name(args->option);

    last = options.len;
    if (name)
        cmd_add_option(&options, name, args->value);
}

static struct esdb_text name_of(struct esdb_text option) {
    const char *equals = memchr(option.at, '=', option.len);

    return (struct esdb_text){option.at, equals ? (size_t)(equals - option.at) : option.len};
}

static bool is(struct esdb_text option, const char *name) {
    return name && name_of(option).len == strlen(name) && memcmp(option.at, name, strlen(name)) == 0;
}

void cmd_record_program(const char *text) {
    const size_t suffix = strlen("-file");
    struct esdb_text rest = {cmd_buffer_text(&options).at + last, options.len - last}, name;
    struct sv_packet p;

    if (!sv_packet_take(&rest, &p) || (name = name_of(p.text)).len <= suffix)
        return;
    options.len = last;
    add_pair(&options, RUN_OPTION, (struct esdb_text){name.at, name.len - suffix}, text);
}

bool cmd_record_has(const char *name) {
    struct sv_packet p;

    for (struct esdb_text rest = cmd_buffer_text(&options); sv_packet_take(&rest, &p);)
        if (is(p.text, name))
            return true;
    return false;
}

const char *cmd_record_action(void) {
    return arguments->count > 0 ? arguments->operands[0] : "";
}

/* These options concern the client's host. Variables tell the served tool what it has to know of them. */
static bool stays(struct esdb_text option) {
    static const char *const names[] = {"store", "seen", "cursor-file", "exec", "exec-loop", "no-pager"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (is(option, names[i]))
            return true;
    return false;
}

void cmd_record_write(struct es_buffer *request, const char *without) {
    struct sv_packet p;

    for (struct esdb_text rest = cmd_buffer_text(&options); sv_packet_take(&rest, &p);)
        if (!stays(p.text) && !is(p.text, without))
            sv_packet_add(request, RUN_OPTION, p.text);
    for (int i = 0; i < arguments->count; i++)
        if (!cmd_stands_for_option(arguments->operands[i]))
            sv_packet_add(request, RUN_OPERAND, fmt_text(arguments->operands[i]));
}
