/* backup_continuous.c: esdb-backup --follow, list, forget and --check, and --verify of such a target. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/process/notify.h"

#define LOOK_AGAIN_MS 200u  /* for what is not listed yet */
#define RETRY_MAX_MS 30000u /* the pause doubles with each failure */

static void put_time(const char *before, uint64_t epoch_us) {
    char time[CMD_TIME_ROOM];
    if (epoch_us)
        cmd_out_printf(cmd_stdout(), "%s%.*s", before, (int)cmd_put_time(time, epoch_us), time);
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
        es_sleep_ms((int)(ms - now < 1000 ? ms - now : 1000));
}

static int send_all(struct es_backup_follower *f, struct es_history *h, struct esdb_error *err) {
    int rc = es_backup_follower_send(f, h, err);
    for (uint64_t pause = 1; rc == 1 && !cmd_stopped; pause += pause < LOOK_AGAIN_MS ? pause : 0) {
        sleep_until(es_monotonic_ms() + pause);
        rc = es_backup_follower_send(f, h, err);
    }
    if (rc < 0 && h->record && h->record[0])
        snprintf(err->text + strlen(err->text), sizeof err->text - strlen(err->text), " (%s)", h->record);
    return rc == 1 ? -EINTR : rc;
}

static int follow(struct es_backup_follower *f, struct es_target *t, uint64_t interval_ms) {
    struct es_history h = {0}, shown = {0};
    struct esdb_error err = {0};
    uint64_t retry_ms = 0;
    cmd_notify("READY=1");
    while (!cmd_stopped) {
        uint64_t next = es_monotonic_ms() + interval_ms;
        cmd_progress_begin(t->context, "backed up");
        int rc = send_all(f, &h, &err);
        cmd_progress_end(t->context);
        if (rc == ESDB_EUSAGE || rc == ESDB_ECONFLICT || rc == ESDB_ECORRUPT ||
            (!shown.id && (rc == -EACCES || rc == -EROFS)))
            return cmd_report(rc, &err);
        if (rc == 0) {
            if (h.id != shown.id || retry_ms || (cmd_has("json") && h.written_us != shown.written_us))
                print_summary("backed up", &h);
            cmd_out_flush(cmd_stdout());
            shown = h;
            retry_ms = 0;
            rc = es_backup_follower_tidy(f, next, &err);
        } else if (!cmd_stopped) {
            retry_ms = 2 * retry_ms + interval_ms < RETRY_MAX_MS ? 2 * retry_ms + interval_ms : RETRY_MAX_MS;
            next = es_monotonic_ms() + retry_ms;
        }
        if (rc < 0 && !cmd_stopped)
            cmd_message("%s; trying again", err.text);
        err = (struct esdb_error){0};
        sleep_until(next);
    }
    if (!shown.id || retry_ms) {
        cmd_message("stopped before %s was up to date", t->where);
        return ES_EXIT_UNAVAILABLE;
    }
    cmd_stopped = 0;                /* a second signal ends this too */
    int rc = send_all(f, &h, &err); /* may only complete what the signal has interrupted */
    t->is_last_pass = true;
    return conclude(t, rc < 0 ? rc : send_all(f, &h, &err), "backed up", &h, &err);
}

static int follow_once(struct es_backup_follower *f, const struct es_target *t) {
    struct es_history h = {0};
    struct esdb_error err = {0};
    cmd_progress_begin(t->context, "backed up");
    int status = conclude(t, send_all(f, &h, &err), "backed up", &h, &err);
    return status != 0 ? status : cmd_report(es_backup_follower_tidy(f, UINT64_MAX, &err), &err);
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
    cmd_backup_begin(db, true);
    esdb_close(db);
    struct es_backup_follower *f = es_backup_follower_new(path, t);
    if (!f)
        return cmd_report(-ENOMEM, &(struct esdb_error){0});
    cmd_catch_signals();
    status = cmd_has("once") ? follow_once(f, t) : follow(f, t, interval_ms);
    es_backup_follower_free(f);
    return status;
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
    for (size_t at = 0; at < all.len; at += sizeof(struct es_history))
        print_history((const void *)(all.at + at));
    es_buffer_release(&all);
    return cmd_report(rc, &err);
}

int cmd_backup_forget(const struct es_target *t) {
    struct es_history h;
    struct esdb_error err = {0};
    cmd_progress_begin(t->context, "deleted");
    return conclude(t, es_continuous_forget(t, &h, &err), "forgotten", &h, &err);
}

int cmd_backup_drill(const struct es_target *t) {
    struct es_history h;
    struct esdb_error err = {0};
    esdb *db = NULL;
    int status = cmd_store_given() ? cmd_open_store(ESDB_READ, &db) : 0;
    if (status != 0)
        return status;
    cmd_progress_begin(t->context, "verified");
    status = conclude(t, es_continuous_verify(t, db, &h, &err), "ok", &h, &err);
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
    status = cmd_report(es_store_figures_take(db, &f, &err), &err);
    cmd_leave_store(db);
    if (status != 0)
        return status;
    if (f.backup_count == 0) {
        cmd_message("no backup of this store is on record");
        return ES_EXIT_INCOMPLETE;
    }
    for (size_t i = 0; i < f.backup_count; i++) {
        const struct es_backup_figures *b = &f.backups[i];
        bool is_old = b->success_us == 0 || b->age_us > age_us;
        if (!b->is_continuous && f.backup_count > 1)
            continue;
        if (is_old)
            status = ES_EXIT_INCOMPLETE;
        if (is_old || !cmd_has("quiet"))
            cmd_out_printf(cmd_stdout(), "%s: %s\n", is_old ? "too old" : "ok", b->text);
        if (b->success_us == 0)
            cmd_message("if that target was a mistake, remove backup-state/%s from the store", b->name);
    }
    return status;
}
