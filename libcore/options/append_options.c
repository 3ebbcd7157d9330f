/* append_options.c: see append_options.h. */
#include "libcore/options/append_options.h"

#include "format/text/compare.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/json_object.h"
#include "libcore/base/number.h"
#include "libcore/base/to_utf8.h"
#include "libcore/options/value.h"
#include "libcore/os/c_locale.h"

const struct es_option es_append_event_options[] = {
    {'d', "data", "KEY=VALUE", "set a field of the data to a number, true, false, null or text; or give a JSON object",
     'd', .other_names = "--payload --body --field --value --message --set --form -F"},
    {0, "text", "KEY=VALUE", "the same, always as text; with --csv and --tsv, KEY alone names a text column", OPT_TEXT,
     .flags = ES_REST | ES_REPEATS, .rest_help = "a column that stays text where it looks like a number",
     .rest_argument = "COLUMN", .other_names = "--string --raw-field --form-string"},
    {0, "data-json", "JSON", "set the data to this JSON", OPT_DATA_JSON, .flags = ES_ONCE,
     .other_names = "--json-data --data-raw --argjson"},
    {0, "no-data", NULL, "append an event without data", OPT_NO_DATA,
     .other_names = "--empty --allow-empty --null --null-input"},
    {0, "event-id", "ID", "set the event id; default: a new UUIDv7", OPT_EVENT_ID, .flags = ES_ONCE,
     .other_names = "--id --uuid --message-id --msg-id --idempotency-key"},
    {0},
};

const struct es_option es_append_input_options[] = {
    {0, "json", NULL, "append each JSON value, or each element of an array, as the data of one event", OPT_JSON_VALUES,
     .flags = ES_REST, .rest_help = "each JSON value, or each element of an array, is the data of one event",
     .other_names = "--jsonl --ndjson --json-lines --ijson --ijsonl --array --wrap -j -J"},
    {0, "lines", NULL, "append each line as the text of one event (needs STREAM and -t)", OPT_LINES, .flags = ES_REST,
     .rest_help = "each line is the data of one event", .other_names = "--raw-input --plain --line-by-line -l -R"},
    {0, "raw", NULL, "append the whole input as one event (needs STREAM and -t)", OPT_RAW, .flags = ES_REST,
     .rest_help = "the whole body is the data of one event",
     .other_names = "--binary --data-binary --data-file --blob --slurp"},
    {0, "csv", NULL, "append each row of a table with a header as one event", OPT_CSV, .flags = ES_REST,
     .rest_help = "a header, then a row for each event", .other_names = "--icsv"},
    {0, "tsv", NULL, "the same, separated by tabs", OPT_TSV, .flags = ES_REST, .other_names = "--itsv --tabs"},
    {0, "separator", "CHAR", "the delimiter for --csv: a character or 'tab'; default: detected from the first rows",
     OPT_SEPARATOR, .flags = ES_REST | ES_ONCE,
     .rest_help = "of the fields of csv: a character, or tab; default: found from the first rows",
     .other_names = "--delimiter --delim --ifs --fs --field-separator -D"},
    {0, "decimal-mark", "CHAR", "read a table's numbers like 1.234,50 with ',' and like 1,234.50 with '.'",
     OPT_DECIMAL_MARK, .flags = ES_REST | ES_ONCE,
     .other_names = "--decimal-comma --decimal-point --decimal-separator --thousands --locale"},
    {0, "header-line", "N", "the table's header is on line N; ignore what is above it; 0: it has none", OPT_HEADER_LINE,
     .flags = ES_REST | ES_ONCE, .other_names = "--no-header --implicit-csv-header --skip-rows --skip-lines"},
    {0, "ragged", NULL, "accept short and long rows; a column without a unique name is called columnN", OPT_RAGGED,
     .flags = ES_REST, .other_names = "--allow-ragged-csv-input"},
    {0, "quotes", "KIND", "backslash: \\\" in a field is a quote; loose: a stray quote is text; may be repeated",
     OPT_QUOTES, .flags = ES_REST | ES_REPEATS},
    {0, "exact", NULL, "a quoted field is text and an empty one is missing, as esdb-read --exact writes them",
     OPT_EXACT_ROWS, .flags = ES_REST},
    {0, "encoding", "NAME",
     "of text without a byte order mark: utf-8 (default), windows-1252, or any name that iconv knows", OPT_ENCODING,
     .flags = ES_REST | ES_ONCE, .other_names = "--charset --from-code"},
    {0, "map", "KEY=PATH", "take type, stream, id, time, data or metadata.NAME from a field or column", OPT_MAP,
     .flags = ES_REST | ES_REPEATS,
     .rest_help = "where other JSON, or a row, has event_type, stream_id, event_id, data or metadata.NAME",
     .other_names =
         "--type-field --type-from --stream-field --stream-from --id-field --time-field --timestamp --rename --key -k "
         "--time --at"},
    {0, "content-type", "TYPE", "content type for --lines and --raw; application/json is parsed as JSON",
     OPT_CONTENT_TYPE, .flags = ES_REST, .rest_help = "of the data, with lines and raw",
     .other_names = "--mime-type --media-type"},
    {'t', "type", "TYPE", "default event type", 't', .flags = ES_REST,
     .rest_help = "the event type of events that name none", .other_names = "--event-type --kind --name -T"},
    {'m', "metadata", "KEY=VALUE", "add KEY to the metadata of each event that lacks it; or give a JSON object", 'm',
     .flags = ES_REST | ES_REPEATS, .rest_help = "add to each event's metadata",
     .other_names = "--headers --property --attribute --correlation-id -H"},
    {0, "tag", "TAG", "add TAG to metadata.tags", OPT_TAG, .flags = ES_REST | ES_REPEATS,
     .rest_help = "add to metadata.tags", .other_names = "--tags --label"},
    {0, "caused-by", "EVENT_ID", "set causation_id and correlation_id from this event", OPT_CAUSED_BY,
     .flags = ES_REST | ES_ONCE, .rest_help = "add causation_id, and the correlation_id of that event",
     .other_names = "--causation-id --parent"},
    {0, "ignore-unknown", NULL, "drop unknown keys instead of rejecting the event", OPT_IGNORE_UNKNOWN,
     .flags = ES_REST, .rest_help = "drop unknown keys instead of refusing them"},
    {0, "preserve", NULL, .help = "keep epoch_us from the input; times must not decrease",
     .other_names = "--keep-times --keep-timestamps"},
    {0, "sort", "[PATH]", "order the input by its times; or by the time at PATH, which stays in the data",
     .flags = ES_ONCE, .other_names = "--order-by --sort-by"},
    {0, "raise-times", NULL, .help = "keep the input order; an event that is too early gets the previous event's time"},
    {0, "system", NULL, .help = "with --preserve: accept system streams ($...), to copy a store"},
    {0, "on-error", "WHAT", "stop (default) at an invalid event, or skip it; exit status 8 either way", OPT_ON_ERROR,
     .flags = ES_REST, .rest_help = "with batch: stop (default) at an invalid event, or skip it",
     .other_names = "--skip-invalid --skip-errors --skip-bad --ignore-errors --continue-on-error --keep-going"},
    {0},
};

const struct es_option es_append_frame_options[] = {
    {'e', "expect", "VERSION", "expected version: any, no-stream, exists or N; or STREAM=VERSION, repeatable", 'e',
     .flags = ES_REST | ES_REPEATS, .rest_help = "any, no-stream, exists, N, or STREAM=VERSION",
     .other_names = "--expected-version --expect-version --expected-revision --if-version --if-match --if-not-exists "
                    "--no-stream --new --version"},
    {0, "check", NULL, "check events against their schemas (esdb-schema), even if not enforced", .flags = ES_REST,
     .rest_help = "check events against their schemas, even if these are not enforced",
     .other_names = "--validate --schema"},
    {0, "seen", "FILE",
     .help = "append only if what esdb-read --seen FILE read is unchanged; repeatable; implies --atomic"},
    {0, "atomic", NULL, "write the whole input as one frame, or nothing", OPT_ATOMIC, .flags = ES_REST,
     .rest_help = "the whole body in one frame; the default",
     .other_names = "--transaction --single-transaction --all-or-nothing"},
    {0, "commands", NULL, .help = "each line is one atomic append with its conditions, and gets one reply"},
    {0, "idempotent", NULL, "do not write events again whose ids already exist", OPT_IDEMPOTENT, .flags = ES_REST,
     .rest_help = "events whose ids exist already are not written again",
     .other_names = "--dedup --dedupe --deduplicate --unique --once"},
    {0, "skip-known", NULL, "skip events whose id is already in their stream; append the others",
     .other_names = "--skip-existing --skip-duplicates --ignore-duplicates"},
    {0, "no-archive", NULL, "with --idempotent or --skip-known: look for the ids only in the log", OPT_NO_ARCHIVE,
     .flags = ES_REST, .rest_help = "with idempotent or fail-if: only the log counts, not archived events"},
    {0, "source", "NAME:POSITION", "write exactly once: derive the event ids from this source", OPT_SOURCE,
     .flags = ES_REST | ES_ONCE, .rest_help = "exactly once: ids are derived from this, and a repeat writes nothing"},
    {0, "resume", "NAME", "continue where the last import with this NAME stopped",
     .other_names = "--continue --checkpoint"},
    {0, "create", NULL, .help = "create the store if it does not exist", .other_names = "--init --create-store"},
    {0, "batch", "N", "maximum number of events per frame, 1 .. 1048576; default 4096", OPT_BATCH, .flags = ES_REST,
     .rest_help = "stream the body, of any size, in frames of at most N events",
     .other_names = "--batch-size --chunk-size"},
    {0, "linger", "MS", "how long a frame waits for more input; default 50", OPT_LINGER, .flags = ES_REST,
     .rest_help = "with batch: how long a frame waits for more of the body; default 50ms", .rest_argument = "TIME",
     .other_names = "--linger-ms --flush-interval"},
    {0, "timeout", "TIME",
     "how long to wait for a lock or a cluster; default 5s, but 10min with --follow or an open pipe", OPT_TIMEOUT,
     .flags = ES_REST, .rest_help = "how long to wait for a lock, or a cluster's majority; default 5s",
     .other_names = "--max-time --wait"},
    {'q', "quiet", NULL, .help = "print no receipts", .other_names = "--silent -s"},
    {0},
};

static const struct es_option file_options[] = {
    {0, "files", "PATTERN", "import what is new in the matching files, even after rotation; repeatable",
     .other_names = "--input --from-file --glob -i -f"},
    {0, "exclude", "PATTERN", .help = "leave out files with this name; with a slash, with this path; repeatable"},
    {0, "finished", NULL, .help = "the files are complete and never rotated: import each path once and whole"},
    {0, "reimport", "FILE", .help = "import this refused file whole, although it seems to repeat text; repeatable"},
    {0, "mark-read", "FILE", .help = "skip the present text of this refused file, and import what follows; repeatable"},
    {0, "follow", NULL, "keep running, and import what is added to them", .other_names = "--watch --tail -f"},
    {0, "dry-run", NULL, "only list the files, with what the next run would do and why",
     .other_names = "--simulate -n"},
    {0},
};

static const struct es_option cursor_options[] = {
    {0, "cursor", "PATH", "save this field of the last input object together with the events", .flags = ES_ONCE},
    {0, "cursor-per", "PATH", "save a cursor for each value of this field", .flags = ES_ONCE},
    {0, "print-cursor", NULL, .help = "print the saved cursor, and append nothing"},
    {0, "after", "CURSOR", "append only if --print-cursor would still print CURSOR", .flags = ES_ONCE},
    {0},
};

const struct es_option_group es_append_groups[] = {
    {"An event from arguments (standard input is not read; needs STREAM and -t)", es_append_event_options},
    {"Input", es_append_input_options},
    {"Appending", es_append_frame_options},
    {"Files instead of standard input (needs --resume NAME)", file_options},
    {"A source that continues after a cursor (needs --resume NAME)", cursor_options},
    ES_GROUP_STORE,
    ES_GROUP_WARNINGS,
    {0}};

#define SOURCE_NAME_MAX 255
#define BATCH_MAX (1u << 20)

static int set_switch(bool *on) {
    *on = true;
    return 0;
}

static int set_form(struct es_append_arguments *a, enum esdb_import_form form) {
    a->has_several_forms |= a->import.form != ESDB_IMPORT_JSON && a->import.form != form;
    a->import.form = form;
    return 0;
}

static int set_text(const char *value, const char *if_empty, struct esdb_text *out, struct esdb_error *err) {
    *out = fmt_text(value);
    return out->len > 0 ? 0 : es_fail(err, ESDB_EUSAGE, "%s", if_empty);
}

static int set_source(struct esdb_import_options *o, const char *value, struct esdb_error *err) {
    const char *colon = strrchr(value, ':');

    if (!*value)
        return es_fail(err, ESDB_EUSAGE, "it is empty; only a command that gets a single event has ESDB_SOURCE");
    if (!colon || colon == value || !es_digits_parse(fmt_text(colon + 1), &o->source_position))
        return es_fail(err, ESDB_EUSAGE, "'%.300s' must be NAME:POSITION", value);
    if (colon - value > SOURCE_NAME_MAX)
        return es_fail(err, ESDB_EUSAGE, "the name is longer than %d bytes", SOURCE_NAME_MAX);
    o->source = (struct esdb_text){value, (size_t)(colon - value)};
    return 0;
}

static int set_separator(struct es_dialect *d, const char *value, struct esdb_error *err) {
    if (strcmp(value, "tab") == 0 || strcmp(value, "\\t") == 0)
        value = "\t";
    if (strlen(value) != 1 || (unsigned char)*value > 127 || strchr("\"\r\n", *value))
        return es_fail(err, ESDB_EUSAGE, "'%.40s' must be tab, or one ASCII character that is no quote or line break",
                       value);
    d->separator = *value;
    return 0;
}

static int set_decimal_mark(struct es_dialect *d, const char *value, struct esdb_error *err) {
    if (strcmp(value, ",") != 0 && strcmp(value, ".") != 0)
        return es_fail(err, ESDB_EUSAGE, "'%.40s' must be ',' or '.'", value);
    d->decimal_mark = *value;
    return 0;
}

static int set_header_line(struct es_dialect *d, const char *value, struct esdb_error *err) {
    uint64_t line = 0;
    int rc = es_parse_number_in(value, 0, UINT32_MAX, &line, err);

    d->header_line = line > 0 ? line : 1;
    d->has_no_header = line == 0;
    return rc;
}

static int set_encoding(struct es_dialect *d, const char *value, struct esdb_error *err) {
    d->encoding = es_strcasecmp(value, "utf-8") == 0 || es_strcasecmp(value, "utf8") == 0 ? NULL : value;
    int unit = es_encoding_check(d->encoding, err);

    return unit < 0 ? unit : 0;
}

static int add_quotes(struct es_dialect *d, const char *value, struct esdb_error *err) {
    int choice = 0, rc = es_parse_choice(value, "backslash, loose", &choice, err);

    if (rc != 0)
        return rc;
    return set_switch(choice == 0 ? &d->has_backslashes : &d->has_loose_quotes);
}

static int add_map(struct es_append_arguments *a, const char *value, struct esdb_error *err) {
    const char *equals = strchr(value, '=');

    if (!equals)
        return es_fail(err, ESDB_EUSAGE, "'%.200s' must be KEY=PATH, as in event_type=.kind", value);

    struct esdb_import_map map = {{value, (size_t)(equals - value)}, fmt_text(equals + 1)};

    es_buffer_add(&a->maps, &map, sizeof map);
    return 0;
}

static int add_members(struct es_buffer *object, const struct fmt_json_value *json, struct esdb_error *err) {
    struct es_buffer room = {0}; /* for the object without white space, and for one key */
    struct esdb_text key, value;
    struct fmt_json_walk w;
    int rc = 0;

    if (es_buffer_reserve(&room, 2 * json->len) != 0)
        return es_fail(err, -ENOMEM, "the options");
    if (object->len == 0)
        es_buffer_add_string(object, "{}");
    fmt_json_walk_init(&w, (struct esdb_text){room.chars, fmt_json_strip(json, room.chars)});
    while (rc == 0 && fmt_json_next_member(&w, &key, &value)) {
        char *name = room.chars + json->len;

        if (!es_object_add_json(object, (struct esdb_text){name, fmt_json_decode(key, name, json->len)}, value))
            rc = es_fail(err, ESDB_EUSAGE, "the key %.*s is given twice", (int)key.len, key.at);
    }
    es_buffer_release(&room);
    return rc;
}

int es_append_take_object(struct es_buffer *object, const char *argument, struct esdb_error *err) {
    struct fmt_json_error wrong;
    struct fmt_json_value json;

    if (fmt_json_scan(argument, strlen(argument), &json, &wrong) == FMT_JSON_OK)
        return json.kind == '{' ? add_members(object, &json, err) : ESDB_END;
    if (*argument != '{' || strchr(argument, '='))
        return ESDB_END;
    return es_fail(err, ESDB_EUSAGE,
                   "byte %zu: invalid JSON: %s; write KEY=VALUE, or an object in single quotes, as in '{\"total\":12}'",
                   wrong.offset + 1, wrong.what);
}

static int add_metadata(struct es_append_arguments *a, const char *pair, struct esdb_error *err) {
    struct esdb_text key, value;
    struct fmt_json_error wrong;
    struct fmt_json_value json;
    int rc = es_append_take_object(&a->metadata, pair, err);

    if (rc != ESDB_END)
        return rc;
    if (fmt_json_scan(pair, strlen(pair), &json, &wrong) == FMT_JSON_OK)
        return es_fail(err, ESDB_EUSAGE,
                       "this JSON is not an object; write KEY=VALUE, or give it a key, as in '{\"ids\":[1,2]}'");
    rc = es_parse_pair(pair, &key, &value, err);
    if (rc == 0)
        rc = es_parse_text(pair, err);
    if (rc == 0 && !es_object_add_text(&a->metadata, key, value))
        rc = es_fail(err, ESDB_EUSAGE, "'%.200s' repeats a key", pair);
    return rc;
}

/* A lack of memory is remembered in the buffers, for es_append_finish(). */
int es_append_take(struct es_append_arguments *a, int id, const char *value, struct esdb_error *err) {
    struct esdb_import_options *o = &a->import;
    struct esdb_text text = fmt_text(value);
    uint64_t n = 0;
    int rc, choice = 0;

    switch (id) {
    case OPT_LINES:
        return set_form(a, ESDB_IMPORT_LINES);
    case OPT_JSON_VALUES:
        return set_form(a, ESDB_IMPORT_VALUES);
    case OPT_RAW:
        return set_form(a, ESDB_IMPORT_RAW);
    case OPT_CSV:
        return set_form(a, ESDB_IMPORT_CSV);
    case OPT_TSV:
        return set_form(a, ESDB_IMPORT_TSV);
    case OPT_SEPARATOR:
        return set_separator(&a->dialect, value, err);
    case OPT_DECIMAL_MARK:
        return set_decimal_mark(&a->dialect, value, err);
    case OPT_HEADER_LINE:
        return set_header_line(&a->dialect, value, err);
    case OPT_RAGGED:
        return set_switch(&a->dialect.is_ragged);
    case OPT_QUOTES:
        return add_quotes(&a->dialect, value, err);
    case OPT_EXACT_ROWS:
        return set_switch(&a->dialect.is_exact);
    case OPT_ENCODING:
        return set_encoding(&a->dialect, value, err);
    case OPT_MAP:
        return add_map(a, value, err);
    case OPT_TEXT:
        es_buffer_add(&a->columns, &text, sizeof text);
        return 0;
    case OPT_CONTENT_TYPE:
        return set_text(value, "is empty", &o->content_type, err);
    case 't':
        return set_text(value, "the event type is empty", &o->event_type, err);
    case 'm':
        return add_metadata(a, value, err);
    case OPT_TAG:
        es_array_add_text(&a->tags, text);
        return es_parse_text(value, err);
    case OPT_IGNORE_UNKNOWN:
        return set_switch(&o->ignore_unknown);
    case OPT_ATOMIC:
        return set_switch(&o->atomic);
    case OPT_IDEMPOTENT:
        return set_switch(&o->idempotent);
    case OPT_NO_ARCHIVE:
        return set_switch(&a->dialect.ignores_archives);
    case OPT_SOURCE:
        return set_source(o, value, err);
    case OPT_ON_ERROR:
        rc = es_parse_choice(value, "stop, skip", &choice, err);
        o->skip_bad = choice == 1;
        return rc;
    case OPT_BATCH:
        rc = es_parse_number_in(value, 1, BATCH_MAX, &n, err);
        o->batch_events = (uint32_t)n;
        a->has_batch = true;
        return rc;
    case OPT_LINGER:
        rc = es_parse_duration(value, &n, err);
        o->linger_ms = (uint32_t)n;
        a->has_linger = true;
        return rc;
    case OPT_TIMEOUT:
        a->has_timeout = true;
        return es_parse_duration(value, &a->timeout_ms, err);
    default:
        return ESDB_END;
    }
}

static int use_metadata(struct es_append_arguments *a, struct esdb_error *err) {
    a->import.metadata = es_buffer_text(&a->metadata);
    return a->metadata.failed ? es_fail(err, -ENOMEM, "the metadata") : 0;
}

int es_append_finish(struct es_append_arguments *a, struct esdb_error *err) {
    struct esdb_import_options *o = &a->import;

    if (a->tags.failed || a->maps.failed || a->columns.failed)
        return es_fail(err, -ENOMEM, "the options");
    if (a->has_several_forms)
        return es_fail(err, ESDB_EUSAGE, "use only one of --json, --lines, --raw, --csv and --tsv");
    if (a->tags.len > 0 && !es_object_add_json(&a->metadata, FMT_TEXT("tags"), es_buffer_text(&a->tags)))
        return es_fail(err, ESDB_EUSAGE, "-m tags=... cannot be used with --tag; give each tag with --tag");
    o->maps = (const void *)a->maps.at;
    o->map_count = a->maps.len / sizeof *o->maps;
    o->text_columns = (const void *)a->columns.at;
    o->text_column_count = a->columns.len / sizeof *o->text_columns;
    return use_metadata(a, err);
}

int es_append_check_dialect(const struct es_append_arguments *a, struct esdb_error *err) {
    const struct es_dialect *d = &a->dialect;
    enum esdb_import_form form = a->import.form;

    if (d->separator && form != ESDB_IMPORT_CSV)
        return es_fail(err, ESDB_EUSAGE, "--separator requires --csv");
    if ((d->header_line > 0 || d->is_ragged || d->is_exact) && form != ESDB_IMPORT_CSV && form != ESDB_IMPORT_TSV)
        return es_fail(err, ESDB_EUSAGE, "--header-line, --ragged and --exact require --csv or --tsv");
    if ((d->has_backslashes || d->has_loose_quotes) && form != ESDB_IMPORT_CSV && form != ESDB_IMPORT_TSV)
        return es_fail(err, ESDB_EUSAGE, "--quotes requires --csv or --tsv");
    if (d->decimal_mark && form != ESDB_IMPORT_CSV && form != ESDB_IMPORT_TSV)
        return es_fail(err, ESDB_EUSAGE, "--decimal-mark requires --csv or --tsv");
    if (d->encoding && (form == ESDB_IMPORT_RAW || form == ESDB_IMPORT_EVENT))
        return es_fail(err, ESDB_EUSAGE, "--encoding applies only to JSON input, --lines, --csv and --tsv");
    return 0;
}

int es_append_add_cause(struct es_append_arguments *a, struct esdb_text id, const struct esdb_event *cause,
                        struct esdb_error *err) {
    if (!es_object_add_text(&a->metadata, FMT_TEXT("causation_id"), id))
        return es_fail(err, ESDB_EUSAGE, "-m causation_id=... cannot be used with --caused-by; use only one of them");
    if (cause)
        es_object_add_correlation(&a->metadata, cause);
    return use_metadata(a, err);
}

void es_append_release(struct es_append_arguments *a) {
    es_buffer_release(&a->metadata);
    es_buffer_release(&a->tags);
    es_buffer_release(&a->maps);
    es_buffer_release(&a->columns);
}
