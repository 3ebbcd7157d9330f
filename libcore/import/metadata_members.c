/* metadata_members.c: see metadata_members.h. */
#include "libcore/import/metadata_members.h"

#include <errno.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"

int es_members_check(struct esdb_text object, struct esdb_error *err) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;

    if (object.at && (fmt_json_scan(object.at, object.len, &v, &wrong) != FMT_JSON_OK || v.kind != '{' || v.has_space))
        return es_fail(err, ESDB_EUSAGE, "metadata must be a JSON object without white space");
    return 0;
}

int es_members_init(struct es_members *m, struct esdb_text object, struct esdb_error *err) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    *m = (struct es_members){.size = 2};
    if (!object.at)
        return 0;
    if (!(m->at = es_pool_alloc(&m->memory, fmt_json_count(object) * sizeof *m->at)))
        return es_fail(err, -ENOMEM, "metadata");
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        struct es_member *member = &m->at[m->count++];

        member->json = (struct esdb_text){key.at, (size_t)(value.at + value.len - key.at)};
        member->value = value;
        if (es_pool_string(&m->memory, key, &member->key) != 0)
            return es_fail(err, -ENOMEM, "metadata");
        if (fmt_text_is(member->key, "tags") && *value.at == '[')
            member->rule = ES_MEMBER_JOINS;
        m->size += member->json.len + 1;
    }
    return 0;
}

void es_members_set_rule(struct es_members *m, const char *key, enum es_member_rule rule) {
    for (size_t i = 0; i < m->count; i++)
        if (fmt_text_is(m->at[i].key, key))
            m->at[i].rule = rule;
}

static bool is_same(struct esdb_text a, struct esdb_text b) {
    return *a.at == '"' && *b.at == '"' ? fmt_json_string_order(a, b) == 0 : fmt_text_equal(a, b);
}

static bool is_null(struct esdb_text value) {
    return *value.at == 'n';
}

const char *es_members_conflict(const struct es_members *m, struct esdb_text object) {
    for (const struct es_member *member = m->at; member < m->at + m->count; member++) {
        struct esdb_text own;

        if (member->rule == ES_MEMBER_DEFAULT || !fmt_json_member(object, member->key, &own) || is_null(own))
            continue;
        if (member->rule == ES_MEMBER_JOINS && *own.at != '[')
            return "has tags that are not an array, so --tag cannot add to them";
        if (member->rule == ES_MEMBER_REQUIRED && !is_same(own, member->value))
            return "has another causation_id than --caused-by gives";
    }
    return NULL;
}

/* Replaces a part of the object by `text`. */
static void splice(struct esdb_text *object, struct esdb_text part, struct esdb_text text) {
    char *at = (char *)part.at;

    memmove(at + text.len, at + part.len, (size_t)(object->at + object->len - at) - part.len);
    memcpy(at, text.at, text.len);
    object->len = object->len - part.len + text.len;
}

/* Adds an item to the end of a container, which is the object or a part of it. Returns the container. */
static struct esdb_text add_item(struct esdb_text *object, struct esdb_text container, struct esdb_text item) {
    struct esdb_text end = {container.at + container.len - 1, 0};
    size_t before = object->len;

    splice(object, end, item);
    if (container.len > 2)
        splice(object, end, (struct esdb_text){",", 1});
    return (struct esdb_text){container.at, container.len + object->len - before};
}

static bool has_element(struct esdb_text array, struct esdb_text wanted) {
    struct esdb_text element;
    struct fmt_json_walk w;

    fmt_json_walk_init(&w, array);
    while (fmt_json_element(&w, &element))
        if (is_same(element, wanted))
            return true;
    return false;
}

static void join(struct esdb_text *object, struct esdb_text own, struct esdb_text given) {
    struct esdb_text element;
    struct fmt_json_walk w;

    fmt_json_walk_init(&w, given);
    while (fmt_json_element(&w, &element))
        if (!has_element(own, element))
            own = add_item(object, own, element);
}

size_t es_members_merge(const struct es_members *m, char *object, size_t len) {
    struct esdb_text merged = {object, len}, own;

    for (const struct es_member *member = m->at; member < m->at + m->count; member++) {
        if (!fmt_json_member(merged, member->key, &own))
            add_item(&merged, merged, member->json);
        else if (member->rule == ES_MEMBER_REPLACES || (member->rule != ES_MEMBER_DEFAULT && is_null(own)))
            splice(&merged, own, member->value);
        else if (member->rule == ES_MEMBER_JOINS)
            join(&merged, own, member->value);
    }
    return merged.len;
}
