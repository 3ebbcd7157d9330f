/* tagged_parse.c: parses JSON with tagged values: see tagged.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/esdb.h"
#include "libcore/fold/tagged_internal.h"

/* ---- keys ---- */

static uint32_t number_of(struct es_keys *k, struct esdb_text body) {
    uint32_t n, hash = (uint32_t)fmt_checksum(body.at, body.len);
    for (uint32_t at = hash; es_hash_index_next(&k->by_text, hash, &at, &n);)
        if (fmt_text_equal(es_key_text(k, n), body))
            return n;
    struct es_key key = {k->text.len, (uint32_t)body.len};
    if (es_buffer_reserve(&k->text, body.len + 1) < 0) /* at least one byte, even for an empty name */
        return ES_KEY_NONE;
    if (es_hash_index_reserve(&k->by_text) < 0 || es_buffer_add(&k->text, body.at, body.len) < 0 ||
        es_buffer_add(&k->keys, &key, sizeof key) < 0)
        return ES_KEY_NONE;
    n = k->by_text.count;
    es_hash_index_add(&k->by_text, hash, n);
    return n;
}

/* Normalises a key by decoding its escapes and encoding it again. A key with a lone surrogate has no other
 * representation and is unchanged. */
uint32_t es_key_number(struct es_keys *k, struct esdb_text body) {
    if (body.len == 0 || !memchr(body.at, '\\', body.len))
        return number_of(k, body);
    struct esdb_text quoted = {body.at - 1, body.len + 2};
    if (fmt_json_has_lone_surrogate(quoted))
        return number_of(k, body);
    char *decoded = malloc(7 * body.len + 1);
    if (!decoded)
        return ES_KEY_NONE;
    char *escaped = decoded + body.len;
    size_t len = fmt_json_escape(decoded, fmt_json_decode(quoted, decoded, body.len), escaped);
    uint32_t key = number_of(k, (struct esdb_text){escaped, len});
    free(decoded);
    return key;
}

struct esdb_text es_key_text(const struct es_keys *k, uint32_t key) {
    const struct es_key *e = (const struct es_key *)(const void *)k->keys.at + key;
    return (struct esdb_text){(const char *)k->text.at + e->at, e->len};
}

void es_keys_release(struct es_keys *k) {
    es_buffer_release(&k->text);
    es_buffer_release(&k->keys);
    es_hash_index_release(&k->by_text);
}

/* ---- tags ---- */

static const struct esdb_text sum_tag = {"$sum", 4}, overwrite_tag = {"$overwrite", 10};

static bool names_tag(struct esdb_text key) {
    return key.len > 2 && (key.at[1] == '$' || key.at[1] == '\\') &&
           (fmt_json_string_equal(key, sum_tag) || fmt_json_string_equal(key, overwrite_tag));
}

/* Determines whether an object is plain or a tag, whose value is then in *value. */
enum kind { IS_PLAIN, IS_SUM, IS_OVERWRITE, IS_MIXED /* a tag with other members */ };

static enum kind kind_of(struct esdb_text object, struct esdb_text *value) {
    struct fmt_json_walk w;
    struct esdb_text key, tag_key = {NULL, 0}, v;
    size_t members = 0;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &v)) {
        members++;
        if (names_tag(key)) {
            tag_key = key;
            *value = v;
        }
    }
    if (!tag_key.at)
        return IS_PLAIN;
    if (members > 1)
        return IS_MIXED;
    return fmt_json_string_equal(tag_key, sum_tag) ? IS_SUM : IS_OVERWRITE;
}

/* Returns whether there is a tag anywhere inside. */
static bool holds_tag(struct esdb_text value) {
    static const struct esdb_text sign = {"\"$", 2};
    struct fmt_json_walk w;
    struct esdb_text key, v;
    if (value.len < 8 || (*value.at != '{' && *value.at != '[') || !fmt_text_find(value, sign))
        return false;
    fmt_json_walk_init(&w, value);
    if (*value.at == '[') {
        while (fmt_json_element(&w, &v))
            if (holds_tag(v))
                return true;
        return false;
    }
    while (fmt_json_next_member(&w, &key, &v))
        if (names_tag(key) || holds_tag(v))
            return true;
    return false;
}

/* ---- members ---- */

struct parser {
    struct es_keys *keys;
    bool deep;
    struct es_tagged_why *why;
};

static int refuse(struct parser *p, struct esdb_text key, const char *what) {
    struct esdb_text body = fmt_json_body(key);
    snprintf(p->why->text, sizeof p->why->text, "%.*s: %s", body.len > 60 ? 60 : (int)body.len, body.at, what);
    return ESDB_EINVALID;
}

static int parse_members(struct parser *p, struct esdb_text object, bool literal, struct es_tagged *out);

static int parse_object(struct parser *p, struct esdb_text object, bool whole, struct es_tagged_entry *e) {
    if (!(e->object = calloc(1, sizeof *e->object)))
        return -ENOMEM;
    e->tag = ES_TAG_OBJECT;
    e->object->borrowed = true;
    e->object->whole = whole;
    return parse_members(p, object, whole, e->object);
}

static int parse_sum(struct parser *p, struct esdb_text key, struct esdb_text value, struct es_tagged_entry *e) {
    switch (*value.at) {
    case '"':
        return refuse(p, key, "$sum of a string: it must be a number");
    case 'n':
        return refuse(p, key, "$sum of null: it must be a number");
    case '{':
        return refuse(p, key, "$sum of an object: it must be a number");
    case '[':
        return refuse(p, key, "$sum of an array: it must be a number");
    case 't':
    case 'f':
        return refuse(p, key, "$sum of true or false: it must be a number");
    }
    e->tag = ES_TAG_SUM;
    e->is_decimal = true;
    return es_decimal_parse(value, &e->number) ? 0 : refuse(p, key, "$sum of a number with more than 38 digits");
}

/* literal: inside {"$overwrite": ...}. */
static int parse_value(struct parser *p, struct esdb_text key, struct esdb_text value, bool literal,
                       struct es_tagged_entry *e) {
    struct esdb_text tagged;
    enum kind kind = *value.at == '{' ? kind_of(value, &tagged) : IS_PLAIN;
    if (kind == IS_MIXED)
        return refuse(p, key, "a tag must be the only member of its object");
    if (literal && kind != IS_PLAIN)
        return refuse(p, key, "a tag inside $overwrite");
    if (kind == IS_SUM)
        return parse_sum(p, key, tagged, e);
    bool whole = kind == IS_OVERWRITE;
    if (whole)
        value = tagged;
    if (p->deep && *value.at == '{') {
        if (whole && kind_of(value, &tagged) != IS_PLAIN)
            return refuse(p, key, "a tag inside $overwrite");
        return parse_object(p, value, whole, e);
    }
    if (whole && holds_tag(value))
        return refuse(p, key, "a tag inside $overwrite");
    if (!whole && holds_tag(value))
        return refuse(p, key,
                      p->deep ? "a tag inside an array"
                              : "a tag inside a value, which is replaced whole (--deep goes into objects)");
    e->tag = whole ? ES_TAG_OVERWRITE : ES_TAG_PLAIN;
    e->text = value;
    return 0;
}

static int parse_members(struct parser *p, struct esdb_text object, bool literal, struct es_tagged *out) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        if (names_tag(key))
            return refuse(p, key, "a tag instead of the name of a member");
        uint32_t number = es_key_number(p->keys, fmt_json_body(key));
        if (number == ES_KEY_NONE)
            return -ENOMEM;
        uint32_t earlier = es_tagged_find(out, number);
        if (earlier != ES_KEY_NONE) /* the last of several members with the same name wins, as everywhere */
            es_tagged_drop_value(&out->at[earlier], true);
        struct es_tagged_entry *e = earlier == ES_KEY_NONE ? es_tagged_new_entry(out, number) : &out->at[earlier];
        int rc = e ? parse_value(p, key, value, literal, e) : -ENOMEM;
        if (rc < 0)
            return rc;
    }
    return 0;
}

int es_tagged_parse(struct es_keys *k, struct esdb_text object, bool deep, struct es_tagged *patch,
                    struct es_tagged_why *why) {
    struct parser p = {k, deep, why};
    es_tagged_clear(patch);
    patch->borrowed = true;
    if (object.len == 0 || *object.at != '{') {
        snprintf(why->text, sizeof why->text, "the data is not an object");
        return ESDB_EINVALID;
    }
    return parse_members(&p, object, false, patch);
}
