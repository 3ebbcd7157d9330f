/* archive_delete_old.c: esdb-archive delete --before. */
#include "cmd/archive/archive_actions.h"
#include "libcore/append/leader_time.h"
#include "libcore/archive/archive_expiry.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/ops/older_nodes.h"
#include "libcore/retention/needs.h"

static void report_unread(void *status, const char *key, const struct esdb_error *why) {
    *(int *)status = cmd_report(why->code, why);
    if (why->code == ESDB_ECORRUPT)
        cmd_message("that archive is kept, because its age is unknown; to delete it, give its key instead of --before "
                    "and the streams: %s",
                    ES_SHELL_OPERAND(key));
}

static void warn_of_needs(esdb *db, const struct es_expiry *x, bool is_dry_run) {
    struct es_needs needs = {.db = db};
    for (ES_EACH(es_old_archive, old, x->old)) {
        const struct es_archive_entry *e = old->entry;
        const struct es_loss loss = {
            .kind = ES_LOSS_EXPIRY, .stream = ES_ARCHIVE_STREAM(e), .from = e->from, .before = e->to + 1};
        es_needs_note(&needs, &loss);
    }
    es_needs_warn(&needs, is_dry_run);
    es_needs_release(&needs);
}

static void warn_of_older_node(void *unused, struct esdb_text name) {
    (void)unused;
    es_warn(ES_WARN_OLDER_VERSION,
            "%.*s runs an older version of esdb-raftd, and may keep expired archives or report them as missing until "
            "you upgrade it",
            (int)name.len, name.at);
}

static void warn_of_other_history(const struct es_expiry *x, bool is_dry_run) {
    es_warn(
        ES_WARN_MISSING_ARCHIVES,
        "%s: has old archives of another history of the store, which never expire; --dry-run names the files: remove "
        "them yourself, unless another copy of the store needs them",
        x->location->where);
    if (is_dry_run)
        for (ES_EACH(es_old_archive, old, x->of_other_history))
            cmd_message("belongs to another history: %s/%s", x->location->where, old->entry->key);
}

static void print_old(const struct cmd_archive_request *r, const struct es_archive_entry *e) {
    if (r->json)
        cmd_archive_print_key(e->key, ES_ARCHIVE_STREAM(e), e->from, e->to);
    else
        cmd_out_printf(cmd_stdout(), "%s: %s\n", e->key, r->dry_run ? "would be deleted" : "deleted");
}

int cmd_archive_delete_old(esdb *db, esdb_archive *a, const struct cmd_archive_request *r) {
    struct esdb_error err = {0};
    int status = 0;
    struct es_expiry x = {.location = a, .on_unread = report_unread, .context = &status};
    int rc = es_leader_time_parse(db, r->before, &x.before_us, &err);
    if (rc == 0)
        rc = es_expiry_plan(&x, &r->q, &err);
    if (rc == 0)
        warn_of_needs(db, &x, r->dry_run);
    if (rc == 0 && x.old.len > 0)
        /* it fails outside a cluster */
        (void)es_older_nodes(db, ES_PEER_PROTOCOL_1_0, warn_of_older_node, NULL, NULL);
    if (rc == 0 && !r->dry_run) /* --strict must refuse a doubtful time or pattern before anything is deleted */
        rc = es_audience_check(es_audience(), &err);
    if (rc == 0 && !r->dry_run)
        rc = es_expiry_apply(&x, &err);
    for (ES_EACH(es_old_archive, old, x.old))
        if (!r->quiet && (old->is_deleted || (r->dry_run && rc == 0)))
            print_old(r, old->entry);
    if (rc == 0 && x.of_other_history.len > 0) /* last, so that --strict still lets the store's own archives expire */
        warn_of_other_history(&x, r->dry_run);
    es_expiry_release(&x);
    cmd_out_flush(cmd_stdout());
    return rc < 0 ? cmd_report(rc, &err) : status;
}
