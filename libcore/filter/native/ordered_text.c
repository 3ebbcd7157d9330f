/* ordered_text.c: see ordered_text.h. */
#include "libcore/filter/native/ordered_text.h"

#include <inttypes.h>

#include "libcore/base/warning.h"

void es_ordered_text_note(struct es_ordered_text *t, const struct es_value *string, const struct esdb_event *e) {
    if (t->is_found || !string->text.at)
        return;
    const struct esdb_text text = string->stored ? fmt_json_body(string->text) : string->text;
    size_t len = text.len < sizeof t->beginning ? text.len : sizeof t->beginning - 1;
    while (len > 0 && len < text.len && !es_starts_character(text.at[len]))
        len--;
    *t = (struct es_ordered_text){.is_found = true, .position = e ? e->position : 0};
    memcpy(t->beginning, text.at, len);
}

void es_ordered_text_warn(const struct es_ordered_text *t) {
    es_warn_once(ES_WARN_TEXT_ORDER,
                 "the text \"%s\" was compared with a number (first at position %" PRIu64
                 "), and in jq all text is greater; convert it, as in (.data.size | tonumber?) > 100",
                 t->beginning, t->position);
}
