/* file_patterns.h: the patterns of --files and --exclude. */
#ifndef CMD_APPEND_FILE_PATTERNS_H
#define CMD_APPEND_FILE_PATTERNS_H

#include <stdbool.h>
#include <stddef.h>

#define CMD_WILDCARDS "*?[\\"

struct cmd_pattern_walk {
    void *context;
    void (*found)(void *context, const char *path, size_t pattern); /* which need not exist, or be a file */
    void (*failed)(void *context, const char *path, int error);
};

/* Reports the paths that match any --files, and no --exclude. */
void cmd_walk_patterns(const struct cmd_pattern_walk *walk);

/* Return whether this pattern, or any --files, would find the path as it is spelled. The file need not exist. */
bool cmd_pattern_matches(const char *pattern, const char *path);
bool cmd_is_matched(const char *path);

bool cmd_is_excluded(const char *path);

#endif
