/* cursors.c: see cursors.h. */
#include "cmd/read/cursors.h"

#include "cmd/select/archive_option.h"
#include "cmd/select/query_options.h"

/* The position at the time of --as-of may be among removed events, so archives are limited by the time itself. */
static int open_merged(struct cmd_cursors *c, esdb_archive *archive, struct esdb_query q, struct esdb_error *err) {
    uint64_t as_of_us;

    if (cmd_as_of_time(&as_of_us) && as_of_us < q.until_us)
        q.until_us = as_of_us;
    q.flags |= ESDB_ON_DEMAND;
    return esdb_archive_cursor_merge(archive, &q, c->stored, &c->merged, err);
}

int cmd_cursors_open(struct cmd_cursors *c, struct cmd_sources *sources, const struct esdb_query *q,
                     struct esdb_error *err) {
    *c = (struct cmd_cursors){0};

    int rc = esdb_cursor_resume(sources->db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &c->stored, err);

    sources->purpose.is_whole = false; /* that was about an earlier query */
    if (rc == 0 && !sources->archive)
        rc = cmd_archive_open_if_needed(sources->db, q, &sources->purpose, &sources->archive, err);
    return rc == 0 && sources->archive ? open_merged(c, sources->archive, *q, err) : rc;
}

void cmd_cursors_close(struct cmd_cursors *c) {
    esdb_archive_cursor_close(c->merged);
    esdb_cursor_close(c->stored);
    *c = (struct cmd_cursors){0};
}
