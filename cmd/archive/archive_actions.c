#include "cmd/archive/archive_actions.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/verify_output.h"
#include "cmd/process/served.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/excluded_day.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/time_hints.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/cursor/archive_read.h"
#include "libcore/base/shell_word.h"
#include "libcore/ops/scanning.h"
#include "libcore/retention/needed_archives.h"

void cmd_archive_print_key(const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    struct es_buffer *b = cmd_record();
    es_put_string(b, "key", key);
    es_put_text(b, "stream_id", stream);
    es_put_number(b, "from", from);
    es_put_number(b, "to", to);
    cmd_print_record(b);
}

int cmd_archive_open_requested(esdb *db, const struct cmd_archive_request *r, unsigned flags, esdb_archive **out) {
    struct esdb_error err = {0};
    if (r->archive)
        return cmd_archive_open(db, r->archive, flags, out);
    const int rc = cmd_archive_open_for_reader(db, NULL, out, &err);
    if (rc == 0 && r->action != VERIFY) /* that reports damage itself */
        es_archive_warn_of_unknown_members(*out);
    return cmd_report(rc, &err);
}

int cmd_archive_report_left_out(int rc, const struct esdb_error *why, bool has_found) {
    if (rc == 0 || (rc != ESDB_ENOTFOUND && !has_found))
        return cmd_report(rc, why);
    es_warn(ES_WARN_MISSING_ARCHIVES, "%s", why->text);
    return 0;
}

static int stop_at_first(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    (void)context, (void)key, (void)stream, (void)from, (void)to;
    return ESDB_END;
}

bool cmd_archive_has_any(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    return esdb_archive_list(a, q, stop_at_first, NULL, err) == ESDB_END;
}

/* For an action that has found nothing: fails if a directory that it needs cannot be used. */
static int check_reached(esdb_archive *a, const struct esdb_query *q) {
    struct esdb_error err = {0};
    int rc = es_archive_check_mounted(a, &err);
    if (rc == 0)
        rc = es_archive_check_searched(a, q, &err);
    return rc == ESDB_ENOTFOUND ? 0 : cmd_report(rc, &err);
}

static int list_one(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    const struct cmd_archive_request *r = context;
    if (r->json) {
        cmd_archive_print_key(key, stream, from, to);
    } else {
        cmd_out_plain(cmd_stdout(), fmt_text(key));
        cmd_out_text(cmd_stdout(), "\n");
    }
    return 0;
}

static int list(esdb_archive *a, struct cmd_archive_request *r, int count) {
    struct esdb_error err = {0};
    const struct esdb_query *q = count > 0 || cmd_selection_given(count) ? &r->q : NULL;
    cmd_records_begin("key,stream_id,from,to");
    int rc = esdb_archive_list(a, q, list_one, r, &err);
    cmd_out_flush(cmd_stdout());
    if (rc < 0)
        return cmd_report(rc, &err);
    rc = es_archive_check_searched(a, q, &err);
    const int status = rc < 0 ? cmd_archive_report_left_out(rc, &err, cmd_archive_has_any(a, q, NULL)) : 0;
    return status == 0 && count > 0 ? cmd_check_archived(a, q) : status;
}

/* Progress would get between the events, unless these go to a file. */
static bool may_show_progress(const struct cmd_archive_request *r, uint64_t count) {
    struct stat st;
    return count == 0 || r->count_only || (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode));
}

/* Prints or counts the events, and goes on after a damaged archive. Returns an exit status. */
static int take_events(esdb *db, esdb_archive_cursor *c, const struct cmd_archive_request *r, uint64_t *count) {
    struct cmd_progress progress;
    struct esdb_error err = {0};
    struct esdb_event e;
    uint64_t end = 0, position;
    int status = 0;
    cmd_progress_begin(&progress, "read");
    (void)esdb_end_position(db, &end, NULL);
    for (int rc = 0; (rc == 0 || rc == ESDB_PAUSED || rc == ESDB_ECORRUPT) && !cmd_stdout()->failed;) {
        rc = esdb_archive_cursor_next(c, &e, &err);
        if (rc == ESDB_PAUSED && may_show_progress(r, *count) && es_archive_cursor_position(c, &position))
            cmd_progress_of_read(&progress, &r->q, position, end);
        if (rc == 0 && !r->count_only) {
            if (*count == 0)
                cmd_progress_end(&progress);
            cmd_print_event(cmd_stdout(), &e);
        }
        if (rc == 0 && (*count)++ == 0) {
            cmd_note_first_event(&e);
            if (!r->count_only && !cmd_stdout()->terminal && !cmd_is_served()) /* head may not read to the end */
                cmd_hint_at_times(db, &r->q, false);
        }
        if (rc < 0) {
            cmd_progress_end(&progress);
            cmd_print_flush(cmd_stdout());
            cmd_out_flush(cmd_stdout());
            status = cmd_report(rc, &err);
            err = (struct esdb_error){0};
        }
    }
    cmd_progress_end(&progress);
    return status;
}

/* A user who names one of several locations expects only a part of the archives there. */
static void check_whole(const esdb_archive *a, const esdb_archive_cursor *c, const struct cmd_archive_request *r) {
    struct esdb_error why = {0};
    if ((!r->archive || es_archive_is_only_location(a)) && es_archive_cursor_is_whole(c, &why) == 1)
        es_failure(ES_WARN_MISSING_ARCHIVES, "%s%s", why.text, r->archive ? "" : "; name a location with --archive");
}

static int read_archives(esdb *db, esdb_archive *a, struct cmd_archive_request *r) {
    struct esdb_error err = {0};
    esdb_archive_cursor *c;
    struct esdb_explain x;
    uint64_t count = 0;
    int status = cmd_select_as_of(db, &r->q);
    if (status != 0)
        return status;
    cmd_warn_of_excluded_day(db, a, &r->q);
    struct esdb_query q = r->q;
    q.flags |= ESDB_ON_DEMAND;
    q.step_max = 1; /* to pause after each archive */
    const int rc = esdb_archive_cursor_open(a, &q, &c, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    es_archive_cursor_use_threads(c, cmd_is_served(), ES_SCAN_EVENTS, NULL); /* servers have their own */
    status = take_events(db, c, r, &count);
    if (status == 0 && count == 0)
        status = check_reached(a, &r->q);
    if (status == 0 && !cmd_stdout()->failed)
        check_whole(a, c, r);
    esdb_archive_cursor_explain(c, &x);
    esdb_archive_cursor_close(c);
    cmd_print_flush(cmd_stdout());
    if (r->count_only)
        cmd_out_printf(cmd_stdout(), "%" PRIu64 "\n", count);
    if (status != 0)
        return status;
    status = cmd_report_failed_select(&x);
    cmd_out_flush(cmd_stdout());
    if (status == 0)
        status = cmd_stop_after_failure(); /* a stream whose only archive is missing does have archived events */
    if (status == 0 &&
        (count == 0 || r->q.stream_count > 1)) /* an event of the only stream shows that there is an archive */
        status = cmd_check_archived(a, &r->q);
    if (status == 0)
        cmd_hint_at_times(db, &r->q, count == 0);
    return status == 0 && r->exit_status && count == 0 ? ES_EXIT_NOT_FOUND : status;
}

struct verification {
    esdb_archive *a;
    const struct cmd_archive_request *r;
    int status;
    bool has_any, has_own, has_foreign;
};

static int verify_one(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    struct verification *v = context;
    struct esdb_error err = {0};
    struct esdb_archive_info info;
    int rc = esdb_archive_verify(v->a, key, &info, &err);
    (void)stream, (void)from, (void)to;
    v->has_any = true;
    v->has_own |= rc == 0 && info.own;
    v->has_foreign |= rc == 0 && !info.own;
    if (rc < 0) {
        cmd_out_flush(cmd_stdout());
        v->status = cmd_report(rc, &err);
    } else if (!v->r->quiet && v->r->json) {
        struct es_buffer *b = cmd_record();
        es_put_string(b, "key", key);
        es_put_number(b, "count", info.count);
        es_put_number(b, "bytes", info.size);
        es_put_bool(b, "own", info.own);
        cmd_print_record(b);
    } else if (!v->r->quiet) {
        cmd_out_plain(cmd_stdout(), fmt_text(key));
        cmd_out_printf(cmd_stdout(), ": ok, %" PRIu64 " events%s\n", info.count,
                       info.own ? "" : " of another store or history");
    }
    return 0;
}

static int verify_member(void *context, esdb_archive *member, struct esdb_error *err) {
    struct verification *v = context;
    v->a = member;
    return esdb_archive_list(member, NULL, verify_one, v, err);
}

static int tell_finding(void *context, const struct esdb_finding *f) {
    const struct cmd_archive_request *r = context;
    if (f->kind == ESDB_FINDING_DAMAGE || !r->quiet)
        cmd_message("%s", f->text);
    return 0;
}

static int check_complete(esdb *db, struct cmd_archive_request *r, const esdb_archive *verified) {
    struct es_audit_request request = cmd_audit_request("archive", ES_AUDIT_DEEP);
    request.verified = verified;
    request.notes_unread = true;
    const struct esdb_verify_options o = {.finding = tell_finding, .context = r};
    struct esdb_verify_result result = {0};
    struct esdb_error err = {0};
    cmd_out_flush(cmd_stdout());
    int rc = cmd_verify_archives(db, &request, &o, &result, &err);
    return rc == ESDB_ECORRUPT ? ES_EXIT_DAMAGED : cmd_report(rc, &err);
}

static int verify(esdb *db, esdb_archive *a, struct cmd_archive_request *r, char **keys, int count) {
    struct verification v = {.a = a, .r = r};
    struct esdb_error err = {0};
    int rc = count == 0 ? es_archive_each_member(a, ES_LOCATION_FORMER, verify_member, &v, &err) : 0;
    for (int i = 0; i < count; i++)
        (void)verify_one(&v, keys[i], (struct esdb_text){0}, 0, 0); /* v.status has the result */
    if (rc < 0)
        return cmd_report(rc, &err);
    if (!v.has_any && (v.status = check_reached(a, NULL)) != 0)
        return v.status;
    const int status = count == 0 ? check_complete(db, r, es_audit_verified(a, v.has_foreign)) : 0;
    if (count == 0 && status == 0 && !v.has_own)
        es_archive_warn_if_moved_away(a, v.has_any);
    return v.status != 0 ? v.status : status;
}

static int restore_each(esdb *db, esdb_archive *a, esdb *erasures, struct cmd_archive_request *r, char **keys,
                        int count) {
    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        struct esdb_archive_restored done;
        int rc = esdb_archive_restore(a, keys[i], db, fmt_text(r->into), r->new_times, erasures, &done, &err);
        if (rc < 0) {
            int status = cmd_report(rc, &err);
            if (rc == ESDB_ECONFLICT && !r->new_times && !err.stream_id[0])
                cmd_message("the store already has newer events; use --new-times");
            return status;
        }
        if (r->quiet)
            continue;
        if (r->json) {
            struct es_buffer *b = cmd_record();
            es_put_string(b, "key", keys[i]);
            es_put_number(b, "from", done.from);
            es_put_number(b, "to", done.to);
            es_put_number(b, "count", done.count);
            cmd_print_record(b);
        } else {
            cmd_out_plain(cmd_stdout(), fmt_text(keys[i]));
            cmd_out_printf(cmd_stdout(), ": %" PRIu64 " events restored\n", done.count);
        }
    }
    return 0;
}

static int restore(esdb *db, esdb_archive *a, struct cmd_archive_request *r, char **keys, int count) {
    struct esdb_error err = {0};
    esdb *erasures = NULL;
    int rc = r->erasures ? esdb_open(r->erasures, ESDB_READ, &erasures, &err) : 0;
    if (rc < 0)
        return cmd_report(rc, &err);
    int status = restore_each(db, a, erasures, r, keys, count);
    esdb_close(erasures);
    return status;
}

static void tell_done(const struct cmd_archive_request *r, const char *name, const char *what) {
    if (!r->quiet && cmd_stdout()->terminal)
        cmd_out_printf(cmd_stdout(), "%s: %s\n", name, what);
}

static int give_up_key(esdb *db, const char *key, bool also_unseen, struct esdb_error *err) {
    const struct es_audit_request request = cmd_audit_request("archive", ES_AUDIT_KEYS);
    struct es_archive_audit audit;
    esdb *writer = NULL;
    int rc = es_archive_audit(db, &request, &audit, err);
    if (rc == 0 && (also_unseen || audit.counts[ES_AUDIT_MISSING] > 0))
        rc = esdb_open(esdb_path(db), ESDB_APPEND, &writer, err);
    if (rc == 0)
        rc = writer ? es_archive_give_up(writer, &audit, key, also_unseen, err) : ESDB_ENOTFOUND;
    esdb_close(writer);
    es_archive_audit_release(&audit);
    return rc;
}

int cmd_archive_give_up(const struct cmd_archive_request *r, char **keys, int count) {
    esdb *db;
    int status = cmd_open_store(ESDB_APPEND, &db);
    if (status != 0)
        return status;
    if (count == 0) {
        const struct es_audit_request request = cmd_audit_request("archive", ES_AUDIT_KEYS);
        struct esdb_error err = {0};
        status = cmd_report(es_archive_give_up_place(db, &request, r->archive, &err), &err);
        if (status == 0)
            tell_done(r, r->archive, "given up");
    }
    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        int rc = give_up_key(db, keys[i], true, &err);
        if (rc < 0)
            status = cmd_report(rc, &err);
        else
            tell_done(r, keys[i], "given up");
    }
    cmd_leave_store(db);
    return status;
}

/* A user who was told that an archive is damaged means that copy, and must not lose the good one. */
static int check_other_copies(esdb_archive *a, esdb_archive *holder, const char *key, struct esdb_error *err) {
    struct es_archive_member *m;
    struct esdb_archive_info info;
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        esdb_archive *other = es_archive_member_open(a, m);
        if (other && other != holder && esdb_archive_verify(other, key, &info, NULL) == ESDB_ECORRUPT &&
            esdb_archive_verify(holder, key, &info, NULL) == 0)
            return es_fail(err, ESDB_ECONFLICT,
                           "%s: is intact in %s, so nothing was deleted; to delete its damaged copy, add --archive=%s",
                           key, esdb_archive_where(holder), ES_SHELL_WORD(m->location->where));
    }
    return 0;
}

static bool is_named_by_policy(esdb *db, const esdb_archive *holder, const char *key) {
    struct es_archive_policies all;
    struct es_archive_entry e;
    const bool is_named = es_archive_policies_load(db, &all, NULL) == 0 &&
                          fmt_archive_key_parse(fmt_text(key), e.stream, &e.stream_len, &e.from, &e.to) &&
                          es_archive_is_named_by_policy(holder, &all, ES_ARCHIVE_STREAM(&e));
    es_archive_policies_release(&all);
    return is_named;
}

/* Deletes the first copy only, since another one may be the reason why the user can spare it. */
static int delete_unnamed(esdb *db, esdb_archive *a, const char *key, const struct esdb_consent *consent,
                          struct esdb_error *err) {
    struct es_archive_member *m;
    esdb_archive *holder, *writer = NULL;
    int rc = es_archive_holder(a, key, &holder, err);
    if (rc == 0)
        rc = check_other_copies(a, holder, key, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; (m = es_archive_member_at(a, i)) && m->handle != holder;)
        i++;
    const enum es_location_kind kind = m ? m->location->kind : ES_LOCATION_OWN;
    const char *where = esdb_archive_where(holder);
    if (kind != ES_LOCATION_OWN && !is_named_by_policy(db, holder, key))
        return es_fail(err, ESDB_ENOTFOUND,
                       "%s: is neither in the store nor in the directory of its policy; to delete it, add --archive=%s",
                       key, ES_SHELL_WORD(where));
    rc = es_archive_open_checked(db, kind == ES_LOCATION_OWN ? NULL : where, ESDB_APPEND, &writer, err);
    if (rc == 0)
        rc = es_archive_delete_by_hand(writer, key, consent, err);
    esdb_archive_close(writer);
    for (size_t i = 0; rc == 0 && (m = es_archive_member_at(a, i)); i++)
        if (m->location->kind == ES_LOCATION_POLICY && es_archive_member_open(a, m) &&
            esdb_archive_exists(m->handle, key, NULL) == 0)
            es_warn(ES_WARN_MISSING_ARCHIVES, "%s: was deleted from %s, but a copy remains in %s", key, where,
                    m->location->where);
    return rc;
}

int cmd_archive_relocate(const struct cmd_archive_request *r, const char *from, const char *to) {
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_APPEND, &db);
    if (status != 0)
        return status;
    status = cmd_report(es_archive_relocate(db, from, to, &err), &err);
    if (status == 0)
        tell_done(r, to, "verified and recorded");
    cmd_leave_store(db);
    return status;
}

/* Deletes an archive, or gives it up if it is missing. */
static int delete_one(esdb *db, esdb_archive *a, const struct cmd_archive_request *r, const char *key,
                      struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc =
        r->archive ? es_archive_delete_by_hand(a, key, &r->consent, err) : delete_unnamed(db, a, key, &r->consent, err);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    rc = give_up_key(db, key, false, &why);
    if (rc != ESDB_ENOTFOUND)
        *err = why;
    return rc;
}

/* Handles exists and delete. A failure does not affect the other KEYs. */
static int each(esdb *db, esdb_archive *a, struct cmd_archive_request *r, char **keys, int count) {
    int status = 0;
    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        int rc = r->action == EXISTS ? esdb_archive_exists(a, keys[i], &err) : delete_one(db, a, r, keys[i], &err);
        if (rc == ESDB_ENOTFOUND && r->action == EXISTS && err.stream_id[0]) /* it may be where nobody has looked */
            es_warn(ES_WARN_MISSING_ARCHIVES, "%s", err.text);
        if (rc == ESDB_ENOTFOUND && r->action == EXISTS)
            status = status ? status : ES_EXIT_NOT_FOUND;
        else if (rc < 0)
            status = cmd_report(rc, &err);
        else if (r->action == DELETE)
            tell_done(r, keys[i], "deleted");
    }
    return status;
}

int cmd_archive_parse_keys(const struct cmd_archive_request *r, char **keys, int count) {
    int status = 0;
    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        char stream[256];
        uint64_t from, to;
        int rc = esdb_archive_key_parse(fmt_text(keys[i]), stream, &from, &to, &err);
        if (rc < 0) {
            status = cmd_report(rc, &err);
        } else if (r->json) {
            cmd_archive_print_key(keys[i], fmt_text(stream), from, to);
        } else {
            cmd_out_plain(cmd_stdout(), fmt_text(stream));
            cmd_out_printf(cmd_stdout(), "  versions %" PRIu64 " to %" PRIu64 "\n", from, to);
        }
    }
    return status;
}

static int act(esdb *db, esdb_archive *a, struct cmd_archive_request *r, char **operands, int count) {
    switch (r->action) {
    case LIST:
        return list(a, r, count);
    case READ:
        return read_archives(db, a, r);
    case VERIFY:
        return verify(db, a, r, operands, count);
    case RESTORE:
        return restore(db, a, r, operands, count);
    default:
        return each(db, a, r, operands, count);
    }
}

int cmd_archive_act(esdb *db, struct cmd_archive_request *r, char **operands, int count) {
    esdb_archive *a;
    int status = cmd_archive_open_requested(db, r, r->action == DELETE ? ESDB_APPEND : ESDB_READ, &a);
    if (status != 0)
        return status;
    status = act(db, a, r, operands, count);
    esdb_archive_close(a);
    return status;
}
