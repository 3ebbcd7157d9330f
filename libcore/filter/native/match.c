/* match.c: --match, JSON that an event must contain, as defined in esdb-select(7). Numbers are compared by their exact
 * decimal values, so libjq is never needed. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "libcore/base/error.h"
#include "libcore/filter/native/needle.h"
#include "libcore/filter/native/node.h"
#include "libcore/filter/native/zone_probe.h"

enum match_kind {
    MATCH_OBJECT,    /* is an object, and every child matches the member with its key */
    MATCH_ARRAY,     /* is an array, and every child matches one of its elements */
    MATCH_OPERATORS, /* every child matches */
    MATCH_EQ,
    MATCH_NE,
    MATCH_ORDER, /* is of the operand's type, and in one of the `orders` to it */
    MATCH_IN,    /* one of the children, all MATCH_EQ, matches */
    MATCH_EXISTS,
    MATCH_NOT_EXISTS,
    MATCH_PREFIX,
};

struct es_match {
    enum match_kind kind;
    unsigned orders;         /* ES_COMPARE_... */
    enum es_field field;     /* a field of the event, for its children */
    struct esdb_text key;    /* a key of an object, not escaped */
    struct es_value operand; /* a string, not escaped */
    struct es_match *child, *next;
};

/* ---- comparing ---- */

static bool value_equal(const struct es_value *v, const struct es_value *operand) {
    return es_value_exact_order(v, operand) == ES_EQUAL;
}

static bool has_prefix(const struct es_match *n, const struct es_value *v) {
    struct esdb_text prefix = n->operand.text;

    if (v->kind != ES_STRING)
        return false;
    if (v->stored)
        return fmt_json_string_has_prefix(v->text, prefix);
    return v->text.len >= prefix.len && memcmp(v->text.at, prefix.at, prefix.len) == 0;
}

/* ---- matching ---- */

static bool holds(const struct es_match *n, const struct es_value *v);

/* Returns whether a node has operators, and only of these two kinds. */
static bool has_only(const struct es_match *n, enum match_kind a, enum match_kind b) {
    if (n->kind != MATCH_OPERATORS)
        return false;
    for (const struct es_match *op = n->child; op; op = op->next)
        if (op->kind != a && op->kind != b)
            return false;
    return true;
}

/* Finds the member of an object, or the field of the event, that a node is about. */
static bool find(const struct es_match *n, const struct es_value *object, struct es_value *out) {
    struct esdb_text json;

    if (object->event)
        return es_value_of_field(object->event, n->field, out);
    if (!fmt_json_member(object->text, n->key, &json))
        return false;
    es_value_of_json(json, out);
    return true;
}

static bool object_holds(const struct es_match *n, const struct es_value *v) {
    for (const struct es_match *part = n->child; part; part = part->next) {
        struct es_value member = {0};

        if (find(part, v, &member) ? !holds(part, &member) : !has_only(part, MATCH_NE, MATCH_NOT_EXISTS))
            return false;
    }
    return true;
}

static bool array_holds(const struct es_match *n, const struct es_value *v) {
    if (v->kind != ES_ARRAY)
        return false;
    for (const struct es_match *part = n->child; part; part = part->next) {
        struct fmt_json_walk w;
        struct esdb_text found;
        bool any = false;

        fmt_json_walk_init(&w, v->text);
        while (!any && fmt_json_element(&w, &found)) {
            struct es_value element;

            es_value_of_json(found, &element);
            any = holds(part, &element);
        }
        if (!any)
            return false;
    }
    return true;
}

static bool holds(const struct es_match *n, const struct es_value *v) {
    const struct es_match *part = n->child;

    switch (n->kind) {
    case MATCH_OBJECT:
        return v->kind == ES_OBJECT && object_holds(n, v);
    case MATCH_ARRAY:
        return array_holds(n, v);
    case MATCH_OPERATORS:
        while (part && holds(part, v))
            part = part->next;
        return part == NULL;
    case MATCH_IN:
        while (part && !value_equal(v, &part->operand))
            part = part->next;
        return part != NULL;
    case MATCH_EQ:
        return value_equal(v, &n->operand);
    case MATCH_NE:
        return !value_equal(v, &n->operand);
    case MATCH_EXISTS:
        return true;
    case MATCH_NOT_EXISTS:
        return false;
    case MATCH_PREFIX:
        return has_prefix(n, v);
    default:
        return v->kind == n->operand.kind && (n->orders >> es_value_exact_order(v, &n->operand) & 1);
    }
}

bool es_match_eval(const struct es_match *root, const struct esdb_event *e) {
    return object_holds(root, &(struct es_value){.kind = ES_OBJECT, .event = e});
}

/* ---- needles ---- */

static void offer_needles(const struct es_match *n, struct es_needle_scope scope, struct es_needle *best,
                          struct esdb_text sample) {
    if ((n->kind == MATCH_EQ || n->kind == MATCH_PREFIX) && n->operand.kind == ES_STRING)
        es_needle_consider_text(best, scope, n->operand.text, n->kind == MATCH_EQ ? ES_WHOLE_STRING : ES_AT_BEGINNING,
                                sample);
    for (const struct es_match *part = n->child; part && n->kind != MATCH_IN; part = part->next)
        offer_needles(part, scope, best, sample);
}

void es_match_offer_needles(const struct es_match *root, struct es_needle *best, struct esdb_text sample) {
    for (const struct es_match *part = root->child; part; part = part->next)
        if (part->field == ES_FIELD_DATA || part->field == ES_FIELD_METADATA)
            offer_needles(part, (struct es_needle_scope){.in_metadata = part->field == ES_FIELD_METADATA}, best,
                          sample);
}

/* ---- zones ---- */

/* `member` is NULL within an array, whose elements have neither names nor facts. */
static uint64_t zones_of(const struct es_match *n, const struct es_zone_member *member, const struct es_zone_probe *p) {
    if (n->kind == MATCH_EQ && member)
        return es_zones_with_value(p, *member, &n->operand);
    if (n->kind == MATCH_EQ || n->kind == MATCH_PREFIX)
        return n->operand.kind == ES_STRING ? es_zones_with_text(p, n->operand.text, ES_ALL_ZONES) : ES_ALL_ZONES;
    uint64_t any = 0, all = ES_ALL_ZONES;
    for (const struct es_match *part = n->child; part; part = part->next) {
        struct es_zone_member inner = member ? *member : (struct es_zone_member){0};
        if (n->kind == MATCH_OBJECT)
            inner = es_zone_member_of(inner, part->key);
        const uint64_t zones = zones_of(part, member && n->kind != MATCH_ARRAY ? &inner : NULL, p);
        any |= zones;
        all &= zones;
    }
    return n->kind == MATCH_IN ? any : all;
}

uint64_t es_match_zones(const struct es_match *root, const struct es_zone_probe *p) {
    uint64_t zones = ES_ALL_ZONES;
    for (const struct es_match *part = root->child; part; part = part->next)
        if (part->field == ES_FIELD_DATA)
            zones &= zones_of(part, &(struct es_zone_member){0}, p);
    return zones;
}

/* ---- compiling ---- */

struct compiler {
    struct es_match *nodes; /* the next free one */
    char *room;             /* for decoded strings */
    struct esdb_error *err;
    struct esdb_text key; /* the innermost one, for messages */
};

#define QUOTED(text) (int)((text).len < 64 ? (text).len : 64), (text).at

static int compile(struct compiler *c, struct esdb_text json, struct es_match **out);

static struct es_match *new_node(struct compiler *c, enum match_kind kind) {
    struct es_match *n = c->nodes++;

    *n = (struct es_match){.kind = kind};
    return n;
}

/* Decodes a string, in memory that lives as long as the match. */
static struct esdb_text decode(struct compiler *c, struct esdb_text string) {
    struct esdb_text out = {c->room, fmt_json_decode(string, c->room, string.len)};

    c->room += out.len;
    return out;
}

static void set_operand(struct compiler *c, struct esdb_text json, struct es_match *n) {
    es_value_of_json(json, &n->operand);
    if (n->operand.kind == ES_STRING) {
        n->operand.text = decode(c, json);
        n->operand.stored = false;
    }
}

static int compile_equal(struct compiler *c, struct esdb_text json, struct es_match **out) {
    *out = new_node(c, MATCH_EQ);
    set_operand(c, json, *out);
    return 0;
}

/* Makes each element of an array a child of n. */
static int compile_elements(struct compiler *c, struct esdb_text array,
                            int (*rule)(struct compiler *, struct esdb_text, struct es_match **), struct es_match *n) {
    struct fmt_json_walk w;
    struct esdb_text element;

    fmt_json_walk_init(&w, array);
    for (struct es_match **last = &n->child; fmt_json_element(&w, &element); last = &(*last)->next) {
        int rc = rule(c, element, last);

        if (rc < 0)
            return rc;
    }
    return 0;
}

#define KIND(kind) (1u << (kind))
#define ORDERED (KIND(ES_NUMBER) | KIND(ES_STRING))

static const struct {
    const char *name;
    enum match_kind kind;
    unsigned operands; /* KIND() of each that it takes */
    const char *wants;
    unsigned orders;
} operators[] = {
    {"$eq", MATCH_EQ, ~0u, NULL, 0},
    {"$ne", MATCH_NE, ~0u, NULL, 0},
    {"$gt", MATCH_ORDER, ORDERED, "a number or a string", ES_COMPARE_GT},
    {"$gte", MATCH_ORDER, ORDERED, "a number or a string", ES_COMPARE_GE},
    {"$lt", MATCH_ORDER, ORDERED, "a number or a string", ES_COMPARE_LT},
    {"$lte", MATCH_ORDER, ORDERED, "a number or a string", ES_COMPARE_LE},
    {"$in", MATCH_IN, KIND(ES_ARRAY), "an array", 0},
    {"$exists", MATCH_EXISTS, KIND(ES_TRUE) | KIND(ES_FALSE), "true or false", 0},
    {"$prefix", MATCH_PREFIX, KIND(ES_STRING), "a string", 0},
};

static int compile_operator(struct compiler *c, struct esdb_text key, struct esdb_text value, struct es_match **out) {
    struct esdb_text name = fmt_json_body(key);
    size_t i = 0, count = sizeof operators / sizeof *operators;

    while (i < count && !fmt_text_is(name, operators[i].name))
        i++;
    if (i == count)
        return es_fail(c->err, ESDB_EUSAGE,
                       "match: unknown operator '%.*s' in \"%.*s\"; use $eq, $ne, $gt, $gte, $lt, $lte, $in, $exists "
                       "or $prefix",
                       QUOTED(name), QUOTED(c->key));

    struct es_match *n = *out = new_node(c, operators[i].kind);

    n->orders = operators[i].orders;
    set_operand(c, value, n);
    if (!(operators[i].operands & KIND(n->operand.kind)))
        return es_fail(c->err, ESDB_EUSAGE, "match: %s in \"%.*s\" takes %s", operators[i].name, QUOTED(c->key),
                       operators[i].wants);
    if (n->kind == MATCH_EXISTS && n->operand.kind == ES_FALSE)
        n->kind = MATCH_NOT_EXISTS;
    return n->kind == MATCH_IN ? compile_elements(c, value, compile_equal, n) : 0;
}

/* Checks whether an object has operators, in which case it must not have other keys. */
static int has_operators(struct compiler *c, struct esdb_text object, bool *out) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    bool has_other = false;

    *out = false;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        bool is_operator = key.len > 2 && key.at[1] == '$';

        *out |= is_operator;
        has_other |= !is_operator;
    }
    if (*out && has_other)
        return es_fail(c->err, ESDB_EUSAGE,
                       "match: \"%.*s\" mixes operators with other keys (use $eq for an object "
                       "whose keys start with $)",
                       QUOTED(c->key));
    return 0;
}

static int compile_object(struct compiler *c, struct esdb_text json, struct es_match **out) {
    struct fmt_json_walk w;
    struct esdb_text key, value, outer = c->key;
    bool is_operators;
    int rc = has_operators(c, json, &is_operators);

    if (rc < 0)
        return rc;

    struct es_match **last = &(*out = new_node(c, is_operators ? MATCH_OPERATORS : MATCH_OBJECT))->child;

    fmt_json_walk_init(&w, json);
    while (fmt_json_next_member(&w, &key, &value)) {
        if (is_operators) {
            rc = compile_operator(c, key, value, last);
        } else {
            c->key = decode(c, key);
            rc = compile(c, value, last);
        }
        if (rc < 0)
            return rc;
        (*last)->key = c->key;
        last = &(*last)->next;
        c->key = outer;
    }
    return 0;
}

static int compile(struct compiler *c, struct esdb_text json, struct es_match **out) {
    if (json.at[0] == '{')
        return compile_object(c, json, out);
    if (json.at[0] == '[')
        return compile_elements(c, json, compile, *out = new_node(c, MATCH_ARRAY));
    return compile_equal(c, json, out);
}

/* The keys at the top level of the pattern are fields of the event. */
static int compile_fields(struct compiler *c, struct es_match *root) {
    if (root->kind != MATCH_OBJECT)
        return es_fail(
            c->err, ESDB_EUSAGE,
            "match: must be an object with fields of the event, such as {\"data\":{\"total\":{\"$gt\":100}}}");
    for (struct es_match *part = root->child; part; part = part->next) {
        part->field = es_field_by_name(part->key);
        if (part->field >= ES_FIELDS)
            return es_fail(c->err, ESDB_EUSAGE, "match: events have no field '%.*s'", QUOTED(part->key));
        if (part->field == ES_FIELD_DATA_BASE64 && !has_only(part, MATCH_EXISTS, MATCH_NOT_EXISTS))
            return es_fail(c->err, ESDB_EUSAGE, "match: data_base64 only supports $exists");
    }
    return 0;
}

static int make(struct es_predicate *p, struct esdb_text json, struct esdb_error *err) {
    struct compiler c = {.err = err, .key = {"", 0}};
    struct fmt_json_value v;
    struct fmt_json_error why;
    size_t len, count = 2;

    if (fmt_json_scan(json.at, json.len, &v, &why) != FMT_JSON_OK)
        return es_fail(err, ESDB_EUSAGE, "match: %s, byte %zu of the JSON; to search for text, use --grep", why.what,
                       why.offset + 1);
    /* The pattern, and its strings, which may be decoded both as a key and as an operand. */
    char *text = es_pool_alloc(&p->memory, 3 * v.len);
    if (!text)
        return -ENOMEM;
    len = fmt_json_strip(&v, text);
    c.room = text + len;
    for (size_t i = 0; i < len; i++) /* at most one node per value, and each is followed by one of these */
        count += text[i] == ',' || text[i] == '}' || text[i] == ']';
    if (!(c.nodes = es_pool_alloc(&p->memory, count * sizeof *c.nodes)))
        return -ENOMEM;

    int rc = compile(&c, (struct esdb_text){text, len}, &p->match);

    return rc < 0 ? rc : compile_fields(&c, p->match);
}

int es_match_compile(struct esdb_text json, struct es_predicate **out, struct esdb_error *err) {
    struct es_predicate *p = calloc(1, sizeof *p);

    return es_predicate_finish(p, p ? make(p, json, err) : -ENOMEM, out);
}
