#include "libcore/filter/union.h"

#include <stdlib.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"

#define KEY "$or"
#define GREP_KEY "$grep"
#define EXCLUDE_KEY "$exclude"
#define LOG_TIME_KEY "$log_time"
#define PARSE_KEY "$parse"

static const char *const own_keys[] = {KEY, GREP_KEY, EXCLUDE_KEY, LOG_TIME_KEY, PARSE_KEY};
enum { OWN_KEYS = sizeof own_keys / sizeof *own_keys };

/* Returns the index in own_keys, or OWN_KEYS for a key of the pattern. */
static size_t find_own_key(struct esdb_text key) {
    size_t i = 0;
    while (i < OWN_KEYS && !fmt_json_string_equal(key, fmt_text(own_keys[i])))
        i++;
    return i;
}

/* Copies a JSON object without its white space. 0, -ENOMEM, or ESDB_END: it is something else. */
static int strip_object(struct es_pool *pool, struct esdb_text json, struct esdb_text *out) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    if (fmt_json_scan(json.at, json.len, &value, &wrong) != FMT_JSON_OK)
        return ESDB_END;
    char *text = es_pool_alloc(pool, value.len);
    if (!text)
        return -ENOMEM;
    *out = (struct esdb_text){text, fmt_json_strip(&value, text)};
    return text[0] == '{' ? 0 : ESDB_END;
}

/* Writes the members of an object that belong to the pattern. */
static void put_pattern(struct es_buffer *b, struct esdb_text object) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        if (find_own_key(key) < OWN_KEYS)
            continue;
        es_put_json(b, NULL, key);
        es_buffer_add_string(b, ":");
        es_buffer_add_text(b, value);
    }
}

/* Releases the buffer, also after a failure. */
static int move_to_pool(struct es_pool *pool, struct es_buffer *b, struct esdb_text *out, struct esdb_error *err) {
    struct esdb_text text = es_buffer_text(b);
    int rc = b->failed ? -ENOMEM : es_pool_keep(pool, &text);
    es_buffer_release(b);
    if (rc < 0)
        return es_fail(err, rc, "match");
    *out = text;
    return 0;
}

/* ---- reading ---- */

/* 0, -ENOMEM or ESDB_EINVALID. */
static int parse_set(struct es_pool *pool, struct esdb_text json, struct es_event_set *set) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    int rc = json.at[0] == '{' ? 0 : ESDB_EINVALID;
    fmt_json_walk_init(&w, json);
    while (rc == 0 && fmt_json_next_member(&w, &key, &value)) {
        if (!set->types && fmt_json_string_equal(key, FMT_TEXT("types")))
            rc = es_pool_strings(pool, value, &set->types, &set->type_count);
        else if (!set->tags && fmt_json_string_equal(key, FMT_TEXT("tags")))
            rc = es_pool_strings(pool, value, &set->tags, &set->tag_count);
        else
            rc = ESDB_EINVALID;
    }
    return rc;
}

static int parse_sets(struct es_pool *pool, struct esdb_text array, struct es_union *u, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text element;
    size_t count = fmt_json_count(array);
    if (array.at[0] != '[' || count == 0)
        return es_fail(err, ESDB_EUSAGE, "match: $or takes sets, such as [{\"types\":[\"A\"]},{\"tags\":[\"x\"]}]");
    u->sets = es_pool_alloc(pool, count * sizeof *u->sets);
    if (!u->sets)
        return es_fail(err, -ENOMEM, "match");
    fmt_json_walk_init(&w, array);
    while (fmt_json_element(&w, &element)) {
        struct es_event_set *set = &u->sets[u->count++];
        int rc = parse_set(pool, element, set);
        if (rc == ESDB_EINVALID)
            return es_fail(err, ESDB_EUSAGE,
                           "match: set %zu of $or can only have \"types\" and \"tags\", each one array of strings",
                           u->count);
        if (rc < 0)
            return es_fail(err, rc, "match");
        if (set->type_count == 0 && set->tag_count == 0)
            return es_fail(err, ESDB_EUSAGE, "match: set %zu of $or has neither a type nor a tag", u->count);
    }
    return 0;
}

static int parse_pattern(struct es_pool *pool, struct esdb_text object, struct es_union *u, struct esdb_error *err) {
    struct es_buffer b = {0};
    es_put_object(&b, NULL);
    put_pattern(&b, object);
    es_put_end(&b);
    return move_to_pool(pool, &b, &u->pattern, err);
}

/* Counts the members that do not belong to the pattern. */
static int count_own_keys(struct esdb_text object, size_t *count, struct esdb_error *err) {
    bool is_given[OWN_KEYS] = {false};
    struct fmt_json_walk w;
    struct esdb_text key, value;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        size_t i = find_own_key(key);
        if (i == OWN_KEYS)
            continue;
        if (is_given[i])
            return es_fail(err, ESDB_EUSAGE, "match: %s is given twice", own_keys[i]);
        is_given[i] = true;
        ++*count;
    }
    return 0;
}

int es_union_parse(struct es_pool *pool, struct esdb_text match, struct es_union *out, struct esdb_error *err) {
    struct esdb_text object = {0}, sets;
    size_t own_count = 0;
    *out = (struct es_union){0};
    int rc = match.at ? strip_object(pool, match, &object) : ESDB_END;
    if (rc == 0)
        rc = count_own_keys(object, &own_count, err);
    if (rc < 0)
        return es_fail(err, rc, "match");
    if (own_count == 0) {
        out->pattern = match;
        return 0;
    }
    out->grep = fmt_json_get(object, GREP_KEY);
    out->exclude = fmt_json_get(object, EXCLUDE_KEY);
    out->log_time = fmt_json_get(object, LOG_TIME_KEY);
    out->parse = fmt_json_get(object, PARSE_KEY);
    if (fmt_json_count(object) > own_count)
        rc = parse_pattern(pool, object, out, err);
    if (rc == 0 && fmt_json_find(object, KEY, &sets))
        rc = parse_sets(pool, sets, out, err);
    return rc;
}

/* ---- sorting ---- */

/* Returns how many elements remain. */
static size_t sort_unique(void *array, size_t count, size_t size, int (*compare)(const void *, const void *)) {
    char *at = array;
    size_t last = 0;
    if (count == 0)
        return 0;
    qsort(at, count, size, compare);
    for (size_t i = 1; i < count; i++)
        if (compare(at + last * size, at + i * size) != 0) {
            last++;
            memmove(at + last * size, at + i * size, size);
        }
    return last + 1;
}

static int compare_lists(const struct esdb_text *a, size_t a_count, const struct esdb_text *b, size_t b_count) {
    for (size_t i = 0; i < a_count && i < b_count; i++) {
        int order = fmt_text_compare(a[i], b[i]);
        if (order != 0)
            return order;
    }
    return (a_count > b_count) - (a_count < b_count);
}

static int compare_sets(const void *a, const void *b) {
    const struct es_event_set *x = a, *y = b;
    int order = compare_lists(x->types, x->type_count, y->types, y->type_count);
    return order != 0 ? order : compare_lists(x->tags, x->tag_count, y->tags, y->tag_count);
}

void es_union_sort(struct es_union *u) {
    for (size_t i = 0; i < u->count; i++) {
        struct es_event_set *set = &u->sets[i];
        set->type_count = sort_unique((void *)set->types, set->type_count, sizeof *set->types, fmt_text_order);
        set->tag_count = sort_unique((void *)set->tags, set->tag_count, sizeof *set->tags, fmt_text_order);
    }
    u->count = sort_unique(u->sets, u->count, sizeof *u->sets, compare_sets);
}

/* ---- writing ---- */

/* Returns false if a text is not UTF-8, so that the writer has changed it. */
static bool put_list(struct es_buffer *b, const char *key, const struct esdb_text *texts, size_t count) {
    bool is_utf8 = true;
    if (count == 0)
        return true;
    es_put_array(b, key);
    for (size_t i = 0; i < count; i++) {
        es_put_text(b, NULL, texts[i]);
        is_utf8 &= fmt_utf8_valid(texts[i].at, texts[i].len, NULL);
    }
    es_put_array_end(b);
    return is_utf8;
}

/* Likewise. */
static bool put_sets(struct es_buffer *b, const struct es_union *u) {
    bool is_utf8 = true;
    es_put_array(b, KEY);
    for (size_t i = 0; i < u->count; i++) {
        es_put_object(b, NULL);
        is_utf8 &= put_list(b, "types", u->sets[i].types, u->sets[i].type_count);
        is_utf8 &= put_list(b, "tags", u->sets[i].tags, u->sets[i].tag_count);
        es_put_end(b);
    }
    es_put_array_end(b);
    return is_utf8;
}

int es_union_write(struct es_pool *pool, const struct es_union *u, struct esdb_text *match, struct esdb_error *err) {
    struct es_buffer b = {0};
    struct esdb_text pattern = FMT_TEXT("{}");
    if (u->count == 0 && !u->grep.at && !u->exclude.at && !u->log_time.at && !u->parse.at) {
        *match = u->pattern;
        return 0;
    }
    int rc = u->pattern.at ? strip_object(pool, u->pattern, &pattern) : 0;
    if (rc != 0)
        return rc < 0 ? es_fail(err, rc, "match") : es_fail(err, ESDB_EUSAGE, "match: must be a valid JSON object");
    es_put_object(&b, NULL);
    bool is_utf8 = u->count == 0 || put_sets(&b, u);
    if (u->grep.at)
        es_put_json(&b, GREP_KEY, u->grep);
    if (u->exclude.at)
        es_put_json(&b, EXCLUDE_KEY, u->exclude);
    if (u->log_time.at)
        es_put_json(&b, LOG_TIME_KEY, u->log_time);
    if (u->parse.at)
        es_put_json(&b, PARSE_KEY, u->parse);
    put_pattern(&b, pattern);
    es_put_end(&b);
    if (is_utf8)
        return move_to_pool(pool, &b, match, err);
    es_buffer_release(&b);
    return es_fail(err, ESDB_EUSAGE, "a type or tag is not valid UTF-8");
}

struct esdb_text es_union_log_time(struct esdb_text match) {
    return fmt_json_get(match, LOG_TIME_KEY);
}
