#include "cmd/options/action.h"

#include <unistd.h>

#include "libcore/base/nearest_name.h"

size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size,
                       const char *hint) {
    struct es_buffer names = {0};
    struct es_nearest_name nearest = {.given = fmt_text(args->count > 0 ? args->operands[0] : "")};

    for (size_t i = 0; i < count; i++) {
        const char *name = *(const char *const *)(const void *)((const char *)table + i * row_size);

        if (args->count > 0 && strcmp(args->operands[0], name) == 0) {
            es_buffer_release(&names);
            return i;
        }
        es_nearest_name_offer(&nearest, fmt_text(name));
        if (i > 0)
            es_buffer_add_string(&names, i + 1 < count ? ", " : " or ");
        es_buffer_add_string(&names, name);
    }
    if (args->count == 0)
        cmd_usage_error("missing action; use %.*s", (int)names.len, names.chars);
    if (nearest.name[0] && isatty(STDERR_FILENO))
        cmd_usage_error("unknown action '%s'; did you mean %s?", args->operands[0], nearest.name);
    cmd_usage_error("unknown action '%s'; use %.*s%s", args->operands[0], (int)names.len, names.chars, hint);
}

const struct cmd_given *cmd_foreign_option(const char *action) {
    const struct cmd_given *g = cmd_command_line()->given;

    while (g && (!g->row->actions || es_has_word(g->row->actions, action)))
        g = g->next;
    return g;
}

void cmd_check_action_options(const char *action) {
    const struct cmd_given *g = cmd_foreign_option(action);

    if (g)
        cmd_usage_error("%s can only be used with %s, not with %s", g->option, g->row->actions, action);
}
