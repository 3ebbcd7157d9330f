/* schema_record.c: the rules for a schema, and the data of its event:
 *
 *   {"version":3,"steps":["JQ","JQ"],"former_types":["NAME"],"examples":["EVENT"],"check":"JQ","check_with":"NAME",
 *    "description":"TEXT"}
 */
#include <errno.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/json_object.h"
#include "libcore/base/number.h"
#include "libcore/schema/schema.h"

#define CHECK_NAME_MAX 64u
#define DESCRIPTION_MAX 1024u /* it is a column of a list */

/* ---- rules ---- */

static bool is_utf8(struct esdb_text t) {
    return t.at && fmt_utf8_valid(t.at, t.len, NULL);
}

static int validate_type(struct esdb_text t, struct esdb_error *err) {
    if (t.len == 0 || t.len > FMT_STREAM_ID_MAX || !is_utf8(t) || fmt_has_control(t.at, t.len))
        return es_fail(err, ESDB_EUSAGE, "the type of a schema must be 1 to %u bytes of printable UTF-8",
                       FMT_STREAM_ID_MAX);
    if (fmt_is_system(t) || memchr(t.at, '*', t.len) || memchr(t.at, '?', t.len) || memchr(t.at, '\\', t.len))
        return es_fail(err, ESDB_EUSAGE, "%.*s: the type of a schema cannot begin with '$' or contain '*', '?' or '\\'",
                       (int)t.len, t.at);
    return 0;
}

/* The name comes out of the log and becomes part of a path, so it must not be able to leave its directory. */
static bool is_check_name(struct esdb_text t) {
    for (size_t i = 0; i < t.len; i++) {
        char c = t.at[i];
        bool alphanumeric = fmt_is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!alphanumeric && (i == 0 || (c != '.' && c != '_' && c != '-')))
            return false;
    }
    return t.len > 0 && t.len <= CHECK_NAME_MAX;
}

bool es_schema_has_name(const struct esdb_schema *def, struct esdb_text type) {
    for (size_t i = 0; i < def->former_type_count; i++)
        if (fmt_text_equal(def->former_types[i], type))
            return true;
    return fmt_text_equal(def->event_type, type);
}

static int validate_names(const struct esdb_schema *def, struct esdb_error *err) {
    struct esdb_schema so_far = {.event_type = def->event_type, .former_types = def->former_types};
    int rc = validate_type(def->event_type, err);
    for (; rc == 0 && so_far.former_type_count < def->former_type_count; so_far.former_type_count++) {
        struct esdb_text name = def->former_types[so_far.former_type_count];
        rc = validate_type(name, err);
        if (rc == 0 && es_schema_has_name(&so_far, name))
            rc = es_fail(err, ESDB_EUSAGE, "%.*s: duplicate name of the type", (int)name.len, name.at);
    }
    return rc;
}

bool es_schema_has_step(const struct esdb_schema *def, uint32_t from) {
    return def->steps && def->steps[from - 1].at;
}

struct esdb_text es_schema_step(const struct esdb_schema *def, uint32_t from) {
    return es_schema_has_step(def, from) ? def->steps[from - 1] : FMT_TEXT(".");
}

int es_schema_validate_description(struct esdb_text description, struct esdb_error *err) {
    if (description.len == 0)
        return 0;
    if (description.len > DESCRIPTION_MAX || !is_utf8(description) || fmt_has_control(description.at, description.len))
        return es_fail(err, ESDB_EUSAGE, "the description must be one line of at most %u bytes of printable UTF-8",
                       DESCRIPTION_MAX);
    return 0;
}

int es_schema_validate(const struct esdb_schema *def, struct esdb_error *err) {
    int rc = validate_names(def, err);
    if (rc < 0)
        return rc;
    if (def->version < 1 || def->version > ESDB_SCHEMA_VERSION_MAX)
        return es_fail(err, ESDB_EUSAGE, "the version must be from 1 to %u", ESDB_SCHEMA_VERSION_MAX);
    for (uint32_t from = 1; from < def->version; from++) {
        if (es_schema_step(def, from).len == 0)
            return es_fail(err, ESDB_EUSAGE, "step %u, from version %u to %u, is empty", from, from, from + 1);
        if (!is_utf8(es_schema_step(def, from)))
            return es_fail(err, ESDB_EUSAGE, "step %u is not UTF-8", from);
    }
    for (size_t i = 0; i < def->example_count; i++)
        if (!is_utf8(def->examples[i]))
            return es_fail(err, ESDB_EUSAGE, "example %zu is not UTF-8", i + 1);
    if (def->check.at && def->check_with.at)
        return es_fail(err, ESDB_EUSAGE, "a check is either a jq program or a command, not both");
    if (def->check.at && (def->check.len == 0 || !is_utf8(def->check)))
        return es_fail(err, ESDB_EUSAGE, "the check is empty or not UTF-8");
    if (def->check_with.at && !is_check_name(def->check_with))
        return es_fail(err, ESDB_EUSAGE,
                       "the name of a check is not a path or a command line: use a letter or digit, then up to %u "
                       "letters, digits, '.', '_' and '-'",
                       CHECK_NAME_MAX - 1);
    return 0;
}

/* ---- encoding ---- */

int es_schema_encode(const struct esdb_schema *def, struct esdb_text description, struct es_buffer *out) {
    es_put_object(out, NULL);
    es_put_number(out, "version", def->version);
    es_put_array(out, "steps");
    for (uint32_t from = 1; from < def->version; from++)
        es_put_text(out, NULL, es_schema_step(def, from));
    es_put_array_end(out);
    es_put_texts(out, "former_types", def->former_types, def->former_type_count);
    es_put_texts(out, "examples", def->examples, def->example_count);
    if (def->check.at)
        es_put_text(out, "check", def->check);
    if (def->check_with.at)
        es_put_text(out, "check_with", def->check_with);
    if (description.len > 0)
        es_put_text(out, "description", description);
    es_put_end(out);
    return es_buffer_check(out);
}

/* ---- decoding ---- */

int es_schema_decode(struct esdb_text data, struct es_pool *pool, struct es_schema *schema) {
    struct esdb_schema d = schema->def;
    uint64_t version;
    size_t steps;
    if (!data.at || !es_digits_parse(fmt_json_get(data, "version"), &version))
        return ESDB_EINVALID;
    int rc = es_pool_strings(pool, fmt_json_get(data, "steps"), &d.steps, &steps);
    if (rc == 0)
        rc = es_pool_strings(pool, fmt_json_get(data, "former_types"), &d.former_types, &d.former_type_count);
    if (rc == 0)
        rc = es_pool_strings(pool, fmt_json_get(data, "examples"), &d.examples, &d.example_count);
    if (rc == 0)
        rc = es_pool_string(pool, fmt_json_get(data, "check"), &d.check);
    if (rc == 0)
        rc = es_pool_string(pool, fmt_json_get(data, "check_with"), &d.check_with);
    if (rc < 0)
        return rc;
    d.version = (uint32_t)version;
    if (version != steps + 1 || es_schema_validate(&d, NULL) < 0)
        return ESDB_EINVALID;
    schema->def = d;
    rc = es_pool_string(pool, fmt_json_get(data, "description"), &schema->description);
    return rc == ESDB_EINVALID ? 0 : rc; /* no event depends on it */
}
