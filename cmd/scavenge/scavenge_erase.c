/* scavenge_erase.c: erases events by id or by selection, and says where the erasure is unfinished. */
#include <stdlib.h>

#include "cmd/scavenge/scavenge.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/query_options.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/files/lock_probe.h"
#include "libcore/os/calls.h"
#include "libcore/retention/erase_ids.h"
#include "libcore/retention/erase_selected.h"
#include "libcore/retention/unfinished_erasures.h"

static void report_missing(const char *id, bool has_searched_all) {
    if (!has_searched_all)
        cmd_message("%s: was not found, but may be in archives that were not searched", id);
    else
        cmd_message("%s: no such event; --erase takes an event id, which esdb-read --fields event_id shows", id);
}

static bool is_searched_by_policy(esdb *db, const char *where) {
    return es_archive_is_by_policy(db, where) && es_archive_check_inherited(db, where, NULL) == 0;
}

static int stop_unless_by_policy(void *db, const char *where) {
    return is_searched_by_policy(db, where) ? 0 : ESDB_EINCOMPLETE;
}

static int show_unless_by_policy(void *context, const char *where) {
    struct cmd_unexamined *u = context;
    if (!is_searched_by_policy(u->db, where))
        cmd_show_unexamined(u, where);
    return 0;
}

/* Reports where a search for events to erase has not looked: in other locations, and what `gap` says. Returns an exit status. */
static int report_search(esdb *db, const struct cmd_scavenge_request *q, const struct esdb_error *gap) {
    struct esdb_error err = {0};
    struct cmd_unexamined named = {.db = db};
    int rc = esdb_archive_places(db, q->where, show_unless_by_policy, &named, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    int status = named.count > 0 ? ES_EXIT_INCOMPLETE : 0;
    if (gap->code != 0 && !(named.count > 0 && es_is_unnamed_place(gap)))
        status = cmd_report(gap->code, gap);
    if (q->dry_run) /* no erasure has begun */
        return status;
    if (named.needs_option && q->id_count > 0)
        cmd_message("the erasure is unfinished until esdb-scavenge has been run with each such --archive");
    else if (named.needs_option)
        cmd_message("the erasure is unfinished until this command has been repeated with each such --archive");
    else if (named.count > 0 || gap->code == ESDB_EINCOMPLETE)
        cmd_message("the erasure is unfinished; repeat this command afterwards");
    return status;
}

/* Returns an exit status. *compacts: there may be something to compact. */
static int erase(esdb *db, const struct cmd_scavenge_request *q, bool *compacts, bool *are_archives_current) {
    struct esdb_error err = {0};
    struct esdb_text *ids = cmd_alloc(q->id_count * sizeof *ids);
    uint64_t *counts = cmd_alloc(q->id_count * sizeof *counts);
    int missing = 0;
    for (size_t i = 0; i < q->id_count; i++)
        ids[i] = fmt_text(q->ids[i]);
    int rc = es_ids_erase(db, ids, q->id_count, fmt_text(q->source), fmt_text(q->reason ? q->reason : ""), &q->consent,
                          counts, are_archives_current, &err);
    const bool searched = rc == 0 || rc == ESDB_EINCOMPLETE;
    *compacts = searched;
    for (size_t i = 0; i < q->id_count; i++) {
        *compacts |= counts[i] > 0;
        if (searched && counts[i] == 0) {
            report_missing(q->ids[i], rc == 0);
            missing = ES_EXIT_NOT_FOUND;
        } else if (searched) {
            cmd_show_erased(q, ids[i], counts[i]);
        }
    }
    free(ids);
    free(counts);
    int status = rc == ESDB_EINCOMPLETE ? report_search(db, q, &err) : cmd_report(rc, &err);
    return missing ? missing : status;
}

/* It shows no more than the erasure does, since a client may erase events that it may not read. */
static void show_found(const struct cmd_scavenge_request *q, struct esdb_text id, size_t count) {
    if (q->json) {
        struct es_buffer *b = cmd_record();
        es_put_text(b, "event_id", id);
        es_put_number(b, "count", count);
        cmd_print_record(b);
        return;
    }
    cmd_out_plain(cmd_stdout(), id);
    cmd_out_printf(cmd_stdout(), ": %zu event%s would be erased\n", count, count == 1 ? "" : "s");
}

/* The dry run of erase(). Returns an exit status. */
static int preview(esdb *db, const struct cmd_scavenge_request *q, esdb_archive *named) {
    struct esdb_error err = {0};
    struct es_erasing x = {0};
    int rc = 0, missing = 0;
    for (size_t i = 0; rc == 0 && i < q->id_count; i++) {
        const size_t earlier = x.count;
        rc = es_erasing_find_id(&x, db, fmt_text(q->ids[i]), fmt_text(q->source), named, &err);
        if (rc == 0 && x.count == earlier) {
            report_missing(q->ids[i],
                           x.gap.code == 0 && esdb_archive_places(db, q->where, stop_unless_by_policy, db, NULL) == 0);
            missing = ES_EXIT_NOT_FOUND;
        } else if (rc == 0 && !q->quiet) {
            show_found(q, fmt_text(q->ids[i]), x.count - earlier);
        }
    }
    if (rc == 0)
        rc = es_erasing_preview(&x, db, NULL, fmt_text(q->source), &q->consent, &err);
    const int status = rc < 0 ? cmd_report(rc, &err) : report_search(db, q, &x.gap);
    es_erasing_release(&x);
    return rc == 0 && missing ? missing : status;
}

static struct esdb_query selection_of(const struct cmd_scavenge_request *q) {
    struct esdb_query selection = *cmd_selection();
    selection.flags = q->r.flags | (q->all ? ESDB_ALL : 0);
    selection.streams = q->r.streams;
    selection.stream_count = q->r.stream_count;
    selection.to_position = selection.to_version = selection.limit = UINT64_MAX;
    return selection;
}

/* As erase(). */
static int erase_selected(esdb *db, const struct cmd_scavenge_request *q, esdb_archive *named, bool *compacts) {
    const struct esdb_query selection = selection_of(q);
    struct esdb_error err = {0};
    struct es_erasing x = {0};
    int rc = es_erasing_find(&x, db, &selection, named, &err);
    if (rc == 0 && !q->dry_run) {
        rc = es_erasing_apply(&x, db, &selection, fmt_text(q->reason ? q->reason : ""), &q->consent, &err);
        *compacts = rc == 0 || x.erased > 0 || x.given_up > 0;
    }
    for (size_t i = 0; i < (q->dry_run ? x.count : x.erased); i++)
        cmd_show_selected(q, &x.events[i]);
    if (rc == 0 && q->dry_run)
        rc = es_erasing_preview(&x, db, &selection, fmt_text(NULL), &q->consent, &err);
    int status = rc < 0 && rc != ESDB_EINCOMPLETE ? cmd_report(rc, &err) : report_search(db, q, rc < 0 ? &err : &x.gap);
    if (status == 0 && x.count == 0 && x.given_up == 0) {
        cmd_message("no event matches");
        status = ES_EXIT_NOT_FOUND;
    }
    es_erasing_release(&x);
    return status;
}

int cmd_scavenge_erase(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    esdb_archive *named = NULL;
    bool compacts = false, are_archives_current = false;
    int announcement = q->dry_run ? -1 : es_announce_erasure(db); /* the compaction is part of the erasure */
    int status = q->where ? cmd_archive_open(db, q->where, q->dry_run ? ESDB_READ : ESDB_APPEND, &named) : 0;
    if (status == 0 && q->id_count == 0)
        status = erase_selected(db, q, named, &compacts);
    else if (status == 0)
        status = q->dry_run ? preview(db, q, named) : erase(db, q, &compacts, &are_archives_current);
    bool has_erased = false;
    if (named && compacts) /* compaction reports what this leaves unfinished */
        (void)es_erasures_resume(db, &has_erased, NULL);
    esdb_archive_close(named); /* other stores may be waiting for it */
    int rc = compacts && !q->no_compact ? cmd_compact_and_show(db, q, are_archives_current && !has_erased, &err) : 0;
    es_close(&announcement);
    if (rc == 0 || (rc == ESDB_EINCOMPLETE && status != 0))
        return status;
    return cmd_report_compaction(db, es_erasure_result_once_begun(rc, &err), &err);
}
