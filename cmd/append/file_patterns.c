/* file_patterns.c: see file_patterns.h. glob(3) is not used, because it looks up users, for which a static program would have to
 * load modules. */
#include "cmd/append/file_patterns.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "libcore/import/log_files/log_names.h"

#define ANY_DEPTH "**"

/* A part of a path or pattern between two slashes. One that is too long for a name matches none. */
struct part {
    char text[NAME_MAX + 2];
    const char *rest; /* empty, or it begins with a slash */
};

static struct part first_part(const char *path) {
    struct part part = {.rest = strchrnul(path, '/')};

    snprintf(part.text, sizeof part.text, "%.*s", (int)(part.rest - path), path);
    return part;
}

bool cmd_pattern_matches(const char *pattern, const char *path) {
    struct part wanted = first_part(pattern), name = first_part(path);

    if (strcmp(wanted.text, ANY_DEPTH) == 0)
        return *path != '/' && (cmd_pattern_matches(*wanted.rest ? wanted.rest + 1 : "*", path) ||
                                (*name.rest && *path != '.' && cmd_pattern_matches(pattern, name.rest + 1)));
    if (!*wanted.text != !*name.text || fnmatch(wanted.text, name.text, FNM_PERIOD) != 0)
        return false;
    return *wanted.rest && *name.rest ? cmd_pattern_matches(wanted.rest + 1, name.rest + 1)
                                      : *wanted.rest == *name.rest;
}

bool cmd_is_matched(const char *path) {
    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g))
        if (cmd_pattern_matches(g->value, path))
            return true;
    return false;
}

/* ---- exclusions ---- */

/* Skips the slashes and the "." before the next name. */
static const char *next_name(const char *path) {
    while (*path == '/' || fmt_begins(path, "./"))
        path++;
    return path;
}

static bool matches_at_any_depth(const char *pattern, const char *path);

/* Returns whether the pattern matches the path, or one of the directories that lead to it. */
static bool matches_from_start(const char *pattern, const char *path) {
    pattern = next_name(pattern);
    path = next_name(path);
    if (!*pattern)
        return true;
    struct part wanted = first_part(pattern), name = first_part(path);

    if (strcmp(wanted.text, ANY_DEPTH) == 0)
        return matches_at_any_depth(wanted.rest, path);
    if (*wanted.rest && !*name.rest) /* a directory is wanted */
        return false;
    return *path && fnmatch(wanted.text, name.text, 0) == 0 && matches_from_start(wanted.rest, name.rest);
}

static bool matches_at_any_depth(const char *pattern, const char *path) {
    while (!matches_from_start(pattern, path)) {
        if (!*path)
            return false;
        path = strchrnul(next_name(path), '/');
    }
    return true;
}

/* The pattern may spell the folder as the path does, or without its symbolic links and "..". */
static bool matches_absolute(const char *pattern, const char *path) {
    struct esdb_text folder = es_path_folder(path);
    char spelled[PATH_MAX], whole[2 * PATH_MAX];

    if (*path == '/' && matches_from_start(pattern, path))
        return true;
    if (*path != '/' && getcwd(whole, PATH_MAX)) {
        snprintf(whole + strlen(whole), PATH_MAX, "/%s", path);
        if (matches_from_start(pattern, whole))
            return true;
    }
    snprintf(spelled, sizeof spelled, "%.*s.", (int)folder.len, folder.at);
    if (!realpath(spelled, whole))
        return false;
    snprintf(whole + strlen(whole), PATH_MAX, "/%s", es_path_name(path));
    return matches_from_start(pattern, whole);
}

/* A path that ends with a slash is a directory. */
bool cmd_is_excluded(const char *path) {
    const char *name = es_path_name(path);

    for (const struct cmd_given *g = cmd_first("exclude"); g; g = cmd_next(g)) {
        const char *pattern = g->value;

        if (!strchr(pattern, '/') ? *name && fnmatch(pattern, name, 0) == 0
            : *pattern == '/'     ? matches_absolute(pattern, path)
                                  : matches_at_any_depth(pattern, path))
            return true;
    }
    return false;
}

/* ---- finding ---- */

struct search {
    const struct cmd_pattern_walk *walk;
    size_t pattern;
    char path[PATH_MAX];
};

static void expand(struct search *s, size_t len, const char *pattern);

/* Adds a name to the first `len` bytes of the path. `rest` of the pattern is empty, or begins with a slash. */
static void descend(struct search *s, size_t len, const char *name, const char *rest) {
    len += (size_t)snprintf(s->path + len, PATH_MAX - len, "%s%.1s", name, rest);
    if (len >= PATH_MAX)
        s->walk->failed(s->walk->context, s->path, ENAMETOOLONG);
    else if (cmd_is_excluded(s->path))
        return;
    else if (*rest)
        expand(s, len, rest + 1);
    else
        s->walk->found(s->walk->context, s->path, s->pattern);
}

static bool is_directory(struct search *s, size_t len, const struct dirent *entry) {
    struct stat st;

    if (entry->d_type != DT_UNKNOWN)
        return entry->d_type == DT_DIR;
    snprintf(s->path + len, PATH_MAX - len, "%s", entry->d_name);
    return lstat(s->path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* A symbolic link counts as one directory, and is not searched any deeper, so that no loop is followed. */
static void descend_to_any_depth(struct search *s, size_t len, const struct dirent *entry, const char *rest) {
    if (is_directory(s, len, entry)) {
        char again[PATH_MAX];

        snprintf(again, sizeof again, "/" ANY_DEPTH "%s", rest);
        descend(s, len, entry->d_name, again);
    } else if (!*rest || entry->d_type != DT_REG) {
        descend(s, len, entry->d_name, rest);
    }
}

/* Asks about a name that only a wildcard matches. */
static bool is_all_excluded(const char *folder) {
    char path[PATH_MAX + 2];

    snprintf(path, sizeof path, "%s\1", folder);
    return cmd_is_excluded(path);
}

/* tar and rsync would leave out a directory of that name, but a pattern without a slash is only for files. */
static void warn_if_named_by_exclusion(struct search *s, size_t len, const struct dirent *entry) {
    static bool has_warned;

    for (const struct cmd_given *g = cmd_first("exclude"); g && !has_warned; g = cmd_next(g)) {
        if (strcmp(g->value, entry->d_name) != 0)
            continue;
        snprintf(s->path + len, PATH_MAX - len, "%s/", entry->d_name);
        has_warned = access(s->path, F_OK) == 0 && !cmd_is_excluded(s->path); /* the slash asks for a directory */
        if (has_warned)
            es_warn(ES_WARN_DOUBTFUL_ARGUMENT,
                    "--exclude %s leaves out only files; add a slash to leave out the directory %s", g->value, s->path);
    }
}

static void search_directory(struct search *s, size_t len, const struct part *part) {
    DIR *dir = opendir(len > 0 ? s->path : ".");

    while (dir) {
        errno = 0;
        const struct dirent *entry = readdir(dir);

        if (!entry)
            break;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
            fnmatch(part->text, entry->d_name, FNM_PERIOD) != 0)
            continue;
        if (*part->rest || strcmp(part->text, ANY_DEPTH) == 0)
            warn_if_named_by_exclusion(s, len, entry);
        if (strcmp(part->text, ANY_DEPTH) == 0)
            descend_to_any_depth(s, len, entry, part->rest);
        else
            descend(s, len, entry->d_name, part->rest);
    }
    s->path[len] = '\0';
    int error = errno;

    if (error != 0 && !is_all_excluded(s->path))
        s->walk->failed(s->walk->context, len > 0 ? s->path : ".", error);
    if (dir)
        closedir(dir);
}

static void expand(struct search *s, size_t len, const char *pattern) {
    struct part part = first_part(pattern);

    if (!strpbrk(part.text, CMD_WILDCARDS)) {
        descend(s, len, part.text, part.rest);
        return;
    }
    s->path[len] = '\0';
    search_directory(s, len, &part);
    if (strcmp(part.text, ANY_DEPTH) == 0 && *part.rest)
        expand(s, len, part.rest + 1);
}

void cmd_walk_patterns(const struct cmd_pattern_walk *walk) {
    struct search s = {.walk = walk};

    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g), s.pattern++)
        expand(&s, 0, g->value);
}
