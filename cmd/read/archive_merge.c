/* archive_merge.c: see archive_merge.h. */
#include "cmd/read/archive_merge.h"

#include "cmd/common/internal.h"

int cmd_through_open(struct cmd_through *t, esdb *db, const struct esdb_query *q, bool with_archive, const char *where,
                     struct esdb_error *err) {
    struct esdb_query archived = *q;
    uint64_t as_of_us;
    *t = (struct cmd_through){.reverse = q->flags & ESDB_REVERSE, .left = q->limit};
    archived.flags |= ESDB_AS_SHOWN;
    if (cmd_as_of_time(&as_of_us) &&
        as_of_us < archived.until_us) /* the position at that time may be among removed events */
        archived.until_us = as_of_us;
    t->range = archived;
    int rc = esdb_cursor_open(db, q, &t->store, err);
    if (rc == 0 && with_archive)
        rc = esdb_archive_open(db, where, ESDB_READ, &t->place, err);
    if (rc == 0 && with_archive)
        rc = esdb_archive_cursor_open(t->place, &archived, &t->archive, err);
    if (rc < 0)
        cmd_through_close(t);
    return rc;
}

void cmd_through_close(struct cmd_through *t) {
    esdb_archive_cursor_close(t->archive);
    esdb_archive_close(t->place);
    if (t->store)
        esdb_cursor_close(t->store);
    *t = (struct cmd_through){0};
}

/* Fetches the next event of a source, unless one is pending. */
static int ask(struct cmd_through *t, int i, struct esdb_error *err) {
    if (t->asked[i])
        return t->rc[i];
    t->rc[i] = i == 0 ? esdb_cursor_next(t->store, &t->event[0], err)
                      : esdb_archive_cursor_next(t->archive, &t->event[1], err);
    t->asked[i] = t->rc[i] >= 0; /* after reporting damage, fetch again */
    return t->rc[i];
}

/* Chooses the event that comes first; the store's if both have it. */
static int choose(const struct cmd_through *t) {
    if (t->rc[0] != 0 || t->rc[1] != 0)
        return t->rc[0] != 0;
    uint64_t a = t->event[0].position, b = t->event[1].position;
    return a == b ? 0 : (a > b) != t->reverse;
}

int cmd_through_next(struct cmd_through *t, struct esdb_event *out, struct esdb_error *err) {
    if (!t->archive)
        return esdb_cursor_next(t->store, out, err);
    if (t->left == 0)
        return ESDB_END;
    for (int i = 0; i < 2; i++)
        if (ask(t, i, err) < 0)
            return t->rc[i];
    if (t->rc[0] != 0 && t->rc[1] != 0)
        return ESDB_END;
    int i = choose(t);
    *out = t->event[i];
    t->asked[i] = false;
    if (i == 0 && t->rc[1] == 0 && t->event[1].position == out->position)
        t->asked[1] = false; /* the same event */
    if (--t->left == 0)      /* nothing beyond this event was asked for */
        *(t->reverse ? &t->range.from_position : &t->range.to_position) = out->position;
    return 0;
}

/* Returns 9 after a message if archives are missing. */
static int check_archives(const struct cmd_through *t) {
    struct esdb_error err = {0};
    int rc = t->range.limit > 0 ? esdb_archive_is_whole(t->place, &t->range, &err) : 0;
    if (rc != 1)
        return rc < 0 ? cmd_report(rc, &err) : 0;
    cmd_out_flush(cmd_stdout());
    cmd_message("%s", err.text);
    return 9;
}

int cmd_through_report(const struct cmd_through *t) {
    struct esdb_explain x;
    int status = cmd_report_select(t->store);
    if (!t->archive)
        return status;
    esdb_archive_cursor_explain(t->archive, &x);
    int archived = cmd_report_failed_select(&x), missing = check_archives(t);
    return status ? status : archived ? archived : missing;
}
