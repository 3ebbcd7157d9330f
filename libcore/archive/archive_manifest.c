#include <inttypes.h>
#include <stdio.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/archive/archive.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"

void es_archive_manifest_release(struct es_archive_manifest *m) {
    es_buffer_release(&m->erased);
    es_buffer_release(&m->salts);
}

bool es_archive_has_erased(const struct es_archive_manifest *m, uint64_t version) {
    char text[48]; /* how its entry begins; quotes inside a reason are escaped */
    int len = snprintf(text, sizeof text, "{\"version\":%" PRIu64 ",", version);
    return m->erased.len > 0 && memmem(m->erased.at, m->erased.len, text, (size_t)len);
}

int es_archive_manifest_print(const struct es_archive_manifest *m, struct es_buffer *out) {
    es_put_object(out, NULL);
    es_put_number(out, "archive", m->salts_digest[0] ? 2 : 1);
    es_put_text(out, "stream_id", ES_ARCHIVE_STREAM(m));
    es_put_number(out, "from", m->from);
    es_put_number(out, "to", m->to);
    es_put_number(out, "count", m->count);
    es_put_number(out, "first_position", m->first_position);
    es_put_number(out, "last_position", m->last_position);
    es_put_number(out, "first_epoch_us", m->first_epoch_us);
    es_put_number(out, "last_epoch_us", m->last_epoch_us);
    es_put_uuid(out, "store_id", m->store_id);
    if (m->has_incarnation)
        es_put_number(out, "incarnation", m->incarnation);
    es_put_array(out, "files");
    es_put_object(out, NULL);
    es_put_string(out, "name", ES_ARCHIVE_EVENTS);
    es_put_number(out, "size", m->size);
    es_put_string(out, "xxh128", m->digest);
    es_put_end(out);
    es_put_array_end(out);
    if (m->salts_digest[0])
        es_put_string(out, "salts_xxh128", m->salts_digest);
    es_put_array(out, "erased");
    es_buffer_add_text(out, es_buffer_text(&m->erased));
    es_put_array_end(out);
    es_put_end(out);
    es_buffer_add_string(out, "\n");
    return es_buffer_check(out);
}

/* ---- reading ---- */

static bool number(struct esdb_text object, const char *key, uint64_t *out) {
    return es_digits_parse(fmt_json_get(object, key), out);
}

/* Copies at most room - 1 bytes and a NUL. */
static bool string(struct esdb_text object, const char *key, char *out, size_t room, size_t *len) {
    struct esdb_text v;
    if (!fmt_json_find(object, key, &v) || v.len < 2 || v.at[0] != '"')
        return false;
    *len = fmt_json_decode(v, out, room - 1);
    if (*len >= room)
        return false;
    out[*len] = '\0';
    return true;
}

static bool take_file(struct esdb_text all, struct es_archive_manifest *m) {
    struct esdb_text files, file;
    struct fmt_json_walk w;
    char name[32];
    size_t len;
    if (!fmt_json_find(all, "files", &files) || files.at[0] != '[')
        return false;
    fmt_json_walk_init(&w, files);
    return fmt_json_element(&w, &file) && string(file, "name", name, sizeof name, &len) &&
           strcmp(name, ES_ARCHIVE_EVENTS) == 0 && number(file, "size", &m->size) &&
           string(file, "xxh128", m->digest, sizeof m->digest, &len);
}

static const char *take(struct esdb_text all, struct es_archive_manifest *m) {
    char name[FMT_STREAM_NAME_MAX + 1], id[37];
    struct esdb_text erased;
    uint64_t version;
    size_t len;
    if (!number(all, "archive", &version))
        return "its manifest is invalid";
    if (version != 1 && version != 2)
        return "written by a newer version of esdb-archive";
    if (!string(all, "stream_id", name, sizeof name, &m->stream_len) || !number(all, "from", &m->from) ||
        !number(all, "to", &m->to) || !number(all, "count", &m->count) ||
        !number(all, "first_position", &m->first_position) || !number(all, "last_position", &m->last_position) ||
        !number(all, "first_epoch_us", &m->first_epoch_us) || !number(all, "last_epoch_us", &m->last_epoch_us) ||
        !string(all, "store_id", id, sizeof id, &len) || !es_uuid_parse(id, m->store_id) || !take_file(all, m) ||
        !fmt_json_find(all, "erased", &erased) || erased.at[0] != '[')
        return "its manifest is incomplete";
    if (version == 2 && !string(all, "salts_xxh128", m->salts_digest, sizeof m->salts_digest, &len))
        return "its manifest is incomplete";
    memcpy(m->stream, name, m->stream_len);
    m->has_incarnation = number(all, "incarnation", &m->incarnation);
    return es_buffer_add(&m->erased, erased.at + 1, erased.len - 2) < 0 ? es_no_memory : NULL;
}

const char *es_archive_manifest_parse(struct esdb_text text, struct es_archive_manifest *out) {
    struct fmt_json_value v;
    struct fmt_json_error wrong;
    struct es_buffer again = {0};
    if (text.len == 0 || text.at[text.len - 1] != '\n' || fmt_json_scan(text.at, text.len, &v, &wrong) != FMT_JSON_OK ||
        v.kind != '{' || v.has_space)
        return "its manifest is not compact JSON";
    const char *bad = take((struct esdb_text){v.at, v.len}, out);
    if (!bad && es_archive_manifest_print(out, &again) < 0)
        bad = es_no_memory;
    if (!bad && !fmt_text_equal(es_buffer_text(&again), text))
        bad = "its manifest is not in canonical form";
    es_buffer_release(&again);
    return bad;
}
