#include "format/tombstone_record.h"

#include <string.h>

#include "format/checksum.h"
#include "format/text/digits.h"
#include "format/text/hex.h"

#define ERASED ",\"erased\":["
#define ARCHIVED ",\"archived_from\":"

static const char *const types[FMT_TOMBSTONE_KINDS] = {
    [FMT_TOMBSTONE_DELETED] = "$stream-deleted",     [FMT_TOMBSTONE_UNDELETED] = "$stream-undeleted",
    [FMT_TOMBSTONE_TRUNCATED] = "$stream-truncated", [FMT_TOMBSTONE_CLOSED] = "$stream-closed",
    [FMT_TOMBSTONE_ERASED] = "$event-erased",
};

const char *fmt_tombstone_type(enum fmt_tombstone_kind kind) {
    return types[kind];
}

size_t fmt_tombstone_encode(const struct fmt_tombstone *l, char *out) {
    char *at = fmt_digits_print(out, "{\"deleted_before\":", l->deleted_before);
    at = fmt_digits_print(at, ",\"truncated_before\":", l->truncated_before);
    if (l->erased.len) {
        at = mempcpy(at, ERASED, FMT_LEN(ERASED));
        at = mempcpy(at, l->erased.at, l->erased.len);
        *at++ = ']';
    }
    if (l->archived_from)
        at = fmt_digits_print(at, ARCHIVED, l->archived_from);
    *at++ = '}';
    return (size_t)(at - out);
}

/* Skips `word` and parses a number below 2^63 without leading zeros. */
static inline bool take(struct esdb_text *t, const char *word, uint64_t *out) {
    if (!fmt_text_skip(t, word))
        return false;
    struct esdb_text digits = *t;
    uint64_t n;
    if (!fmt_digits_take(t, &n) || n > INT64_MAX || (digits.at[0] == '0' && digits.len - t->len > 1))
        return false;
    *out = n;
    return true;
}

bool fmt_tombstone_next_erased(struct esdb_text *erased, uint64_t *from, uint64_t *to) {
    struct esdb_text t = *erased;
    fmt_text_skip(&t, ",");
    if (!take(&t, "[", from) || !take(&t, ",", to) || !fmt_text_skip(&t, "]") || *to < *from)
        return false;
    *erased = t;
    return true;
}

/* If the text begins with ascending ranges and a closing bracket, takes them and advances past them. */
static void take_erased(struct esdb_text *text, struct esdb_text *out) {
    struct esdb_text rest = *text;
    uint64_t from, to, least = 0;
    if (!fmt_text_skip(&rest, ERASED))
        return;
    const char *start = rest.at;
    while (fmt_tombstone_next_erased(&rest, &from, &to) && from >= least)
        least = to + 1;
    if (rest.len == 0 || rest.at[0] != ']')
        return;
    *out = (struct esdb_text){start, (size_t)(rest.at - start)};
    *text = (struct esdb_text){rest.at + 1, rest.len - 1};
}

size_t fmt_tombstone_closed_name(struct esdb_text stream_id, char out[FMT_CLOSED_LEN]) {
    fmt_hex_number(fmt_checksum(stream_id.at, stream_id.len),
                   mempcpy(out, FMT_CLOSED_PREFIX, FMT_LEN(FMT_CLOSED_PREFIX)));
    return FMT_CLOSED_LEN;
}

bool fmt_tombstone_decode(const struct fmt_event *e, struct fmt_tombstone *out) {
    struct fmt_tombstone l = {.kind = FMT_TOMBSTONE_KINDS};
    struct esdb_text data = e->data;
    for (int k = 0; k < FMT_TOMBSTONE_KINDS; k++)
        if (fmt_text_is(e->event_type, types[k]))
            l.kind = (enum fmt_tombstone_kind)k;
    if (l.kind == FMT_TOMBSTONE_KINDS || (e->flags & (FMT_EVENT_HAS_DATA | FMT_EVENT_BINARY)) != FMT_EVENT_HAS_DATA ||
        !take(&data, "{\"deleted_before\":", &l.deleted_before) ||
        !take(&data, ",\"truncated_before\":", &l.truncated_before))
        return false;
    if (data.len == 0 || (data.at[0] != '}' && data.at[0] != ','))
        return false;
    take_erased(&data, &l.erased);
    (void)take(&data, ARCHIVED, &l.archived_from);
    *out = l;
    return true;
}
