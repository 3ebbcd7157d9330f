#include "libcore/fold/tagged.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/json_writer.h"
#include "libcore/esdb.h"
#include "libcore/fold/tagged_internal.h"
#include "libcore/os/memory_budget.h"

#define FEW 12u /* up to this many entries are searched linearly */

/* ---- finding entries ---- */

/* A bijection: equal results mean equal keys. */
static uint32_t mix(uint32_t key) {
    return key * 2654435769u;
}

uint32_t es_tagged_find(const struct es_tagged *t, uint32_t key) {
    uint32_t n, hash = mix(key), at = hash;
    if (t->count > FEW)
        return es_hash_index_next(&t->by_key, hash, &at, &n) ? n : ES_KEY_NONE;
    for (uint32_t i = 0; i < t->count; i++)
        if (t->at[i].key == key)
            return i;
    return ES_KEY_NONE;
}

struct es_tagged_entry *es_tagged_new_entry(struct es_tagged *t, uint32_t key) {
    if (t->count == t->room) {
        uint32_t room = t->room ? t->room * 2 : 2;
        struct es_tagged_entry *at = es_realloc(t->at, room * sizeof *at);
        if (!at)
            return NULL;
        t->at = at;
        t->room = room;
    }
    t->at[t->count] = (struct es_tagged_entry){.key = key};
    for (uint32_t i = t->by_key.count; t->count >= FEW && i <= t->count; i++) {
        if (es_hash_index_reserve(&t->by_key) < 0)
            return NULL;
        es_hash_index_add(&t->by_key, mix(t->at[i].key), i);
    }
    return &t->at[t->count++];
}

/* ---- letting go ---- */

void es_tagged_drop_value(struct es_tagged_entry *e, bool borrowed) {
    if (e->tag == ES_TAG_OBJECT) {
        es_tagged_release(e->object);
        free(e->object);
    } else if (!borrowed && e->room > 0) {
        free((void *)e->text.at);
    }
    e->tag = ES_TAG_PLAIN;
    e->is_decimal = false;
    e->room = 0;
    e->text = (struct esdb_text){NULL, 0};
}

void es_tagged_clear(struct es_tagged *t) {
    for (uint32_t i = 0; i < t->count; i++)
        es_tagged_drop_value(&t->at[i], t->borrowed);
    es_hash_index_clear(&t->by_key);
    t->count = 0;
    t->whole = false;
}

void es_tagged_release(struct es_tagged *t) {
    es_tagged_clear(t);
    free(t->at);
    es_hash_index_release(&t->by_key);
    *t = (struct es_tagged){0};
}

/* ---- one behind the other ---- */

static int refuse(const struct es_keys *k, uint32_t key, struct es_tagged_why *why, const char *what,
                  struct esdb_text value) {
    struct esdb_text name = es_key_text(k, key);
    int shown = value.len > 40 ? 40 : (int)value.len;
    snprintf(why->text, sizeof why->text, "%.*s: %s%.*s%s", name.len > 60 ? 60 : (int)name.len, name.at, what, shown,
             value.at ? value.at : "", value.len > 40 ? "..." : "");
    return ESDB_EINVALID;
}

/* Returns the number to which a sum is added. */
static int earlier_number(const struct es_keys *k, const struct es_tagged_entry *a, struct es_decimal *out,
                          struct es_tagged_why *why) {
    if (a->tag == ES_TAG_OBJECT)
        return refuse(k, a->key, why, "$sum cannot be added to an object", (struct esdb_text){NULL, 0});
    *out = a->is_decimal ? a->number : (struct es_decimal){0, 0};
    if (a->is_decimal || (a->text.len == 4 && a->text.at[0] == 'n'))
        return 0;
    if (a->text.at[0] != '-' && !fmt_is_digit(a->text.at[0]))
        return refuse(k, a->key, why, "$sum cannot be added to ", a->text);
    if (!es_decimal_parse(a->text, out))
        return refuse(k, a->key, why, "$sum would have more than 38 digits, after ", a->text);
    return 0;
}

static int check_sum(const struct es_keys *k, const struct es_tagged_entry *a, struct es_tagged_entry *b,
                     struct es_tagged_why *why) {
    struct es_decimal sum;
    int rc = earlier_number(k, a, &sum, why);
    if (rc < 0)
        return rc;
    if (!es_decimal_add(&sum, &b->number))
        return refuse(k, a->key, why, "the sum has more than 38 digits", (struct esdb_text){NULL, 0});
    b->number = sum;
    b->tag = a->tag; /* a plain value stays plain */
    return 0;
}

int es_tagged_check(const struct es_keys *k, const struct es_tagged *state, struct es_tagged *patch,
                    struct es_tagged_why *why) {
    for (uint32_t i = 0; i < patch->count; i++) {
        struct es_tagged_entry *b = &patch->at[i];
        int rc = 0;
        b->target = es_tagged_find(state, b->key);
        if (b->target == ES_KEY_NONE)
            continue;
        const struct es_tagged_entry *a = &state->at[b->target];
        if (b->tag == ES_TAG_SUM)
            rc = check_sum(k, a, b, why);
        else if (b->tag == ES_TAG_OBJECT && a->tag == ES_TAG_OBJECT && !b->object->whole)
            rc = es_tagged_check(k, a->object, b->object, why);
        else if (b->tag == ES_TAG_OBJECT)
            b->object->whole = true;
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int copy_object(struct es_tagged_entry *a, const struct es_tagged *from);

/* Gives an entry of a state the value of an entry of a patch. */
static int assign(struct es_tagged_entry *a, const struct es_tagged_entry *b) {
    if (b->tag == ES_TAG_OBJECT)
        return copy_object(a, b->object);
    if (b->is_decimal) {
        if (!a->is_decimal)
            es_tagged_drop_value(a, false);
        a->number = b->number;
    } else {
        if (a->tag == ES_TAG_OBJECT || a->is_decimal)
            es_tagged_drop_value(a, false);
        if (b->text.len > a->room) {
            char *at = es_malloc(b->text.len);
            if (!at)
                return -ENOMEM;
            es_tagged_drop_value(a, false);
            a->text.at = at;
            a->room = (uint32_t)b->text.len;
        }
        memcpy((char *)(uintptr_t)a->text.at, b->text.at, b->text.len);
        a->text.len = b->text.len;
    }
    a->tag = b->tag;
    a->is_decimal = b->is_decimal;
    return 0;
}

static int copy_object(struct es_tagged_entry *a, const struct es_tagged *from) {
    es_tagged_drop_value(a, false);
    if (!(a->object = calloc(1, sizeof *a->object)))
        return -ENOMEM;
    a->tag = ES_TAG_OBJECT;
    a->object->whole = from->whole;
    for (uint32_t i = 0; i < from->count; i++) {
        struct es_tagged_entry *e = es_tagged_new_entry(a->object, from->at[i].key);
        if (!e || assign(e, &from->at[i]) < 0)
            return -ENOMEM;
    }
    return 0;
}

int es_tagged_apply(struct es_tagged *state, const struct es_tagged *patch) {
    for (uint32_t i = 0; i < patch->count; i++) {
        const struct es_tagged_entry *b = &patch->at[i];
        struct es_tagged_entry *a =
            b->target == ES_KEY_NONE ? es_tagged_new_entry(state, b->key) : &state->at[b->target];
        int rc = a ? 0 : -ENOMEM;
        if (rc == 0 && b->tag == ES_TAG_OBJECT && a->tag == ES_TAG_OBJECT && !b->object->whole)
            rc = es_tagged_apply(a->object, b->object);
        else if (rc == 0)
            rc = assign(a, b);
        if (rc < 0)
            return rc;
    }
    return 0;
}

int es_tagged_count(struct es_tagged *state, uint32_t key) {
    uint32_t i = es_tagged_find(state, key);
    struct es_tagged_entry *e = i == ES_KEY_NONE ? es_tagged_new_entry(state, key) : &state->at[i];
    if (!e)
        return -ENOMEM;
    if (e->tag != ES_TAG_SUM)
        *e = (struct es_tagged_entry){.key = key, .tag = ES_TAG_SUM, .is_decimal = true, .number = {0, 0}};
    e->number.coefficient++;
    return 0;
}

/* ---- printing ---- */

static void put_value(struct es_buffer *b, const char *key, const struct es_keys *k, const struct es_tagged_entry *e,
                      bool finalize) {
    char room[ES_DECIMAL_ROOM];
    if (e->tag == ES_TAG_OBJECT)
        es_tagged_put(b, key, k, e->object, finalize || e->object->whole);
    else
        es_put_json(b, key, e->is_decimal ? (struct esdb_text){room, es_decimal_print(&e->number, room)} : e->text);
}

void es_tagged_put(struct es_buffer *b, const char *key, const struct es_keys *k, const struct es_tagged *state,
                   bool finalize) {
    es_put_object(b, key);
    for (uint32_t i = 0; i < state->count; i++) {
        const struct es_tagged_entry *e = &state->at[i];
        bool overwrites = e->tag == ES_TAG_OVERWRITE || (e->tag == ES_TAG_OBJECT && e->object->whole);
        es_buffer_add_string(b, i > 0 ? ",\"" : "\""); /* not es_put_key(): the name is escaped already */
        es_buffer_add_text(b, es_key_text(k, e->key));
        es_buffer_add_string(b, "\":");
        if (finalize || (e->tag != ES_TAG_SUM && !overwrites)) {
            put_value(b, NULL, k, e, finalize);
        } else {
            es_put_object(b, NULL);
            put_value(b, overwrites ? "$overwrite" : "$sum", k, e, finalize);
            es_put_end(b);
        }
    }
    es_put_end(b);
}
