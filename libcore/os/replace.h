/* replace.h: the one way to replace a file atomically, for the library and the tools. The caller writes it under a temporary
 * name, which it chooses and opens as its rules for owners and concurrent writers require. As in calls.h: 0, else -errno. */
#ifndef ES_OS_REPLACE_H
#define ES_OS_REPLACE_H

#include "libcore/esdb/text.h"

enum es_syncs {
    ES_SYNC_CONTENT = 1, /* before the rename: a power cut leaves the old file or the whole new one */
    ES_SYNC_NAME = 2,    /* after it: a power cut leaves the new one */
};

/* Renames `temporary`, which is open as fd and stays so, to `name`. dir may be AT_FDCWD. rc is the result of writing
 * it: after that or any other failure, the temporary file is removed, and the error is returned. */
int es_replace(int dir, int fd, const char *temporary, const char *name, unsigned syncs, int rc);

/* The same for paths and an empty file: writes the text first, and closes fd. It is meant for state files, which keep
 * their owner when root replaces them (es_own_like), so do not use it for keys or exports. */
int es_replace_by_text(int fd, const char *temporary, const char *path, struct esdb_text text, unsigned syncs);

/* Syncs the directory that contains a path. */
int es_sync_parent(const char *path);

#endif
