#include "libcore/index/zone_builder.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/search.h"
#include "libcore/os/memory_budget.h"

#define GATHERED 4096u /* so many bytes of text are marked at once, across the borders of events */
#define DELETE 0x7f
#define REPLACEMENT_CHARACTER "\xef\xbf\xbd"

struct es_zone_builder *es_zone_builder_new(void) {
    return es_calloc(1, sizeof(struct es_zone_builder));
}

void es_zone_builder_free(struct es_zone_builder *b) {
    if (!b)
        return;
    es_buffer_release(&b->records);
    es_buffer_release(&b->text);
    free(b);
}

void es_zone_builder_adopt(struct es_zone_builder *b, const struct fmt_zone *record) {
    assert(!b->has_events);
    es_buffer_add(&b->records, record, sizeof *record);
    b->previous = record->checksum;
    b->end = record->end;
}

static void break_fact(struct es_zone_builder *b, enum fmt_zone_fact fact) {
    b->broken |= 1u << fact;
}

/* ---- the text of the data ---- */

/* Leaves the end of the text, whose windows are not complete yet. */
static void mark_text(struct es_zone_builder *b) {
    const size_t steps = (b->text.len - FMT_ZONE_WINDOW) / FMT_ZONE_STEP, done = steps * FMT_ZONE_STEP;
    if (fmt_zone_mark_all(b->text.chars, steps, b->marks)) {
        break_fact(b, FMT_FACT_ASCII);
        if (fmt_text_find(es_buffer_text(&b->text), FMT_TEXT(REPLACEMENT_CHARACTER)))
            break_fact(b, FMT_FACT_NO_REPLACEMENT);
    }
    b->text.len -= done;
    memmove(b->text.at, b->text.at + done, b->text.len);
}

/* Adds the text that -E searches. It seldom needs more room than the JSON has. */
static void add_subject(struct es_buffer *text, struct esdb_text json) {
    static const struct es_search plain;
    struct esdb_text subject = {0};
    for (size_t room = json.len; !subject.at && es_buffer_reserve(text, room) == 0; room = ES_SUBJECT_ROOM(json.len))
        subject = es_search_subject(&plain, json, text->chars + text->len, room);
    if (subject.at == text->chars + text->len)
        text->len += subject.len;
    else
        es_buffer_add_text(text, subject);
}

static void add_decoded(struct es_buffer *text, struct esdb_text json) {
    const char *at = json.at;
    if (es_buffer_reserve(text, json.len) == 0)
        text->len += fmt_json_decode_part(&at, json.at + json.len, text->chars + text->len, json.len);
}

/* In anything but a string, -E sees the escapes that jq would print, and the other filters see the characters. */
static void add_json(struct es_buffer *text, struct esdb_text json) {
    if (*json.at == '"') {
        add_subject(text, json);
    } else if (memchr(json.at, '\\', json.len) || memchr(json.at, DELETE, json.len)) {
        add_subject(text, json);
        add_decoded(text, json);
    } else {
        es_buffer_add_text(text, json);
    }
}

static void add_data(struct es_zone_builder *b, const struct fmt_event *e) {
    const struct esdb_text none = {0}, data = e->flags & FMT_EVENT_HAS_DATA ? e->data : none;
    const struct esdb_text json = e->flags & FMT_EVENT_BINARY ? none : data;
    es_shape_add(&b->shape, json);
    if (json.len > 0 && *json.at != '{' && *json.at != 'n') {
        const struct fmt_stream_marks stream = fmt_zone_stream_marks(e->stream_id);
        break_fact(b, FMT_FACT_INDEXABLE);
        b->marks[stream.first] = b->marks[stream.second] = 1;
    }
    if (json.len > 0) {
        add_json(&b->text, json);
    } else if (data.len > 0) {
        if (!fmt_utf8_valid(data.at, data.len, NULL))
            break_fact(b, FMT_FACT_UTF8);
        es_buffer_add_text(&b->text, data);
    }
    if (b->text.len >= GATHERED)
        mark_text(b);
}

/* ---- zones ---- */

/* The multiplication gathers the lowest bits of eight bytes in the highest byte. */
static void pack_marks(const unsigned char marks[FMT_ZONE_MARKS], struct fmt_zone *out) {
    unsigned char *bits = (unsigned char *)out->marks;
    for (size_t i = 0; i < sizeof out->marks; i++)
        bits[i] = (unsigned char)(fmt_get64(marks + 8 * i) * UINT64_C(0x0102040810204080) >> 56);
}

static void add_record(struct es_zone_builder *b) {
    if (es_buffer_reserve(&b->records, sizeof(struct fmt_zone)) < 0)
        return;
    struct fmt_zone *z = (struct fmt_zone *)(void *)(b->records.at + b->records.len);
    *z = (struct fmt_zone){.previous = b->previous,
                           .frame_checksum = b->last.frame_checksum,
                           .frame_offset8 = (uint32_t)(b->last.frame_offset / 8),
                           .end = b->last.ordinal + 1,
                           .end_offset8 = (uint32_t)(b->last.end_offset / 8)};
    memcpy(z->magic, FMT_ZONE_MAGIC, sizeof z->magic);
    uint64_t *facts = z->facts;
    for (unsigned fact = FMT_FACT_NO_SYSTEM; fact <= FMT_FACT_LAST; fact++)
        if (!(b->broken >> fact & 1))
            *facts++ = fact;
    es_shape_facts(&b->shape, facts);
    pack_marks(b->marks, z);
    z->checksum = fmt_zone_checksum(z);
    b->previous = z->checksum;
    b->end = z->end;
    b->records.len += sizeof *z;
}

void es_zone_builder_finish(struct es_zone_builder *b) {
    static const char padding[FMT_ZONE_STEP + FMT_ZONE_WINDOW];
    if (!b->has_events)
        return;
    if (es_buffer_add(&b->text, padding, sizeof padding) == 0)
        mark_text(b);
    b->records.failed |= b->text.failed;
    if (!b->records.failed)
        add_record(b);
    b->has_events = false;
    b->broken = 0;
    es_shape_clear(&b->shape);
    es_buffer_clear(&b->text);
    memset(b->marks, 0, sizeof b->marks);
}

void es_zone_builder_add(struct es_zone_builder *b, const struct es_zoned_place *at, const struct fmt_event *e) {
    const bool ends_zone = at->end_offset / ES_ZONE_SIZE > b->last.end_offset / ES_ZONE_SIZE;
    b->last = *at;
    if (at->ordinal < b->end)
        return;
    b->has_events = true;
    if (fmt_is_meta(e->stream_id))
        break_fact(b, FMT_FACT_NO_META);
    if (fmt_is_system(e->stream_id))
        break_fact(b, FMT_FACT_NO_SYSTEM);
    else if (!(e->flags & FMT_EVENT_ERASED))
        add_data(b, e);
    if (ends_zone)
        es_zone_builder_finish(b);
}
