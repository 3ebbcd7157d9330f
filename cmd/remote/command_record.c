/* command_record.c: see command_record.h. */
#include "cmd/remote/command_record.h"

#include "cmd/options/parser.h"
#include "cmd/options/store.h"
#include "cmd/select/link_option.h"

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

void cmd_record_write(struct es_buffer *request, const char *without) {
    const struct cmd_command_line *line = cmd_command_line();

    for (const struct cmd_given *given = line->given; given && !given->is_configured; given = given->next) {
        struct esdb_text name = fmt_text(given->row->name);

        if (given->is_file_text)
            name.len -= FMT_LEN("-file");
        if (!(given->row->flags & ES_ON_CLIENT) && !(without && fmt_text_is(name, without)))
            add_pair(request, RUN_OPTION, name, given->value);
    }
    for (int i = 0; i < line->args->count; i++) {
        const char *operand = line->args->operands[i];

        if (operand != cmd_store_given() && !cmd_is_link_stream(operand))
            sv_packet_add(request, RUN_OPERAND, fmt_text(operand));
    }
}
