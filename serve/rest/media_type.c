/* media_type.c: see media_type.h. */
#include "serve/rest/media_type.h"

#include <string.h>

#define ESCAPE 0x1b /* switches the character set in ISO 2022 */

/* Every append comes here several times, and most types differ within a few letters. */
bool sv_type_begins(const char *type, const char *prefix) {
    if (!type)
        return false;
    while (*prefix != '\0' && (*type == *prefix || (*type >= 'A' && *type <= 'Z' && *type + ('a' - 'A') == *prefix))) {
        type++;
        prefix++;
    }
    return *prefix == '\0';
}

static size_t name_length(const char *type) {
    return strcspn(type, "; \t");
}

bool sv_is_type(const char *type, const char *name) {
    return sv_type_begins(type, name) && name_length(type) == strlen(name);
}

bool sv_is_json_type(const char *type) {
    size_t len = type ? name_length(type) : 0, suffix = strlen("/json");

    return len > suffix &&
           (sv_type_begins(type + len - suffix, "/json") || sv_type_begins(type + len - suffix, "+json"));
}

bool sv_is_cloudevents_type(const char *type) {
    return sv_type_begins(type, HTTP_CLOUDEVENTS);
}

/* `prefix` is a name and "=". */
static struct esdb_text parameter_of(const char *type, const char *prefix) {
    while (type && (type = strchr(type, ';')) != NULL) {
        type += 1 + strspn(type + 1, " \t");
        if (sv_type_begins(type, prefix)) {
            type += strlen(prefix);
            type += *type == '"';
            return (struct esdb_text){type, strcspn(type, "\"; \t")};
        }
    }
    return (struct esdb_text){NULL, 0};
}

static bool is_named(struct esdb_text value, const char *name) {
    return value.len == strlen(name) && sv_type_begins(value.at, name);
}

bool sv_lacks_header_row(const char *type) {
    return is_named(parameter_of(type, "header="), "absent");
}

static bool is_ascii_text(struct esdb_text text) {
    for (size_t i = 0; i < text.len; i++)
        if ((unsigned char)text.at[i] >= 0x80 || text.at[i] == '\0' || text.at[i] == ESCAPE)
            return false;
    return true;
}

struct esdb_text sv_foreign_charset(const char *type, struct esdb_text text) {
    struct esdb_text charset = parameter_of(type, "charset=");

    if (charset.len == 0 || is_named(charset, "utf-8") || is_named(charset, "utf8") || is_named(charset, "us-ascii") ||
        is_ascii_text(text))
        return (struct esdb_text){NULL, 0};
    return charset;
}
