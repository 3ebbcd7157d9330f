#include "cmd/options/action.h"

size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size) {
    struct es_buffer names = {0};

    for (size_t i = 0; i < count; i++) {
        const char *name = *(const char *const *)(const void *)((const char *)table + i * row_size);

        if (args->count > 0 && strcmp(args->operands[0], name) == 0) {
            es_buffer_release(&names);
            return i;
        }
        if (i > 0)
            es_buffer_add_string(&names, i + 1 < count ? ", " : " or ");
        es_buffer_add_string(&names, name);
    }
    if (args->count == 0)
        cmd_usage_error("missing action; use %.*s", (int)names.len, names.chars);
    cmd_usage_error("unknown action '%s'; use %.*s", args->operands[0], (int)names.len, names.chars);
}

void cmd_check_action_options(const struct es_option_group *groups, const char *action) {
    static const char prefix[] = "Options for ";

    for (; groups->title; groups++) {
        if (!fmt_begins(groups->title, prefix) || (action && es_has_word(groups->title + strlen(prefix), action)))
            continue;
        for (const struct es_option *o = groups->options; o->name; o++)
            if (cmd_was_given(o->name))
                cmd_usage_error("--%s can only be used with %s%s%s", o->name, groups->title + strlen(prefix),
                                action ? ", not with " : "", action ? action : "");
    }
}
