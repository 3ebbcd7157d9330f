/* cloudevents.c: see cloudevents.h. Each event passes here, straight into the output, so no JSON writer is used. */
#include "cmd/output/cloudevents.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/store.h"
#include "format/cloudevent.h"
#include "format/limits.h"
#include "format/text/json_path.h"
#include "libcore/base/rfc3339.h"

/* Returns whether a string's body contains no control characters, which CloudEvents does not allow in strings. */
static bool is_clean(struct esdb_text body) {
    for (size_t i = 0; i < body.len; i++) {
        unsigned char c = (unsigned char)body.at[i], next = i + 1 < body.len ? (unsigned char)body.at[i + 1] : 0;

        if (c == 0x7f || (c == 0xc2 && next < 0xa0))
            return false;
        if (c == '\\' && next != '"' && next != '\\' && next != '/')
            return false; /* \n and the like; other escapes are not examined further */
        i += c == '\\';
    }
    return true;
}

/* Returns whether the text contains only characters that RFC 3986 allows. */
static bool is_uri(struct esdb_text body) {
    static const char others[] = "-._~:/?#[]@!$&'()*+,;=%";

    for (size_t i = 0; i < body.len; i++) {
        char c = body.at[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');

        if (!is_letter && (c == '\0' || !strchr(others, c)))
            return false;
    }
    return body.len > 0;
}

/* Returns the name of the attribute for a member of metadata; at == NULL: it cannot be an attribute. */
static struct esdb_text attribute_for(struct esdb_text key, struct esdb_text value) {
    const struct esdb_text none = {NULL, 0};
    struct esdb_text name = fmt_json_body(key);
    enum fmt_cloudevent_attribute a;

    switch (*value.at) {
    case '"':
        if (!is_clean(fmt_json_body(value)))
            return none;
        break;
    case 't':
    case 'f':
        break;
    default:
        if (!fmt_cloudevent_is_integer(value))
            return none;
    }
    if (fmt_cloudevent_attribute_of(name).at)
        return fmt_cloudevent_attribute_of(name);
    if (fmt_cloudevent_member(name).at)
        return none; /* it would be read back under the other name */
    if (!fmt_cloudevent_is_name(name) || fmt_text_begins(name, "esdb"))
        return none;
    a = fmt_cloudevent_find(name);
    if (a == FMT_CE_SOURCE || a == FMT_CE_DATASCHEMA)
        return *value.at == '"' && is_uri(fmt_json_body(value)) && !fmt_cloudevent_is_own(fmt_json_body(value)) ? name
                                                                                                                : none;
    return a == FMT_CE_ATTRIBUTES ? name : none;
}

/* Members of metadata that become attributes. */
struct extensions {
    struct esdb_text name[FMT_CLOUDEVENT_EXTENSIONS_MAX], value[FMT_CLOUDEVENT_EXTENSIONS_MAX];
    size_t count;
    bool complete;       /* there are no other members of metadata */
    bool has_source;     /* one of them is the source */
    struct esdb_text id; /* the CloudEvent's own id, which was too long for event_id; at == NULL: it is event_id */
};

/* Returns whether event_id was derived from metadata.id, which is too long for an event id. Exits if out of memory. */
static bool is_own_id(struct esdb_text event_id, struct esdb_text source, struct esdb_text id) {
    struct esdb_text source_text, id_text;
    struct esdb_error err = {0};
    char made[37] = "", *text;
    int rc = 0;

    if (*id.at != '"' || event_id.len != sizeof made - 1 || id.len <= FMT_EVENT_ID_MAX)
        return false;
    text = cmd_alloc(source.len + id.len);
    source_text = (struct esdb_text){text, fmt_json_decode(source, text, source.len)};
    id_text.at = text + source_text.len;
    id_text.len = fmt_json_decode(id, text + source_text.len, id.len);
    if (id_text.len > FMT_EVENT_ID_MAX)
        rc = esdb_cloudevent_id(source_text, id_text, made, &err);
    free(text);
    if (rc < 0)
        exit(cmd_report(rc, &err));
    return memcmp(made, event_id.at, event_id.len) == 0;
}

static void choose_extensions(struct esdb_text metadata, struct esdb_text event_id, struct extensions *x) {
    struct fmt_json_walk w;
    struct esdb_text key, value, source = {NULL, 0};

    *x = (struct extensions){.complete = true};
    if (!metadata.at)
        return;
    x->complete = *metadata.at == '{' && metadata.len > 2;
    fmt_json_walk_init(&w, metadata);
    while (*metadata.at == '{' && fmt_json_next_member(&w, &key, &value)) {
        struct esdb_text name = attribute_for(key, value);

        for (size_t i = 0; i < x->count && name.at; i++)
            if (fmt_text_equal(x->name[i], name))
                x->count = FMT_CLOUDEVENT_EXTENSIONS_MAX; /* duplicate name */
        if (x->count == FMT_CLOUDEVENT_EXTENSIONS_MAX) {
            *x = (struct extensions){0};
            return;
        }
        if (!name.at && !x->id.at && fmt_cloudevent_find(fmt_json_body(key)) == FMT_CE_ID) {
            x->id = value;
            continue;
        }
        if (!name.at) {
            x->complete = false;
            continue;
        }
        x->name[x->count] = name;
        x->value[x->count++] = value;
        if (fmt_cloudevent_find(name) == FMT_CE_SOURCE)
            source = value;
    }
    x->has_source = source.at;
    if (x->id.at && (!source.at || !is_own_id(event_id, source, x->id))) {
        x->id.at = NULL;
        x->complete = false;
    }
}

static void put_name(struct cmd_out *out, const char *name) {
    cmd_out_printf(out, ",\"%s\":", name);
}

static char store_id[37];

void cmd_cloudevents_set_store_id(struct esdb_text id) {
    snprintf(store_id, sizeof store_id, "%.*s", (int)id.len, is_uri(id) ? id.at : "");
}

const char *cmd_cloudevents_store_id(void) {
    struct esdb_settings s = {0};

    if (cmd_opened_store()) {
        esdb_get_settings(cmd_opened_store(), &s);
        es_uuid_print(s.store_id, store_id);
    }
    return store_id;
}

static void put_source(struct cmd_out *out, struct esdb_text stream_id) {
    static const char plain[] = "-._~";

    put_name(out, "source");
    cmd_out_printf(out, "\"" FMT_CLOUDEVENT_SCHEME "%s/", cmd_cloudevents_store_id());
    for (size_t i = 0; i < stream_id.len; i++) {
        char c = stream_id.at[i];

        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || (c && strchr(plain, c)))
            cmd_out_add(out, &c, 1);
        else
            cmd_out_printf(out, "%%%02X", (unsigned char)c);
    }
    cmd_out_text(out, "\"");
}

static void put_time(struct cmd_out *out, uint64_t epoch_us) {
    char text[ES_RFC3339_ROOM];

    if (epoch_us > ES_RFC3339_LAST_US)
        return;
    put_name(out, "time");
    cmd_out_printf(out, "\"%s\"", es_rfc3339(epoch_us, ES_TO_MICROSECONDS, text));
}

static void put_metadata(struct cmd_out *out, const struct esdb_event *e, const struct extensions *x) {
    for (size_t i = 0; i < x->count; i++) {
        cmd_out_printf(out, ",\"%.*s\":", (int)x->name[i].len, x->name[i].at);
        cmd_out_stored_json(out, x->value[i]);
    }
    if (!x->complete) {
        put_name(out, "esdbmetadata");
        cmd_out_json(out, e->metadata);
    }
    if (e->metadata_content_type.len > 0) {
        put_name(out, "esdbmetadatatype");
        cmd_out_json(out, e->metadata_content_type);
    }
}

void cmd_cloudevents_print(struct cmd_out *out, const struct esdb_event *e) {
    struct extensions x;

    choose_extensions(e->metadata, e->event_id, &x);
    cmd_out_text(out, "{\"specversion\":\"1.0\",\"id\":");
    if (x.id.at)
        cmd_out_stored_json(out, x.id);
    else
        cmd_out_json(out, e->event_id);
    if (!x.has_source)
        put_source(out, e->stream_id);
    put_name(out, "type");
    cmd_out_json(out, e->event_type);
    put_name(out, "subject");
    cmd_out_json(out, e->stream_id);
    put_time(out, e->epoch_us);
    cmd_out_printf(out, ",\"esdbversion\":\"%" PRIu64 "\",\"esdbposition\":\"%" PRIu64 "\"", e->version, e->position);
    put_metadata(out, e, &x);
    if (e->data_content_type.len > 0 || e->data.at) {
        put_name(out, "datacontenttype");
        cmd_out_json(out, e->data_content_type.len > 0 ? e->data_content_type : fmt_text("application/json"));
    }
    if (e->data.at && e->binary) {
        put_name(out, "data_base64");
        cmd_out_text(out, "\"");
        cmd_out_base64(out, e->data);
        cmd_out_text(out, "\"");
    } else if (e->data.at) {
        put_name(out, "data");
        cmd_out_stored_json(out, e->data);
    }
    cmd_out_text(out, "}");
}
