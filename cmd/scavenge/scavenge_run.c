/* scavenge_run.c: plans, archives, truncates and compacts. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/scavenge/scavenge.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/link_option.h"
#include "format/system_streams.h"
#include "format/text/encoding.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/to_utf8.h"
#include "libcore/files/known_place.h"
#include "libcore/ops/own_node.h"
#include "libcore/retention/erase_ids.h"
#include "libcore/retention/freed_space.h"
#include "libcore/retention/log_streams.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/parked_copies.h"
#include "libcore/retention/plan_archives.h"
#include "libcore/retention/unfinished_erasures.h"

#define MANY_ARCHIVES 100u
#define TINY_ARCHIVE 4096u /* bytes of its events in the log */
#define UNMEASURED "the sizes of the events are shown as 0, because they could not be measured: %s"

/* Sizes are measured if they are printed. Events that cannot be read for that do not keep retention from working. */
static int make_measured_plan(esdb *db, const struct cmd_scavenge_request *q, esdb_plan **out, struct esdb_error *err) {
    struct esdb_retention measured = q->r;
    struct esdb_error why = {0};

    measured.with_bytes = true;
    if (!q->r.with_bytes && !q->quiet && esdb_plan_make(db, &measured, out, &why) == 0)
        return 0;
    const int rc = esdb_plan_make(db, &q->r, out, err);
    if (rc == 0 && why.code != 0)
        es_warn(ES_WARN_UNNAMED, UNMEASURED, why.text);
    return rc;
}

void cmd_measure_cuts(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p) {
    struct esdb_error why = {0};
    if ((q->r.with_bytes || !q->quiet) && es_plan_measure(db, p, &why) < 0)
        es_warn(ES_WARN_UNNAMED, UNMEASURED, why.text);
}

static int make_plan(esdb *db, const struct cmd_scavenge_request *q, esdb_plan **out, struct esdb_error *err) {
    if (!q->apply)
        return make_measured_plan(db, q, out, err);
    struct es_buffer file = {0};
    const int error = -es_read_input(q->apply, SIZE_MAX, &file);
    if (error) {
        cmd_message("%s: %s", q->apply, strerror(error));
        exit(ES_EXIT_SYSTEM);
    }
    if (es_decode_file(&file, err) != 0) {
        cmd_message("%s: %s", q->apply, err->text);
        exit(esdb_exit_status(err->code));
    }
    struct esdb_text json = es_buffer_text(&file);
    size_t bom = fmt_bom(json.at, json.len);
    int rc = esdb_plan_read(db, (struct esdb_text){json.at + bom, json.len - bom}, out, err);
    es_buffer_release(&file);
    return rc;
}

static int print_plan(const esdb_plan *p, struct esdb_error *err) {
    char *json;
    int rc = esdb_plan_write(p, &json, err);
    if (rc < 0)
        return rc;
    for (const char *line = json, *end; *line; line = end + (*end == '\n')) {
        end = strchrnul(line, '\n');
        cmd_out_stored_json(cmd_stdout(), (struct esdb_text){line, (size_t)(end - line)});
        cmd_out_text(cmd_stdout(), "\n");
    }
    free(json);
    return 0;
}

static void tell_if_configured(esdb *db, const char *place) {
    struct esdb_error refusal = {0};
    const char *configured = cmd_configured_archive();
    char *path = configured && configured[0] == '/' ? es_resolve_path(configured) : NULL;
    if (path && strcmp(path, place) == 0 && es_archive_check_configured(db, configured, &refusal) == ESDB_ECONFLICT)
        cmd_message("%s", refusal.text);
    free(path);
}

void cmd_show_unexamined(struct cmd_unexamined *u, const char *where) {
    struct esdb_error refusal = {0};
    u->count++;
    if (es_archive_check_inherited(u->db, where, &refusal) == ESDB_ECONFLICT) {
        cmd_message("not examined: archives in %s: %s", where, refusal.text);
        return;
    }
    u->needs_option = true;
    char *now = where[0] == '/' ? es_resolve_path(where) : NULL;
    if (now && strcmp(now, where) != 0)
        cmd_message("not examined: archives in %s, which now leads to %s; record that move first: "
                    "esdb-archive relocate -S %s %s %s",
                    where, now, ES_SHELL_WORD(esdb_path(u->db)), ES_SHELL_WORD(where), ES_SHELL_WORD(now));
    else
        cmd_message("not examined: archives in %s (--archive=%s)", where, ES_SHELL_WORD(where));
    free(now);
    tell_if_configured(u->db, where);
    if (es_archive_may_leave(u->db, where))
        cmd_message("if the store from which this one was restored still uses them, leave them to it instead: "
                    "esdb-archive delete -S %s --lost --archive=%s",
                    ES_SHELL_WORD(esdb_path(u->db)), ES_SHELL_WORD(where));
}

static void show_outdated(void *context, enum es_unfinished_kind kind, const char *where) {
    (void)kind;
    cmd_show_unexamined(context, where);
}

int cmd_report_compaction(esdb *db, int rc, const struct esdb_error *err) {
    struct cmd_unexamined named = {.db = db};
    if (rc == ESDB_EINCOMPLETE)
        (void)es_unfinished_erasures(db, ES_UNFINISHED_PLACE, show_outdated, &named, NULL);
    return named.count > 0 && es_is_unnamed_place(err) ? ES_EXIT_INCOMPLETE : cmd_report(rc, err);
}

void cmd_compact(esdb *db, const struct cmd_scavenge_request *q, bool are_archives_current, struct cmd_compactions *c) {
    struct esdb_compaction done;
    c->err = (struct esdb_error){0};
    if (q->has_codec)
        c->rc = esdb_compress_with(db, &q->codec, &done, &c->err);
    else if (q->compress)
        c->rc = esdb_compress(db, &done, &c->err);
    else if (q->decompress)
        c->rc = esdb_decompress(db, &done, &c->err);
    else if (are_archives_current)
        c->rc = es_compact_after_erasure(db, &done, &c->err);
    else
        c->rc = esdb_compact(db, &done, &c->err);
    c->sum.segments += done.segments;
    c->sum.compressed += done.compressed;
    c->sum.decompressed += done.decompressed;
    c->sum.events += done.events;
    c->sum.bytes_before += done.bytes_before;
    c->sum.bytes += done.bytes;
    c->sum.left = done.left;
}

/* Much less than a segment is no sign of a reader. Another program may have taken the space too, so a job is told only if most of
 * what should be free is lacking. */
static void await_space(esdb *db, const struct cmd_compactions *c) {
    cmd_out_flush(cmd_stdout());
    const struct es_freed_space space = es_await_freed_space(db, &c->sum, c->usable_before);
    if (space.lacking > c->sum.bytes_before / c->sum.segments / 2 &&
        (space.lacking > space.available || es_is_watched()))
        cmd_message(
            "the disk is nearly full, and the space of the replaced segments is not free yet; a reader probably still "
            "has them open (lsof +L1 lists such files), and frees the space when it continues or ends");
}

static void finish_compactions(esdb *db, const struct cmd_scavenge_request *q, const struct cmd_compactions *c,
                               bool has_hidden) {
    if (c->rc == 0 || esdb_exit_status(c->rc) == ES_EXIT_INCOMPLETE || c->sum.segments > 0)
        cmd_show_compaction(q, &c->sum, has_hidden);
    if (c->sum.left > 0)
        cmd_message("%llu segments were not compacted", (unsigned long long)c->sum.left);
    if ((c->rc == 0 || c->rc == -ENOSPC) && c->sum.segments > 0)
        await_space(db, c);
}

int cmd_compact_and_show(esdb *db, const struct cmd_scavenge_request *q, bool are_archives_current,
                         struct esdb_error *err) {
    struct cmd_compactions c = {.usable_before = es_usable_space(db)};
    cmd_compact(db, q, are_archives_current, &c);
    finish_compactions(db, q, &c, false);
    *err = c.err;
    return c.rc;
}

static char *copy_of(const char *text) {
    return memcpy(cmd_alloc(strlen(text) + 1), text, strlen(text));
}

static void note_archive(void *context, struct esdb_text stream, const char *key) {
    struct cmd_written *w = context;
    (void)stream;
    w->keys = cmd_grow(w->keys, (w->count + 1) * sizeof *w->keys);
    w->keys[w->count++] = copy_of(key);
}

static struct es_archiving archiving_of(const struct cmd_scavenge_request *q, struct cmd_written *written) {
    return (struct es_archiving){.where = written->where,
                                 .is_default = !q->where || !cmd_was_given("archive"),
                                 .is_last_resort = q->archives_in_doubt,
                                 .codec = q->codec,
                                 .saved = note_archive,
                                 .context = written};
}

/* Writes the archives, then records the decisions. */
static int apply(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, struct cmd_written *written,
                 struct esdb_error *err) {
    esdb_archive *a = NULL;
    int rc = q->archive ? esdb_archive_open(db, q->where, ESDB_APPEND, &a, err) : 0;
    if (a) {
        written->where = copy_of(esdb_archive_where(a));
        esdb_archive_on_save(a, note_archive, written);
        rc = esdb_archive_set_codec(a, &q->codec, err);
    }
    if (rc == 0) {
        const struct es_archiving how = archiving_of(q, written);
        esdb_plan_set_archive(p, a);
        es_plan_set_archiving(p, &how);
        rc = esdb_plan_apply(db, p, err);
    }
    esdb_archive_close(a);
    return rc;
}

/* Finds out where the events would be archived. A directory that does not exist would be created. */
static int preview(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, struct cmd_written *written,
                   struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_archive *a = NULL;
    const int rc = q->archive ? esdb_archive_open(db, q->where, ESDB_READ, &a, &why) : 0;
    if (rc == ESDB_EUSAGE || (rc < 0 && !q->where))
        return es_pass_on(err, rc, &why);
    if (q->archive)
        written->where = copy_of(q->where ? q->where : esdb_archive_where(a));
    esdb_archive_close(a);
    const struct es_archiving how = archiving_of(q, written);
    es_plan_set_archiving(p, &how);
    return es_plan_preview_archives(db, p, err);
}

/* Examines the named location before compaction, so that it is not locked meanwhile. Returns an exit status, and leaves
 * what it has reported in *err. */
static int forget_archived(esdb *db, const char *where, struct esdb_error *err) {
    esdb_archive *a = NULL;
    uint64_t count;
    bool has_erased = false;
    int rc = esdb_archive_open(db, where, ESDB_APPEND, &a, err);
    if (rc == 0) {
        const int resumed = es_erasures_resume(db, &has_erased, err);
        const int forgotten = esdb_archive_forget(a, &count, err);
        rc = resumed < 0 ? resumed : forgotten;
    }
    esdb_archive_close(a);
    return rc < 0 ? cmd_report(rc, err) : 0;
}

/* Returns 4 after the messages if a named stream does not exist. */
static int check_names(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_query named;
    esdb_query_init(&named);
    named.flags = q->r.flags;
    named.streams = q->r.streams;
    named.stream_count = q->r.stream_count;
    return cmd_check_streams(db, &named, NULL);
}

/* A node can remove only what it knows the cluster to have decided. Returns an exit status. */
static int catch_up(esdb *db, const struct cmd_scavenge_request *q, bool *is_cut_off) {
    struct esdb_error why = {0}, err = {0};
    int rc = es_own_node_catch_up(db, &why);
    if (rc == 0)
        return 0;
    const bool is_behind = rc == ESDB_EUNAVAILABLE && es_own_node_check(db, false, NULL) == 0;
    if (!is_behind) {
        *is_cut_off = true;
        es_warn(ES_WARN_STALE_NODE, "what the cluster has removed lately may stay on this node: %s", why.text);
        return 0;
    }
    /* This may free the space that the node is waiting for. */
    cmd_report(cmd_compact_and_show(db, q, false, &err), &err);
    why = (struct esdb_error){0};
    if (es_own_node_catch_up(db, &why) == 0)
        return 0;
    cmd_message("%s", why.text);
    cmd_message("run this again when the node has caught up. If it lacks the space for that, " ES_FULL_NODE_PROCEDURE);
    return ES_EXIT_UNAVAILABLE;
}

/* Says nothing if policies decide for all streams of the plan. */
static void tell_of_inherited(esdb *db, const char *directory, const esdb_plan *p) {
    struct es_archive_policies all;
    struct esdb_error refusal = {0};
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    bool is_diverted = false;
    (void)es_archive_policies_load(db, &all, NULL);
    for (size_t i = 0; i < count && !is_diverted; i++)
        is_diverted = (!fmt_is_system(cuts[i].stream_id) || fmt_is_link_stream(cuts[i].stream_id)) &&
                      !es_archive_policy_of(&all, cuts[i].stream_id);
    es_archive_policies_release(&all);
    if (is_diverted && es_archive_check_configured(db, directory, &refusal) == ESDB_ECONFLICT)
        cmd_message("archiving in the store: %s", refusal.text);
}

/* An archive takes a block of the disk at least, and often another for its folder. With --quiet, the events were not measured. */
static void hint_at_tiny_archives(const struct cmd_scavenge_request *q, const esdb_plan *p, size_t archives) {
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    size_t tiny = 0, large = 0;
    for (size_t i = 0; i < count; i++) {
        tiny += cuts[i].bytes > 0 && cuts[i].bytes < TINY_ARCHIVE;
        large += cuts[i].bytes >= TINY_ARCHIVE;
    }
    if (q->quiet || tiny < MANY_ARCHIVES || archives < large + MANY_ARCHIVES)
        return;
    cmd_out_flush(cmd_stdout());
    es_hint(
        "%zu archives of so few events take more space than those did in the log; to keep short streams in the store, "
        "end their policy with esdb-stream set --no-archive --remove PATTERN, and run esdb-scavenge --compact-only "
        "--compress",
        archives);
}

static void tell_of_unsaved_streams(esdb *db, const esdb_plan *p) {
    struct es_unsaved_streams u;
    if (es_plan_find_unsaved(db, p, &u, NULL) == 0 && u.count > 0)
        cmd_message("%.*s%s: not taken for a log, because %s has snapshots. Save one, or declare that such streams are "
                    "logs: esdb-stream set -S %s --no-require-snapshot %s",
                    (int)u.first.len, u.first.at, u.count > 1 ? " and other streams" : "", u.similar,
                    ES_SHELL_WORD(cmd_store_label(db)), ES_SHELL_OPERAND(u.pattern));
}

int cmd_carry_out(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, bool *has_failed) {
    struct esdb_error err = {0};
    struct cmd_written written = {0};
    int rc = 0;
    es_warn_of_parked_copies(db, p);
    if (q->inherited && !q->plan)
        tell_of_inherited(db, q->inherited, p);
    if (q->plan || q->dry_run)
        es_needs_warn_of_plan(db, p, true);
    if (q->plan)
        rc = print_plan(p, &err);
    else if (q->dry_run)
        rc = preview(db, q, p, &written, &err);
    else
        rc = apply(db, q, p, &written, &err);
    const int status = rc == 0 ? cmd_show_cuts(db, q, p, &written) : cmd_report(rc, &err);
    cmd_out_flush(cmd_stdout());
    if (rc == 0)
        tell_of_unsaved_streams(db, p);
    if (rc == 0 && !q->dry_run)
        hint_at_tiny_archives(q, p, written.count);
    for (size_t i = 0; i < written.count; i++)
        free(written.keys[i]);
    free(written.keys);
    free(written.where);
    *has_failed = rc != 0 && !err.stream_id[0]; /* if only some streams were refused, the others were cut */
    return status;
}

/* Kept events are the least reason for an exit status. */
static int graver(int status, int other) {
    return status == 0 || (status == ES_EXIT_INCOMPLETE && other != 0) ? other : status;
}

static bool will_compact(const struct cmd_scavenge_request *q) {
    return !q->plan && !q->dry_run && !q->no_compact;
}

/* Without compaction there is nothing to measure, so the cuts for size limits are estimated, and join those of the policies. */
static int carry_out_with_estimate(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, bool *has_failed) {
    struct esdb_error err = {0};
    struct es_size_outcome outcome;
    const int rc = es_size_plan_at_once(db, &q->r, p, &outcome, &err);
    if (es_plan_is_for_size(p))
        cmd_measure_cuts(db, q, p);
    int status = cmd_carry_out(db, q, p, has_failed);
    status = graver(status, rc < 0 ? cmd_report(rc, &err) : cmd_show_size_obstacles(db, &outcome));
    if (q->dry_run && q->compress && (es_plan_is_for_size(p) || outcome.obstacles.len > 0))
        cmd_message(
            "this counts the segments at their present size; compressing them first leaves room for more events");
    es_buffer_release(&outcome.obstacles);
    return status;
}

/* Compacts, and then takes the step for size limits, if there is one. `status` is that of the run so far, and p the plan
 * that it has applied, or NULL. */
static int reclaim(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p, int status,
                   int (*size_step)(esdb *, const struct cmd_scavenge_request *, struct cmd_compactions *)) {
    struct cmd_compactions c = {.usable_before = es_usable_space(db)};
    struct esdb_error reported = {0};
    const int archived = q->where ? forget_archived(db, q->where, &reported) : 0;
    const uint64_t hidden = p ? cmd_count_hidden(db, q, p) : 0;
    cmd_compact(db, q, false, &c);
    if (size_step)
        status = graver(status, size_step(db, q, &c));
    finish_compactions(db, q, &c, cmd_show_hidden(q, hidden));
    /* Compaction examines the directory of a policy too, and then meets the same failure outside the store's files. */
    const bool is_repeated = c.rc == reported.code && !c.err.file[0];
    if (c.rc < 0 && !(archived != 0 && (c.rc == ESDB_EINCOMPLETE || is_repeated)))
        return cmd_report_compaction(db, c.rc, &c.err);
    return archived ? archived : status;
}

static int scavenge(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    esdb_plan *p;
    bool has_failed, is_cut_off = false;
    int status = will_compact(q) ? catch_up(db, q, &is_cut_off) : 0;
    if (status != 0)
        return status;
    const int missing = cmd_link_selected() ? 0 : check_names(db, q);
    const int rc = make_plan(db, q, &p, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    const bool applies_limits = !q->has_rule && !q->apply && q->r.before_version == UINT64_MAX; /* as policies do */
    const bool was_sized = es_plan_is_for_size(p);
    if (applies_limits && !will_compact(q))
        status = carry_out_with_estimate(db, q, p, &has_failed);
    else
        status = cmd_carry_out(db, q, p, &has_failed);
    status = graver(status, missing);
    const int failed = !has_failed && q->dry_run && q->compress ? cmd_show_estimates(db, q) : 0;
    status = failed ? failed : status;
    if (has_failed && is_cut_off)
        status = reclaim(db, q, NULL, status, NULL);
    else if (!has_failed && !will_compact(q))
        cmd_show_hidden(q, cmd_count_hidden(db, q, p));
    else if (!has_failed && applies_limits)
        status = reclaim(db, q, p, status, cmd_shrink_to_size);
    else if (!has_failed)
        status = reclaim(db, q, p, status, was_sized ? cmd_check_applied_size : NULL);
    esdb_plan_close(p);
    return status;
}

int cmd_scavenge(esdb *db, const struct cmd_scavenge_request *q) {
    struct cmd_scavenge_request located = *q;
    located.r.to_directory = q->archive && !(q->where && fmt_begins(q->where, "exec:"));
    return scavenge(db, &located);
}
