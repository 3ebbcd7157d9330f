/* cloudevent.c: see cloudevent.h. */
#include "format/cloudevent.h"

#include <string.h>

#include "format/text/digits.h"

static const char *const names[FMT_CE_ATTRIBUTES] = {
    "specversion", "id",   "source",      "type",         "subject",          "time",        "datacontenttype",
    "dataschema",  "data", "data_base64", "esdbmetadata", "esdbmetadatatype", "esdbversion", "esdbposition",
};

static const char *const renamed[][2] = {
    {"correlationid", "correlation_id"},
    {"causationid", "causation_id"},
    {"actorid", "actor_id"},
};

const char *fmt_cloudevent_name(enum fmt_cloudevent_attribute a) {
    return names[a];
}

enum fmt_cloudevent_attribute fmt_cloudevent_find(struct esdb_text name) {
    int i = 0;

    while (i < FMT_CE_ATTRIBUTES && !fmt_text_is(name, names[i]))
        i++;
    return (enum fmt_cloudevent_attribute)i;
}

bool fmt_cloudevent_is_name(struct esdb_text name) {
    for (size_t i = 0; i < name.len; i++)
        if (!(name.at[i] >= 'a' && name.at[i] <= 'z') && !fmt_is_digit(name.at[i]))
            return false;
    return name.len > 0;
}

bool fmt_cloudevent_is_integer(struct esdb_text value) {
    uint64_t n, most = INT32_MAX;
    if (value.len > 11)
        return false;
    if (fmt_text_skip(&value, "-"))
        most++;
    return fmt_digits_take(&value, &n) && value.len == 0 && n <= most;
}

bool fmt_cloudevent_is_own(struct esdb_text source) {
    return fmt_text_begins(source, FMT_CLOUDEVENT_SCHEME);
}

static struct esdb_text other_name(struct esdb_text name, int from) {
    for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++)
        if (fmt_text_is(name, renamed[i][from]))
            return fmt_text(renamed[i][!from]);
    return (struct esdb_text){NULL, 0};
}

struct esdb_text fmt_cloudevent_member(struct esdb_text attribute) {
    return other_name(attribute, 0);
}

struct esdb_text fmt_cloudevent_attribute_of(struct esdb_text member) {
    return other_name(member, 1);
}
