/* query_json.c: encodes the selector of a query, which determines the events wanted, as canonical JSON: FORMAT.md,
 * "Subscriptions". Members have a fixed order, and lists are sorted without duplicates. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/pool.h"
#include "libcore/filter/union.h"

struct esdb_selector {
    struct esdb_query query;
    struct es_pool memory; /* of its lists and texts */
};

static const struct {
    const char *key;
    unsigned flag;
} flags[] = {{"all", ESDB_ALL},       {"system", ESDB_WITH_SYSTEM},    {"literal", ESDB_LITERAL},
             {"regex", ESDB_REGEX},   {"all_tags", ESDB_ALL_TAGS},     {"invert", ESDB_INVERT},
             {"upcast", ESDB_UPCAST}, {"erasures", ESDB_WITH_ERASURES}};
enum { FLAGS = sizeof flags / sizeof flags[0] };

/* ---- writing ---- */

static int compare_wheres(const void *a, const void *b) {
    const struct esdb_where *x = a, *y = b;
    int order = fmt_text_compare(x->key, y->key);
    return order ? order : fmt_text_compare(x->value, y->value);
}

static void put_text(struct es_buffer *b, const void *text) {
    es_put_text(b, NULL, *(const struct esdb_text *)text);
}

static void put_where(struct es_buffer *b, const void *element) {
    const struct esdb_where *where = element;
    es_put_array(b, NULL);
    es_put_text(b, NULL, where->key);
    es_put_text(b, NULL, where->value);
    es_put_array_end(b);
}

struct element_type {
    size_t size;
    int (*compare)(const void *, const void *);
    void (*put)(struct es_buffer *, const void *);
};
static const struct element_type of_texts = {sizeof(struct esdb_text), fmt_text_order, put_text};
static const struct element_type of_wheres = {sizeof(struct esdb_where), compare_wheres, put_where};

static void put_list(struct es_buffer *b, const char *key, const void *at, size_t count, const struct element_type *t) {
    struct es_buffer list = {0};
    b->failed |= es_buffer_add(&list, at, count * t->size) < 0;
    if (list.len == 0)
        return;
    qsort(list.at, count, t->size, t->compare);
    es_put_array(b, key);
    for (const char *element = list.chars; element < list.chars + list.len; element += t->size)
        if (element == list.chars || t->compare(element - t->size, element) != 0)
            t->put(b, element);
    es_put_array_end(b);
    es_buffer_release(&list);
}

static void put_selector(struct es_buffer *b, const struct esdb_query *q, const struct fmt_json_value *match) {
    es_put_object(b, NULL);
    for (int i = 0; i < FLAGS; i++)
        if (q->flags & flags[i].flag)
            es_put_bool(b, flags[i].key, true);
    put_list(b, "streams", q->streams, q->stream_count, &of_texts);
    put_list(b, "types", q->types, q->type_count, &of_texts);
    put_list(b, "ids", q->ids, q->id_count, &of_texts);
    put_list(b, "where", q->where, q->where_count, &of_wheres);
    put_list(b, "tags", q->tags, q->tag_count, &of_texts);
    if (q->match.at) {
        es_put_key(b, FMT_TEXT("match"));
        if (es_buffer_reserve(b, match->len) == 0)
            b->len += fmt_json_strip(match, b->chars + b->len);
    }
    if (q->select.at)
        es_put_text(b, "select", q->select);
    if (q->select_timeout_ms)
        es_put_number(b, "select_timeout_ms", q->select_timeout_ms);
    es_put_end(b);
}

static bool are_utf8(const struct esdb_text *texts, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (texts[i].len > 0 && !fmt_utf8_valid(texts[i].at, texts[i].len, NULL))
            return false;
    return true;
}

/* The JSON writer replaces bytes that are not UTF-8, which would record another filter than the one that was given. */
static bool is_utf8(const struct esdb_query *q) {
    for (size_t i = 0; i < q->where_count; i++)
        if (!are_utf8(&q->where[i].key, 1) || !are_utf8(&q->where[i].value, 1))
            return false;
    return are_utf8(q->streams, q->stream_count) && are_utf8(q->types, q->type_count) &&
           are_utf8(q->ids, q->id_count) && are_utf8(q->tags, q->tag_count) &&
           (!q->select.at || are_utf8(&q->select, 1));
}

static int write_selector(const struct esdb_query *q, char **json, struct esdb_error *err) {
    struct es_buffer b = {0};
    struct fmt_json_value value = {0};
    struct fmt_json_error wrong;
    if (q->match.at && fmt_json_scan(q->match.at, q->match.len, &value, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EUSAGE, "match: byte %zu: %s", wrong.offset, wrong.what);
    if (!is_utf8(q))
        return es_fail(err, ESDB_EUSAGE, "cannot record the filters: invalid UTF-8");
    put_selector(&b, q, &value);
    if (!b.failed && fmt_json_scan(b.chars, b.len, &value, &wrong) != FMT_JSON_OK) {
        es_buffer_release(&b);
        return es_fail(err, ESDB_EUSAGE, "cannot record the filters: %s", wrong.what);
    }
    char *text = es_buffer_take(&b);
    if (!text)
        return es_fail(err, -ENOMEM, "selector");
    *json = text;
    return 0;
}

int esdb_selector_write(const struct esdb_query *q, char **json, struct esdb_error *err) {
    struct esdb_query sorted = *q;
    struct es_pool pool = {0};
    struct es_union u;
    int rc = es_union_parse(&pool, q->match, &u, err);
    if (rc == 0) {
        es_union_sort(&u);
        rc = es_union_write(&pool, &u, &sorted.match, err);
    }
    if (rc == 0)
        rc = write_selector(&sorted, json, err);
    es_pool_release(&pool);
    return rc;
}

/* ---- reading ---- */

static int foreign(struct esdb_text what, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "invalid selector, or one from a newer version: %.*s",
                   (int)(what.len < 80 ? what.len : 80), what.at);
}

/* These return 0, -ENOMEM, or ESDB_EINVALID. */

static int take_list(struct esdb_selector *s, struct esdb_text value, const struct esdb_text **list, size_t *count) {
    int rc = es_pool_strings(&s->memory, value, list, count);
    return rc == 0 && *count == 0 ? ESDB_EINVALID : rc;
}

static int take_wheres(struct esdb_selector *s, struct esdb_text value) {
    size_t count = fmt_json_count(value), len;
    struct esdb_where *where = es_pool_alloc(&s->memory, count * sizeof *where);
    const struct esdb_text *pair;
    struct esdb_text element;
    struct fmt_json_walk w;
    if (!where)
        return -ENOMEM;
    s->query.where = where;
    s->query.where_count = count;
    fmt_json_walk_init(&w, value);
    for (size_t i = 0; i < count; i++) {
        int rc = fmt_json_element(&w, &element) ? es_pool_strings(&s->memory, element, &pair, &len) : ESDB_EINVALID;
        if (rc < 0 || len < 2)
            return rc < 0 ? rc : ESDB_EINVALID;
        where[i] = (struct esdb_where){pair[0], pair[1]};
    }
    return count > 0 ? 0 : ESDB_EINVALID;
}

static int take_number(struct esdb_text value, uint32_t *out) {
    uint64_t n;
    if (!es_digits_parse(value, &n) || n > UINT32_MAX)
        return ESDB_EINVALID;
    *out = (uint32_t)n;
    return 0;
}

static bool is_key(struct esdb_text key, const char *name) {
    return fmt_json_string_equal(key, fmt_text(name));
}

static int take_member(struct esdb_selector *s, struct esdb_text key, struct esdb_text value) {
    struct esdb_query *q = &s->query;
    for (int i = 0; i < FLAGS; i++)
        if (is_key(key, flags[i].key)) {
            q->flags |= flags[i].flag;
            return fmt_text_is(value, "true") ? 0 : ESDB_EINVALID;
        }
    if (is_key(key, "streams"))
        return take_list(s, value, &q->streams, &q->stream_count);
    if (is_key(key, "types"))
        return take_list(s, value, &q->types, &q->type_count);
    if (is_key(key, "ids"))
        return take_list(s, value, &q->ids, &q->id_count);
    if (is_key(key, "where"))
        return take_wheres(s, value);
    if (is_key(key, "tags"))
        return take_list(s, value, &q->tags, &q->tag_count);
    if (is_key(key, "select"))
        return es_pool_string(&s->memory, value, &q->select);
    if (is_key(key, "select_timeout_ms"))
        return take_number(value, &q->select_timeout_ms);
    if (!is_key(key, "match"))
        return ESDB_EINVALID;
    q->match = value;
    return es_pool_keep(&s->memory, &q->match);
}

int esdb_selector_read(struct esdb_text json, struct esdb_selector **out, struct esdb_error *err) {
    struct esdb_text key = json, value;
    struct fmt_json_walk w;
    struct esdb_selector *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "selector");
    esdb_query_init(&s->query);
    fmt_json_walk_init(&w, json);
    int rc = json.len >= 2 && json.at[0] == '{' ? 0 : ESDB_EINVALID;
    while (rc == 0 && fmt_json_next_member(&w, &key, &value))
        rc = take_member(s, key, value);
    if (rc < 0) {
        esdb_selector_close(s);
        return rc == ESDB_EINVALID ? foreign(key, err) : es_fail(err, rc, "selector");
    }
    *out = s;
    return 0;
}

const struct esdb_query *esdb_selector_query(const struct esdb_selector *s) {
    return &s->query;
}

void esdb_selector_close(struct esdb_selector *s) {
    if (s)
        es_pool_release(&s->memory);
    free(s);
}
