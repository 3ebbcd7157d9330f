/* esdb-append: appends events from standard input, or one from its arguments. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/append/append_input.h"
#include "cmd/append/append_remote.h"
#include "cmd/append/event_options.h"
#include "cmd/config/addresses.h"
#include "libcore/request/append_options.h"

static const struct cmd_tool tool = {
    .name = "esdb-append",
    .synopsis = "[options] [STREAM]",
    .summary = "append events from arguments or standard input",
    .examples = "esdb-append -t Placed -d total=12 -d note=late order-1\n"
                "echo '{\"event_type\":\"Placed\",\"data\":{\"total\":12}}' | esdb-append order-1\n"
                "# Append only if the stream is at version 4\n"
                "esdb-append -t Paid --no-data -e 4 order-1\n"
                "# Append only if nobody has registered this address, in any stream\n"
                "[ \"$(esdb-read --all --tag email:a@b.example --count --seen s)\" = 0 ] &&\n"
                "    esdb-append --seen s -t Joined --tag email:a@b.example --no-data user-7\n"
                "# Import arbitrary JSON, or a table; input may be compressed\n"
                "esdb-append --map event_type=.kind --map stream_id='host-{.host}' <log.json\n"
                "esdb-append --csv -t Sale sales <sales.csv.gz\n"
                "# Append to several streams atomically\n"
                "esdb-append --atomic -e a=7 -e b=no-stream <both.jsonl\n"
                "# Follow a log file; each line is durable within 50 ms\n"
                "tail -F /var/log/syslog | esdb-append --lines -t Line syslog\n"
                "esdb-append --raw --content-type image/png -t Scan scans <page.png\n"
                "# Record mailer's result for event 17 exactly once\n"
                "esdb-append -t Mailed --no-data --source mailer:17 mails\n"
                "# Copy a whole store\n"
                "esdb-read --all --system | esdb-append -S copy --create --preserve --system\n"
                "# A resumable import: if it is interrupted, run it again\n"
                "esdb-append --resume orders <orders.jsonl",
    .notes = "The input is a sequence of JSON objects, optionally compressed with gzip or zstd. An object with\n"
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
             "stream_count and streams (at most 100).\n"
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
             "\n"
             "STORE may be the address of esdb-httpd, or several: https://a/shop,https://b/shop",
    .groups = es_append_groups,
    .statuses = CMD_STATUS_APPEND | CMD_STATUS(4) | CMD_STATUS(9),
};

/* The parsed command line. */
struct parsed {
    struct cmd_append append;
    struct esdb_import_expectation *expectations; /* owned */
    struct cmd_event_options event;
    struct esdb_import_map *maps; /* owned */
    uint64_t timeout_ms;
    bool has_timeout, has_batch, create;
    bool check;
};

static bool equal(struct esdb_text a, struct esdb_text b) {
    return a.at && b.at ? a.len == b.len && memcmp(a.at, b.at, a.len) == 0 : a.at == b.at;
}

static void parse_expect(struct parsed *p, const struct cmd_args *args) {
    struct esdb_import_options *o = &p->append.import;
    const char *equals = strrchr(args->value, '=');
    struct esdb_import_expectation x = {
        {NULL, 0},
        cmd_expected(&(struct cmd_args){.option = args->option, .value = equals ? equals + 1 : args->value})};

    if (equals)
        x.stream_id = (struct esdb_text){args->value, (size_t)(equals - args->value)};
    if (equals && x.stream_id.len == 0)
        cmd_usage_error("%s: '%s': the stream's name is empty", args->option, args->value);
    for (size_t i = 0; i < o->expectation_count; i++)
        if (equal(p->expectations[i].stream_id, x.stream_id))
            cmd_usage_error("%s%s%.*s is given twice", args->option,
                            equals ? ": " : " without STREAM=", (int)x.stream_id.len, equals ? x.stream_id.at : "");
    p->expectations = cmd_grow(p->expectations, (o->expectation_count + 1) * sizeof *p->expectations);
    p->expectations[o->expectation_count++] = x;
    o->expectations = p->expectations;
}

static void parse_source(struct esdb_import_options *o, const struct cmd_args *args) {
    const char *colon = strrchr(args->value, ':');

    if (!colon || colon == args->value || !cmd_parse_number(colon + 1, &o->source_position))
        cmd_usage_error("%s: '%s' must be NAME:POSITION", args->option, args->value);
    if (colon - args->value > 255)
        cmd_usage_error("%s: the name is longer than 255 bytes", args->option);
    if (o->source.at)
        cmd_usage_error("%s is given twice", args->option);
    o->source = (struct esdb_text){args->value, (size_t)(colon - args->value)};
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

static void parse_map(struct parsed *p, const struct cmd_args *args) {
    struct esdb_import_options *o = &p->append.import;
    const char *equals = strchr(args->value, '=');

    if (!equals)
        cmd_usage_error("%s: '%s' must be KEY=PATH, as in event_type=.kind", args->option, args->value);
    p->maps = cmd_grow(p->maps, (o->map_count + 1) * sizeof *p->maps);
    p->maps[o->map_count++] =
        (struct esdb_import_map){{args->value, (size_t)(equals - args->value)}, fmt_text(equals + 1)};
    o->maps = p->maps;
}

static void parse_form(struct esdb_import_options *o, int id) {
    enum esdb_import_form form = id == OPT_RAW   ? ESDB_IMPORT_RAW
                                 : id == OPT_CSV ? ESDB_IMPORT_CSV
                                 : id == OPT_TSV ? ESDB_IMPORT_TSV
                                                 : ESDB_IMPORT_LINES;

    if (o->form != ESDB_IMPORT_JSON && o->form != form)
        cmd_usage_error("--lines, --raw, --csv and --tsv are mutually exclusive");
    o->form = form;
}

static void parse_option(struct parsed *p, const struct cmd_args *args, int id) {
    struct esdb_import_options *o = &p->append.import;

    switch (id) {
    case OPT_LINES:
    case OPT_RAW:
    case OPT_CSV:
    case OPT_TSV:
        parse_form(o, id);
        break;
    case OPT_MAP:
        parse_map(p, args);
        break;
    case OPT_CONTENT_TYPE:
        if (*args->value == '\0')
            cmd_usage_error("%s: is empty", args->option);
        o->content_type = fmt_text(args->value);
        break;
    case 't':
        if (*args->value == '\0')
            cmd_usage_error("%s: the event type is empty", args->option);
        o->event_type = fmt_text(args->value);
        break;
    case 'e':
        parse_expect(p, args);
        break;
    case OPT_SOURCE:
        parse_source(o, args);
        break;
    case OPT_SEEN:
        p->append.seen = cmd_grow(p->append.seen, (p->append.seen_count + 1) * sizeof *p->append.seen);
        p->append.seen[p->append.seen_count++] = args->value;
        break;
    case OPT_RESUME:
        o->resume = args->value;
        break;
    case OPT_BATCH:
        o->batch_events = (uint32_t)cmd_number_in(args, 1, 1u << 20);
        p->has_batch = true;
        break;
    case OPT_LINGER:
        o->linger_ms = (uint32_t)cmd_milliseconds(args);
        p->has_batch = true;
        break;
    case OPT_TIMEOUT:
        p->has_timeout = true;
        p->timeout_ms = cmd_milliseconds(args);
        if (p->timeout_ms > 3600000)
            cmd_usage_error("%s: at most 1 hour", args->option);
        break;
    case OPT_ON_ERROR:
        o->skip_bad = cmd_choice(args, "stop, skip") == 1;
        break;
    }
}

/* Checks the options of an event from arguments, which replaces the input. */
static void check_event(struct parsed *p) {
    struct esdb_import_options *o = &p->append.import;

    if (o->form != ESDB_IMPORT_JSON || o->resume || o->map_count > 0)
        cmd_usage_error("%s builds an event from arguments: %s cannot be used with it", p->event.given,
                        o->resume          ? "--resume"
                        : o->map_count > 0 ? "--map"
                                           : "--lines, --raw, --csv and --tsv");
    if (!o->stream_id.at || !o->event_type.at)
        cmd_usage_error("%s needs %s", p->event.given, o->stream_id.at ? "-t TYPE" : "a STREAM");
    o->form = ESDB_IMPORT_EVENT;
    p->append.event = es_buffer_text(&p->event.event);
}

static bool maps_id(const struct esdb_import_options *o) {
    for (size_t i = 0; i < o->map_count; i++)
        if (equal(o->maps[i].key, fmt_text("event_id")))
            return true;
    return false;
}

static void check(struct parsed *p) {
    struct esdb_import_options *o = &p->append.import;
    struct esdb_error err = {0};

    cmd_event_options_check(&p->event);
    o->text_columns = p->event.columns;
    o->text_column_count = p->event.column_count;
    p->append.prompt = !p->append.quiet && !p->has_batch && o->expectation_count == 0;
    if (p->event.given)
        check_event(p);
    if (p->append.seen && (p->has_batch || o->resume || o->skip_bad))
        cmd_usage_error("--seen writes a single frame: --batch, --linger, --resume and --on-error=skip cannot be used "
                        "with it");
    o->atomic |= p->append.seen != NULL;
    if (esdb_import_options_check(o, &err) != 0)
        cmd_usage_error("%s", err.text);
    if (p->has_batch && (o->atomic || o->source.at))
        cmd_usage_error("%s writes a single frame: --batch and --linger cannot be used with it",
                        o->source.at ? "--source" : "--atomic");
    if (o->source.at && (p->event.event_id || maps_id(o)))
        cmd_message("warning: --source generates the event ids, which replace those of %s",
                    p->event.event_id ? "--event-id" : "--map");
}

static void parse(struct parsed *p, struct cmd_args *args) {
    struct esdb_import_options *o = &p->append.import;
    int id;

    while ((id = cmd_next_option(args)) != 0) {
        o->ignore_unknown |= id == OPT_IGNORE_UNKNOWN;
        o->preserve |= id == OPT_PRESERVE;
        o->system |= id == OPT_SYSTEM;
        o->atomic |= id == OPT_ATOMIC;
        o->idempotent |= id == OPT_IDEMPOTENT;
        p->create |= id == OPT_CREATE;
        p->check |= id == OPT_CHECK;
        p->append.quiet |= id == 'q';
        parse_option(p, args, id);
        cmd_event_option(&p->event, args, id);
    }
    if (args->count > 1)
        cmd_usage_error(access(args->operands[args->count - 1], R_OK) == 0
                            ? "too many arguments; to import a file, redirect it: esdb-append STREAM <FILE"
                            : "too many arguments; for several streams, give each event a stream_id");
    if (args->count == 1) {
        if (args->operands[0][0] == '\0')
            cmd_usage_error("the stream's name is empty");
        o->stream_id = fmt_text(args->operands[0]);
    }
    find_source_event(o);
    check(p);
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

/* *out is NULL for a store at an address. */
static int open_store(const struct parsed *p, esdb **out) {
    int status;

    *out = NULL;
    if (cmd_store_is_remote()) {
        if (p->create)
            cmd_usage_error("--create cannot be used with an address: a server creates no stores");
        cmd_remote_store_open(p->has_timeout ? p->timeout_ms : CMD_RETRY_MS, p->check);
        return 0;
    }
    if ((status = open_directory(p->create, out)) != 0)
        return status;
    esdb_set_checking(*out, p->check);
    if (p->has_timeout)
        esdb_set_lock_timeout(*out, (int)p->timeout_ms);
    return 0;
}

int main(int argc, char **argv) {
    struct parsed p = {0};
    struct cmd_args args;
    int status;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    esdb_import_options_init(&p.append.import);
    parse(&p, &args);
    if ((status = open_store(&p, &db)) != 0)
        return cmd_finish(status);
    if ((status = cmd_event_find_cause(&p.event, db, &p.append.lacks_cause)) == 0) {
        p.append.import.metadata = es_buffer_text(&p.event.metadata);
        p.append.cause = p.event.caused_by;
        status = cmd_append(&p.append, db);
    }
    cmd_leave_store(db);
    cmd_remote_store_close();
    free(p.expectations);
    free(p.maps);
    free(p.append.seen);
    cmd_event_options_release(&p.event);
    status = cmd_finish(status);
    if (status == 0 && p.append.cut)
        cmd_end_by_signal(cmd_stopped);
    return status;
}
