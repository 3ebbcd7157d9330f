/* binary_cloudevent.c: see binary_cloudevent.h. */
#include "serve/rest/binary_cloudevent.h"

#include <ctype.h>
#include <strings.h>

#include "format/text/base64.h"
#include "format/text/json.h"
#include "format/text/utf8.h"

#define PREFIX "ce-"
#define STRUCTURED "application/cloudevents"

bool sv_is_binary_cloudevent(const struct http_request *r) {
    const char *type;

    if (!sv_header(r, PREFIX "specversion"))
        return false;
    type = sv_header(r, "Content-Type");
    return !type || strncasecmp(type, STRUCTURED, strlen(STRUCTURED)) != 0;
}

/* ---- attributes ---- */

/* Removes the quotes of a quoted string, and decodes %XX. Many senders do not encode, so any other % stands for itself. */
static void decode(const char *at, struct http_buffer *out) {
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
        } else if (c == '%' && end - at > 2 && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            c = (char)strtol((const char[]){at[1], at[2], '\0'}, NULL, 16);
            at += 2;
        }
        sv_add(out, &c, 1);
    }
}

static void put_attribute(struct http_buffer *event, const char *name, struct esdb_text value) {
    size_t name_at;

    sv_text(event, event->len == 0 ? "{" : ",");
    name_at = event->len;
    sv_string(event, fmt_text(name));
    for (size_t i = name_at; i < event->len; i++)
        event->at[i] = (char)tolower((unsigned char)event->at[i]);
    sv_text(event, ":");
    sv_string(event, value);
}

static bool put_attributes(struct http_request *r, struct http_buffer *event) {
    struct http_buffer text = {0};
    const char *name, *value;
    bool is_valid = true;

    sv_reserve(&text, 1);
    for (size_t at = 0; is_valid && (name = sv_next_header(r, &at, &value)) != NULL;) {
        if (strncasecmp(name, PREFIX, strlen(PREFIX)) != 0)
            continue;
        text.len = 0;
        decode(value, &text);
        if (fmt_utf8_valid(text.at, text.len, NULL))
            put_attribute(event, name + strlen(PREFIX), (struct esdb_text){text.at, text.len});
        else
            is_valid = sv_problem(r, 400, 8, "CloudEvent: %.60s is not UTF-8", name);
    }
    sv_release_buffer(&text);
    return is_valid;
}

/* ---- data ---- */

static bool is_json_type(const char *type) {
    size_t len = strcspn(type, "; \t"), suffix = strlen("/json");

    return len > suffix && (strncasecmp(type + len - suffix, "/json", suffix) == 0 ||
                            strncasecmp(type + len - suffix, "+json", suffix) == 0);
}

/* Without a type, the data is JSON if it can be. */
static bool put_data(struct http_request *r, const char *type, struct http_buffer *event) {
    const struct http_buffer *body = &r->body;
    struct fmt_json_error wrong;
    struct fmt_json_value value;

    if (body->len == 0)
        return true;
    if ((!type || is_json_type(type)) && fmt_json_scan(body->at, body->len, &value, &wrong) == FMT_JSON_OK) {
        sv_text(event, ",\"data\":");
        event->len += fmt_json_strip(&value, sv_reserve(event, value.len));
        return true;
    }
    if (type && is_json_type(type))
        return sv_problem(r, 400, 8, "CloudEvent: the data is not JSON, although its type says so: byte %zu: %s",
                          wrong.offset + 1, wrong.what);
    sv_text(event, ",\"data_base64\":\"");
    event->len += fmt_base64_encode(body->at, body->len, sv_reserve(event, fmt_base64_encoded_size(body->len)));
    sv_text(event, "\"");
    return true;
}

bool sv_structure_cloudevent(struct http_request *r) {
    const char *attribute = sv_header(r, PREFIX "datacontenttype"), *type = sv_parameter(r, "content-type");
    struct http_buffer event = {0};
    bool is_valid = put_attributes(r, &event);

    if (!type && !attribute)
        type = sv_header(r, "Content-Type");
    if (type)
        put_attribute(&event, "datacontenttype", fmt_text(type));
    is_valid = is_valid && put_data(r, type ? type : attribute, &event);
    sv_text(&event, "}");
    sv_release_buffer(&r->body);
    r->body = event;
    return is_valid;
}
