/* cloudevent_input.c: see cloudevent_input.h. */
#include "libcore/import/cloudevent_input.h"

#include "format/cloudevent.h"
#include "format/limits.h"
#include "format/text/json_path.h"
#include "libcore/import/event_time.h"

static const struct {
    enum fmt_cloudevent_attribute from;
    enum fmt_envelope_key to;
} same[] = {
    {FMT_CE_ID, FMT_KEY_EVENT_ID},
    {FMT_CE_TYPE, FMT_KEY_EVENT_TYPE},
    {FMT_CE_SUBJECT, FMT_KEY_STREAM_ID},
    {FMT_CE_DATACONTENTTYPE, FMT_KEY_DATA_CONTENT_TYPE},
    {FMT_CE_DATA, FMT_KEY_DATA},
    {FMT_CE_DATA_BASE64, FMT_KEY_DATA_BASE64},
    {FMT_CE_METADATATYPE, FMT_KEY_METADATA_CONTENT_TYPE},
};

const char *es_cloudevent_name_of(enum fmt_envelope_key key) {
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        if (same[i].to == key)
            return fmt_cloudevent_name(same[i].from);
    return fmt_envelope_key_name(key);
}

/* Attributes of a CloudEvent. */
struct attributes {
    struct esdb_text standard[FMT_CE_ATTRIBUTES]; /* values; at == NULL: absent */
    struct esdb_text name[FMT_CLOUDEVENT_EXTENSIONS_MAX],
        value[FMT_CLOUDEVENT_EXTENSIONS_MAX]; /* of extensions, in their order */
    size_t count;
};

static bool add_extension(struct es_converted *c, struct attributes *a, struct esdb_text name, struct esdb_text value,
                          bool ignore_unknown) {
    int shown = (int)(name.len < 60 ? name.len : 60);

    if (!fmt_cloudevent_is_name(name) || *value.at == '{' || *value.at == '[' ||
        ((*value.at == '-' || fmt_is_digit(*value.at)) && !fmt_cloudevent_is_integer(value))) {
        if (ignore_unknown)
            return true;
        return fmt_cloudevent_is_name(name)
                   ? es_wrong(c, "%.*s must be a string, an integer of 32 bits, true or false", shown, name.at)
                   : es_wrong(c, "\"%.*s\" is not a valid attribute name: lower-case letters and digits", shown,
                              name.at);
    }
    for (size_t i = 0; i < a->count; i++)
        if (fmt_text_equal(a->name[i], name))
            return es_wrong(c, "%.*s appears twice", shown, name.at);
    if (a->count == FMT_CLOUDEVENT_EXTENSIONS_MAX)
        return es_wrong(c, "%.*s exceeds the number of attributes: %u are allowed", shown, name.at,
                        FMT_CLOUDEVENT_EXTENSIONS_MAX);
    a->name[a->count] = name;
    a->value[a->count++] = value;
    return true;
}

/* Collects the attributes of the object, and its extensions. */
static bool collect(struct esdb_text object, bool ignore_unknown, struct es_converted *c, struct attributes *a) {
    struct fmt_json_walk w;
    struct esdb_text key, value;

    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        struct esdb_text name = fmt_json_body(key);
        enum fmt_cloudevent_attribute which = fmt_cloudevent_find(name);
        bool is_data = which == FMT_CE_DATA || which == FMT_CE_DATA_BASE64;

        if (*value.at == 'n' && which != FMT_CE_DATA)
            continue; /* null means absent */
        if (which != FMT_CE_ATTRIBUTES && a->standard[which].at)
            return es_wrong(c, "%s appears twice", fmt_cloudevent_name(which));
        if (which != FMT_CE_ATTRIBUTES && !is_data && (*value.at != '"' || fmt_json_body(value).len == 0))
            return es_wrong(c, "%s must be a non-empty string", fmt_cloudevent_name(which));
        if (which != FMT_CE_ATTRIBUTES)
            a->standard[which] = value;
        /* Foreign sources and schemas are also kept in the metadata, in their original order. */
        if (which == FMT_CE_ATTRIBUTES || which == FMT_CE_DATASCHEMA ||
            (which == FMT_CE_SOURCE && !fmt_cloudevent_is_own(fmt_json_body(value))))
            if (!add_extension(c, a, name, value, ignore_unknown))
                return false;
    }
    return true;
}

static bool check_context(struct es_converted *c, const struct attributes *a, bool keeps_time) {
    static const enum fmt_cloudevent_attribute required[] = {FMT_CE_SPECVERSION, FMT_CE_ID, FMT_CE_SOURCE, FMT_CE_TYPE};
    struct esdb_text time = a->standard[FMT_CE_TIME];
    char what[ES_EVENT_TIME_ROOM];

    for (size_t i = 0; i < sizeof required / sizeof *required; i++)
        if (!a->standard[required[i]].at)
            return es_wrong(c, "%s is missing", fmt_cloudevent_name(required[i]));
    if (!fmt_json_string_equal(a->standard[FMT_CE_SPECVERSION], FMT_TEXT("1.0")))
        return es_wrong(c, "specversion must be \"1.0\"");
    if (!time.at)
        return true;
    time = fmt_json_body(time);
    if (keeps_time ? es_event_time(time, &c->epoch_us, what) : es_event_time_check(time, what))
        return true;
    return es_wrong(c, "time %s", what);
}

/* Returns the metadata member that corresponds to an extension attribute. */
static struct esdb_text member_name(struct esdb_text name) {
    struct esdb_text other = fmt_cloudevent_member(name);

    return other.at ? other : name;
}

static char *put_member(char *p, struct esdb_text name, struct esdb_text value) {
    if (p[-1] != '{')
        *p++ = ',';
    *p++ = '"';
    p = mempcpy(p, name.at, name.len);
    p = mempcpy(p, "\":", 2);
    return mempcpy(p, value.at, value.len);
}

/* Builds the metadata in `room` from esdbmetadata and the extension attributes that it lacks. */
static bool take_metadata(struct es_converted *c, const struct attributes *a, bool keep_subject, char *room) {
    struct esdb_text text = a->standard[FMT_CE_METADATA], object = {NULL, 0}, other;
    char *p = room, *start = room;

    if (text.at) {
        struct fmt_json_error err;
        struct fmt_json_value v;

        if (fmt_json_has_lone_surrogate(text))
            return es_wrong(c, "esdbmetadata contains an unpaired surrogate escape");
        p += fmt_json_decode(text, p, text.len);
        if (fmt_json_scan(room, (size_t)(p - room), &v, &err) != FMT_JSON_OK)
            return es_wrong(c, "esdbmetadata is not JSON: byte %zu: %s", err.offset + 1, err.what);
        start = p;
        p += fmt_json_strip(&v, p);
        object = (struct esdb_text){start, (size_t)(p - start)};
        if (*object.at != '{' && (a->count > 0 || keep_subject))
            return es_wrong(c, "esdbmetadata is not an object, so it cannot hold the other attributes");
    } else if (a->count == 0 && !keep_subject) {
        return true;
    } else {
        object = (struct esdb_text){p, 2};
        p = mempcpy(p, "{}", 2);
    }
    if (*object.at == '{') {
        p--; /* overwrite the '}' */
        for (size_t i = 0; i < a->count; i++)
            if (object.len == 2 || !fmt_json_member(object, member_name(a->name[i]), &other))
                p = put_member(p, member_name(a->name[i]), a->value[i]);
        if (keep_subject)
            p = put_member(p, FMT_TEXT("subject"), a->standard[FMT_CE_SUBJECT]);
        *p++ = '}';
    }
    es_converted_set(c, FMT_KEY_METADATA, (struct esdb_text){start, (size_t)(p - start)});
    return true;
}

/* Moves an id that is too long to the metadata, and derives event_id from it. Advances *room past what is written
 * there. */
static bool take_long_id(struct es_converted *c, struct attributes *a, char **room) {
    struct esdb_text id = a->standard[FMT_CE_ID], source = a->standard[FMT_CE_SOURCE];
    struct esdb_text source_text, id_text;
    char made[37], *start = *room;

    if (id.len - 2 <= FMT_EVENT_ID_MAX)
        return true;
    source_text = (struct esdb_text){start, fmt_json_decode(source, start, source.len)};
    id_text.at = start + source_text.len;
    id_text.len = fmt_json_decode(id, start + source_text.len, id.len);
    if (id_text.len <= FMT_EVENT_ID_MAX)
        return true;
    if (fmt_json_has_lone_surrogate(id))
        return es_wrong(c, "id contains an unpaired surrogate escape");
    c->no_memory = esdb_cloudevent_id(source_text, id_text, made, NULL) != 0;
    if (c->no_memory)
        return false;
    *start = '"';
    *room = mempcpy(start + 1, made, sizeof made - 1);
    *(*room)++ = '"';
    es_converted_set(c, FMT_KEY_EVENT_ID, (struct esdb_text){start, (size_t)(*room - start)});
    return add_extension(c, a, (struct esdb_text){fmt_cloudevent_name(FMT_CE_ID), 2}, id, false);
}

bool es_cloudevent_take(struct esdb_text object, const struct esdb_import_options *o, char *room,
                        struct es_converted *out) {
    struct attributes a = {.count = 0};
    bool has_stream = o->stream_id.at != NULL, keep_subject, is_foreign;

    *out = (struct es_converted){0};
    if (!collect(object, o->ignore_unknown, out, &a) || !check_context(out, &a, o->preserve))
        return false;
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        if (a.standard[same[i].from].at)
            es_converted_set(out, same[i].to, a.standard[same[i].from]);
    if (!take_long_id(out, &a, &room))
        return false;
    is_foreign = !fmt_cloudevent_is_own(fmt_json_body(a.standard[FMT_CE_SOURCE])) && !a.standard[FMT_CE_POSITION].at;
    keep_subject = has_stream && is_foreign && a.standard[FMT_CE_SUBJECT].at;
    if (has_stream && is_foreign)
        out->key[FMT_KEY_STREAM_ID] = (struct fmt_json_value){0};
    return take_metadata(out, &a, keep_subject, room);
}
