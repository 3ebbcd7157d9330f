/* file_records.c: see file_records.h. */
#include "libcore/import/file_records.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/base64.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_object.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/import/import.h"
#include "libcore/query/one_event.h"

#define SLOT_TYPE "$imported-file"
#define TABLE_SUFFIX ":$files"
#define TABLE_TYPE "$imported-files"
#define TRIES 5 /* to get a time that another writer has not passed */

static const struct member {
    const char *key;
    size_t offset; /* of a uint64_t, which is left out if it is 0 */
} members[] = {
    {"id", offsetof(struct es_file_record, id)},
    {"bytes", offsetof(struct es_file_record, text.bytes)},
    {"lines", offsetof(struct es_file_record, text.lines)},
    {"hash", offsetof(struct es_file_record, text.hash)},
    {"middle", offsetof(struct es_file_record, text.passages.middle)},
    {"last", offsetof(struct es_file_record, text.passages.last)},
    {"inode", offsetof(struct es_file_record, status.inode)},
    {"born_us", offsetof(struct es_file_record, status.born_us)},
    {"size", offsetof(struct es_file_record, status.size)},
    {"modified_us", offsetof(struct es_file_record, status.modified_us)},
    {"reserved", offsetof(struct es_file_record, status.reserved)},
    {"state", offsetof(struct es_file_record, state)},
    {"flags", offsetof(struct es_file_record, flags)},
    {"original", offsetof(struct es_file_record, original)},
    {"folder", offsetof(struct es_file_record, folder)},
    {"gone_us", offsetof(struct es_file_record, gone_us)},
};
#define MEMBER_COUNT (sizeof members / sizeof *members)

/* ---- in memory ---- */

static uint64_t last_id(const struct es_file_records *r) {
    return r->count > 0 ? r->at[r->count - 1].id : 0;
}

static void release_record(struct es_file_record *record) {
    free(record->path);
    free(record->log);
    free(record->directory);
}

struct es_file_record *es_file_records_add(struct es_file_records *r) {
    struct es_file_record record = {.id = last_id(r) + 1, .path = strdup(""), .log = strdup(""), .is_changed = true};
    struct es_file_record *at = record.path && record.log ? realloc(r->at, (r->count + 1) * sizeof *at) : NULL;

    if (!at) {
        release_record(&record);
        return NULL;
    }
    r->at = at;
    at[r->count] = record;
    return &at[r->count++];
}

void es_file_records_drop(struct es_file_records *r, size_t index) {
    assert(index < r->count);
    if (r->at[index].slot > 0) /* saving reports a failure */
        es_buffer_add(&r->dropped_slots, &r->at[index].slot, sizeof(size_t));
    release_record(&r->at[index]);
    r->count--;
    memmove(r->at + index, r->at + index + 1, (r->count - index) * sizeof *r->at);
}

void es_file_records_release(struct es_file_records *r) {
    while (r->count > 0)
        release_record(&r->at[--r->count]);
    es_buffer_release(&r->resume.files);
    es_buffer_release(&r->free_slots);
    es_buffer_release(&r->dropped_slots);
    es_buffer_release(&r->patterns);
    free(r->directory);
    free(r->at);
    *r = (struct es_file_records){0};
}

int es_file_record_set_path(char **member, const char *path) {
    char *copy = strdup(path);

    if (!copy)
        return -ENOMEM;
    free(*member);
    *member = copy;
    return 0;
}

struct es_text_sum es_text_sum_of(const struct es_input_mark *mark) {
    return (struct es_text_sum){mark->bytes, mark->newlines, es_line_hash_value(&mark->hash), mark->hash.checkpoints,
                                mark->hash.passages};
}

bool es_file_record_fits(const struct es_file_record *record, struct es_input *in) {
    const struct es_text_sum *text = &record->text;
    uint64_t lines = es_input_advance(in, in->begin) - 1;

    if (in->counted != text->bytes)
        return false;
    if (record->state != ES_FILE_FROM_INPUT)
        return lines == text->lines && es_line_hash_value(&in->hash) == text->hash;
    struct es_resume earlier = {.has_sum = text->hash != ES_NO_SUM, .sum = text->hash};

    /* Such a record also counts a line of JSON whose line feed comes next. */
    return (lines == text->lines || lines + 1 == text->lines) && !es_resume_is_other(&earlier, es_input_sum(in));
}

bool es_file_record_is_at(const struct es_file_record *record, const struct es_input_mark *mark) {
    return mark->bytes > 0 && record->text.bytes == mark->bytes && record->text.hash == es_line_hash_value(&mark->hash);
}

/* ---- reading ---- */

/* Takes the member with this key or, for a path that is not UTF-8, the one with `bytes_key`. */
static int parse_path(struct esdb_text object, const char *key, const char *bytes_key, char **out) {
    struct esdb_text bytes = fmt_json_body(fmt_json_get(object, bytes_key)), string = fmt_json_get(object, key);
    size_t len;

    if (!bytes.len && !string.at)
        return 0;
    char *path = calloc(1, bytes.len + string.len + 1);

    if (!path)
        return -ENOMEM;
    free(*out);
    *out = path;
    if (bytes.len == 0)
        return fmt_json_decode(string, path, string.len) == SIZE_MAX ? ESDB_EINVALID : 0;
    return fmt_base64_decode(bytes.at, bytes.len, path, &len, NULL) == 0 ? 0 : ESDB_EINVALID;
}

static bool parse_checkpoints(struct esdb_text array, struct es_checkpoints *out) {
    struct fmt_json_walk walk;
    struct esdb_text element;
    uint64_t value;

    out->count = 0;
    if (!array.at)
        return true;
    fmt_json_walk_init(&walk, array);
    while (fmt_json_element(&walk, &element)) {
        if (out->count == ES_CHECKPOINTS_MAX || !es_digits_parse(element, &value) || value > UINT16_MAX)
            return false;
        out->at[out->count++] = (uint16_t)value;
    }
    return true;
}

static int parse_record(struct esdb_text object, struct es_file_record *out) {
    for (const struct member *m = members; m < members + MEMBER_COUNT; m++) {
        struct esdb_text digits = fmt_json_get(object, m->key);
        uint64_t value = 0;

        if (digits.at && !es_digits_parse(digits, &value))
            return ESDB_EINVALID;
        memcpy((char *)out + m->offset, &value, sizeof value);
    }
    if (out->id == 0 || out->state > ES_FILE_FROM_INPUT || out->status.reserved > out->status.size ||
        !parse_checkpoints(fmt_json_get(object, "checkpoints"), &out->text.checkpoints))
        return ESDB_EINVALID;
    int rc = parse_path(object, fmt_json_get(object, "name").at ? "name" : "path", "path_base64", &out->path);

    if (rc == 0)
        rc = es_file_record_set_path(&out->log, out->path);
    if (rc == 0)
        rc = parse_path(object, "directory", "directory_base64", &out->directory);
    return rc != 0 ? rc : parse_path(object, "log", "log_base64", &out->log);
}

int es_file_records_parse_slot(struct es_file_records *r, struct esdb_text data, size_t slot) {
    if (!fmt_json_get(data, "id").at)
        return es_buffer_add(&r->free_slots, &slot, sizeof slot);
    struct es_file_record *record = es_file_records_add(r);

    if (!record)
        return -ENOMEM;
    record->slot = slot;
    record->is_changed = false;
    return parse_record(data, record);
}

int es_file_records_parse_list(struct es_file_records *r, struct esdb_text data) {
    struct esdb_text files, object;
    struct fmt_json_walk walk;
    uint64_t id;
    int rc = 0;

    if (!fmt_json_find(data, "files", &files) || !fmt_text_begins(files, "["))
        return ESDB_EINVALID;
    fmt_json_walk_init(&walk, files);
    while (rc == 0 && fmt_json_element(&walk, &object)) {
        if (!es_json_number(object, "id", &id) || id == 0)
            return ESDB_EINVALID;
        bool is_new = id > last_id(r);
        struct es_file_record *record =
            is_new ? es_file_records_add(r) : bsearch(&id, r->at, r->count, sizeof *r->at, es_by_number);

        if (!record)
            return is_new ? -ENOMEM : ESDB_EINVALID;
        record->is_changed = false;
        rc = parse_record(object, record);
        /* That version took NUL bytes for an unfinished line, so whatever is left must be looked at again. If that is
         * the whole file, the record shows nothing about it, and it may yet turn out to be a copy. */
        if (record->state < ES_FILE_FINISHED && record->status.size > record->text.bytes) {
            record->status.reserved = record->text.bytes > 0 ? record->status.size - record->text.bytes : 0;
            record->state = ES_FILE_UNFINISHED;
        }
    }
    return rc;
}

static int fail_to_parse(const struct es_file_records *r, int rc, struct esdb_error *err) {
    return rc == 0 ? 0 : es_fail(err, rc, "%s: its list of files cannot be read", r->resume.stream);
}

static int fail_as_lost(const struct es_file_records *r, struct esdb_error *err) {
    return es_fail(err, ESDB_EINCOMPLETE,
                   "%s: its list of files is lost; see which events are there, and import the rest under another name",
                   r->resume.stream);
}

static int fail_as_overtaken(const struct es_file_records *r, struct esdb_error *err) {
    return es_fail(err, ESDB_ECONFLICT, "%s: another import with this name is running", r->resume.stream);
}

static struct esdb_text slot_stream(const struct es_file_records *r, size_t slot, char room[FMT_NAME_ROOM]) {
    char suffix[sizeof ":$18446744073709551615"];

    snprintf(suffix, sizeof suffix, ":$%zu", slot);
    return fmt_name_join(room, r->resume.stream, fmt_text(suffix));
}

/* A slot that is newer than the progress record does not fit the others, which matters only to a caller that `will_write`. */
static int load_slot(esdb *db, struct es_file_records *r, size_t slot, bool will_write, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t version;
    int rc = es_one_event(db, slot_stream(r, slot, name), -1, &cursor, &e, err);

    if (rc != 0)
        return rc == ESDB_END ? fail_as_lost(r, err) : rc;
    if (!fmt_text_is(e.event_type, SLOT_TYPE) || !es_json_number(e.data, "progress", &version))
        rc = fail_as_lost(r, err);
    else if (will_write && version > (uint64_t)r->resume.version)
        rc = fail_as_overtaken(r, err);
    else
        rc = fail_to_parse(r, es_file_records_parse_slot(r, e.data, slot), err);
    esdb_cursor_close(cursor);
    return rc;
}

static int load_slots(esdb *db, struct es_file_records *r, uint64_t count, bool will_write, struct esdb_error *err) {
    int rc = count > ES_FILE_RECORDS_MAX ? fail_to_parse(r, ESDB_EINVALID, err) : 0;

    while (rc == 0 && r->slot_count < count)
        rc = load_slot(db, r, ++r->slot_count, will_write, err);
    if (r->count > 1)
        qsort(r->at, r->count, sizeof *r->at, es_by_number);
    return rc;
}

static int load_table(esdb *db, struct es_file_records *r, uint64_t wanted, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t version;
    int rc = es_one_event(db, fmt_name_join(name, r->resume.stream, FMT_TEXT(TABLE_SUFFIX)), -1, &cursor, &e, err);

    if (rc != 0)
        return rc == ESDB_END ? fail_as_lost(r, err) : rc;
    if (!fmt_text_is(e.event_type, TABLE_TYPE) || !es_json_number(e.data, "table", &version))
        rc = fail_as_lost(r, err);
    else if (version != wanted)
        rc = fail_as_overtaken(r, err);
    else
        rc = fail_to_parse(r, es_file_records_parse_list(r, e.data), err);
    esdb_cursor_close(cursor);
    return rc;
}

static int continue_input(struct es_file_records *r, struct esdb_error *err) {
    struct es_file_record *record = es_file_records_add(r);

    if (!record)
        return es_fail(err, -ENOMEM, "%s", r->resume.stream);
    record->state = ES_FILE_FROM_INPUT;
    record->text.bytes = r->resume.bytes;
    record->text.lines = r->resume.lines;
    record->text.hash = r->resume.has_sum ? r->resume.sum : ES_NO_SUM;
    return 0;
}

static int load_patterns(struct es_file_records *r, struct esdb_text array, struct esdb_error *err) {
    struct fmt_json_walk walk;
    struct esdb_text element;
    uint64_t sum;

    if (!fmt_text_begins(array, "["))
        return 0;
    fmt_json_walk_init(&walk, array);
    while (fmt_json_element(&walk, &element))
        if (es_digits_parse(element, &sum))
            es_buffer_add(&r->patterns, &sum, sizeof sum);
    return fail_to_parse(r, es_buffer_check(&r->patterns), err);
}

static int load_files(esdb *db, struct es_file_records *r, bool will_write, struct esdb_error *err) {
    struct esdb_text data = es_buffer_text(&r->resume.files);
    uint64_t number;
    int rc = 0;

    if (data.len == 0)
        return r->resume.bytes > 0 ? continue_input(r, err) : 0;
    if ((rc = load_patterns(r, fmt_json_get(data, "patterns"), err)) != 0)
        return rc;
    if (es_json_number(data, "files", &number))
        return load_slots(db, r, number, will_write, err);
    r->is_of_old_form = true;
    if (es_json_number(data, "table", &number) && number > 0)
        rc = load_table(db, r, number, err);
    return rc != 0 ? rc : fail_to_parse(r, es_file_records_parse_list(r, data), err);
}

/* A first run records its files even if it fails at the first line. Its options may then be corrected. */
static int check_target(const struct es_file_records *r, struct esdb_error *err) {
    for (size_t i = 0; r->resume.had_other_target && i < r->count; i++)
        if (r->at[i].text.bytes > 0)
            return es_resume_refuse_target(&r->resume, err);
    return 0;
}

int es_file_records_load(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err) {
    *r = (struct es_file_records){0};
    int rc = es_resume_load(db, o, true, &r->resume, err);

    if (rc == 0)
        rc = load_files(db, r, true, err);
    return rc != 0 ? rc : check_target(r, err);
}

int es_file_records_peek(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err) {
    *r = (struct es_file_records){0};
    int rc = es_resume_peek(db, o, &r->resume, err);

    if (rc == 0)
        rc = load_files(db, r, false, err);
    return rc != 0 ? rc : check_target(r, err);
}

/* ---- writing ---- */

/* Returns the version of the next progress record. */
static int64_t next_version(const struct es_file_records *r) {
    return r->resume.version == ESDB_NO_STREAM ? 0 : r->resume.version + 1;
}

static void put_path(struct es_buffer *b, const char *key, const char *bytes_key, const char *path) {
    if (fmt_utf8_valid(path, strlen(path), NULL))
        es_put_string(b, key, path);
    else
        es_put_base64(b, bytes_key, fmt_text(path));
}

static void put_members(struct es_buffer *b, const struct es_file_record *record) {
    for (const struct member *m = members; m < members + MEMBER_COUNT; m++) {
        uint64_t value;

        memcpy(&value, (const char *)record + m->offset, sizeof value);
        if (value != 0)
            es_put_number(b, m->key, value);
    }
    es_put_array(b, "checkpoints");
    for (size_t i = 0; i < record->text.checkpoints.count; i++)
        es_put_number(b, NULL, record->text.checkpoints.at[i]);
    es_put_array_end(b);
    put_path(b, "path", "path_base64", record->path);
    if (strcmp(record->log, record->path) != 0)
        put_path(b, "log", "log_base64", record->log);
}

/* Ends the object in `data`, and adds it as an event. */
static int add_event(esdb_batch *b, struct esdb_text stream, const char *type, struct es_buffer *data,
                     uint64_t epoch_us, struct esdb_error *err) {
    struct esdb_new_event e = {.stream_id = stream, .event_type = fmt_text(type), .epoch_us = epoch_us, .system = true};
    struct es_buffer metadata = {0};

    es_put_end(data);
    return es_batch_add_written(b, e, data, &metadata, err);
}

/* `record` NULL: the slot is empty. */
static int add_slot(const struct es_file_records *r, size_t slot, const struct es_file_record *record, esdb_batch *b,
                    uint64_t epoch_us, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0};

    es_put_object(&data, NULL);
    es_put_number(&data, "progress", (uint64_t)next_version(r));
    if (record)
        put_members(&data, record);
    if (record && r->directory && (*record->path != '/' || *record->log != '/'))
        put_path(&data, "directory", "directory_base64", r->directory);
    return add_event(b, slot_stream(r, slot, name), SLOT_TYPE, &data, epoch_us, err);
}

static int add_record(struct es_file_records *r, struct es_file_record *record, esdb_batch *b, uint64_t epoch_us,
                      struct esdb_error *err) {
    if (record->slot == 0 && r->free_slots.len > 0) {
        r->free_slots.len -= sizeof(size_t);
        memcpy(&record->slot, r->free_slots.at + r->free_slots.len, sizeof(size_t));
    } else if (record->slot == 0) {
        if (r->slot_count == ES_FILE_RECORDS_MAX)
            return es_fail(err, ESDB_EUSAGE, "%s: an import remembers at most %d files", r->resume.stream,
                           ES_FILE_RECORDS_MAX);
        record->slot = ++r->slot_count;
    }
    return add_slot(r, record->slot, record, b, epoch_us, err);
}

static int add_progress(const struct es_file_records *r, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err) {
    const uint64_t *patterns = (const void *)r->patterns.at;
    struct es_buffer data = {0};

    es_put_object(&data, NULL);
    es_put_number(&data, "files", r->slot_count);
    es_put_number(&data, "target", r->resume.target);
    if (r->patterns.len > 0) {
        es_put_array(&data, "patterns");
        for (size_t i = 0; i < r->patterns.len / sizeof *patterns; i++)
            es_put_number(&data, NULL, patterns[i]);
        es_put_array_end(&data);
    }
    return add_event(b, fmt_text(r->resume.stream), "$imported", &data, epoch_us, err);
}

int es_file_records_put(struct es_file_records *r, struct es_file_record *record, esdb_batch *b, uint64_t epoch_us,
                        struct esdb_error *err) {
    assert(!r->is_of_old_form);
    int rc = add_record(r, record, b, epoch_us, err);

    if (rc == 0)
        rc = add_progress(r, b, epoch_us, err);
    record->is_changed = false;
    r->resume.version = next_version(r);
    return rc;
}

static int add_changes(struct es_file_records *r, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err) {
    const size_t *dropped = (const void *)r->dropped_slots.at;
    int rc = esdb_batch_expect(b, fmt_text(r->resume.stream), r->resume.version, err);

    for (size_t i = 0; rc == 0 && i < r->dropped_slots.len / sizeof *dropped; i++)
        rc = add_slot(r, dropped[i], NULL, b, epoch_us, err);
    for (size_t i = 0; rc == 0 && i < r->count; i++)
        if (r->at[i].is_changed || r->is_of_old_form)
            rc = add_record(r, &r->at[i], b, epoch_us, err);
    return rc != 0 ? rc : add_progress(r, b, epoch_us, err);
}

static int append_changes(esdb *db, struct es_file_records *r, uint64_t epoch_us, struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;

    if (r->dropped_slots.failed || esdb_batch_open(&b) != 0)
        return es_fail(err, -ENOMEM, "%s", r->resume.stream);
    int rc = add_changes(r, b, epoch_us, err);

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

static bool has_changes(const struct es_file_records *r) {
    for (size_t i = 0; i < r->count; i++)
        if (r->at[i].is_changed)
            return true;
    return r->dropped_slots.len > 0;
}

int es_file_records_save(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err) {
    struct esdb_error why;
    int rc, tries = es_import_keeps_times(o) ? TRIES : 0;

    if (!has_changes(r))
        return 0;
    do {
        why = (struct esdb_error){0};
        rc = append_changes(db, r, tries > 0 ? earliest_time(db) : 0, &why);
    } while (rc == ESDB_ECONFLICT && tries-- > 0);
    r->resume.version = next_version(r);
    r->is_of_old_form = false;
    for (size_t i = 0; i < r->count; i++)
        r->at[i].is_changed = false;
    es_buffer_add_text(&r->free_slots, es_buffer_text(&r->dropped_slots)); /* if it fails, the next run finds them */
    es_buffer_clear(&r->dropped_slots);
    es_resume_explain_conflict(&why);
    return es_pass_on(err, rc, &why);
}
