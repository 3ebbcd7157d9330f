/* esdb-diff: compares the events of two stores. */
#include <inttypes.h>

#include "cmd/common/cmd.h"
#include "cmd/options/limit.h"
#include "libcore/backup/comparing.h"
#include "libcore/backup/continuous/continuous_backup.h"

static const struct es_option options[] = {
    {0, "to", "WHEN", .help = "compare up to a TIME, or up to the event at pos:N; default: everything"},
    {'q', "quiet", NULL, .help = "print nothing, only set the exit status", .other_names = "--brief --silent -s"},
    {0, "json", NULL, .help = "print a JSON object"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_COLOR, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-diff",
    .synopsis = "[options] A B",
    .summary = "compare the events of two stores",
    .examples = "esdb-diff shop shop.backup\n"
                "esdb-diff --json shop shop.backup\n"
                "# using the exit status\n"
                "esdb-diff -q shop shop.backup || echo 'not the same'\n"
                "# ignoring what was appended later\n"
                "esdb-diff --to pos:2 shop shop.backup",
    .notes =
        "A and B are stores or backups. Identical sealed segments are skipped; in all others, events are compared by\n"
        "position, with all their fields and including system events.\n"
        "Prints the number of events that are equal, different, or in one store only, and the first difference.\n"
        "Differences are classified as newer, erased or scavenged events, or as unexplained.\n"
        "The exit status is 0 if the events are the same, and 9 if not.",
    .groups = groups,
    .statuses =
        CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) | CMD_STATUS(9),
};

static void show_progress(void *context, uint64_t done, uint64_t total) {
    cmd_progress_update(context, done, total, false);
}

static void put_json(const struct es_diff_result *causes) {
    const struct esdb_diff_result *r = &causes->all;
    struct es_buffer *b = cmd_record();
    es_put_bool(b, "same", r->same);
    es_put_number(b, "equal", r->equal);
    es_put_number(b, "different", r->different);
    es_put_number(b, "only_a", r->only[0]);
    es_put_number(b, "only_b", r->only[1]);
    es_put_number(b, "end_position_a", r->end_position[0]);
    es_put_number(b, "end_position_b", r->end_position[1]);
    es_put_number(b, "same_segments", r->same_segments);
    if (!r->same) {
        es_put_number(b, "first_position", r->first);
        es_put_string(b, "what", r->what);
    }
    es_put_number(b, "newer_a", causes->newer[0]);
    es_put_number(b, "newer_b", causes->newer[1]);
    es_put_number(b, "erased_a", causes->erased[0]);
    es_put_number(b, "erased_b", causes->erased[1]);
    es_put_number(b, "scavenged_a", causes->scavenged[0]);
    es_put_number(b, "scavenged_b", causes->scavenged[1]);
    es_put_number(b, "unexplained", causes->unexplained);
    if (causes->unexplained > 0)
        es_put_number(b, "first_unexplained_position", causes->first_unexplained);
    cmd_print_record(b);
}

/* Prints nothing if no difference has a known cause: then the first line has said it all. */
static void put_causes(struct cmd_out *out, const struct es_diff_result *r) {
    const struct {
        const uint64_t *count;
        const char *verb, *adjective;
    } causes[] = {{r->erased, "has erased", ""}, {r->scavenged, "has scavenged", ""}, {r->newer, "has", "newer "}};
    bool any = false;
    for (size_t k = 0; k < sizeof causes / sizeof *causes; k++)
        for (int i = 0; i < 2; i++) {
            uint64_t n = causes[k].count[i];
            if (n > 0)
                cmd_out_printf(out, "%c %s %" PRIu64 " %sevent%s; ", "AB"[i], causes[k].verb, n, causes[k].adjective,
                               n == 1 ? "" : "s");
            any |= n > 0;
        }
    if (any && r->unexplained == 0)
        cmd_out_text(out, "nothing else differs\n");
    else if (any)
        cmd_out_printf(out, "nothing explains %" PRIu64 " more, first at position %" PRIu64 ": %s\n", r->unexplained,
                       r->first_unexplained, r->what_unexplained);
}

static void put_text(const struct es_diff_result *causes) {
    const struct esdb_diff_result *r = &causes->all;
    struct cmd_out *out = cmd_stdout();
    cmd_out_color(out, r->same ? CMD_GOOD : CMD_BAD);
    cmd_out_text(out, r->same ? "same" : "different");
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_printf(out, ": %" PRIu64 " events are equal", r->equal);
    if (!r->same)
        cmd_out_printf(out,
                       ", %" PRIu64 " differ, %" PRIu64 " are in A only, %" PRIu64
                       " in B only; first at position %" PRIu64 ": %s",
                       r->different, r->only[0], r->only[1], r->first, r->what);
    cmd_out_text(out, "\n");
    put_causes(out, causes);
}

/* Returns 0, or an exit status after a message. */
static int open_one(const char *path, esdb **out) {
    struct esdb_error err = {0};
    const char *store;
    cmd_set_store(path);
    int status = cmd_store_path(&store);
    if (status != 0)
        return status;
    const int rc = esdb_open(store, ESDB_READ, out, &err);
    if (rc == 0 || !es_is_continuous(store))
        return cmd_report(rc, &err);
    cmd_message("%s: is a continuous backup; restore it first with esdb-backup restore BACKUP NEW, and compare NEW",
                store);
    return ES_EXIT_USAGE;
}

int main(int argc, char **argv) {
    struct es_diff_result r = {0};
    struct esdb_error err = {0};
    struct cmd_progress progress;
    struct cmd_args args;
    esdb *a = NULL, *b = NULL;

    cmd_begin(&tool, &args, argc, argv);
    struct cmd_limit to = cmd_limit("to");
    uint64_t end = to.position < UINT64_MAX ? to.position + 1 : UINT64_MAX;
    const struct es_diff_options o = {{end, end}, show_progress, &progress};
    if (args.count != 2)
        cmd_usage_error("missing stores A and B");
    int status = open_one(args.operands[0], &a);
    if (status == 0)
        status = open_one(args.operands[1], &b);
    if (status == 0) {
        cmd_progress_begin(&progress, "compared");
        int rc = es_compare_until(a, b, &o, to.until_us, &r, &err);
        cmd_progress_end(&progress);
        status = cmd_report(rc, &err);
        if (rc == 0 && !cmd_has("quiet"))
            (cmd_has("json") ? put_json : put_text)(&r);
        if (rc == 0 && !r.all.same)
            status = ES_EXIT_INCOMPLETE;
    }
    esdb_close(a);
    esdb_close(b);
    return cmd_finish(status);
}
