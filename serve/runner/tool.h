/* tool.h: a tool in a child process, for sv_run_tool() and for runs.c. */
#ifndef SV_TOOLS_TOOL_H
#define SV_TOOLS_TOOL_H

#include <sys/types.h>

#include "serve/http/request.h"

struct http_child {
    pid_t pid;            /* 0: none */
    int output, messages; /* a pipe that does not block, and a file; -1: none */
};

/* Starts the tool beside this program that the first word names. Words, and variables for its environment, each end with a
 * NUL. `control` becomes its descriptor 3, unless it is -1. 0 or an errno. */
int sv_start_child(struct http_child *c, const struct es_buffer *words, const struct es_buffer *variables, int input,
                   int control);

/* Adds a variable of serve/wire/run_protocol.h. */
void sv_add_variable(struct es_buffer *variables, const char *name, const char *value);

/* Adds the variables that keep a tool from showing more than was checked: esdb-sub from events that were parked since, and a fold
 * from snapshots, unless the client may read those of the stream; NULL: of the streams in the parameters. */
void sv_restrict_tool(const struct http_request *r, const char *tool, const char *stream, struct es_buffer *variables);

/* Returns a descriptor from which the text can be read; -1: see errno. */
int sv_memory_file(struct esdb_text text);

/* Kills the tool unless it was waited for, and closes the descriptors. Not on the event loop. */
void sv_end_child(struct http_child *c);

#endif
