#include "cmd/options/action.h"

#include "libcore/base/nearest_name.h"

/* Returns whether other programs use the word for this action. An action has the same meaning in all tools that have it. */
static bool is_other_name(const char *word, const char *action) {
    static const struct {
        const char *actions, *other_names;
    } rows[] = {
        {"list", "all count names"},
        {"info show status load", "info show status describe inspect get view stat stats"},
        {"load", "read cat latest restore"},
        {"create save register issue add", "create add new put make"},
        {"save", "write store take set"},
        {"delete remove revoke", "delete remove rm del drop destroy unsubscribe"},
        {"undelete", "restore recover undo"},
        {"truncate prune", "trim purge clean cleanup clear gc"},
        {"set", "retention policy config alter update"},
        {"seek", "reset rewind replay move reset-offsets"},
        {"ack", "commit acknowledge skip"},
        {"lag", "pending backlog"},
        {"parked", "failed failures errors dead dlq dead-letters retry"},
        {"check verify", "check verify validate test health"},
        {"status", "leader members nodes"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (es_has_word(rows[i].actions, action) && es_has_word(rows[i].other_names, word))
            return true;
    return false;
}

size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size,
                       const char *hint) {
    struct es_buffer names = {0};
    const char *equivalent = NULL;
    struct es_nearest_name nearest = {.given = fmt_text(args->count > 0 ? args->operands[0] : "")};

    for (size_t i = 0; i < count; i++) {
        const char *name = *(const char *const *)(const void *)((const char *)table + i * row_size);

        if (args->count > 0 && strcmp(args->operands[0], name) == 0) {
            es_buffer_release(&names);
            return i;
        }
        if (args->count > 0 && !equivalent && is_other_name(args->operands[0], name))
            equivalent = name;
        es_nearest_name_offer(&nearest, fmt_text(name));
        if (i > 0)
            es_buffer_add_string(&names, i + 1 < count ? ", " : " or ");
        es_buffer_add_string(&names, name);
    }
    if (args->count == 0)
        cmd_usage_error("missing action; use %.*s", (int)names.len, names.chars);
    if (equivalent)
        cmd_usage_error("unknown action '%s'; use %s", args->operands[0], equivalent);
    if (nearest.name[0])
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
