/* archive_merge.h: merges the events of a store with those of its archives, for --with-archive. */
#ifndef CMD_THROUGH_H
#define CMD_THROUGH_H

#include "cmd/common/cmd.h"

struct cmd_through {
    esdb_cursor *store;
    esdb_archive *place;          /* NULL: no archives */
    esdb_archive_cursor *archive; /* likewise */
    struct esdb_event event[2];   /* the next event of each source */
    int rc[2];                    /* the result of each source; 1: not fetched yet */
    bool asked[2], reverse;
    uint64_t left;
    struct esdb_query range; /* of archived events that belong to the answer */
};

/* Opens both. where: as for esdb_archive_open. 0, or what esdb_cursor_open and the others return. */
int cmd_through_open(struct cmd_through *t, esdb *db, const struct esdb_query *q, bool with_archive, const char *where,
                     struct esdb_error *err);

/* As esdb_cursor_next: in order of positions, each once. */
int cmd_through_next(struct cmd_through *t, struct esdb_event *out, struct esdb_error *err);

/* Reports events on which --select failed (8), and missing archives (9). Returns 0 or that status. */
int cmd_through_report(const struct cmd_through *t);
void cmd_through_close(struct cmd_through *t);

#endif
