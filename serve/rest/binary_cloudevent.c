/* binary_cloudevent.c: see binary_cloudevent.h. */
#include "serve/rest/binary_cloudevent.h"

#include <ctype.h>
#include <strings.h>

#include "format/limits.h"
#include "format/text/encoding.h"
#include "format/text/hex.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "serve/rest/media_type.h"

#define PREFIX "ce-"

/* Returns the attribute that a header stands for, or NULL. */
static const char *attribute_of(const char *header) {
    bool has_prefix = (header[0] | 0x20) == 'c' && (header[1] | 0x20) == 'e' && header[2] == '-';

    return has_prefix ? header + strlen(PREFIX) : NULL;
}

bool sv_has_cloudevent_headers(const struct http_request *r) {
    static const char *const required[] = {"specversion", "id", "source", "type"};
    const char *header, *value;

    for (size_t at = 0; (header = sv_next_header(r, &at, &value)) != NULL;)
        for (size_t i = 0; attribute_of(header) && i < sizeof required / sizeof *required; i++)
            if (strcasecmp(attribute_of(header), required[i]) == 0)
                return true;
    return false;
}

/* ---- attributes ---- */

/* Removes the quotes of a quoted string, and decodes %XX. Many senders do not encode, so any other % stands for itself. */
static void decode(const char *at, struct es_buffer *out) {
    const char *end = at + strlen(at);
    bool is_quoted = end - at >= 2 && at[0] == '"' && end[-1] == '"';

    if (is_quoted) {
        at++;
        end--;
    }
    for (; at < end; at++) {
        char c = *at;

        if (is_quoted && c == '\\' && end - at > 1) {
            c = *++at;
        } else if (c == '%' && end - at > 2 && fmt_hex_digit(at[1]) >= 0 && fmt_hex_digit(at[2]) >= 0) {
            fmt_hex_parse(at + 1, 1, &c);
            at += 2;
        }
        es_buffer_add(out, &c, 1);
    }
}

static void put_attribute(struct es_buffer *event, const char *name, struct esdb_text value) {
    size_t name_at = event->len;

    es_put_key(event, fmt_text(name));
    for (size_t i = name_at; i < event->len; i++)
        event->at[i] = (unsigned char)tolower(event->at[i]);
    es_put_text(event, NULL, value);
}

static bool put_attributes(struct http_request *r, struct es_buffer *event) {
    struct es_buffer text = {0};
    const char *name, *value;
    bool is_valid = true;

    for (size_t at = 0; is_valid && (name = sv_next_header(r, &at, &value)) != NULL;) {
        if (!attribute_of(name))
            continue;
        text.len = 0;
        decode(value, &text);
        if (!sv_check_buffer(r, &text))
            is_valid = false;
        else if (text.len == 0 || fmt_utf8_valid(text.chars, text.len, NULL))
            put_attribute(event, attribute_of(name), es_buffer_text(&text));
        else
            is_valid = sv_problem(r, 400, ES_EXIT_INVALID, "CloudEvent: %.60s is not UTF-8", name);
    }
    es_buffer_release(&text);
    return is_valid;
}

/* ---- data ---- */

/* Text in another character set stays as it was sent, with the type that says so. */
static bool is_text(const char *type, struct esdb_text data) {
    return sv_type_begins(type, "text/") && !sv_foreign_charset(type, data).at &&
           fmt_utf8_valid(data.at, data.len, NULL);
}

/* Without a type, the data is JSON if it can be. */
static bool put_data(struct http_request *r, const char *type, struct esdb_text data, struct es_buffer *event) {
    size_t bom = fmt_bom(data.at, data.len);
    struct fmt_json_error wrong;
    struct fmt_json_value value;

    if (data.len == 0)
        return true;
    if ((!type || sv_is_json_type(type)) &&
        fmt_json_scan(data.at + bom, data.len - bom, &value, &wrong) == FMT_JSON_OK) {
        es_put_key(event, FMT_TEXT("data"));
        if (es_buffer_reserve(event, value.len) == 0)
            event->len += fmt_json_strip(&value, event->chars + event->len);
        return true;
    }
    if (sv_is_json_type(type))
        return sv_problem(r, 400, ES_EXIT_INVALID,
                          "CloudEvent: the data is not JSON, although its type says so: byte %zu: %s",
                          bom + wrong.offset + 1, wrong.what);
    if (data.len > FMT_EVENT_SIZE_MAX)
        return sv_problem(r, 400, ES_EXIT_INVALID, "event larger than 16 MiB");
    if (is_text(type, data)) {
        es_put_text(event, "data", data);
    } else {
        es_put_key(event, FMT_TEXT("data_base64"));
        sv_add_base64(event, data, "\"");
    }
    return true;
}

bool sv_structure_cloudevent(struct http_request *r, struct es_buffer *body) {
    const char *attribute = sv_header(r, PREFIX "datacontenttype"), *type = sv_parameter(r, "content-type");
    struct es_buffer event = {0};

    es_put_object(&event, NULL);
    bool is_valid = put_attributes(r, &event);

    if (!type && !attribute)
        type = sv_header(r, "Content-Type");
    if (type)
        put_attribute(&event, "datacontenttype", fmt_text(type));
    is_valid = is_valid && put_data(r, type ? type : attribute, es_buffer_text(body), &event);
    es_put_end(&event);
    es_buffer_release(body);
    *body = event;
    return is_valid && sv_check_buffer(r, &event);
}
