/* schema_filter.c: esdb-schema check and upcast, which read events from files. An event that fails is reported with its
 * line, and the others continue. With a store at an address, the client reads the files and the server processes each batch:
 * see schema_input.h. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/common/event_file.h"
#include "cmd/process/served.h"
#include "cmd/remote/remote_run.h"
#include "cmd/schema/schema_input.h"
#include "libcore/base/json_object.h"

#define BATCH 1024u
#define SEND_SIZE (512u << 10) /* proxies limit a request to 1 MiB */

struct filter {
    esdb_schemas *schemas;   /* NULL: the server has them */
    struct es_buffer unsent; /* the batch for the server */
    const struct cmd_schema_request *request;
    bool upcast;
    struct cmd_event_file file;
    uint64_t valid, invalid, without_schema;
    size_t count; /* of the batch */
    struct esdb_event events[BATCH];
    const char *failures[BATCH];
    struct {
        struct fmt_envelope envelope;
        uint64_t line;
        char *room; /* owned; the texts of the event */
    } input[BATCH];
};

static void report(struct filter *f, uint64_t line, struct esdb_text type, const char *text) {
    cmd_out_flush(cmd_stdout());
    cmd_message("%s: line %" PRIu64 ": %.*s%s%s", f->file.name, line, (int)type.len, type.len ? type.at : "",
                type.len ? ": " : "", text);
    f->invalid++;
}

static void put_given(struct es_buffer *b, const struct fmt_envelope *input, enum fmt_envelope_key key) {
    if (input->key[key].at)
        es_put_json(b, fmt_envelope_key_name(key), (struct esdb_text){input->key[key].at, input->key[key].len});
}

/* Prints the members in the order of esdb-read, but no place or identity that the input did not have. */
static void print_event(const struct fmt_envelope *input, const struct esdb_event *e) {
    struct es_buffer *b = cmd_record();

    put_given(b, input, FMT_KEY_POSITION);
    put_given(b, input, FMT_KEY_STREAM_ID);
    put_given(b, input, FMT_KEY_VERSION);
    put_given(b, input, FMT_KEY_EVENT_ID);
    es_put_text(b, "event_type", e->event_type);
    put_given(b, input, FMT_KEY_EPOCH_US);
    if (e->data.at && e->binary)
        es_put_base64(b, "data_base64", e->data);
    else if (e->data.at)
        es_put_json(b, "data", e->data);
    if (e->metadata.at)
        es_put_json(b, "metadata", e->metadata);
    if (e->data_content_type.len > 0)
        es_put_text(b, "data_content_type", e->data_content_type);
    if (e->metadata_content_type.len > 0)
        es_put_text(b, "metadata_content_type", e->metadata_content_type);
    cmd_print_record(b);
}

static int send_batch(struct filter *f) {
    struct es_buffer result = {0};
    int status = cmd_run_with_input(false, cmd_buffer_text(&f->unsent), &result);
    struct esdb_text counts = cmd_buffer_text(&result);

    f->valid += sv_record_number(&counts);
    f->invalid += sv_record_number(&counts);
    f->without_schema += sv_record_number(&counts);
    es_buffer_release(&result);
    es_buffer_release(&f->unsent);
    return status;
}

static int add_for_server(struct filter *f, uint64_t line, struct fmt_json_value json) {
    int status = f->unsent.len > 0 && f->unsent.len + json.len > SEND_SIZE ? send_batch(f) : 0;

    if (f->unsent.len == 0)
        sv_record_add_text(&f->unsent, fmt_text(f->file.name));
    sv_record_add_number(&f->unsent, line);
    sv_record_add_text(&f->unsent, (struct esdb_text){json.at, json.len});
    return status;
}

/* Processes and empties the batch. The input may be a pipe that lives longer than a schema. */
static int flush(struct filter *f) {
    if (!f->schemas)
        return f->unsent.len > 0 ? send_batch(f) : 0;
    struct esdb_error err = {0};
    int rc = f->count > 0 ? esdb_schemas_refresh(f->schemas, &err) : 0;

    if (rc == 0)
        rc = f->upcast ? esdb_schemas_upcast(f->schemas, f->events, f->count, f->failures, &err)
                       : esdb_schemas_check(f->schemas, f->events, f->count, f->failures, &err);
    for (size_t i = 0; i < f->count; i++) {
        if (rc == 0 && f->failures[i])
            report(f, f->input[i].line, f->events[i].event_type, f->failures[i]);
        else if (rc == 0 && f->upcast)
            print_event(&f->input[i].envelope, &f->events[i]);
        else if (rc == 0 && esdb_schemas_find(f->schemas, f->events[i].event_type))
            f->valid++;
        else if (rc == 0)
            f->without_schema++;
        free(f->input[i].room);
    }
    f->count = 0;
    return rc < 0 ? cmd_report(rc, &err) : cmd_out_flush(cmd_stdout());
}

/* Adds the object that was found for the next place of the batch. */
static int add(struct filter *f, uint64_t line) {
    struct fmt_json_value json = f->input[f->count].envelope.whole;

    if (!f->schemas)
        return add_for_server(f, line, json);
    struct esdb_event *e = &f->events[f->count];
    struct esdb_error err = {0};
    char *room = cmd_grow(NULL, json.len);
    int status, rc = esdb_event_parse((struct esdb_text){json.at, json.len}, room, e, &err);

    if (rc == 0 && !e->event_type.at)
        e->event_type = f->request->type;
    if (rc == 0 && e->event_type.len > 0) {
        f->input[f->count].line = line;
        f->input[f->count++].room = room;
        return f->count == BATCH ? flush(f) : 0;
    }
    free(room);
    status = flush(f);
    report(f, line, (struct esdb_text){0}, rc < 0 ? err.text : "event_type is missing; -t gives a default");
    return status;
}

static int filter_file(struct filter *f) {
    for (;;) {
        const char *what;
        uint64_t line;
        int rc = cmd_event_file_next(&f->file, &f->input[f->count].envelope, &line, &what);
        int status = rc == FMT_JSON_OK ? add(f, line) : flush(f);

        if (status == 0 && rc == FMT_JSON_MORE)
            status = cmd_event_file_read(&f->file);
        if (status == 0 && rc == FMT_JSON_ERROR)
            report(f, line, fmt_text("invalid JSON; the rest is not read"), what);
        if (status != 0 || rc == FMT_JSON_ERROR || rc == FMT_JSON_EMPTY)
            return status;
    }
}

static int filter_files(struct filter *f) {
    const struct cmd_schema_request *r = f->request;
    int status = f->schemas ? 0 : send_batch(f); /* a refusal does not wait for input, nor depend on any */

    for (int i = 0; status == 0 && i < (r->count ? r->count : 1); i++) {
        if ((status = cmd_event_file_open(&f->file, r->count ? r->operands[i] : "-")) != 0)
            break;
        status = filter_file(f);
        cmd_event_file_close(&f->file);
    }
    if (status == 0 && !f->upcast && !r->quiet) {
        struct es_buffer *b = cmd_record();

        es_put_number(b, "valid", f->valid);
        es_put_number(b, "invalid", f->invalid);
        es_put_number(b, "without_schema", f->without_schema);
        cmd_print_record(b);
    }
    return status == 0 && f->invalid > 0 ? ES_EXIT_INVALID : status;
}

/* The client adds up the results of its batches. */
static int filter_for_client(struct filter *f) {
    static char name[PATH_MAX];
    struct esdb_text rest = cmd_schema_input(), given = sv_record_text(&rest);
    struct es_buffer counts = {0};
    int status = 0;

    snprintf(name, sizeof name, "%.*s", (int)given.len, given.at ? given.at : "");
    f->file.name = name;
    while (status == 0 && rest.len > 0) {
        uint64_t line = sv_record_number(&rest);
        struct esdb_text json = sv_record_text(&rest);
        struct fmt_json_error wrong;
        size_t used;

        if (!json.at ||
            fmt_envelope_scan(json.at, json.len, true, &used, &f->input[f->count].envelope, &wrong) != FMT_JSON_OK)
            cmd_schema_refuse_input();
        status = add(f, line);
    }
    if (status == 0)
        status = flush(f);
    sv_record_add_number(&counts, f->valid);
    sv_record_add_number(&counts, f->invalid);
    sv_record_add_number(&counts, f->without_schema);
    cmd_served_send(RUN_RESULT, cmd_buffer_text(&counts));
    es_buffer_release(&counts);
    return status;
}

static int filter(esdb_schemas *s, const struct cmd_schema_request *r, bool upcast) {
    struct filter *f = cmd_alloc(sizeof *f);

    f->schemas = s;
    f->request = r;
    f->upcast = upcast;
    int status = cmd_is_served() ? filter_for_client(f) : filter_files(f);

    es_buffer_release(&f->unsent);
    free(f);
    return status;
}

int cmd_schema_check(esdb_schemas *s, const struct cmd_schema_request *r) {
    return filter(s, r, false);
}

int cmd_schema_upcast(esdb_schemas *s, const struct cmd_schema_request *r) {
    return filter(s, r, true);
}
