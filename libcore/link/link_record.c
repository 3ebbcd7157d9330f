/* link_record.c: reads and writes the definition and the checkpoint of a link. */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/json_put.h"
#include "libcore/base/number.h"
#include "libcore/index/segment_view.h"
#include "libcore/link/link.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

#define CHECKPOINT_TYPE "$link-checkpoint"

static const char *const prefixes[ES_LINK_STREAMS] = {FMT_LINK_DEFINITION_PREFIX, FMT_LINK_STATE_PREFIX,
                                                      FMT_LINK_PREFIX, FMT_LINK_SKIPS_PREFIX};
static const char *const types[ES_LINK_KINDS] = {"$link-created", "$link-started", "$link-stopped", "$link-deleted"};

/* The members of a record that are numbers. Those that are 0 are not written. */
struct number {
    const char *key;
    size_t offset;
};
#define OF_RECORD(member) \
    { #member, offsetof(struct es_link_record, member) }
#define OF_CHECKPOINT(member) \
    { #member, offsetof(struct es_link_checkpoint, member) }
static const struct number record_numbers[] = {OF_RECORD(timeout_ms), OF_RECORD(start),      OF_RECORD(created_us),
                                               OF_RECORD(first_copy), OF_RECORD(first_skip), {0}};
static const struct number checkpoint_numbers[] = {OF_CHECKPOINT(position),      OF_CHECKPOINT(next_copy),
                                                   OF_CHECKPOINT(next_skip),     OF_CHECKPOINT(last_position),
                                                   OF_CHECKPOINT(last_epoch_us), OF_CHECKPOINT(events_per_second),
                                                   OF_CHECKPOINT(pid),           OF_CHECKPOINT(lease_ms),
                                                   OF_CHECKPOINT(checked),       {0}};

/* ---- writing ---- */

static int put_numbers(struct es_buffer *b, const struct number *numbers, const void *from) {
    int rc = 0;
    for (; rc == 0 && numbers->key; numbers++) {
        uint64_t n;
        memcpy(&n, (const char *)from + numbers->offset, sizeof n);
        rc = n ? es_splice_member(b, numbers->key, n) : 0;
    }
    return rc;
}

int es_link_add_event(esdb_batch *b, struct esdb_text stream, const char *type, struct esdb_text data,
                      struct esdb_error *err) {
    struct esdb_new_event e = {.stream_id = stream, .event_type = es_link_text(type), .data = data, .system = true};
    return esdb_batch_add(b, &e, err);
}

static int encode_record(struct es_buffer *b, const struct es_link_record *r) {
    bool failed = es_buffer_add_string(b, "{\"selector\":") || es_buffer_add(b, r->selector.at, r->selector.len) ||
                  (r->program.at && (es_buffer_add_string(b, ",\"program\":") || es_splice_string(b, r->program))) ||
                  put_numbers(b, record_numbers, r) || es_buffer_add_string(b, "}");
    return failed ? -ENOMEM : 0;
}

int es_link_add_record(esdb_batch *b, const esdb_link *l, const struct es_link_record *r, struct esdb_error *err) {
    struct esdb_text stream = l->stream[ES_LINK_DEFINITIONS];
    struct es_buffer data = {0};
    int rc = encode_record(&data, r) < 0 ? es_fail(err, -ENOMEM, "%s", l->name) : 0;
    if (rc == 0)
        rc = esdb_batch_expect(b, stream, l->record.version, err);
    if (rc == 0)
        rc = es_link_add_event(b, stream, types[r->kind], (struct esdb_text){(char *)data.at, data.len}, err);
    es_buffer_release(&data);
    return rc;
}

static int encode_checkpoint(struct es_buffer *b, const struct es_link_checkpoint *c) {
    char node[32] = "";
    if (c->node)
        snprintf(node, sizeof node, ",\"node\":\"%016llx\"", (unsigned long long)c->node);
    bool failed = es_buffer_add_string(b, "{\"host\":") || es_splice_string(b, es_link_text(c->host)) ||
                  put_numbers(b, checkpoint_numbers, c) || es_buffer_add_string(b, node) ||
                  es_buffer_add_string(b, "}");
    return failed ? -ENOMEM : 0;
}

int es_link_add_checkpoint(esdb_batch *b, const esdb_link *l, const struct es_link_checkpoint *c,
                           struct esdb_error *err) {
    struct esdb_text stream = l->stream[ES_LINK_CHECKPOINTS];
    struct es_buffer data = {0};
    int rc = encode_checkpoint(&data, c) < 0 ? es_fail(err, -ENOMEM, "%s", l->name) : 0;
    if (rc == 0)
        rc = esdb_batch_expect(b, l->stream[ES_LINK_DEFINITIONS], l->record.version, err);
    if (rc == 0)
        rc = esdb_batch_expect(b, stream, l->checkpoint.version, err);
    if (rc == 0)
        rc = es_link_add_event(b, stream, CHECKPOINT_TYPE, (struct esdb_text){(char *)data.at, data.len}, err);
    es_buffer_release(&data);
    return rc;
}

/* ---- reading ---- */

static bool is_type(const struct esdb_event *e, const char *type) {
    return e->event_type.len == strlen(type) && fmt_text_begins(e->event_type, type);
}

static bool is_object(const struct esdb_event *e) {
    return e->data.len > 0 && !e->binary && e->data.at[0] == '{';
}

/* Returns how many of the numbers the object has; SIZE_MAX: one of them is invalid. */
static size_t take_numbers(struct esdb_text object, const struct number *numbers, void *into) {
    size_t count = 0;
    for (; numbers->key; numbers++) {
        struct esdb_text value;
        uint64_t n;
        if (!fmt_json_member(object, es_link_text(numbers->key), &value))
            continue;
        if (!es_json_number(object, numbers->key, &n))
            return SIZE_MAX;
        memcpy((char *)into + numbers->offset, &n, sizeof n);
        count++;
    }
    return count;
}

static int unreadable(const struct esdb_event *e, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "%.*s: version %llu is invalid, or was written by a newer version of esdb",
                   (int)e->stream_id.len, e->stream_id.at, (unsigned long long)e->version);
}

/* An unknown member may change what the link means, so it is refused. */
static int decode_record(esdb_link *l, const struct esdb_event *e, struct esdb_error *err) {
    struct es_link_record *r = &l->record;
    struct esdb_text selector, program = {0};
    int kind = 0;
    while (kind < ES_LINK_KINDS && !is_type(e, types[kind]))
        kind++;
    if (kind == ES_LINK_KINDS || !is_object(e) || !fmt_json_member(e->data, es_link_text("selector"), &selector))
        return unreadable(e, err);
    size_t texts = 1u + fmt_json_member(e->data, es_link_text("program"), &program);
    if (take_numbers(e->data, record_numbers, r) != fmt_json_count(e->data) - texts ||
        (program.at && program.at[0] != '"') || r->timeout_ms > UINT32_MAX)
        return unreadable(e, err);
    l->texts = malloc(selector.len + program.len);
    if (!l->texts)
        return es_fail(err, -ENOMEM, "%s", l->name);
    memcpy(l->texts, selector.at, selector.len);
    r->version = (int64_t)e->version;
    r->kind = (enum es_link_kind)kind;
    r->selector = (struct esdb_text){l->texts, selector.len};
    if (program.at)
        r->program =
            (struct esdb_text){l->texts + selector.len, fmt_json_decode(program, l->texts + selector.len, program.len)};
    return es_link_exists(l) ? esdb_selector_read(r->selector, &l->selector, err) : 0;
}

static int decode_checkpoint(esdb_link *l, const struct esdb_event *e, struct esdb_error *err) {
    struct es_link_checkpoint *c = &l->checkpoint;
    struct esdb_text value;
    *c = (struct es_link_checkpoint){.version = (int64_t)e->version, .saved_us = e->epoch_us, .checked = e->position};
    if (is_type(e, FMT_RECORD_LOST)) {
        c->is_lost = true;
        return 0;
    }
    if (!is_type(e, CHECKPOINT_TYPE) || !is_object(e) || take_numbers(e->data, checkpoint_numbers, c) == SIZE_MAX)
        return unreadable(e, err);
    if (fmt_json_member(e->data, es_link_text("host"), &value))
        (void)fmt_json_decode(value, c->host, sizeof c->host - 1);
    if (fmt_json_member(e->data, es_link_text("node"), &value) && value.len == 18 && value.at[0] == '"')
        c->node = strtoull(value.at + 1, NULL, 16);
    return 0;
}

static int load_newest(esdb_link *l, enum es_link_stream stream, struct esdb_error *err) {
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = es_one_event(l->db, l->stream[stream], -1, &cursor, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    rc = stream == ES_LINK_DEFINITIONS ? decode_record(l, &e, err) : decode_checkpoint(l, &e, err);
    esdb_cursor_close(cursor);
    return rc;
}

/* Finds the version that follows those in one of the link's streams, which is at least `first`. */
static int find_next(const esdb_link *l, enum es_link_stream stream, uint64_t first, uint64_t *out,
                     struct esdb_error *err) {
    int64_t last;
    int rc = es_stream_version_before(l->db, l->stream[stream], UINT64_MAX, &last, err);
    if (rc == 0)
        *out = (uint64_t)(last + 1) > first ? (uint64_t)(last + 1) : first;
    return rc;
}

/* Without its checkpoint a link cannot continue, but its streams tell enough to delete it and to use its name again. */
static int stand_in_for_checkpoint(esdb_link *l, struct esdb_error *err) {
    struct es_link_checkpoint *c = &l->checkpoint;
    c->is_lost = true;
    c->position = l->record.start;
    int rc = find_next(l, ES_LINK_COPIES, l->record.first_copy, &c->next_copy, err);
    return rc == 0 ? find_next(l, ES_LINK_SKIPS, l->record.first_skip, &c->next_skip, err) : rc;
}

/* Without wildcards, the name of its stream means the same as a pattern. */
static int check_name(struct esdb_text name, struct esdb_error *err) {
    if (name.len == 0 || name.len > ESDB_LINK_NAME_MAX)
        return es_fail(err, ESDB_EINVALID, "a link's name must have 1 to %u bytes", ESDB_LINK_NAME_MAX);
    if (!fmt_utf8_valid(name.at, name.len, NULL) || fmt_has_control(name.at, name.len))
        return es_fail(err, ESDB_EINVALID, "a link's name must be UTF-8 without control characters");
    if (fmt_is_system(name) || memchr(name.at, '*', name.len) || memchr(name.at, '?', name.len) ||
        memchr(name.at, '\\', name.len))
        return es_fail(err, ESDB_EINVALID, "%.*s: a link's name must not start with $ or contain *, ? or \\",
                       (int)name.len, name.at);
    return 0;
}

int es_link_load(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err) {
    int rc = check_name(name, err);
    if (rc < 0)
        return rc;
    esdb_link *l = malloc(sizeof *l);
    if (!l)
        return es_fail(err, -ENOMEM, "%s", db->path);
    *l = (esdb_link){.db = db,
                     .record = {.version = -1, .kind = ES_LINK_DELETED, .selector = FMT_TEXT("{}")},
                     .checkpoint = {.version = -1}};
    memcpy(l->name, name.at, name.len);
    for (int i = 0; i < ES_LINK_STREAMS; i++) {
        snprintf(l->stream_names[i], sizeof l->stream_names[i], "%s%.*s", prefixes[i], (int)name.len, name.at);
        l->stream[i] = es_link_text(l->stream_names[i]);
    }
    rc = load_newest(l, ES_LINK_DEFINITIONS, err); /* first, so that the checkpoint is not older */
    if (rc == 0)
        rc = load_newest(l, ES_LINK_CHECKPOINTS, err);
    if (rc == 0 && (l->checkpoint.version < 0 || l->checkpoint.is_lost))
        rc = stand_in_for_checkpoint(l, err);
    if (rc < 0) {
        esdb_link_close(l);
        return rc;
    }
    *out = l;
    return 0;
}

void esdb_link_close(esdb_link *l) {
    if (!l)
        return;
    esdb_selector_close(l->selector);
    es_buffer_release(&l->wheres);
    es_buffer_release(&l->select);
    free(l->texts);
    free(l);
}

int es_link_must_exist(const esdb_link *l, struct esdb_error *err) {
    return es_link_exists(l) ? 0 : es_fail(err, ESDB_ENOTFOUND, "%s: no such link", l->name);
}

int es_link_must_have_program(const esdb_link *l, struct esdb_error *err) {
    int rc = es_link_must_exist(l, err);
    if (rc == 0 && !l->record.program.at)
        rc = es_fail(err, ESDB_EUSAGE, "%s: the link has no program, so there is nothing to run", l->name);
    return rc;
}
