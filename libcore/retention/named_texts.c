/* named_texts.c: see named_texts.h. */
#include "libcore/retention/named_texts.h"

#include <errno.h>
#include <string.h>

#include "format/text/encoding.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"

/* ---- taking them from the filters ---- */

static int add(struct es_named_texts *n, struct esdb_text text) {
    return text.len > 0 ? es_buffer_add(&n->list, &text, sizeof text) : 0;
}

/* Types are not personal, and the other operators name values that the events need not have. */
static bool is_left_out(struct esdb_text key) {
    static const char *const keys[] = {"event_type", "types", "$exclude", "$ne", "$gt", "$gte", "$lt", "$lte"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (fmt_json_string_equal(key, fmt_text(keys[i])))
            return true;
    return false;
}

static const char *end_of_string(const char *at, const char *end) {
    for (at++; at < end && *at != '"'; at++)
        at += *at == '\\';
    return at < end ? at + 1 : end;
}

/* The pattern is valid JSON, but may have white space. So it is read token by token, without a tree. */
static int take_pattern(struct es_named_texts *n, struct esdb_text pattern) {
    const char *const end = pattern.at + pattern.len;
    bool skips_value = false;
    size_t skipped_depth = 0;
    int rc = 0;
    for (const char *at = pattern.at; rc == 0 && at < end;) {
        const char *next = *at == '"' ? end_of_string(at, end) : at + 1;
        struct esdb_text token = {at, (size_t)(next - at)};
        next += fmt_space(next, (size_t)(end - next));
        if (skips_value) {
            skipped_depth += *at == '[' || *at == '{';
            skipped_depth -= *at == ']' || *at == '}';
            skips_value = *at == ':' || skipped_depth > 0;
        } else if (*at == '"' && next < end && *next == ':') {
            skips_value = is_left_out(token);
        } else if (*at == '"' && (rc = es_pool_string(&n->texts, token, &token)) == 0) {
            rc = add(n, token);
        }
        at = next;
    }
    return rc;
}

int es_named_texts_take(struct es_named_texts *n, const struct esdb_query *q) {
    int rc = q->match.len > 0 ? take_pattern(n, q->match) : 0;
    for (size_t i = 0; rc == 0 && i < q->where_count; i++)
        rc = add(n, q->where[i].value);
    for (size_t i = 0; rc == 0 && i < q->tag_count; i++)
        rc = add(n, q->tags[i]);
    return rc;
}

void es_named_texts_release(struct es_named_texts *n) {
    es_buffer_release(&n->list);
    es_pool_release(&n->texts);
    es_buffer_release(&n->decoded);
}

/* ---- finding them in a state ---- */

static bool is_letter_or_digit(char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c & 0x80;
}

/* Returns whether the word goes on in the `room` bytes that begin at `at` and run in a direction, which is 1 or -1. */
static bool goes_on(const char *at, size_t room, int direction) {
    return is_letter_or_digit(*at) ||
           (room > 1 && *at != '\0' && strchr(".-_@+", *at) && is_letter_or_digit(at[direction]));
}

static bool has_whole(struct esdb_text text, struct esdb_text wanted) {
    const char *const end = text.at + text.len;
    for (const char *at = text.at; (at = fmt_text_find((struct esdb_text){at, (size_t)(end - at)}, wanted)); at++) {
        const size_t before = (size_t)(at - text.at), after = (size_t)(end - at) - wanted.len;
        if (!(before > 0 && goes_on(at - 1, before, -1)) && !(after > 0 && goes_on(at + wanted.len, after, 1)))
            return true;
    }
    return false;
}

static bool has_any(const struct es_named_texts *n, struct esdb_text text) {
    for (ES_EACH(esdb_text, wanted, n->list))
        if (text.len >= wanted->len && has_whole(text, *wanted))
            return true;
    return false;
}

/* Other formats put lengths and tags next to their strings, which may look like letters. */
static bool has_any_bytes(const struct es_named_texts *n, struct esdb_text bytes) {
    for (ES_EACH(esdb_text, wanted, n->list))
        if (bytes.len >= wanted->len && fmt_text_find(bytes, *wanted))
            return true;
    return false;
}

int es_named_texts_find(struct es_named_texts *n, struct esdb_text state, bool is_json) {
    if (!is_json || state.len == 0)
        return has_any_bytes(n, state);
    const char *const end = state.at + state.len;
    for (const char *at = state.at; (at = memchr(at, '"', (size_t)(end - at)));) {
        const struct esdb_text string = {at, (size_t)(end_of_string(at, end) - at)};
        if (es_buffer_reserve(&n->decoded, string.len) < 0)
            return -ENOMEM;
        if (has_any(n, (struct esdb_text){n->decoded.chars, fmt_json_decode(string, n->decoded.chars, string.len)}))
            return 1;
        at += string.len;
    }
    return 0;
}
