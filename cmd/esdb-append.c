/* esdb-append: appends events from standard input, or one from its arguments. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/append/append_input.h"
#include "cmd/append/event_options.h"

enum {
    OPT_LINES = 256,
    OPT_RAW,
    OPT_CONTENT_TYPE,
    OPT_IGNORE_UNKNOWN,
    OPT_PRESERVE,
    OPT_SYSTEM,
    OPT_ATOMIC,
    OPT_IDEMPOTENT,
    OPT_SOURCE,
    OPT_RESUME,
    OPT_CREATE,
    OPT_BATCH,
    OPT_LINGER,
    OPT_ON_ERROR,
    OPT_TIMEOUT,
    OPT_CSV,
    OPT_TSV,
    OPT_MAP,
};

static const struct cmd_option event_options[] = {
    {'d', "data", "KEY=VALUE", "a member of its data: a number, true, false, null, else text", 'd' | CMD_NEWER},
    {0, "text", "KEY=VALUE", "the same, always as text", CMD_OPT_TEXT | CMD_NEWER},
    {0, "data-json", "JSON", "all of its data", CMD_OPT_DATA_JSON | CMD_NEWER},
    {0, "no-data", NULL, "it has none", CMD_OPT_NO_DATA | CMD_NEWER},
    {0, "event-id", "ID", "its id; default: a new UUIDv7", CMD_OPT_EVENT_ID | CMD_NEWER},
    {0, NULL, NULL, NULL, 0},
};
static const struct cmd_option input_options[] = {
    {0, "lines", NULL, "each line is the text data of one event (needs STREAM and -t)", OPT_LINES},
    {0, "raw", NULL, "all of the input is the data of one event (needs STREAM and -t)", OPT_RAW},
    {0, "csv", NULL, "a header, then rows: an event for each, with a member for each column", OPT_CSV | CMD_NEWER},
    {0, "tsv", NULL, "the same, separated by tabs", OPT_TSV | CMD_NEWER},
    {0, "map", "KEY=PATH",
     "where JSON of your own, or a row, has event_type, stream_id, event_id, epoch_us or metadata.NAME",
     OPT_MAP | CMD_NEWER},
    {0, "content-type", "TYPE", "of --lines and --raw data; application/json: it is JSON", OPT_CONTENT_TYPE},
    {'t', "type", "TYPE", "the event type of events that name none", 0},
    {'m', "metadata", "KEY=VALUE", "add to each event's metadata; an event's own KEY wins", 0},
    {0, "tag", "TAG", "add to metadata.tags, which --tag of other tools finds", CMD_OPT_TAG | CMD_NEWER},
    {0, "caused-by", "EVENT_ID", "add causation_id, and the correlation_id of that event",
     CMD_OPT_CAUSED_BY | CMD_NEWER},
    {0, "ignore-unknown", NULL, "unknown keys are left out instead of being an error", OPT_IGNORE_UNKNOWN},
    {0, "preserve", NULL, "keep epoch_us too (only where it does not go backwards)", OPT_PRESERVE},
    {0, "system", NULL, "with --preserve: events of system streams ($...) too, to copy a store", OPT_SYSTEM},
    {0, "on-error", "WHAT", "stop (default) at a bad event, or skip it; exit 8 either way", OPT_ON_ERROR},
    {0, NULL, NULL, NULL, 0},
};
static const struct cmd_option append_options[] = {
    {'e', "expect", "VERSION", "any, no-stream, exists, N, or STREAM=VERSION (several times)", 0},
    {0, "atomic", NULL, "the whole input in one frame: all of it or nothing", OPT_ATOMIC},
    {0, "idempotent", NULL, "events whose ids are there already are not written again", OPT_IDEMPOTENT},
    {0, "source", "NAME:POSITION", "exactly once: ids are made from this; a repeat writes nothing", OPT_SOURCE},
    {0, "resume", "NAME", "go on where the last run with this NAME ended, however it ended", OPT_RESUME | CMD_NEWER},
    {0, "create", NULL, "create the store when there is none", OPT_CREATE},
    {0, "batch", "N", "events in a frame at most, 1 .. 1048576; default 4096", OPT_BATCH},
    {0, "linger", "MS", "how long a frame waits for more input; default 50", OPT_LINGER},
    {0, "timeout", "TIME", "how long to wait for a lock, or a cluster's majority; default 5s", OPT_TIMEOUT},
    {'q', "quiet", NULL, "print no receipts", 0},
    {0, NULL, NULL, NULL, 0},
};
static const struct cmd_group groups[] = {
    {"An event from arguments (standard input is not read; needs STREAM and -t)", event_options},
    {"Input", input_options},
    {"Appending", append_options},
    CMD_GROUP_STORE,
    {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-append",
    .synopsis = "[options] [STREAM]",
    .summary = "append events from arguments or standard input",
    .examples = "esdb-append -t Placed -d total=12 -d note=late order-1\n"
                "echo '{\"event_type\":\"Placed\",\"data\":{\"total\":12}}' | esdb-append order-1\n"
                "# Only when the stream's newest event is version 4\n"
                "esdb-append -t Paid --no-data -e 4 order-1\n"
                "# JSON of your own; a table, compressed or not\n"
                "esdb-append --map event_type=.kind --map stream_id='host-{.host}' <log.json\n"
                "esdb-append --csv -t Sale sales <sales.csv.gz\n"
                "# Into several streams, all or nothing\n"
                "esdb-append --atomic -e a=7 -e b=no-stream <both.jsonl\n"
                "# A log, line by line, for ever; durable within 50 ms\n"
                "tail -F /var/log/syslog | esdb-append --lines -t Line syslog\n"
                "esdb-append --raw --content-type image/png -t Scan scans <page.png\n"
                "# Once, however often it is tried: the answer to event 17 of mailer\n"
                "esdb-append -t Mailed --no-data --source mailer:17 mails\n"
                "# A copy of a whole store\n"
                "esdb-read --all --system | esdb-append -S copy --create --preserve --system\n"
                "# An import that may be killed: run it again, and it continues\n"
                "esdb-append --resume orders <orders.jsonl",
    .notes =
        "Input is JSON, also compressed with gzip or zstd: one object an event, with or without newlines between them. "
        "One that has specversion is\n"
        "a CloudEvent (see esdb-append(1) for the mapping); another one has the keys:\n"
        "  event_type             needed, unless -t is given\n"
        "  stream_id              needed, unless STREAM is given; then it must be the same\n"
        "  data, metadata         any JSON; kept as it is, without the white space between tokens\n"
        "  data_base64            binary data instead of data\n"
        "  event_id               default: a new UUIDv7\n"
        "  data_content_type, metadata_content_type  default: application/json\n"
        "  position, version, epoch_us  ignored, so that the output of esdb-read can be appended\n"
        "\n"
        "A frame is written whole or not at all; it ends after --batch events, 1 MiB, or the linger time.\n"
        "For each, when it is durable, a receipt is printed: a line of JSON with frame, first_position,\n"
        "last_position, count, lines (input lines that are written so far), and stream_id, first_version,\n"
        "last_version, or stream_count and streams (at most 100 of them).\n"
        "\n"
        "--source makes the whole input one frame. Its event ids are UUIDs made from NAME, POSITION and the number of\n"
        "the event in the input, in place of others. When the store has events with these ids already, in any\n"
        "stream, nothing is written, and the earlier receipt is printed, with existed; when it has only some of\n"
        "them, that is a conflict. esdb-tail --name NAME --exec puts NAME:POSITION into ESDB_SOURCE.\n"
        "\n"
        "--resume keeps in the store, in the same frame as the events, how much of the input is written.\n"
        "SIGINT and SIGTERM end the input: what was read is written, and its receipt printed.\n"
        "\n"
        "-e without STREAM= means STREAM, or the only stream of the input. It holds for the first frame; each\n"
        "later one expects what the one before it wrote.\n"
        "At a bad event, what stands before it is written, unless --atomic is given. What was written is said.",
    .groups = groups,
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
};

static bool equal(struct esdb_text a, struct esdb_text b) {
    return a.at && b.at ? a.len == b.len && memcmp(a.at, b.at, a.len) == 0 : a.at == b.at;
}

static void parse_expect(struct parsed *p, const struct cmd_args *args) {
    struct esdb_import_options *o = &p->append.import;
    const char *equals = strrchr(args->value, '=');
    struct esdb_import_expectation x = {{NULL, 0}, cmd_expected(args, equals ? equals + 1 : args->value)};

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
    o->source_stream_id = cmd_text(getenv("ESDB_STREAM_ID"));
    o->source_event_id = cmd_text(getenv("ESDB_EVENT_ID"));
    o->correlation_id = cmd_text(getenv("ESDB_CORRELATION_ID"));
}

static void parse_map(struct parsed *p, const struct cmd_args *args) {
    struct esdb_import_options *o = &p->append.import;
    const char *equals = strchr(args->value, '=');

    if (!equals)
        cmd_usage_error("%s: '%s' must be KEY=PATH, as in event_type=.kind", args->option, args->value);
    p->maps = cmd_grow(p->maps, (o->map_count + 1) * sizeof *p->maps);
    p->maps[o->map_count++] =
        (struct esdb_import_map){{args->value, (size_t)(equals - args->value)}, cmd_text(equals + 1)};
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
        o->content_type = cmd_text(args->value);
        break;
    case 't':
        if (*args->value == '\0')
            cmd_usage_error("%s: the event type is empty", args->option);
        o->event_type = cmd_text(args->value);
        break;
    case 'e':
        parse_expect(p, args);
        break;
    case OPT_SOURCE:
        parse_source(o, args);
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
        cmd_usage_error("%s makes an event from arguments: %s cannot be used with it", p->event.given,
                        o->resume          ? "--resume"
                        : o->map_count > 0 ? "--map"
                                           : "--lines, --raw, --csv and --tsv");
    if (!o->stream_id.at || !o->event_type.at)
        cmd_usage_error("%s needs %s", p->event.given, o->stream_id.at ? "-t TYPE" : "a STREAM");
    o->form = ESDB_IMPORT_EVENT;
    p->append.event = p->event.event.text;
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
    if (esdb_import_options_check(o, &err) != 0)
        cmd_usage_error("%s", err.text);
    if (p->has_batch && (o->atomic || o->source.at))
        cmd_usage_error("%s makes one frame: --batch and --linger cannot be used with it",
                        o->source.at ? "--source" : "--atomic");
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
        p->append.quiet |= id == 'q';
        parse_option(p, args, id);
        cmd_event_option(&p->event, args, id);
    }
    if (args->count > 1)
        cmd_usage_error(access(args->operands[args->count - 1], R_OK) == 0
                            ? "one STREAM at a time; a file is standard input: esdb-append STREAM <FILE"
                            : "one STREAM at a time; events for several name theirs as stream_id");
    if (args->count == 1) {
        if (args->operands[0][0] == '\0')
            cmd_usage_error("the stream's name is empty");
        o->stream_id = cmd_text(args->operands[0]);
    }
    find_source_event(o);
    check(p);
}

static int open_store(bool create, esdb **out) {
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

int main(int argc, char **argv) {
    struct parsed p = {0};
    struct cmd_args args;
    int status;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    esdb_import_options_init(&p.append.import);
    parse(&p, &args);
    if ((status = open_store(p.create, &db)) != 0)
        return cmd_finish(status);
    if (p.has_timeout)
        esdb_set_lock_timeout(db, (int)p.timeout_ms);
    if ((status = cmd_event_find_cause(&p.event, db)) == 0) {
        p.append.import.metadata = p.event.metadata.text;
        status = cmd_append(&p.append, db);
    }
    cmd_leave_store(db);
    free(p.expectations);
    free(p.maps);
    cmd_event_options_release(&p.event);
    status = cmd_finish(status);
    if (status == 0 && p.append.cut)
        cmd_end_by_signal(cmd_stopped);
    return status;
}
