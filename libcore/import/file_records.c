/* file_records.c: see file_records.h. */
#include "libcore/import/file_records.h"

#include <assert.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/import/import.h"
#include "libcore/query/one_event.h"

#define TABLE_SUFFIX ":$files"
#define TABLE_TYPE "$imported-files"
#define TRIES 5 /* to get a time that another writer has not passed */

static const struct member {
    const char *key;
    size_t offset; /* of a uint64_t, which is left out if it is 0 */
} members[] = {
    {"id", offsetof(struct es_file_record, id)},
    {"bytes", offsetof(struct es_file_record, bytes)},
    {"lines", offsetof(struct es_file_record, lines)},
    {"hash", offsetof(struct es_file_record, hash)},
    {"inode", offsetof(struct es_file_record, status.inode)},
    {"born_us", offsetof(struct es_file_record, status.born_us)},
    {"size", offsetof(struct es_file_record, status.size)},
    {"modified_us", offsetof(struct es_file_record, status.modified_us)},
    {"state", offsetof(struct es_file_record, state)},
    {"folder", offsetof(struct es_file_record, folder)},
    {"gone_us", offsetof(struct es_file_record, gone_us)},
};
#define MEMBER_COUNT (sizeof members / sizeof *members)

/* ---- in memory ---- */

static uint64_t last_id(const struct es_file_records *r) {
    return r->count > 0 ? r->at[r->count - 1].id : 0;
}

struct es_file_record *es_file_records_add(struct es_file_records *r) {
    uint64_t id = last_id(r) + 1;
    struct es_file_record *at = realloc(r->at, (r->count + 1) * sizeof *at);

    if (!at)
        return NULL;
    r->at = at;
    at[r->count] = (struct es_file_record){.id = id, .is_changed = true};
    return &at[r->count++];
}

void es_file_records_drop(struct es_file_records *r, size_t index) {
    assert(index < r->count);
    r->count--;
    memmove(r->at + index, r->at + index + 1, (r->count - index) * sizeof *r->at);
    r->needs_table = r->is_unsaved = true;
}

void es_file_records_note_change(struct es_file_records *r, struct es_file_record *changed) {
    changed->is_changed = r->is_unsaved = true;
}

void es_file_records_release(struct es_file_records *r) {
    es_buffer_release(&r->resume.files);
    free(r->at);
    *r = (struct es_file_records){0};
}

bool es_file_record_fits(const struct es_file_record *record, struct es_input *in) {
    uint64_t lines = es_input_advance(in, in->begin) - 1;

    if (in->counted != record->bytes)
        return false;
    if (record->state != ES_FILE_FROM_INPUT)
        return lines == record->lines && es_line_hash_value(&in->hash) == record->hash;
    struct es_resume earlier = {.has_sum = record->hash != ES_NO_SUM, .sum = record->hash};

    /* Such a record also counts a line of JSON whose line feed comes next. */
    return (lines == record->lines || lines + 1 == record->lines) && !es_resume_is_other(&earlier, es_input_sum(in));
}

bool es_file_record_is_at(const struct es_file_record *record, const struct es_input_mark *mark) {
    return mark->bytes > 0 && record->bytes == mark->bytes && record->hash == es_line_hash_value(&mark->hash);
}

void es_file_record_advance(struct es_file_record *record, const struct es_input_mark *to) {
    record->bytes = to->bytes;
    record->lines = to->newlines;
    record->hash = es_line_hash_value(&to->hash);
}

/* ---- reading ---- */

static bool parse_record(struct esdb_text object, struct es_file_record *out) {
    for (const struct member *m = members; m < members + MEMBER_COUNT; m++) {
        uint64_t value;

        if (!es_json_number(object, m->key, &value) && fmt_json_get(object, m->key).at)
            return false;
        memcpy((char *)out + m->offset, &value, sizeof value);
    }
    struct esdb_text name = fmt_json_get(object, "name");

    if (name.at) /* one that is too long stays cut off */
        (void)fmt_json_decode(name, out->name, sizeof out->name - 1);
    return out->id > 0 && out->state <= ES_FILE_FROM_INPUT;
}

int es_file_records_parse(struct es_file_records *r, struct esdb_text data, bool is_table) {
    struct esdb_text files, object;
    struct fmt_json_walk walk;

    if (!fmt_json_find(data, "files", &files) || !fmt_text_begins(files, "["))
        return ESDB_EINVALID;
    fmt_json_walk_init(&walk, files);
    while (fmt_json_element(&walk, &object)) {
        struct es_file_record record = {.is_changed = !is_table};

        if (!parse_record(object, &record))
            return ESDB_EINVALID;
        bool is_new = record.id > last_id(r);
        struct es_file_record *place =
            is_new ? es_file_records_add(r) : bsearch(&record, r->at, r->count, sizeof record, es_by_number);

        if (!place)
            return is_new ? -ENOMEM : ESDB_EINVALID;
        *place = record;
    }
    return 0;
}

static int parse(struct es_file_records *r, struct esdb_text data, bool is_table, struct esdb_error *err) {
    int rc = es_file_records_parse(r, data, is_table);

    return rc == 0 ? 0 : es_fail(err, rc, "%s: its list of files cannot be read", r->resume.stream);
}

static struct esdb_text table_stream(const struct es_file_records *r, char room[FMT_NAME_ROOM]) {
    return fmt_name_join(room, r->resume.stream, FMT_TEXT(TABLE_SUFFIX));
}

static int load_table(esdb *db, struct es_file_records *r, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *cursor = NULL;
    uint64_t version;
    int rc = es_one_event(db, table_stream(r, name), -1, &cursor, &e, err);
    bool is_found = rc == 0;

    if (rc < 0)
        return rc;
    if (!is_found || !fmt_text_is(e.event_type, TABLE_TYPE) || !es_json_number(e.data, "table", &version))
        rc = es_fail(
            err, ESDB_EINCOMPLETE,
            "%s: its table of files is lost; see which events are there, and import the rest under another name",
            r->resume.stream);
    else if (version != r->table_version)
        rc = es_fail(err, ESDB_ECONFLICT, "%s: another import with this name is running", r->resume.stream);
    else
        rc = parse(r, e.data, true, err);
    if (is_found)
        esdb_cursor_close(cursor);
    return rc;
}

static int continue_input(struct es_file_records *r, struct esdb_error *err) {
    struct es_file_record *record = es_file_records_add(r);

    if (!record)
        return es_fail(err, -ENOMEM, "%s", r->resume.stream);
    record->state = ES_FILE_FROM_INPUT;
    record->bytes = r->resume.bytes;
    record->lines = r->resume.lines;
    record->hash = r->resume.has_sum ? r->resume.sum : ES_NO_SUM;
    return 0;
}

int es_file_records_load(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err) {
    *r = (struct es_file_records){0};
    int rc = es_resume_load(db, o, true, &r->resume, err);
    struct esdb_text data = es_buffer_text(&r->resume.files);

    if (rc != 0)
        return rc;
    if (data.len == 0)
        return r->resume.bytes > 0 ? continue_input(r, err) : 0;
    if (es_json_number(data, "table", &r->table_version) && r->table_version > 0)
        rc = load_table(db, r, err);
    return rc != 0 ? rc : parse(r, data, false, err);
}

/* ---- writing ---- */

static void put_record(struct es_buffer *b, const struct es_file_record *record) {
    es_put_object(b, NULL);
    for (const struct member *m = members; m < members + MEMBER_COUNT; m++) {
        uint64_t value;

        memcpy(&value, (const char *)record + m->offset, sizeof value);
        if (value != 0)
            es_put_number(b, m->key, value);
    }
    es_put_string(b, "name", record->name);
    es_put_end(b);
}

static int put_event(const struct es_file_records *r, bool is_table, esdb_batch *b, uint64_t epoch_us,
                     struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_new_event e = {.stream_id = is_table ? table_stream(r, name) : fmt_text(r->resume.stream),
                               .event_type = fmt_text(is_table ? TABLE_TYPE : "$imported"),
                               .epoch_us = epoch_us,
                               .system = true};
    struct es_buffer data = {0}, metadata = {0};

    es_put_object(&data, NULL);
    es_put_array(&data, "files");
    for (size_t i = 0; i < r->count; i++)
        if (is_table || r->at[i].is_changed)
            put_record(&data, &r->at[i]);
    es_put_array_end(&data);
    es_put_number(&data, "table", r->table_version);
    es_put_number(&data, "target", r->resume.target);
    es_put_end(&data);
    return es_batch_add_written(b, e, &data, &metadata, err);
}

/* Returns the version of the next progress record. */
static int64_t next_version(const struct es_file_records *r) {
    return r->resume.version == ESDB_NO_STREAM ? 0 : r->resume.version + 1;
}

int es_file_records_put(struct es_file_records *r, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err) {
    assert(!r->needs_table);
    r->is_unsaved = false;
    r->resume.version = next_version(r);
    return put_event(r, false, b, epoch_us, err);
}

/* One changed record is that of the file being imported, which every frame needs anyway. */
bool es_file_records_is_table_due(const struct es_file_records *r) {
    uint64_t frames = (uint64_t)next_version(r) - r->table_version, changed = 0;

    for (size_t i = 0; i < r->count; i++)
        changed += r->at[i].is_changed;
    return r->needs_table || (changed > 1 && (changed - 1) * frames >= r->count);
}

static int append_records(esdb *db, const struct es_file_records *r, bool has_table, uint64_t epoch_us,
                          struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);

    if (rc != 0)
        return es_fail(err, rc, "%s", r->resume.stream);
    rc = esdb_batch_expect(b, fmt_text(r->resume.stream), r->resume.version, err);
    if (rc == 0 && has_table)
        rc = put_event(r, true, b, epoch_us, err);
    if (rc == 0)
        rc = put_event(r, false, b, epoch_us, err);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

/* Returns a time that does not advance that of the store, so that events with logged times can still follow. */
static uint64_t earliest_time(esdb *db) {
    uint64_t newest_us = 0;

    return es_newest_time(db, &newest_us) && newest_us > 0 ? newest_us : 1;
}

int es_file_records_save(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err) {
    bool has_table = es_file_records_is_table_due(r);
    struct esdb_error why;
    int rc, tries = es_import_keeps_times(o) ? TRIES : 0;

    if (has_table) {
        r->table_version = (uint64_t)next_version(r);
        for (size_t i = 0; i < r->count; i++)
            r->at[i].is_changed = false;
    }
    do {
        why = (struct esdb_error){0};
        rc = append_records(db, r, has_table, tries > 0 ? earliest_time(db) : 0, &why);
    } while (rc == ESDB_ECONFLICT && tries-- > 0);
    r->resume.version = next_version(r);
    r->needs_table = r->is_unsaved = false;
    return es_pass_on(err, rc, &why);
}
