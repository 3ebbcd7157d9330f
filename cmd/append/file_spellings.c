/* file_spellings.c: see file_spellings.h. */
#include "cmd/append/file_spellings.h"

#include <stdlib.h>
#include <unistd.h>

#include "cmd/append/file_patterns.h"
#include "cmd/append/file_survey.h"
#include "cmd/common/cmd.h"
#include "libcore/base/each.h"
#include "libcore/import/log_files/log_names.h"

/* The folders of a pattern before its first wildcard. Both are owned, and empty or end with a slash. */
struct root {
    char *spelled, *absolute;
};

static char *join(struct esdb_text first, const char *second, const char *third) {
    struct es_buffer text = {0};

    es_buffer_add_text(&text, first);
    es_buffer_add_string(&text, second);
    es_buffer_add_string(&text, third);
    char *joined = es_buffer_take(&text);

    cmd_need_memory(joined != NULL);
    return joined;
}

/* Resolves the longest part of the folder that still exists. */
char *cmd_absolute_path(const char *directory, const char *path) {
    char *whole = *path == '/' ? join(fmt_text(path), "", "") : join(fmt_text(directory ? directory : "."), "/", path);

    for (char *slash = strrchr(whole, '/'); slash && slash > whole;
         slash = memrchr(whole, '/', (size_t)(slash - whole))) {
        *slash = '\0';
        char *real = realpath(whole, NULL);

        *slash = '/';
        if (!real)
            continue;
        char *absolute = join(fmt_text(strcmp(real, "/") == 0 ? "" : real), slash, "");

        free(real);
        free(whole);
        return absolute;
    }
    return whole;
}

static struct es_buffer find_roots(void) {
    struct es_buffer roots = {0};

    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g)) {
        struct esdb_text fixed = {g->value, strcspn(g->value, CMD_WILDCARDS)};

        while (fixed.len > 0 && !fmt_text_ends(fixed, "/"))
            fixed.len--;
        char *spelled = join(fixed, "", "");
        struct root root = {spelled, cmd_absolute_path(NULL, spelled)};

        cmd_need_memory(es_buffer_add(&roots, &root, sizeof root) == 0);
    }
    return roots;
}

/* NULL: no pattern matches the path. */
static char *spell_as_pattern(const struct es_buffer *roots, const char *absolute) {
    for (ES_EACH(root, root, *roots)) {
        if (!fmt_begins(absolute, root->absolute))
            continue;
        char *path = join(fmt_text(root->spelled), absolute + strlen(root->absolute), "");

        if (cmd_is_matched(path))
            return path;
        free(path);
    }
    return NULL;
}

static bool has_folder(const char *path) {
    char *folder = join(es_path_folder(path), ".", "");
    bool exists = access(folder, F_OK) == 0;

    free(folder);
    return exists;
}

/* A relative path that fits the patterns in another working directory has moved there with its tree, unless it is a finished
 * file whose folder is still in place. `directory` NULL: it was that of this run, or is unknown. */
static void respell(const struct es_buffer *roots, const char *directory, char **path) {
    bool is_from_elsewhere = directory && **path != '/', is_matched = cmd_is_matched(*path);

    if (!**path || (is_matched && !is_from_elsewhere))
        return;
    char *absolute = cmd_absolute_path(directory, *path), *spelled = spell_as_pattern(roots, absolute);

    if (spelled)
        cmd_need_memory(es_file_record_set_path(path, spelled) == 0);
    else if (is_from_elsewhere && (!is_matched || (cmd_has("finished") && has_folder(absolute))))
        cmd_need_memory(es_file_record_set_path(path, absolute) == 0);
    free(spelled);
    free(absolute);
}

static bool has_moved_here(const char *directory, const char *path) {
    return *path != '/' && access(directory, F_OK) != 0 && access(path, F_OK) == 0;
}

void cmd_respell_records(struct es_file_records *records) {
    struct es_buffer roots = find_roots();

    records->directory = getcwd(NULL, 0);
    for (size_t k = 0; k < records->count; k++) {
        struct es_file_record *r = &records->at[k];
        bool is_from_here = r->directory && records->directory && strcmp(r->directory, records->directory) == 0;

        if (r->folder != 0)
            continue;
        respell(&roots, is_from_here ? NULL : r->directory, &r->path);
        respell(&roots, is_from_here ? NULL : r->directory, &r->log);
        /* The old working directory must not be consulted again: another tree may take its place. */
        r->is_changed |= r->directory && !is_from_here && has_moved_here(r->directory, r->path);
        r->has_moved_away = *r->path && !cmd_is_matched(r->path) && access(r->path, F_OK) != 0;
    }
    for (ES_EACH(root, root, roots)) {
        free(root->spelled);
        free(root->absolute);
    }
    es_buffer_release(&roots);
}
