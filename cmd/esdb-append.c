/* esdb-append: appends events from standard input, or one from its arguments. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/append/append_commands.h"
#include "cmd/append/append_files.h"
#include "cmd/append/append_input.h"
#include "cmd/append/append_remote.h"
#include "cmd/append/cursor_options.h"
#include "cmd/append/delivered_input.h"
#include "cmd/append/event_options.h"
#include "cmd/append/single_file.h"
#include "cmd/config/addresses.h"
#include "cmd/options/long_running.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/to_utf8.h"
#include "libcore/import/importing.h"
#include "libcore/import/mapping.h"
#include "libcore/options/append_options.h"

static const struct cmd_tool tool = {
    .name = "esdb-append",
    .synopsis = "[options] [STREAM]",
    .summary = "append events from arguments or standard input",
    .main_options = "data type json lines map expect resume files",
    .examples = "esdb-append -t Placed -d total=12 -d note=late order-1\n"
                "echo '{\"event_type\":\"Placed\",\"data\":{\"total\":12}}' | esdb-append order-1\n"
                "# Import a table; input may be compressed\n"
                "esdb-append --csv -t Sale sales <sales.csv.gz\n"
                "# Any JSON as the data of an event\n"
                "echo '{\"total\":12}' | esdb-append --json -t Placed order-1\n"
                "# Append only if the stream is at version 4\n"
                "esdb-append -t Paid --no-data -e 4 order-1\n"
                "# Append only if no order has booked this seat\n"
                "[ \"$(esdb-read 'order-*' --tag seat:12a --count --seen s)\" = 0 ] &&\n"
                "    esdb-append --seen s -t Booked --tag seat:12a --no-data order-7\n"
                "# Import arbitrary JSON\n"
                "esdb-append --map type=.kind --map stream='host-{.host}' <log.json\n"
                "# Import history that is not in order, with its times\n"
                "esdb-append --csv --sort --map time=.time -t Step steps <log.csv\n"
                "# Import an export that overlaps the last one, with timestamps out of order\n"
                "esdb-append --skip-known --preserve --raise-times <export.jsonl\n"
                "# Continue a source after the last entry that was stored\n"
                "last=$(esdb-append --resume rows --print-cursor) &&\n"
                "    jq -c --argjson n \"${last:-0}\" 'select(.id > $n)' rows.jsonl |\n"
                "    esdb-append --resume rows --cursor .id --after \"$last\" \\\n"
                "        --map data=.row -t Row rows\n"
                "# Append to several streams atomically\n"
                "esdb-append --atomic -e a=7 -e b=no-stream <both.jsonl\n"
                "# One process for many appends, each with its own conditions and reply\n"
                "echo '{\"events\":[{\"event_type\":\"Opened\"}],\"expect\":{\"cart-1\":\"no-stream\"}}' |\n"
                "    esdb-append --commands cart-1\n"
                "# Import each line of a rotated log once: from cron, or with --follow\n"
                "esdb-append -q --lines -t Line --resume app --files 'app.log*' app\n"
                "# Import each table in a folder of exports once\n"
                "esdb-append -q --csv -t Sale --resume in --finished --files 'in/*.csv' sales\n"
                "# A stream for each host's folder; first see what that would do\n"
                "esdb-append --dry-run --lines -t Line --resume hosts \\\n"
                "    --files 'hosts/**/*.log*' --exclude '*.xz' --map 'stream={file.folder}'\n"
                "# Append each line of a log file as it is written\n"
                "tail -F /var/log/syslog | esdb-append --lines -t Line syslog\n"
                "esdb-append --raw --content-type image/png -t Scan scans <page.png\n"
                "# Record mailer's result for event 17 exactly once\n"
                "esdb-append -t Mailed --no-data --source mailer:17 mails\n"
                "# Copy a whole store\n"
                "esdb-read --all --system | esdb-append -S copy --create --preserve --system\n"
                "# A resumable import: if it is interrupted, run it again\n"
                "esdb-append --resume orders <orders.jsonl",
    .notes = "The input is a sequence or an array of JSON objects, optionally compressed with gzip or zstd. One with\n"
             "specversion is a CloudEvent (see esdb-append(1)); other objects have these keys:\n"
             "  event_type             required, unless -t is given\n"
             "  stream_id              required, unless STREAM is given; if both are, they must match\n"
             "  data, metadata         any JSON; stored unchanged, except for white space between tokens\n"
             "  data_base64            binary data, instead of data\n"
             "  event_id               default: a new UUIDv7\n"
             "  data_content_type, metadata_content_type  default: application/json\n"
             "  position, version, epoch_us  ignored, so that the output of esdb-read can be appended\n"
             "\n"
             "Events are written in atomic frames. A frame ends after --batch events, 1 MiB, or the linger time.\n"
             "When it is durable, a receipt is printed: a line of JSON with frame, first_position, last_position,\n"
             "count, lines (input lines written so far), and either stream_id, first_version and last_version, or\n"
             "stream_count and streams (at most 100). At a terminal, it is a sentence instead.\n"
             "\n"
             "--source writes the whole input as one frame, with ids derived from NAME and POSITION. If all of\n"
             "these ids exist, nothing is written and the earlier receipt is printed, marked \"existed\"; if only\n"
             "some do, that is a conflict. In a command run by esdb-tail --name, use --source \"$ESDB_SOURCE\":\n"
             "it also sets causation_id and correlation_id.\n"
             "\n"
             "-e without STREAM= applies to STREAM, or to the only stream of the input. It is checked for the\n"
             "first frame; each later frame expects the version that the previous one wrote.\n"
             "\n"
             "An invalid event, SIGINT or SIGTERM ends the input. Earlier events are written, unless --atomic\n"
             "is given, and a message says how many.\n"
             "--strict refuses, with status 9, only if a doubt arises before the first frame is written; add --atomic\n"
             "to cover the whole input. With --files, it stops at any doubt.\n"
             "\n"
             "With --commands, a line is {\"events\":[...],\"expect\":{STREAM:VERSION},\"seen\":CONDITION}; expect and "
             "seen\n"
             "are optional. Its reply has exit_status, and a receipt or a detail. A failure does not end the input.\n"
             "\n"
             "STORE may be the address of esdb-httpd, or several: https://a/shop,https://b/shop\n"
             "They are tried in this order; prefix the list with random: to balance the load.",
    .groups = es_append_groups,
    .statuses = CMD_STATUS_APPEND | CMD_STATUS(4) | CMD_STATUS(9),
};

/* The parsed command line. */
struct parsed {
    struct cmd_append append;
    struct es_append_arguments request;
    struct esdb_import_expectation *expectations; /* owned */
    struct cmd_event_options event;
};

static void parse_expect(struct parsed *p, const struct cmd_given *g) {
    struct esdb_import_options *o = &p->request.import;
    struct esdb_import_expectation x;
    struct esdb_error err = {0};

    cmd_check_argument(g, es_parse_expectation(g->value, &x, &err), &err);
    for (size_t i = 0; i < o->expectation_count; i++) {
        if (!fmt_text_equal(p->expectations[i].stream_id, x.stream_id))
            continue;
        if (!x.stream_id.at)
            cmd_usage_error("%s without STREAM= is given twice", g->option);
        cmd_usage_error("%s: %.*s is given twice", g->option, (int)x.stream_id.len, x.stream_id.at);
    }
    p->expectations = cmd_grow(p->expectations, (o->expectation_count + 1) * sizeof *p->expectations);
    p->expectations[o->expectation_count++] = x;
    o->expectations = p->expectations;
}

/* Takes the source event from the environment, if this is a command that esdb-tail runs for it. */
static void find_source_event(struct esdb_import_options *o) {
    const char *text = getenv("ESDB_POSITION");
    uint64_t position;

    if (!o->source.at || !text || !cmd_parse_number(text, &position) || position != o->source_position)
        return;
    o->source_stream_id = fmt_text(getenv("ESDB_STREAM_ID"));
    o->source_event_id = fmt_text(getenv("ESDB_EVENT_ID"));
    o->correlation_id = fmt_text(getenv("ESDB_CORRELATION_ID"));
}

static void parse_option(struct parsed *p, const struct cmd_given *g) {
    struct esdb_error err = {0};
    int rc = es_append_take(&p->request, g->row->id, g->value, &err);

    if (rc != ESDB_END)
        cmd_check_argument(g, rc, &err);
    if (g->row->id == OPT_TIMEOUT && p->request.timeout_ms > 3600000)
        cmd_usage_error("%s: at most 1 hour", g->option);
    if (g->row->id == 'e')
        parse_expect(p, g);
}

/* Checks the options of an event from arguments, which replaces the input. */
static void check_event(struct parsed *p) {
    struct esdb_import_options *o = &p->request.import;

    if (cmd_has_single_file())
        cmd_usage_error("%s builds an event from arguments; leave it out to import the file of --files",
                        p->event.given);
    if (o->form == ESDB_IMPORT_VALUES)
        cmd_usage_error("%s builds an event from arguments; leave out --json, which reads standard input",
                        p->event.given);
    if (o->form != ESDB_IMPORT_JSON || o->resume || o->map_count > 0)
        cmd_usage_error("%s builds an event from arguments: %s cannot be used with it; use only one of them",
                        p->event.given,
                        o->resume          ? "--resume"
                        : o->map_count > 0 ? "--map"
                                           : "--lines, --raw, --csv and --tsv");
    if (!o->stream_id.at || !o->event_type.at)
        cmd_usage_error("%s needs %s", p->event.given, o->stream_id.at ? "-t TYPE" : "a STREAM");
    o->form = ESDB_IMPORT_EVENT;
    p->append.event = es_buffer_text(&p->event.event);
}

static void parse_sort(struct parsed *p) {
    const char *path = cmd_text("sort");
    struct es_buffer *by = &p->append.sort_by;
    struct esdb_error err = {0};

    p->append.sorts = true;
    if (path && es_buffer_printf(by, *path == '.' ? "{%s}" : "%s", path) != 0) /* a path would move the time */
        exit(cmd_finish(cmd_report(-ENOMEM, &err)));
    if (es_import_check_sorting(&p->request.import, es_buffer_text(by), &err) != 0)
        cmd_usage_error("%s", err.text);
}

static void check(struct parsed *p) {
    struct esdb_import_options *o = &p->request.import;
    bool has_batch = p->request.has_batch || p->request.has_linger;
    struct esdb_error err = {0};
    int rc = es_append_finish(&p->request, &err);

    if (rc == ESDB_EUSAGE)
        cmd_usage_error("%s", err.text);
    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &err)));
    cmd_event_options_check(&p->event);
    p->append.prompt = !p->append.quiet && !has_batch && o->expectation_count == 0;
    if (p->event.given)
        check_event(p);
    if (p->append.seen && (has_batch || o->resume || o->skip_bad))
        cmd_usage_error("--seen writes a single frame: --batch, --linger, --resume and --on-error=skip cannot be used "
                        "with it; leave them out");
    o->atomic |= p->append.seen != NULL;
    if (esdb_import_options_check(o, &err) != 0 || es_append_check_dialect(&p->request, &err) != 0)
        cmd_usage_error("%s", err.text);
    if (es_mapping_names_file(o) && !cmd_has("files"))
        cmd_usage_error("--map: {file.path}, {file.name} and {file.folder} require --files");
    if (es_mapping_names_file(o) && cmd_has_single_file())
        cmd_usage_error("--map: {file.path}, {file.name} and {file.folder} require --resume NAME");
    if (es_import_check_fitting(o, &p->request.dialect, &err) != 0)
        cmd_usage_error("%s", err.text);
    p->append.cursor = cmd_cursor_options(o);
    if (cmd_has("sort"))
        parse_sort(p);
    if (has_batch && (o->atomic || o->source.at))
        cmd_usage_error("%s writes a single frame: --batch and --linger cannot be used with it; leave them out",
                        o->source.at ? "--source" : "--atomic");
    if (o->source.at && p->event.event_id)
        es_warn(ES_WARN_IGNORED_OPTION, "--source generates the event ids, which replace those of --event-id");
}

/* Guesses which option the operands beside STREAM were meant for. */
static void refuse_operands(const struct cmd_args *args) {
    const char *type = cmd_has("type") ? "" : "-t TYPE ";

    for (int i = args->count - 1; i >= 0; i--) {
        const char *word = args->operands[i];

        if (*word == '{' || strchr(word, '='))
            cmd_usage_error("too many arguments; give the data with an option: %s-d %s", type, ES_SHELL_WORD(word));
        if (strcmp(word, "-") == 0)
            cmd_usage_error("too many arguments; leave out -, because standard input is read by default");
    }
    if (access(args->operands[args->count - 1], R_OK) == 0 || access(args->operands[0], R_OK) == 0)
        cmd_usage_error("too many arguments; to import a file, redirect it: esdb-append STREAM <FILE");
    if (cmd_has("idempotent") && !cmd_has("event-id"))
        cmd_usage_error("too many arguments; --idempotent takes no value: use --idempotent --event-id ID");
    cmd_usage_error("too many arguments; use esdb-append -t TYPE -d KEY=VALUE STREAM; for several streams, give each "
                    "event a stream_id");
}

static void parse(struct parsed *p, struct cmd_args *args) {
    struct esdb_import_options *o = &p->request.import;

    if (cmd_has("commands"))
        cmd_append_commands_check();
    cmd_append_files_check(args);
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (!cmd_event_option(&p->event, g))
            parse_option(p, g);
    for (const struct cmd_given *g = cmd_first("seen"); g; g = cmd_next(g)) {
        p->append.seen = cmd_grow(p->append.seen, (p->append.seen_count + 1) * sizeof *p->append.seen);
        p->append.seen[p->append.seen_count++] = g->value;
    }
    o->preserve = cmd_has("preserve");
    o->system = cmd_has("system");
    p->request.dialect.may_overlap = cmd_has("skip-known");
    if (cmd_has("no-archive") && !cmd_has("idempotent") && !cmd_has("skip-known"))
        cmd_usage_error("--no-archive needs --idempotent or --skip-known");
    p->request.dialect.may_step_back = cmd_has("raise-times");
    o->resume = cmd_text("resume");
    p->append.quiet = cmd_has("quiet");
    if (args->count > 1)
        refuse_operands(args);
    if (args->count == 1) {
        if (args->operands[0][0] == '\0')
            cmd_usage_error("the stream's name is empty");
        o->stream_id = fmt_text(args->operands[0]);
    }
    find_source_event(o);
    check(p);
    cmd_check_delivered_input(o, &p->request.dialect);
}

static int open_directory(bool create, esdb **out) {
    struct esdb_settings settings = {0};
    struct esdb_error err = {0};
    const char *path;
    int rc, status = cmd_store_path(&path);

    if (status == 0 && create) {
        rc = esdb_create(path, &settings, &err);
        if (rc != 0 && rc != -EEXIST) /* otherwise it is a store, or opening it reports what else it is */
            return cmd_report(rc, &err);
    }
    return status != 0 ? status : cmd_open_store(ESDB_APPEND, out);
}

static bool is_store(const char *path) {
    char settings[PATH_MAX];

    snprintf(settings, sizeof settings, "%s/store.yaml", path);
    return access(settings, F_OK) == 0 || errno != ENOENT;
}

/* *out stays NULL if the store would be created. */
static int open_for_dry_run(esdb **out) {
    const char *path;
    int status = cmd_store_path(&path);

    if (status != 0 || (cmd_has("create") && !is_store(path)))
        return status;
    return cmd_open_store(ESDB_READ, out);
}

/* *out is NULL for a store at an address. */
static int open_store(const struct parsed *p, esdb **out) {
    int status;

    *out = NULL;
    if (cmd_store_is_remote()) {
        if (cmd_has("create"))
            cmd_usage_error(
                "--create cannot be used with an address: a server creates no stores; run esdb-init on its host");
        if (p->request.dialect.may_overlap)
            cmd_usage_error("--skip-known cannot be used with an address; use --idempotent --batch 1, or import on the "
                            "store's host");
        cmd_remote_store_open(p->request.has_timeout ? p->request.timeout_ms : CMD_RETRY_MS, cmd_has("check"));
        return 0;
    }
    if (cmd_has("dry-run"))
        return open_for_dry_run(out);
    if ((status = open_directory(cmd_has("create"), out)) != 0)
        return status;
    esdb_set_checking(*out, cmd_has("check"));
    if (p->request.has_timeout && cmd_has("follow") && p->request.timeout_ms > ES_USUAL_WAIT_MS)
        cmd_wait_up_to(p->request.timeout_ms);
    else if (p->request.has_timeout)
        esdb_set_lock_timeout(*out, (int)p->request.timeout_ms);
    return 0;
}

/* A command of a subscription waits like the subscription, because its failures would park the event. */
static void choose_waits(const struct parsed *p) {
    cmd_wait_as_configured();
    if (p->request.has_timeout && !cmd_has("follow"))
        cmd_wait_until_second_signal();
    if (p->request.has_timeout || cmd_has("commands") || cmd_has("dry-run"))
        return;
    if (cmd_has("follow") || fmt_text(getenv("ESDB_SUBSCRIPTION")).len > 0)
        cmd_wait_long();
    else if (!p->event.given && (!cmd_has("files") || cmd_has_single_file()))
        cmd_wait_long_for_pipe();
}

static int append_to_store(struct parsed *p) {
    esdb *db;
    int status = open_store(p, &db);

    if (status != 0)
        return status;
    if ((status = cmd_event_find_cause(&p->event, &p->request, db, &p->append.lacks_cause)) == 0) {
        p->append.import = p->request.import;
        p->append.dialect = p->request.dialect;
        p->append.cause = p->event.caused_by;
        status = cmd_has("commands") ? cmd_append_commands(&p->append, db) : cmd_append(&p->append, db);
    }
    cmd_leave_store(db);
    cmd_remote_store_close();
    return status;
}

int main(int argc, char **argv) {
    struct parsed p = {0};
    struct cmd_args args;
    int status;

    cmd_begin(&tool, &args, argc, argv);
    if (cmd_has("print-cursor"))
        return cmd_finish(cmd_print_cursor(&args));
    es_converters_share_helper();
    esdb_import_options_init(&p.request.import);
    parse(&p, &args);
    if (cmd_has_single_file())
        cmd_open_single_file();
    choose_waits(&p);
    status = append_to_store(&p);
    if (status == 0 && cmd_has_single_file())
        cmd_hint_at_repeated_file();
    free(p.expectations);
    es_append_release(&p.request);
    free(p.append.seen);
    es_buffer_release(&p.append.sort_by);
    cmd_event_options_release(&p.event);
    status = cmd_finish(status);
    if (status == 0 && p.append.cut)
        cmd_end_by_signal(cmd_stopped);
    return status;
}
