/* search.c: see search.h. */
#include "libcore/filter/native/search.h"

#include "format/text/base64.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/input.h"
#include "libcore/filter/syntax/lexer.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#define DEPTH_MAX 8u /* of the parentheses around a search; reading through a link adds one pair */
#define DELETE 0x7f  /* the only character that jq escapes although JSON does not demand it */

/* ---- splitting a condition ---- */

struct splitting {
    struct es_pool *memory;
    struct es_search **end; /* of the list */
    struct es_buffer rest;  /* also records a lack of memory in the pool */
};

static bool take_string(struct splitting *s, struct esdb_text *text, struct esdb_text *out) {
    struct es_jq_words w = {.rest = *text};
    if (!fmt_text_begins(*text, "\"") || !es_jq_words_next(&w))
        return false;
    const struct esdb_text json = {text->at, text->len - w.rest.len};
    if (!es_jq_can_read_json(json))
        return false;
    *text = w.rest;
    s->rest.failed |= es_pool_string(s->memory, json, out) < 0;
    return !s->rest.failed;
}

static void *allocate(struct splitting *s, size_t size) {
    void *memory = es_pool_alloc(s->memory, size);
    s->rest.failed |= !memory;
    return memory;
}

/* Returns NULL unless the whole text is a search. */
static struct es_search *read_search(struct splitting *s, struct esdb_text text) {
    const bool is_parsed = fmt_text_skip(&text, ES_SEARCH_IN_LINE);
    if (!is_parsed && !fmt_text_skip(&text, ES_SEARCH_IN_DATA))
        return NULL;
    struct es_search *search = allocate(s, sizeof *search);
    if (!search)
        return NULL;
    search->is_parsed = is_parsed;
    struct es_search_pattern **end = &search->patterns;
    do {
        struct es_search_pattern *p = allocate(s, sizeof *p);
        if (!p || !fmt_text_skip(&text, "test(") || !take_string(s, &text, &p->text))
            return NULL;
        p->ignores_case = fmt_text_skip(&text, "; \"i\"");
        *end = p;
        end = &p->next;
    } while (fmt_text_skip(&text, ") or "));
    if (!fmt_text_skip(&text, ")"))
        return NULL;
    search->excludes = fmt_text_skip(&text, ES_SEARCH_NEGATION);
    return fmt_text_is(text, ")") || fmt_text_is(text, ")\n") ? search : NULL;
}

/* Takes a pair of parentheses, with all that they enclose. */
static bool take_group(struct esdb_text *text, struct esdb_text *out) {
    struct es_jq_words w = {.rest = *text};
    size_t depth = 0;
    if (!fmt_text_begins(*text, "("))
        return false;
    do {
        if (!es_jq_words_next(&w))
            return false;
        depth += es_jq_word_is(w.word, "(");
        depth -= es_jq_word_is(w.word, ")");
    } while (depth > 0);
    *out = (struct esdb_text){text->at, text->len - w.rest.len};
    *text = w.rest;
    return true;
}

/* esdb joins conditions only as "(A) and (B)", and ends a part with a newline, since it may end with a comment. */
static void split(struct splitting *s, struct esdb_text text, unsigned depth) {
    struct esdb_text after = text, left, right;
    struct es_search *search = read_search(s, text);
    const bool has_group = !search && depth < DEPTH_MAX && take_group(&after, &left);
    if (search) {
        *s->end = search;
        s->end = &search->next;
        es_buffer_add_string(&s->rest, "true");
    } else if (has_group && after.len == 0) {
        es_buffer_add_string(&s->rest, "(");
        split(s, (struct esdb_text){left.at + 1, left.len - 2}, depth + 1);
        es_buffer_add_string(&s->rest, ")");
    } else if (has_group && fmt_text_skip(&after, " and ") && take_group(&after, &right) &&
               (after.len == 0 || fmt_text_is(after, "\n"))) {
        split(s, left, depth);
        es_buffer_add_string(&s->rest, " and ");
        split(s, right, depth);
    } else {
        es_buffer_add_text(&s->rest, text);
    }
}

int es_search_split(struct esdb_text condition, struct es_pool *memory, struct es_search **first,
                    struct esdb_text *rest) {
    struct splitting s = {.memory = memory, .end = first};
    *first = NULL;
    *rest = condition;
    if (condition.len > 0)
        split(&s, condition, 0);
    int rc = es_buffer_check(&s.rest);
    if (rc == 0 && *first) {
        *rest = es_buffer_text(&s.rest);
        rc = es_pool_keep(memory, rest);
    }
    es_buffer_release(&s.rest);
    return rc;
}

/* ---- the subject ---- */

static bool has_escapes_of_jq(struct esdb_text json) {
    if (memchr(json.at, DELETE, json.len))
        return false;
    return !memchr(json.at, '\\', json.len) ||
           (!fmt_text_find(json, FMT_TEXT("\\u")) && !fmt_text_find(json, FMT_TEXT("\\/")));
}

static struct esdb_text escape_as_jq(struct esdb_text json, char *room) {
    char *out = room;
    for (const char *at = json.at, *end = at + json.len; at < end;) {
        char character[4];
        if (*at != '\\' && *at != DELETE) {
            *out++ = *at++;
            continue;
        }
        const size_t len = fmt_json_next_character(&at, end, character);
        out = *character == DELETE ? mempcpy(out, "\\u007f", 6) : out + fmt_json_escape(character, len, out);
    }
    return (struct esdb_text){room, (size_t)(out - room)};
}

/* The room is as large as the string. This is faster than fmt_json_decode(), because it may write beyond its result. */
static struct esdb_text decode(struct esdb_text string, char *room) {
    const char *at = string.at + 1, *end = string.at + string.len - 1;
    char *out = room;
#ifdef __SSE2__
    while (end - at > 16) {
        const __m128i bytes = _mm_loadu_si128((const __m128i *)at);
        const unsigned escapes = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));
        _mm_storeu_si128((__m128i *)out, bytes);
        if (escapes == 0) {
            at += 16;
            out += 16;
            continue;
        }
        at += __builtin_ctz(escapes);
        out += __builtin_ctz(escapes);
        if (at[1] != '"')
            break;
        *out++ = '"';
        at += 2;
    }
#endif
    const size_t left = (size_t)(end - at);
    out = memchr(at, '\\', left) ? out + fmt_json_decode_part(&at, end, out, left) : mempcpy(out, at, left);
    return (struct esdb_text){room, (size_t)(out - room)};
}

struct esdb_text es_search_subject(const struct es_search *s, struct esdb_text data, char *room, size_t size) {
    const struct esdb_text absent = {0};
    struct esdb_text line;
    if (data.len == 0 || fmt_text_is(data, "null"))
        return FMT_TEXT("");
    if (s->is_parsed && *data.at == '{' && fmt_json_find(data, "line", &line) && *line.at == '"')
        data = line;
    if (*data.at == '"' && data.len >= 2) {
        if (!memchr(data.at, '\\', data.len))
            return (struct esdb_text){data.at + 1, data.len - 2};
        return size < data.len ? absent : decode(data, room);
    }
    if (has_escapes_of_jq(data))
        return data;
    return size < ES_SUBJECT_ROOM(data.len) ? absent : escape_as_jq(data, room);
}

bool es_search_decode(const struct es_search *s, struct esdb_text data, bool is_base64, char *room,
                      struct esdb_text *subject) {
    *subject = (struct esdb_text){room, 0};
    if (is_base64)
        (void)fmt_base64_decode(data.at, data.len, room, &subject->len, NULL); /* esdb has encoded it */
    else
        *subject = es_search_subject(s, data, room, ES_SUBJECT_ROOM(data.len));
    return fmt_utf8_valid(subject->at, subject->len, NULL);
}
