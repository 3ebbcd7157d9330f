#include "libcore/filter/native/literal.h"

#include "format/processor.h"
#include "format/text/json_path.h"
#include "libcore/filter/native/builtin.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

#define SAMPLE_MAX 4096u

/* ---- the literals of a filter ---- */

static bool has_short_escape(struct esdb_text text) {
    for (size_t i = 0; i < text.len; i++)
        if ((unsigned char)text.at[i] < ' ' || strchr("\"\\/", text.at[i]))
            return true;
    return false;
}

struct es_literal *es_literals_add(struct es_literals *all, bool in_metadata, struct esdb_text text, unsigned quotes) {
    if (all->count == ES_LITERALS_MAX || text.len == 0)
        return NULL;
    struct es_literal *l = &all->at[all->count++];
    size_t len = text.len < ES_LITERAL_MAX - 2 ? text.len : ES_LITERAL_MAX - 2;
    *l = (struct es_literal){
        .in_metadata = in_metadata, .is_wide = fmt_has_avx2(), .has_short_escape = has_short_escape(text)};
    if (quotes > 0 && len == text.len)
        l->text[l->len++] = '"';
    memcpy(l->text + l->len, text.at + text.len - len, len);
    l->len += len;
    if (quotes > 1)
        l->text[l->len++] = '"';
    return l;
}

/* Returns whether `"name":` can only be a key, and not the end of one string and the beginning of another. */
static bool is_searchable(struct esdb_text name) {
    return name.len > 0 && name.len <= ES_LITERAL_MAX - 3 && !strchr(",:]}", name.at[0]) &&
           !memchr(name.at, '"', name.len) && !memchr(name.at, '\\', name.len);
}

/* Adds the literal of `.data.a == text`, `.data.a.b == text` or `.data.a | contains(text)`. `fails`: when the operands
 * before it do. */
static void add_path(struct es_literals *all, const struct es_node *path, struct esdb_text text, bool is_equal,
                     unsigned fails) {
    struct esdb_text name = {0};
    unsigned steps = 0;
    for (; path->kind == ES_NODE_MEMBER; path = path->child, steps++)
        name = path->value.text;
    if (path->kind != ES_NODE_FIELD || (path->field != ES_FIELD_DATA && path->field != ES_FIELD_METADATA))
        return;
    bool in_metadata = path->field == ES_FIELD_METADATA, has_key = steps == 2 || !is_equal;
    if (steps == 0 || steps > (is_equal ? 2u : 1u) || (has_key && !is_searchable(name)) ||
        fails & ~(unsigned)(in_metadata ? ES_FAILS_BY_METADATA : ES_FAILS_BY_DATA))
        return;
    struct es_literal *l = es_literals_add(all, in_metadata, text, is_equal && !es_may_spell_number(text) ? 2 : 0);
    if (!l || !has_key)
        return;
    l->key[0] = '"';
    memcpy(mempcpy(l->key + 1, name.at, name.len), "\":", 2);
    l->key_len = name.len + 3;
    l->has_short_escape |= has_short_escape(name);
    l->opener = is_equal ? '{' : '"';
}

/* jq 1.6 takes a NUL for the end of the text. */
static bool searches_text(const struct es_node *n) {
    return n->kind == ES_NODE_CALL && n->builtin->class == ES_BUILTIN_SEARCH && es_node_is_text(n->child) &&
           !memchr(n->child->value.text.at, '\0', n->child->value.text.len);
}

static void add_select(struct es_literals *all, const struct es_node *n, unsigned fails) {
    const struct es_node *left = n->child, *right = left ? left->next : NULL;
    if (n->kind == ES_NODE_AND || n->kind == ES_NODE_SELECT) {
        for (const struct es_node *part = left; part; part = part->next)
            add_select(all, part, fails | part->fails_before);
    } else if (right && n->kind == ES_NODE_COMPARE && n->compare == ES_COMPARE_EQ && es_node_is_text(right)) {
        add_path(all, left, right->value.text, true, fails);
    } else if (right && n->kind == ES_NODE_PIPE && searches_text(right)) {
        add_path(all, left, right->child->value.text, false, fails);
    }
}

/* ---- choosing ---- */

/* Takes as each probe the byte that leaves the fewest places of the sample. Returns how many remain. */
static unsigned choose_probes(struct es_literal *l, struct esdb_text sample) {
    uint16_t place[SAMPLE_MAX];
    unsigned count = 0;
    for (; count < SAMPLE_MAX && count + l->len <= sample.len; count++)
        place[count] = (uint16_t)count;
    for (size_t p = 0; p < ES_LITERAL_PROBES; p++) {
        unsigned fewest = UINT32_MAX, left = 0;
        for (size_t i = 0; i < l->len; i++) {
            unsigned hits = (p > 0 && i == l->probe[0]) || (p > 1 && i == l->probe[1]) ? SAMPLE_MAX : 0;
            for (unsigned k = 0; k < count; k++)
                hits += sample.at[place[k] + i] == l->text[i];
            if (hits <= fewest) {
                fewest = hits;
                l->probe[p] = i;
            }
        }
        for (unsigned k = 0; k < count; k++)
            if (sample.at[place[k] + l->probe[p]] == l->text[l->probe[p]])
                place[left++] = place[k];
        count = left;
    }
    return count;
}

void es_predicate_literals(const struct es_predicate *p, struct es_literals *out) {
    if (p->match)
        es_match_literals(p->match, out);
    else
        add_select(out, p->root, 0);
}

bool es_literals_choose(struct es_literals *all, struct esdb_text sample, struct es_literal *out) {
    unsigned fewest = UINT32_MAX;
    for (size_t i = 0; i < all->count; i++) {
        unsigned places = choose_probes(&all->at[i], sample);
        if (places < fewest) {
            fewest = places;
            *out = all->at[i];
        }
    }
    return all->count > 0;
}

/* ---- searching ---- */

/* Returns whether a key belongs to the object itself: no inner object begins before it, or the members that follow it
 * reach the end. */
static bool is_own_member(struct esdb_text object, const char *key) {
    struct fmt_json_walk w;
    struct esdb_text name, value;
    if (!memchr(object.at + 1, '{', (size_t)(key - object.at)))
        return true;
    fmt_json_walk_init(&w, object);
    w.at = key;
    while (fmt_json_next_member(&w, &name, &value))
        continue;
    return w.at == w.end;
}

/* Returns from where on the text must be absent. NULL: the member may have the wrong type. */
static const char *searched_from(const struct es_literal *l, struct esdb_text json) {
    const char *end = json.at + json.len, *value = json.at;
    const struct esdb_text key = {l->key, l->key_len};
    for (const char *at = json.at;
         key.len > 0 && (at = fmt_text_find((struct esdb_text){at, (size_t)(end - at)}, key));)
        if ((value = at++ + key.len) == end || (l->opener == '{' && *value != '{'))
            return NULL;
    if (l->opener != '"')
        return json.at;
    if (*value != '"' || *(value - key.len - 1) == '\\') /* of members with the same name, the last one counts */
        return NULL;
    return is_own_member(json, value - key.len) ? value : NULL;
}

static bool excludes_portably(const struct es_literal *l, struct esdb_text json) {
    const char *from = searched_from(l, json);
    struct esdb_text rest = {from, from ? (size_t)(json.at + json.len - from) : 0};
    struct esdb_text escape = l->has_short_escape ? FMT_TEXT("\\") : FMT_TEXT("\\u");
    return from && !fmt_text_find(rest, escape) && !fmt_text_find(rest, (struct esdb_text){l->text, l->len});
}

/* These look at 32 places at a time, and leave whatever is unusual to excludes_portably(). */
#if defined(__x86_64__)
#define WIDE __attribute__((target("avx2")))
#define LOAD(at) _mm256_loadu_si256((const __m256i *)(at))
#define EQUALS(at, c) _mm256_cmpeq_epi8(LOAD(at), _mm256_set1_epi8(c))
#define BITS(bytes) ((uint64_t)(uint32_t)_mm256_movemask_epi8(bytes))

WIDE static inline __m256i escapes_or_probes(const struct es_literal *l, const char *at) {
    const size_t a = l->probe[0], b = l->probe[1], c = l->probe[2];
    __m256i escapes = EQUALS(at, '\\');
    if (!l->has_short_escape)
        escapes &= EQUALS(at + 1, 'u');
    return escapes | (EQUALS(at + a, l->text[a]) & EQUALS(at + b, l->text[b]) & EQUALS(at + c, l->text[c]));
}

WIDE static inline bool is_at(const char *at, const char text[ES_LITERAL_MAX], size_t len) {
    return ~BITS(_mm256_cmpeq_epi8(LOAD(at), LOAD(text))) << (64 - len) == 0;
}

/* Returns whether the text or an escape really is at one of the places after `at` that the bits name. */
WIDE static inline bool is_at_any(const struct es_literal *l, const char *at, uint64_t places) {
    for (; places != 0; places &= places - 1) {
        const char *place = at + __builtin_ctzll(places);
        if (*place == '\\' || is_at(place, l->text, l->len))
            return true;
    }
    return false;
}

/* Returns the last of such places that follows the key, or -1. */
WIDE static inline int last_after_key(const struct es_literal *l, const char *at, uint64_t places) {
    while (places != 0) {
        int place = 63 - __builtin_clzll(places);
        if (is_at(at + place - l->key_len, l->key, l->key_len))
            return place;
        places ^= UINT64_C(1) << place;
    }
    return -1;
}

/* As is_own_member(): the braces between the key and the object's last one are balanced. Without escapes, a brace is outside
 * strings if an even number of quotes precedes it. */
WIDE static bool is_own_member_widely(struct esdb_text object, const char *key) {
    const char *end = object.at + object.len - 1;
    int depth = 0, quotes_before = 0;
    if (!memchr(object.at + 1, '{', (size_t)(key - object.at)))
        return true;
    for (const char *p = key; p < end; p += 32) {
        const uint64_t inside = end - p < 32 ? (UINT64_C(1) << (end - p)) - 1 : UINT32_MAX;
        const uint64_t quotes = BITS(EQUALS(p, '"'));
        if (BITS(EQUALS(p, '\\')) & inside)
            return is_own_member(object, key);
        for (uint64_t braces = BITS(EQUALS(p, '{') | EQUALS(p, '}')) & inside; braces != 0; braces &= braces - 1) {
            const int place = __builtin_ctzll(braces);
            const int preceding = quotes_before + __builtin_popcountll(quotes & ((UINT64_C(1) << place) - 1));
            if (preceding % 2 == 0)
                depth += p[place] == '{' ? 1 : -1;
        }
        quotes_before += __builtin_popcountll(quotes);
    }
    return depth == 0;
}

/* Searches from the end back to the member, which is the object's own if no inner object ends in between. */
WIDE static bool excludes_by_member(const struct es_literal *l, struct esdb_text json) {
    const char *p = json.at + json.len - 1;
    bool has_closer = false;
    int place = -1;
    while (place < 0 && p > json.at) {
        uint64_t values = 0, doubts = 0, closers = 0;
        p -= 64;
#pragma GCC unroll 2
        for (int i = 0; i < 64; i += 32) {
            values |= BITS(EQUALS(p + i - l->key_len + 1, l->key[1]) & EQUALS(p + i - 1, ':')) << i;
            doubts |= BITS(escapes_or_probes(l, p + i)) << i;
            closers |= BITS(EQUALS(p + i, '}')) << i;
        }
        place = last_after_key(l, p, values);
        uint64_t searched = place < 0 ? UINT64_MAX : UINT64_MAX << place;
        if (is_at_any(l, p, doubts & searched))
            return excludes_portably(l, json);
        has_closer |= (closers & searched) != 0;
    }
    const char *value = p + place, *key = value - l->key_len;
    if (place < 0 || key <= json.at || key[-1] == '\\' || *value != '"')
        return false;
    return !has_closer || is_own_member_widely(json, key);
}

/* Against mispredicted branches, objects of similar length take the same number of steps: the last one is repeated. */
WIDE static bool excludes_widely(struct es_literal *l, struct esdb_text json) {
    const size_t steps = (json.len + 29) / 32;
    const char *p = json.at + 1, *last = json.at + json.len - 33;
    __m256i found = _mm256_setzero_si256();
    l->steps = l->steps == steps + 1 ? l->steps : steps;
    for (size_t left = l->steps; left > 0; left--, p = p + 32 < last ? p + 32 : last)
        found |= escapes_or_probes(l, p);
    return BITS(found) != 0 ? excludes_portably(l, json) : l->key_len == 0 || searched_from(l, json);
}
#endif

bool es_literal_excludes_json(struct es_literal *l, struct esdb_text json) {
    if (json.len < 2)
        return false;
    if (json.at[0] != '{' && !(json.at[0] == '"' && l->takes_strings))
        return false;
#if defined(__x86_64__)
    if (l->is_wide && json.len >= 34)
        return l->opener == '"' ? excludes_by_member(l, json) : excludes_widely(l, json);
#endif
    return excludes_portably(l, json);
}
