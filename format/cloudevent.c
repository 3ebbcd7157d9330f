/* cloudevent.c: see cloudevent.h. */
#include "format/cloudevent.h"

#include <string.h>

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
        if (!(name.at[i] >= 'a' && name.at[i] <= 'z') && !(name.at[i] >= '0' && name.at[i] <= '9'))
            return false;
    return name.len > 0;
}

bool fmt_cloudevent_is_integer(struct esdb_text value) {
    size_t sign = value.len > 0 && *value.at == '-';
    int64_t n = 0;

    if (value.len == sign || value.len > 11)
        return false;
    for (size_t i = sign; i < value.len; i++) {
        if (value.at[i] < '0' || value.at[i] > '9')
            return false;
        n = 10 * n + (value.at[i] - '0');
    }
    return n <= (int64_t)INT32_MAX + (int64_t)sign;
}

bool fmt_cloudevent_is_own(struct esdb_text source) {
    const size_t len = strlen(FMT_CLOUDEVENT_SCHEME);

    return source.len >= len && memcmp(source.at, FMT_CLOUDEVENT_SCHEME, len) == 0;
}

static struct esdb_text other_name(struct esdb_text name, int from) {
    for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++)
        if (fmt_text_is(name, renamed[i][from]))
            return (struct esdb_text){renamed[i][!from], strlen(renamed[i][!from])};
    return (struct esdb_text){NULL, 0};
}

struct esdb_text fmt_cloudevent_member(struct esdb_text attribute) {
    return other_name(attribute, 0);
}

struct esdb_text fmt_cloudevent_attribute_of(struct esdb_text member) {
    return other_name(member, 1);
}
