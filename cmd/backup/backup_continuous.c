/* backup_continuous.c: esdb-backup --follow, list, forget and --check, and --verify of such a target.
 *
 * The library makes one pass at a time, and a pass may be repeated after any failure. This file only decides when the
 * next pass begins, which failures end the tool, and what is printed. After a signal it makes a last pass, so that
 * status 0 means that everything committed before the signal is backed up. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/process/notify.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/base/shell_word.h"
#include "libcore/ops/own_node.h"
#include "libcore/retention/erased_remains.h"

#define LOOK_AGAIN_MS 200u      /* for what is not listed yet */
#define RETRY_MAX_MS 30000u     /* the pause doubles with each failure */
#define OUTSIDE_CHECK_MS 60000u /* how often a running backup asks whether the archives outside the store are covered */
#define SLEEP_MAX_MS 1000u      /* a signal that comes just before a sleep is noticed after it */

static void put_time(const char *before, uint64_t epoch_us) {
    if (epoch_us == 0)
        return;
    char time[CMD_TIME_ROOM];
    int len = (int)cmd_put_time(time, epoch_us);
    cmd_out_printf(cmd_stdout(), "%s%.*s", before, len, time);
}

static struct es_buffer *record_of(const struct es_history *h) {
    struct es_buffer *b = cmd_record();
    es_put_formatted(b, "history", "%" PRIx64, h->id);
    es_put_formatted(b, "incarnation", "%016" PRIx64, h->incarnation);
    es_put_number(b, "end_position", h->end_position);
    es_put_number(b, "last_epoch_us", h->last_epoch_us);
    es_put_number(b, "written_us", h->written_us);
    es_put_number(b, "bytes", h->bytes);
    return b;
}

static void print_summary(const char *what, const struct es_history *h) {
    if (cmd_has("quiet"))
        return;
    if (cmd_has("json")) {
        cmd_print_record(record_of(h));
        return;
    }
    cmd_out_printf(cmd_stdout(), "%s: history %" PRIx64 ", %" PRIu64 " position%s", what, h->id, h->end_position,
                   h->end_position == 1 ? "" : "s");
    put_time(", up to ", h->last_epoch_us);
    if (h->record)
        cmd_out_printf(cmd_stdout(), " (%s)", h->record);
    cmd_out_text(cmd_stdout(), "\n");
}

static int conclude(const struct es_target *t, int rc, const char *what, const struct es_history *h,
                    const struct esdb_error *err) {
    cmd_progress_end(t->context);
    if (rc == 0)
        print_summary(what, h);
    return cmd_report(rc, err);
}

/* ---- following ---- */

static void sleep_until(uint64_t ms) {
    for (uint64_t now = es_monotonic_ms(); now < ms && !cmd_stopped; now = es_monotonic_ms())
        es_sleep_ms((int)MIN(ms - now, SLEEP_MAX_MS));
}

/* Repeats the pass until the target shows all of it. Returns -EINTR if a signal comes first. */
static int send_all(struct es_backup_follower *f, struct es_history *h, struct esdb_error *err) {
    uint64_t pause_ms = 1;
    int rc = es_backup_follower_send(f, h, err);
    while (rc == 1) {
        if (cmd_stopped)
            return -EINTR;
        sleep_until(es_monotonic_ms() + pause_ms);
        if (pause_ms < LOOK_AGAIN_MS)
            pause_ms *= 2;
        rc = es_backup_follower_send(f, h, err);
    }
    if (rc < 0 && h->record && h->record[0]) {
        size_t len = strlen(err->text);
        snprintf(err->text + len, sizeof err->text - len, " (%s)", h->record);
    }
    return rc;
}

/* Missing permissions are taken for a mistake in the setup, unless the backup has worked before. */
static bool is_permanent_failure(int rc, bool has_succeeded) {
    if (rc == ESDB_EUSAGE || rc == ESDB_ECONFLICT || rc == ESDB_ECORRUPT)
        return true;
    return !has_succeeded && (rc == -EACCES || rc == -EROFS);
}

/* People are told of a new history and of the end of failures. Programs are also told whenever something was sent. */
static bool should_print(const struct es_history *h, const struct es_history *previous, bool was_failing) {
    if (h->id != previous->id || was_failing)
        return true;
    return cmd_has("json") && h->written_us != previous->written_us;
}

static int report_early_stop(const struct es_target *t) {
    cmd_message("stopped before %s was up to date", t->where);
    return ES_EXIT_UNAVAILABLE;
}

/* The store is opened anew, as for each pass. */
static int check_outside(const struct es_target *t, struct esdb_error *err) {
    const char *path = NULL;
    esdb *db;
    (void)cmd_store_path(&path);
    int rc = esdb_open(path, ESDB_READ, &db, err);
    if (rc < 0)
        return rc;
    rc = es_continuous_check_outside(db, t->where, err);
    esdb_close(db);
    return rc;
}

static int report_outside(const struct es_target *t) {
    struct esdb_error err = {0};
    return cmd_report(check_outside(t, &err), &err);
}

struct outside_watch {
    uint64_t next_ms;
    bool has_told;
};

/* This is no warning, because --strict would end the backup of the log. */
static void watch_outside(struct outside_watch *w, const struct es_target *t) {
    struct esdb_error err = {0};
    if (es_monotonic_ms() < w->next_ms)
        return;
    const bool lacks_archives = check_outside(t, &err) == ESDB_EINCOMPLETE;
    if (lacks_archives && !w->has_told)
        cmd_message("%s", err.text);
    *w = (struct outside_watch){es_monotonic_ms() + OUTSIDE_CHECK_MS, lacks_archives};
}

static int make_last_pass(struct es_backup_follower *f, struct es_target *t, struct es_history *h) {
    struct esdb_error err = {0};
    cmd_stopped = 0;               /* a second signal ends this too */
    int rc = send_all(f, h, &err); /* may only complete what the signal has interrupted */
    t->is_last_pass = true;
    if (rc >= 0)
        rc = send_all(f, h, &err);
    int status = conclude(t, rc, "backed up", h, &err);
    if (status != 0)
        return status;
    return es_backup_follower_is_stale(f) ? report_early_stop(t) : report_outside(t);
}

static int follow(struct es_backup_follower *f, struct es_target *t, uint64_t interval_ms) {
    struct es_history h = {0};
    struct es_history last_success = {0};
    struct outside_watch outside = {0};
    uint64_t retry_ms = 0; /* 0: the latest pass has not failed */
    cmd_notify("READY=1");
    while (!cmd_stopped) {
        struct esdb_error err = {0};
        const bool was_failing = retry_ms != 0;
        uint64_t next_pass_ms = es_monotonic_ms() + interval_ms;
        cmd_progress_begin(t->context, "backed up");
        int rc = send_all(f, &h, &err);
        cmd_progress_end(t->context);
        if (is_permanent_failure(rc, last_success.id != 0))
            return cmd_report(rc, &err);

        if (rc == 0) {
            if (should_print(&h, &last_success, was_failing))
                print_summary("backed up", &h);
            cmd_out_flush(cmd_stdout());
            watch_outside(&outside, t);
            last_success = h;
            retry_ms = 0;
            rc = es_backup_follower_tidy(f, next_pass_ms, &err);
        } else if (!cmd_stopped) {
            retry_ms = MIN(2 * retry_ms + interval_ms, RETRY_MAX_MS);
            next_pass_ms = es_monotonic_ms() + retry_ms;
        }
        if (rc < 0 && !cmd_stopped)
            cmd_message("%s; trying again", err.text);
        if (rc < 0 && !was_failing)
            es_backup_follower_advise(f, &err);
        if (es_audience_check(es_audience(), NULL) != 0)
            return cmd_finish_warnings(0);
        sleep_until(next_pass_ms);
    }
    if (!last_success.id || retry_ms)
        return report_early_stop(t);
    return make_last_pass(f, t, &h);
}

static int follow_once(struct es_backup_follower *f, const struct es_target *t) {
    struct es_history h = {0};
    struct esdb_error err = {0};
    cmd_progress_begin(t->context, "backed up");
    int rc = send_all(f, &h, &err);
    int status = conclude(t, rc, "backed up", &h, &err);
    if (status != 0) {
        es_backup_follower_advise(f, &err);
        return status;
    }
    rc = es_backup_follower_tidy(f, UINT64_MAX, &err);
    if (rc == 0 && h.lacks_archives) {
        cmd_message(ES_LACKS_ARCHIVES);
        return ES_EXIT_INCOMPLETE;
    }
    return rc == 0 ? report_outside(t) : cmd_report(rc, &err);
}

/* --once --keep 0 is the way to purge a target, but the target gets the store's files as they are. Returns an exit status. */
static int check_purge(esdb *db) {
    struct esdb_error err = {0};
    bool remains = false;
    if (es_own_node_catch_up(db, NULL) != 0) {
        cmd_message("%s: this node may not know of all erasures; run this again when it is up to date", esdb_path(db));
        return ES_EXIT_INCOMPLETE;
    }
    int rc = es_log_has_erased_data(db, &remains, &err);
    if (rc != 0 || !remains)
        return cmd_report(rc, &err);
    cmd_message("erased data is still in the files of this store, and so stays in the backup; run esdb-scavenge -S %s "
                "--compact-only, and then this command again",
                ES_SHELL_WORD(esdb_path(db)));
    return ES_EXIT_INCOMPLETE;
}

int cmd_backup_follow(struct es_target *t) {
    uint64_t interval_ms = cmd_milliseconds_in("interval", 1, 3600000, 1000, "from 1ms to 1h");
    const char *path;
    esdb *db;
    int status = cmd_store_path(&path);
    if (status == 0)
        status = cmd_open_store(ESDB_READ, &db);
    if (status != 0)
        return status;
    if (!es_is_node(db)) /* a node is asked in every pass */
        cmd_backup_begin(db);
    const int purge_status = cmd_has("once") && t->keep_us == 0 ? check_purge(db) : 0;
    esdb_close(db);
    struct es_backup_follower *f = es_backup_follower_new(path, t, cmd_backup_outside_archives());
    if (!f)
        return cmd_report(-ENOMEM, &(struct esdb_error){0});
    cmd_catch_signals();
    status = cmd_has("once") ? follow_once(f, t) : follow(f, t, interval_ms);
    es_backup_follower_free(f);
    return status != 0 ? status : purge_status;
}

/* ---- the target ---- */

static void print_history(const struct es_history *h) {
    struct cmd_out *out = cmd_stdout();
    if (cmd_has("json")) {
        struct es_buffer *b = record_of(h);
        es_put_number(b, "objects", h->objects);
        es_put_bool(b, "restorable", h->is_complete);
        es_put_bool(b, "newest", h->is_newest && !h->replaced_us);
        es_put_number_or_null(b, "replaced_us", h->replaced_us != 0, h->replaced_us);
        cmd_print_record(b);
        return;
    }
    if (!h->replaced_us) {
        cmd_out_printf(out, "history %" PRIx64 "%s: incarnation %016" PRIx64, h->id, h->is_newest ? " (newest)" : "",
                       h->incarnation);
        put_time(", written ", h->written_us);
        cmd_out_text(out, "\n");
    }
    if (h->end_position == 0)
        cmd_out_text(out, "  no events");
    else
        cmd_out_printf(out, "  up to pos:%" PRIu64, h->end_position - 1);
    put_time(", ", h->last_epoch_us);
    put_time(", as it was before the scavenge of ", h->replaced_us);
    cmd_out_text(out, h->is_complete ? "\n" : ": cannot be restored, objects are missing\n");
}

int cmd_backup_list(const struct es_target *t) {
    struct es_buffer all = {0};
    struct esdb_error err = {0};
    int rc = es_continuous_list(t, &all, &err);
    for (ES_EACH(es_history, h, all))
        print_history(h);
    es_buffer_release(&all);
    return cmd_report(rc, &err);
}

int cmd_backup_forget(const struct es_target *t) {
    struct es_history h;
    struct esdb_error err = {0};
    cmd_progress_begin(t->context, "deleted");
    int rc = es_continuous_forget(t, &h, &err);
    return conclude(t, rc, "forgotten", &h, &err);
}

int cmd_backup_drill(const struct es_target *t) {
    struct es_history h;
    struct esdb_error err = {0};
    esdb *db = NULL;
    if (cmd_store_given()) {
        int status = cmd_open_store(ESDB_READ, &db);
        if (status != 0)
            return status;
    }
    cmd_progress_begin(t->context, "verified");
    int rc = es_continuous_verify(t, db, &h, &err);
    if (rc == 0 && db)
        rc = es_continuous_check_outside(db, t->where, &err);
    int status = conclude(t, rc, "ok", &h, &err);
    if (status == ES_EXIT_DAMAGED)
        cmd_message("to mend it from the store, delete any damaged objects, and start --follow again");
    esdb_close(db);
    return status;
}

/* ---- monitors ---- */

int cmd_backup_check_age(uint64_t age_us) {
    struct es_store_figures f;
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_READ, &db);
    if (status != 0)
        return status;
    int rc = es_store_figures_take(db, &f, &err);
    status = cmd_report(rc, &err);
    cmd_leave_store(db);
    if (status != 0)
        return status;
    if (f.backup_count == 0) {
        cmd_message("no backup of this store is on record");
        return ES_EXIT_INCOMPLETE;
    }
    for (size_t i = 0; i < f.backup_count; i++) {
        const struct es_backup_figures *b = &f.backups[i];
        bool is_old = es_backup_is_older(b, age_us);
        if (!es_backup_counts(&f, i))
            continue;
        const char *fault = b->lacks_archives ? "incomplete" : is_old ? "too old" : NULL;
        if (fault)
            status = ES_EXIT_INCOMPLETE;
        if (fault || !cmd_has("quiet"))
            cmd_out_printf(cmd_stdout(), "%s: %s\n", fault ? fault : "ok", b->text);
        if (b->lacks_archives)
            cmd_message("%s", f.uncovered.text);
        if (b->success_us == 0 && b->is_continuous)
            cmd_message("if that target was a mistake, remove backup-state/%s from the store", ES_SHELL_WORD(b->name));
    }
    return status;
}
