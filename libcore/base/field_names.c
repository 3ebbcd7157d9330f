/* field_names.c: see field_names.h. */
#include "libcore/base/field_names.h"

const char *es_field_for_short_name(struct esdb_text name) {
    static const struct {
        const char *short_name, *field;
    } names[] = {{"type", "event_type"}, {"stream", "stream_id"}, {"id", "event_id"}, {"time", "epoch_us"}};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (fmt_text_is(name, names[i].short_name))
            return names[i].field;
    return NULL;
}
