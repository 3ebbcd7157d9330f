/* link_record.c: reads and writes the definition and the checkpoint of a link. */
#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/number.h"
#include "libcore/index/segment_view.h"
#include "libcore/link/link.h"
#include "libcore/query/one_event.h"

#define CHECKPOINT_TYPE "$link-checkpoint"

static const char *const prefixes[ES_LINK_STREAMS] = {FMT_LINK_DEFINITION_PREFIX, FMT_LINK_STATE_PREFIX,
                                                      FMT_LINK_PREFIX, FMT_LINK_SKIPS_PREFIX};
static const char *const types[ES_LINK_KINDS] = {"$link-created", "$link-started", "$link-stopped", "$link-deleted"};

/* The members of a record that are numbers. Those that are 0 are not written. */
struct number {
    const char *key;
    size_t offset;
};
#define OF_RECORD(member) {#member, offsetof(struct es_link_record, member)}
#define OF_CHECKPOINT(member) {#member, offsetof(struct es_link_checkpoint, member)}
static const struct number record_numbers[] = {OF_RECORD(timeout_ms), OF_RECORD(start),      OF_RECORD(created_us),
                                               OF_RECORD(first_copy), OF_RECORD(first_skip), {0}};
static const struct number checkpoint_numbers[] = {OF_CHECKPOINT(position),      OF_CHECKPOINT(next_copy),
                                                   OF_CHECKPOINT(next_skip),     OF_CHECKPOINT(last_position),
                                                   OF_CHECKPOINT(last_epoch_us), OF_CHECKPOINT(events_per_second),
                                                   OF_CHECKPOINT(pid),           OF_CHECKPOINT(lease_ms),
                                                   OF_CHECKPOINT(checked),       {0}};

/* ---- writing ---- */

static void put_numbers(struct es_buffer *b, const struct number *numbers, const void *from) {
    for (; numbers->key; numbers++) {
        uint64_t n;
        memcpy(&n, (const char *)from + numbers->offset, sizeof n);
        if (n)
            es_put_number(b, numbers->key, n);
    }
}

int es_link_add_record(esdb_batch *b, const esdb_link *l, const struct es_link_record *r, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_json(&data, "selector", r->selector);
    if (r->program.at)
        es_put_text(&data, "program", r->program);
    put_numbers(&data, record_numbers, r);
    es_put_end(&data);
    return es_system_add_next(b, l->stream[ES_LINK_DEFINITIONS], l->record.version, types[r->kind], &data, err);
}

int es_link_add_checkpoint(esdb_batch *b, const esdb_link *l, const struct es_link_checkpoint *c,
                           struct esdb_error *err) {
    struct es_buffer data = {0};
    int rc = esdb_batch_expect(b, l->stream[ES_LINK_DEFINITIONS], l->record.version, err);
    if (rc < 0)
        return rc;
    es_put_object(&data, NULL);
    es_put_string(&data, "host", c->host);
    put_numbers(&data, checkpoint_numbers, c);
    if (c->repeats_nothing)
        es_put_bool(&data, "repeats_nothing", true);
    if (c->leaves_gap)
        es_put_bool(&data, "leaves_gap", true);
    if (c->reads_archives)
        es_put_bool(&data, "archives", true);
    if (c->node)
        es_put_formatted(&data, "node", "%016" PRIx64, c->node);
    es_put_end(&data);
    return es_system_add_next(b, l->stream[ES_LINK_CHECKPOINTS], l->checkpoint.version, CHECKPOINT_TYPE, &data, err);
}

/* ---- reading ---- */

static bool is_object(const struct esdb_event *e) {
    return e->data.len > 0 && !e->binary && e->data.at[0] == '{';
}

/* Returns how many of the numbers the object has; SIZE_MAX: one of them is invalid. */
static size_t take_numbers(struct esdb_text object, const struct number *numbers, void *into) {
    size_t count = 0;
    for (; numbers->key; numbers++) {
        struct esdb_text value;
        uint64_t n;
        if (!fmt_json_find(object, numbers->key, &value))
            continue;
        if (!es_json_number(object, numbers->key, &n))
            return SIZE_MAX;
        memcpy((char *)into + numbers->offset, &n, sizeof n);
        count++;
    }
    return count;
}

/* An unknown member may change what the link means, so it is refused. */
bool es_link_decode_record(const struct esdb_event *e, struct es_link_record *r) {
    *r = (struct es_link_record){.version = (int64_t)e->version};
    while (r->kind < ES_LINK_KINDS && !fmt_text_is(e->event_type, types[r->kind]))
        r->kind++;
    if (!is_object(e))
        return false;
    r->selector = fmt_json_get(e->data, "selector");
    r->program = fmt_json_get(e->data, "program");
    size_t texts = r->program.at ? 2 : 1;
    return r->kind < ES_LINK_KINDS && r->selector.at && (!r->program.at || r->program.at[0] == '"') &&
           take_numbers(e->data, record_numbers, r) == fmt_json_count(e->data) - texts && r->timeout_ms <= UINT32_MAX;
}

bool es_link_decode_checkpoint(const struct esdb_event *e, struct es_link_checkpoint *c) {
    struct esdb_text value;
    *c = (struct es_link_checkpoint){.version = (int64_t)e->version, .saved_us = e->epoch_us, .checked = e->position};
    c->is_lost = fmt_text_is(e->event_type, FMT_RECORD_LOST);
    if (c->is_lost)
        return true;
    if (!is_object(e) || take_numbers(e->data, checkpoint_numbers, c) == SIZE_MAX)
        return false;
    c->repeats_nothing = fmt_text_is(fmt_json_get(e->data, "repeats_nothing"), "true");
    c->leaves_gap = fmt_text_is(fmt_json_get(e->data, "leaves_gap"), "true");
    c->reads_archives = fmt_text_is(fmt_json_get(e->data, "archives"), "true");
    if (fmt_json_find(e->data, "host", &value))
        (void)fmt_json_decode(value, c->host, sizeof c->host - 1);
    if (fmt_json_find(e->data, "node", &value) && value.len == 18 && value.at[0] == '"')
        c->node = strtoull(value.at + 1, NULL, 16);
    return fmt_text_is(e->event_type, CHECKPOINT_TYPE);
}

/* Copies the texts of the record out of its event, and reads the selector. */
static int keep_record(esdb_link *l, struct esdb_error *err) {
    struct es_link_record *r = &l->record;
    l->texts = malloc(r->selector.len + r->program.len);
    if (!l->texts)
        return es_fail(err, -ENOMEM, "%s", l->name);
    r->selector.at = memcpy(l->texts, r->selector.at, r->selector.len);
    char *program = l->texts + r->selector.len;
    if (r->program.at)
        r->program = (struct esdb_text){program, fmt_json_decode(r->program, program, r->program.len)};
    return es_link_exists(l) ? esdb_selector_read(r->selector, &l->selector, err) : 0;
}

static int load_newest(esdb_link *l, enum es_link_stream stream, struct esdb_error *err) {
    bool is_record = stream == ES_LINK_DEFINITIONS;
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = es_one_event(l->db, l->stream[stream], -1, &cursor, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    if (is_record ? !es_link_decode_record(&e, &l->record) : !es_link_decode_checkpoint(&e, &l->checkpoint))
        rc = es_fail(err, ESDB_EUSAGE, "%s: version %" PRIu64 " is invalid, or was written by a newer version of esdb",
                     l->stream_names[stream], e.version);
    else if (is_record)
        rc = keep_record(l, err);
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
    for (int i = 0; i < ES_LINK_STREAMS; i++)
        l->stream[i] = fmt_name_join(l->stream_names[i], prefixes[i], name);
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
    es_pool_release(&l->match);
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
