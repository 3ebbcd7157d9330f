/* esdb-doctor: says whether all is well with a store, and what to do if it is not. */
#include <stdlib.h>

#include "cmd/doctor/doctor.h"
#include "cmd/select/archive_option.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/each.h"
#include "libcore/ops/own_node.h"

#define HOUR_US UINT64_C(3600000000)
#define MAX_AGE_US (48 * HOUR_US) /* a nightly job may be late without an alarm */
#define MAX_WAIT_US HOUR_US

static const struct es_option options[] = {
    {0, "deep", NULL, .help = "also read every byte of the log, the archives and the named backups",
     .other_names = "--full --all"},
    {0, "backup", "WHERE", .help = "also check this backup, and use it in advice; repeatable"},
    {0, "archive", "WHERE", .help = "also check the archives in this directory, exec:CMD or file:URL; repeatable"},
    {0, "max-age", "AGE", .help = "how late backups, scavenges and signed checkpoints may be; default 2d"},
    {0, "max-wait", "AGE", .help = "how long an event may wait for a subscription or a link; default 1h"},
    {0, "skip", "CHECK", .help = "leave out a check, such as parked; repeatable", .other_names = "--ignore --exclude"},
    {'q', "quiet", NULL, .help = "print problems only"},
    {0, "json", NULL, .help = "print one JSON object per line"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-doctor",
    .synopsis = "[options] [STORE]",
    .summary = "check that all is well with a store, and say what to do if not",
    .examples = "esdb-doctor shop\n"
                "# read every byte, also of the backup and of archives that are kept elsewhere\n"
                "esdb-doctor shop --deep --backup /mnt/backups/shop --archive /mnt/archives\n"
                "# for cron, which sends mail only if something is printed\n"
                "esdb-doctor -q shop --max-age 3h --max-wait 10min\n"
                "# for a monitor\n"
                "esdb-doctor shop --json --skip parked",
    .notes =
        "The checks are log, space, owners, cluster, archives, erasures, imports, subscriptions, parked, links,\n"
        "retention, size, backups and proofs. Each line begins with ok, note, unknown (the check could not be made),\n"
        "warning or damaged. Below a problem is the command that mends it; esdb-doctor itself changes nothing.\n"
        "Mend the first problem, and run it again. The exit status is 5 if something is damaged, and otherwise\n"
        "9 if there is a warning or a check could not be made.",
    .main_options = "deep backup archive quiet json",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(9),
};

enum need {
    NOTHING,
    READABLE_LOG,
    CURRENT_LOG, /* on a node, one that has all events of the cluster */
};

/* In the order in which problems are best mended. */
static const struct check {
    const char *name;
    cmd_doctor_check *run;
    enum need need;
} checks[] = {
    {"log", cmd_doctor_log, NOTHING},
    {"space", cmd_doctor_space, NOTHING},
    {"owners", cmd_doctor_owners, NOTHING},
    {"cluster", cmd_doctor_cluster, NOTHING},
    {"archives", cmd_doctor_archives, READABLE_LOG},
    {"erasures", cmd_doctor_erasures, CURRENT_LOG},
    {"imports", cmd_doctor_imports, READABLE_LOG},
    {"subscriptions", cmd_doctor_subscriptions, CURRENT_LOG},
    {"parked", cmd_doctor_parked, CURRENT_LOG},
    {"links", cmd_doctor_links, CURRENT_LOG},
    {"retention", cmd_doctor_retention, CURRENT_LOG},
    {"size", cmd_doctor_size_limits, CURRENT_LOG},
    {"backups", cmd_doctor_backups, NOTHING},
    {"proofs", cmd_doctor_proofs, CURRENT_LOG},
};
#define CHECKS (sizeof checks / sizeof *checks)

/* The first check cannot be left out, because the others build on it. */
static void find_left_out(bool is_left_out[CHECKS]) {
    const char *choices = checks[1].name;
    for (size_t i = 2; i < CHECKS; i++)
        choices = cmd_doctor_text("%s, %s", choices, checks[i].name);
    for (const struct cmd_given *g = cmd_first("skip"); g; g = cmd_next(g))
        is_left_out[1 + cmd_choice_of(g, choices)] = true;
}

static void take_options(struct doctor *d) {
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (g->value && *g->value == '\0')
            cmd_usage_error("%s: the argument is empty", g->option);
    d->audit = cmd_audit_request("archive", cmd_has("deep") ? ES_AUDIT_DEEP : ES_AUDIT_QUICK);
    d->audit.only_lists_commands = !cmd_has("deep");
    d->expects_backup = cmd_has("max-age");
    d->deep = cmd_has("deep");
    d->quiet = cmd_has("quiet");
    d->json = cmd_has("json");
    d->max_age_us = cmd_has("max-age") ? cmd_age("max-age") : MAX_AGE_US;
    d->max_wait_us = cmd_has("max-wait") ? cmd_age("max-wait") : MAX_WAIT_US;
    d->backups = cmd_alloc(sizeof *d->backups);
    for (const struct cmd_given *g = cmd_first("backup"); g; g = cmd_next(g)) {
        d->backups = cmd_grow(d->backups, (d->backup_count + 1) * sizeof *d->backups);
        d->backups[d->backup_count++] = (struct doctor_backup){.where = cmd_doctor_absolute(g->value)};
    }
}

/* A store that cannot be opened is a finding. Returns an exit status only if there is no store to examine. */
static int open_store(struct doctor *d) {
    const char *path;
    const int status = cmd_store_path(&path);
    if (status != 0)
        return status;
    d->path = cmd_doctor_absolute(path);
    d->store = cmd_doctor_word(d->path);
    if (cmd_doctor_has_file(d->path, "backup.manifest")) {
        cmd_message("%s: is a backup; check it with esdb-backup --verify %s", path, d->store);
        return ES_EXIT_USAGE;
    }
    esdb_prefer_descriptors();
    const int rc = esdb_open(d->path, ESDB_EXAMINE, &d->db, &d->open_error);
    d->is_node = cmd_doctor_has_file(d->path, "raft") || (d->db && es_is_node(d->db));
    if (rc == ESDB_EUSAGE && !d->is_node && !cmd_doctor_has_file(d->path, "store.yaml"))
        return cmd_report(rc, &d->open_error);
    return 0;
}

static void run(struct doctor *d, const struct check *c) {
    d->check = c->name;
    d->findings = 0;
    if (c->need == NOTHING || cmd_doctor_can_rely_on_log(d, c->need == CURRENT_LOG))
        c->run(d);
}

static bool has_place(const struct es_audit_request *audit, const char *directory) {
    for (size_t i = 0; i < audit->place_count; i++)
        if (audit->places[i] && strcmp(cmd_doctor_absolute(audit->places[i]), directory) == 0)
            return true;
    return false;
}

/* Lets every check treat the directories of archive policies like those of --archive. Returns the new list, which the caller frees. */
static const char **add_places_of_policies(struct doctor *d) {
    struct es_locations list = {0};
    if (d->db)
        (void)es_locations_load(d->db, NULL, &list, NULL); /* the check of the log reports damage */
    const size_t most = d->audit.place_count + list.count;
    const char **places = cmd_alloc((most + 1) * sizeof *places);
    for (size_t i = 0; i < d->audit.place_count; i++)
        places[i] = d->audit.places[i];
    d->audit.places = places;
    for (ES_EACH(es_location, l, list.all)) {
        const int checked =
            l->kind == ES_LOCATION_POLICY ? es_archive_check_directory(d->db, l->where, NULL) : ESDB_EUSAGE;
        if ((checked == 0 || checked == ESDB_ENOTFOUND) && !has_place(&d->audit, l->where))
            places[d->audit.place_count++] = cmd_doctor_text("%s", l->where);
    }
    es_locations_release(&list);
    return places;
}

static int examine(struct doctor *d, const bool is_left_out[CHECKS]) {
    const char **places = add_places_of_policies(d);
    cmd_doctor_examine_backups(d);
    for (size_t i = 0; i < CHECKS; i++)
        if (!is_left_out[i])
            run(d, &checks[i]);
    free(places);
    if (d->worst == DOCTOR_DAMAGED)
        return ES_EXIT_DAMAGED;
    return d->worst > DOCTOR_NOTE ? ES_EXIT_INCOMPLETE : 0;
}

int main(int argc, char **argv) {
    struct doctor d = {0};
    bool is_left_out[CHECKS] = {false};
    struct cmd_args args;

    cmd_begin(&tool, &args, argc, argv);
    if (args.count > 1)
        cmd_usage_error("only one STORE is allowed");
    if (args.count == 1 && cmd_store_given())
        cmd_usage_error("the store is given both with -S and as an operand");
    if (args.count == 1)
        cmd_set_store(args.operands[0]);
    find_left_out(is_left_out);
    take_options(&d);

    int status = open_store(&d);
    if (status == 0)
        status = examine(&d, is_left_out);
    esdb_close(d.db);
    free(d.backups);
    cmd_doctor_release_texts();
    return cmd_finish(status);
}
