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

/* With a unit, "tonumber?" would leave out every event. Without the question mark, another unit is reported. */
void es_ordered_text_warn(const struct es_ordered_text *t) {
    const char *unit = t->beginning + strspn(t->beginning, "0123456789.");
    const bool begins_with_number = unit > t->beginning;
    char conversion[sizeof t->beginning + 40] = "tonumber?";
    if (begins_with_number && *unit)
        snprintf(conversion, sizeof conversion, "values | rtrimstr(\"%s\") | tonumber", unit);
    es_warn_once(ES_WARN_TEXT_ORDER,
                 "the text \"%s\" was compared with a number (first at position %" PRIu64
                 "), and in jq all text is greater; %sconvert it, as in (.data.size | %s) > 100",
                 t->beginning, t->position,
                 begins_with_number && !*unit ? "if it comes from --arg, use --argjson; otherwise " : "", conversion);
}
