/* store_names.c: finds stores by name in the configuration. */
#include "cmd/config/store_names.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/config/addresses.h"
#include "cmd/config/config.h"

static const struct cmd_config_entry *found; /* by the last lookup */

/* Returns the first problem that affects the store (NULL: any store), or NULL. */
static const char *problem_of(const struct cmd_config_source *s, const char *name) {
    for (size_t i = 0; i < s->problem_count; i++) {
        const struct cmd_config_problem *p = &s->problems[i];
        if (!p->is_warning && (!p->store || !name || strcmp(p->store, name) == 0))
            return p->text;
    }
    return NULL;
}

/* Reports that problem. Returns whether there is one. */
static bool report(const struct cmd_config_source *s, const char *name) {
    const char *problem = problem_of(s, name);
    if (problem)
        cmd_message("%s", problem);
    return problem != NULL;
}

const struct cmd_config_entry *cmd_config_store_entry(const char *name, const struct cmd_config_source **source) {
    const struct cmd_config *c = cmd_config();
    for (const struct cmd_config_source *s = c->sources + 1; s < c->sources + c->count && !problem_of(s, name); s++)
        for (size_t i = s->entry_count; i-- > 0;)
            if (s->entries[i].store && strcmp(s->entries[i].store, name) == 0) {
                if (source)
                    *source = s;
                return &s->entries[i];
            }
    return NULL;
}

int cmd_config_store(const char *name, const char **out) {
    const struct cmd_config *c = cmd_config();
    bool is_first = true;
    found = cmd_config_store_entry(name, NULL);
    if (found)
        *out = found->value;
    for (const struct cmd_config_source *s = c->sources + 1; !found && s < c->sources + c->count; s++) {
        if (report(s, name)) /* after a file that is in order, a name may still be meant as a path */
            return is_first ? ES_EXIT_USAGE : 0;
        is_first = is_first && !s->exists;
    }
    return 0;
}

const char *cmd_config_store_file(const char *variable) {
    const char *value = getenv(variable);
    if (value && *value)
        return value;
    for (int i = 0; found && i < CMD_STORE_FILES; i++)
        if (strcmp(cmd_store_files[i].variable, variable) == 0)
            return found->files[i];
    return NULL;
}

int cmd_config_stores(cmd_named_store *fn, void *context) {
    const struct cmd_config *c = cmd_config();
    bool has_stores = false;
    int status = 0;
    for (size_t k = 1; k < c->count && status == 0 && !has_stores; k++) {
        struct cmd_config_source s = {.name = c->sources[k].name, .path = c->sources[k].path};
        cmd_config_read_file(&s, c->is_named);
        status = report(&s, NULL) ? ES_EXIT_USAGE : 0;
        for (size_t i = 0; i < s.entry_count && status == 0; i++) {
            has_stores |= s.entries[i].store != NULL;
            if (s.entries[i].store && !cmd_is_address(s.entries[i].value))
                fn(context, s.entries[i].store, s.entries[i].value);
        }
        cmd_config_source_release(&s);
    }
    return status;
}
