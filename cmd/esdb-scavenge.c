/* esdb-scavenge: removes old events: first records which ones, then frees their space. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/config/config.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/served.h"
#include "cmd/scavenge/repetition.h"
#include "cmd/scavenge/scavenge.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consent_option.h"
#include "cmd/select/link_option.h"
#include "cmd/select/query_options.h"
#include "format/system_streams.h"
#include "libcore/append/leader_time.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_wait.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/base/shell_word.h"
#include "libcore/options/tools.h"

static const struct cmd_tool tool = {
    .name = "esdb-scavenge",
    .synopsis = "[options] [PATTERN...]\n"
                "--apply FILE [options]\n"
                "--erase EVENT_ID [--source URI] [--reason TEXT] [options]\n"
                "--erase-selected FILTER... [options] PATTERN...|--all",
    .summary = "remove old events and reclaim their space",
    .main_options = "before keep all erase dry-run archive compress store",
    .examples = "# apply the retention policies (esdb-stream set)\n"
                "esdb-scavenge\n"
                "# show what would be removed from each order\n"
                "esdb-scavenge --dry-run --keep 1 --no-require-snapshot 'orders-*'\n"
                "# remove the events of a log that are older than 30 days\n"
                "esdb-scavenge --before -30d --no-require-snapshot 'logs-*'\n"
                "# nightly: status 9 then means an unfinished erasure, or too large a store\n"
                "esdb-scavenge --allow-kept\n"
                "# the same every hour, where there is no cron, as in a container\n"
                "esdb-scavenge --allow-kept --every 1h\n"
                "# a plan to be reviewed\n"
                "esdb-scavenge --plan --before -90d 'orders-*' > plan.json\n"
                "esdb-scavenge --apply plan.json\n"
                "# keep everything, in a fifth of the space\n"
                "esdb-scavenge --compact-only --compress\n"
                "# what each codec would save; lz4 is faster to write and to read\n"
                "esdb-scavenge --compress --dry-run\n"
                "# apply the policies, and compress with lz4\n"
                "esdb-scavenge --compress=lz4\n"
                "# old events of all derived streams; --link NAME selects one\n"
                "esdb-scavenge --dry-run --keep 1000 --no-require-snapshot '$link:*'\n"
                "# obsolete checkpoints of subscriptions\n"
                "esdb-scavenge --dry-run '$sub:*'\n"
                "# what should never have been stored; --dry-run shows it first\n"
                "esdb-scavenge --erase 0198c0de-0000-7000-8000-000000000001 \\\n"
                "  --reason 'asked by the customer'\n"
                "# all about one customer: look first, then leave out --dry-run\n"
                "esdb-scavenge --erase-selected --all --tag customer:7 --dry-run\n"
                "# a CloudEvent, which another source may have given the same id\n"
                "esdb-scavenge --erase 17 --source https://shop.example/web",
    .notes =
        "Without a rule, the retention policies and size limits apply, and events hidden earlier are removed.\n"
        "Streams with an archive policy (esdb-stream set --archive) are always archived first.\n"
        "Any other stream is archived where its last removal was, until you run esdb-stream set --no-archive.\n"
        "In a cluster, ages and relative times count from the leader's clock.\n"
        "An event in $meta:STREAM first hides the events from readers. Then sealed segments are rewritten without\n"
        "them, while readers and writers continue. Positions and versions never change.\n"
        "Events are kept until a snapshot covers them and all subscriptions have processed them. A policy needs no\n"
        "snapshot for a stream that never had one, such as a log, unless similar streams have snapshots.\n"
        "Exit 9: events were kept for either reason or could not be archived, the store stays over a size limit,\n"
        "or erased events may remain in archives that were not examined.\n"
        "An erasure that would destroy the only copy of a state changes nothing, and also exits with 9.\n"
        "Exit 4: a named stream does not exist.\n"
        "On a remote store, only erasing (admin/erase), the policies and --compact-only (admin/scavenge) can be used;\n"
        "the server's configuration decides on archives and compression.",
    .groups = es_scavenge_groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(9) | CMD_STATUS(10),
};

static void take_rules(struct cmd_scavenge_request *q) {
    esdb_retention_init(&q->r);
    q->r.before_us = cmd_value("before", es_parse_cutoff, q->r.before_us);
    if (cmd_has("before") && q->r.before_us == 0) /* 0 means no such rule; no event is older than 1 */
        q->r.before_us = 1;
    /* No version is below 0, and any rule takes the place of the policies. */
    q->r.before_version = cmd_has("compact-only") ? 0 : cmd_number("before-version", q->r.before_version);
    q->r.keep = cmd_number("keep", q->r.keep);
    q->has_rule = cmd_has("before") || cmd_has("before-version") || cmd_has("keep");
    q->r.ignore_subscriptions = cmd_has("ignore-subscriptions");
    q->r.flags |= cmd_flag("literal", ESDB_LITERAL);
    q->all = cmd_has("all");
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) /* the last of the two counts */
        if (g->row->id == ES_OPT_REQUIRE_SNAPSHOT || g->row->id == ES_OPT_NO_REQUIRE_SNAPSHOT) {
            q->r.require_snapshot = g->row->id == ES_OPT_REQUIRE_SNAPSHOT;
            q->r.without_snapshot = !q->r.require_snapshot;
        }
}

/* Parses --before again, now that the store is known. */
static void take_time_from_leader(esdb *db, struct cmd_scavenge_request *q) {
    if (!cmd_has("before"))
        return;
    if (es_leader_time_parse(db, cmd_text("before"), &q->r.before_us, NULL) < 0 || q->r.before_us == 0)
        q->r.before_us = 1; /* by the leader's clock, it is before 1970 */
}

static void take_steps(struct cmd_scavenge_request *q) {
    for (const struct cmd_given *g = cmd_first("erase"); g; g = cmd_next(g)) {
        q->ids = cmd_grow(q->ids, (q->id_count + 1) * sizeof *q->ids);
        q->ids[q->id_count++] = g->value;
    }
    q->erases = q->id_count > 0 || cmd_has("erase-selected");
    q->consent = cmd_consent(&q->kept_states);
    q->consent.without_snapshot = q->r.without_snapshot; /* a later --require-snapshot takes it back */
    q->source = cmd_text("source");
    q->reason = cmd_text("reason");
    q->dry_run = cmd_has("dry-run");
    q->plan = cmd_has("plan");
    q->apply = cmd_text("apply");
    q->archive = cmd_has("archive");
    q->where = cmd_archive_where("archive");
    q->after_archive = q->archive ? cmd_last("archive")->operand_after : NULL;
    q->compress = cmd_has("compress");
    q->has_codec = cmd_text("compress") != NULL;
    if (q->compress) {
        q->codec = cmd_codec("compress");
        q->after_compress = cmd_last("compress")->operand_after;
    }
    q->decompress = cmd_has("decompress");
    q->no_compact = cmd_has("no-compact");
    q->allows_kept = cmd_has("allow-kept");
    q->quiet = cmd_has("quiet");
    q->json = cmd_has("json") || !cmd_stdout()->terminal;
}

/* Rejects rules for system streams other than those of links: only events that newer ones have made obsolete are removed from them. */
static void check_own(const struct cmd_scavenge_request *q, const char *pattern) {
    bool keeps_newest = q->r.keep == 1 && !q->r.before_us && q->r.before_version == UINT64_MAX;
    const struct fmt_system_stream *row;

    if (!fmt_is_system(fmt_text(pattern)) || fmt_is_link_stream(fmt_text(pattern)))
        return;
    for (size_t i = 0; (row = fmt_system_stream_at(i)) != NULL; i++)
        if (row->keeps != FMT_KEEPS_ALL && fmt_text_begins(fmt_text(pattern), row->prefix))
            break;
    if (!row)
        cmd_usage_error("'%s': nothing is scavenged from this system stream", pattern);
    if (fmt_is_kept_by_newest(row) && q->has_rule && !keeps_newest)
        cmd_usage_error("'%s': only the newest event of this system stream is kept; the only valid rule is --keep 1",
                        pattern);
    if (fmt_is_kept_by_policy(row) && q->has_rule)
        cmd_usage_error("'%s': can only be scavenged by a policy (esdb-stream set %s --max-count N)", pattern,
                        ES_SHELL_WORD(pattern));
}

static void check_erasing(int patterns) {
    static const char *const others[] = {"all", "before", "before-version", "keep", "plan", "apply"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cmd_refuse_both("erase", others[i]);
    if (cmd_has("dry-run") && cmd_has("compress"))
        cmd_usage_error("--compress has no effect with --erase --dry-run; leave it out");
    if (patterns > 0)
        cmd_usage_error(
            "--erase and a PATTERN are mutually exclusive; give only the event id, or use --erase-selected");
}

static void check_selection(const struct cmd_scavenge_request *q, char *const *operands, int patterns) {
    static const char *const others[] = {"erase", "before", "before-version", "keep", "plan", "apply"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cmd_refuse_both("erase-selected", others[i]);
    if (q->dry_run && q->compress)
        cmd_usage_error("--compress has no effect with --erase-selected --dry-run; leave it out");
    if (patterns == 0 && !q->all)
        cmd_usage_error("no streams given; name them or use --all");
    if (!esdb_query_has_filter(cmd_selection()))
        cmd_usage_error("--erase-selected needs --type, --where, --tag, --id or --match; -t '*' takes every event");
    for (int i = 0; i < patterns; i++)
        if (fmt_is_system(fmt_text(operands[i])))
            cmd_usage_error("'%s': is a system stream; copies are erased with their sources", operands[i]);
}

static void check_compacting(int patterns) {
    static const char *const others[] = {"before",
                                         "before-version",
                                         "keep",
                                         "require-snapshot",
                                         "no-require-snapshot",
                                         "ignore-subscriptions",
                                         "all",
                                         "link",
                                         "literal",
                                         "erase",
                                         "erase-selected",
                                         "plan",
                                         "apply",
                                         "no-compact"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cmd_refuse_both("compact-only", others[i]);
    if (patterns > 0)
        cmd_usage_error("--compact-only works on the whole log, and takes no PATTERN");
}

static void check(const struct cmd_scavenge_request *q, char *const *operands, int patterns) {
    if (cmd_has("compact-only"))
        check_compacting(patterns);
    if (q->apply && (patterns > 0 || q->all || q->has_rule || q->plan || q->r.without_snapshot ||
                     q->r.ignore_subscriptions || q->r.flags))
        cmd_usage_error("--apply cannot be combined with rules or patterns; give those to --plan");
    if (q->id_count > 0)
        check_erasing(patterns);
    if (cmd_has("erase-selected"))
        check_selection(q, operands, patterns);
    else if (esdb_query_has_filter(cmd_selection()))
        cmd_usage_error("--type, --where, --tag, --id and --match need --erase-selected");
    else
        cmd_require("reason", "erase");
    cmd_refuse_both("allow-kept", "erase");
    cmd_refuse_both("allow-kept", "erase-selected");
    cmd_require("source", "erase");
    if (!cmd_has("erase-selected"))
        cmd_require("keep-state", "erase");
    if (patterns > 0 && q->all)
        cmd_usage_error("--all and a PATTERN are mutually exclusive; use only one of them");
    if (q->has_rule && patterns == 0 && !q->all)
        cmd_usage_error("no streams given; name them or use --all");
    for (int i = 0; i < patterns; i++)
        check_own(q, operands[i]);
    cmd_refuse_both("plan", "dry-run");
    if (q->plan && q->archive)
        cmd_usage_error("--archive has no effect with --plan; use it with --apply");
    if ((q->plan || q->dry_run) && q->no_compact)
        cmd_usage_error("--no-compact has no effect with --plan or --dry-run; leave it out");
    if (q->plan && q->compress)
        cmd_usage_error("--compress has no effect with --plan; use it with --apply");
    if ((q->plan || q->dry_run) && q->decompress)
        cmd_usage_error("--decompress has no effect with --plan or --dry-run; use it with --apply");
    bool only_archives = q->no_compact && q->archive && q->has_codec;
    if (q->no_compact + (q->compress && !only_archives) + q->decompress > 1)
        cmd_usage_error("--compress, --decompress and --no-compact are mutually exclusive; use only one of them");
}

/* Rejects "--compress lz4" and "--archive /dir" unless there is such a stream: the defaults would be used. Returns an exit
 * status. */
static int check_arguments(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_stream_info info;
    struct esdb_codec codec;
    bool is_codec = q->after_compress && esdb_codec_parse(q->after_compress, &codec, NULL) == 0;
    bool is_place = q->after_archive && fnmatch("@(/|./|../|exec:|file:)*", q->after_archive, FNM_EXTMATCH) == 0;
    const char *word = is_codec ? q->after_compress : q->after_archive;
    if (!(is_codec || (is_place && !strpbrk(word, "*?"))) ||
        esdb_stream_info(db, fmt_text(word), &info, NULL) != ESDB_ENOTFOUND)
        return 0;
    cmd_message("%s: no such stream; write %s=%s", word, is_codec ? "--compress" : "--archive", ES_SHELL_WORD(word));
    return ES_EXIT_USAGE;
}

struct archive_search {
    esdb *db;
    struct es_archive_policies policies;
    bool has_found;
};

static int stop_at_key(void *context, const char *key, struct esdb_text stream_id, uint64_t from, uint64_t to) {
    struct archive_search *s = context;
    (void)key, (void)from, (void)to;
    s->has_found = !es_archive_policy_of(&s->policies, stream_id);
    return s->has_found ? -1 : 0;
}

/* The host's own runs may archive other streams in the directory of a policy too. */
static int stop_at_place(void *context, const char *where) {
    struct archive_search *s = context;
    esdb_archive *a = NULL;
    if (!es_archive_is_by_policy(s->db, where) || esdb_archive_open(s->db, where, ESDB_READ, &a, NULL) != 0 ||
        esdb_archive_list(a, NULL, stop_at_key, s, NULL) < 0)
        s->has_found = true;
    esdb_archive_close(a);
    return s->has_found ? -1 : 0;
}

static bool has_archives_without_policy(esdb *db) {
    struct archive_search s = {.db = db};
    esdb_archive *own;

    (void)es_archive_policies_load(db, &s.policies, NULL);        /* applying the plan reports a failure */
    (void)esdb_archive_places(db, NULL, stop_at_place, &s, NULL); /* a failure only costs the hint */
    if (!s.has_found && esdb_archive_open(db, NULL, ESDB_READ, &own, NULL) == 0) {
        (void)esdb_archive_list(own, NULL, stop_at_key, &s, NULL);
        esdb_archive_close(own);
    }
    es_archive_policies_release(&s.policies);
    return s.has_found;
}

/* The events go to the store's own archive if somebody may have asked for one: a configuration file that cannot be read,
 * or the host's own runs, which a client cannot see. A stream that was last archived elsewhere continues there. */
static void archive_if_in_doubt(esdb *db, struct cmd_scavenge_request *q) {
    const char *key = "defaults.retention.archive";

    if (q->archive && !q->where && cmd_configured_archive())
        es_warn(ES_WARN_IGNORED_OPTION,
                "--archive without a location archives in the store; leave it out to use %s (%s)",
                cmd_configured_archive(), key);
    if (q->archive || q->plan || q->dry_run || q->erases || cmd_has("compact-only"))
        return;
    if (cmd_config_is_unknown(key))
        es_warn(ES_WARN_IGNORED_OPTION, "archiving removed events in the store, in case that file asks for an archive");
    else if (cmd_client_variable("SERVED") && !cmd_config_source_of(cmd_key_find(key)) &&
             has_archives_without_policy(db))
        es_warn(ES_WARN_IGNORED_OPTION,
                "archiving removed events in the store: it has archives, and the server does not set %s. A stream that "
                "was last archived elsewhere continues there",
                key);
    else
        return;
    q->archive = q->archives_in_doubt = true;
}

/* The first archive creates the configured directory. If it has had archives, the search names it as not examined. */
static void ignore_missing_default(struct cmd_scavenge_request *q) {
    if (q->where && !cmd_was_given("archive") && !fmt_begins(q->where, "exec:") && access(q->where, F_OK) != 0)
        q->where = NULL;
}

/* The configuration serves all stores of a machine, so it does not say that a restored one may change its original's archives.
 * Streams without a policy are then archived in the store. Returns an exit status. */
static int ignore_inherited_default(esdb *db, struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    if (!q->where || cmd_was_given("archive") || es_archive_check_configured(db, q->where, NULL) != ESDB_ECONFLICT)
        return 0;
    const char *directory = q->where;
    q->where = NULL;
    if (es_archive_check_inherited(db, directory, NULL) == ESDB_ECONFLICT) /* its policy is reported and recorded */
        return 0;
    q->inherited = directory;
    return cmd_report(es_archive_note_configured(db, directory, &err), &err);
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct cmd_scavenge_request q = {0};
    esdb *db;

    cmd_repetition_prepare(argv);
    if (cmd_client_variable("SERVED")) /* the host may want the events archived, whoever asks for their removal */
        cmd_config_reveal();
    cmd_begin(&tool, &args, argc, argv);
    take_rules(&q);
    take_steps(&q);
    cmd_refuse_both("link", "all");
    cmd_refuse_both("link", "erase");
    cmd_repeat_if_asked();
    cmd_take_link_operand(&args, 0);
    check(&q, args.operands, args.count);
    struct esdb_text *names = cmd_alloc((size_t)(args.count + 1) * sizeof *names);
    for (int i = 0; i < args.count; i++)
        names[i] = fmt_text(args.operands[i]);
    q.r.streams = names;
    q.r.stream_count = (size_t)args.count;
    q.r.with_bytes = q.dry_run || q.plan;
    q.r.with_own = q.dry_run;
    es_archive_allow_long_waits();
    cmd_watch_memory();
    int status = cmd_open_store(q.dry_run || q.plan ? ESDB_READ : ESDB_APPEND, &db);
    if (status == 0) {
        take_time_from_leader(db, &q);
        archive_if_in_doubt(db, &q);
        status = ignore_inherited_default(db, &q);
        if (q.erases && q.dry_run)
            ignore_missing_default(&q);
        if (status == 0)
            status = check_arguments(db, &q);
        if (status == 0)
            status = q.erases ? cmd_scavenge_erase(db, &q) : cmd_scavenge(db, &q);
        cmd_leave_store(db);
    } else {
        status = cmd_status_without_store(status);
    }
    free(names);
    free(q.ids);
    free(q.kept_states);
    return cmd_finish(status);
}
