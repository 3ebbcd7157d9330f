/* metadata_members.c: see metadata_members.h. */
#include "libcore/import/metadata_members.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/json.h"
#include "format/json_path.h"
#include "libcore/base/error.h"

int es_members_check(struct esdb_text object, struct esdb_error *err) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;

    if (object.at && (fmt_json_scan(object.at, object.len, &v, &wrong) != FMT_JSON_OK || v.kind != '{' || v.has_space))
        return es_fail(err, ESDB_EUSAGE, "metadata must be a JSON object without white space");
    return 0;
}

int es_members_init(struct es_members *m, struct esdb_text object, const char *replacing, struct esdb_error *err) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    *m = (struct es_members){.size = 2};
    if (!object.at)
        return 0;
    if (!(m->at = calloc(fmt_json_count(object) + 1, sizeof *m->at)))
        return es_fail(err, -ENOMEM, "metadata");
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        char *text = malloc(key.len);

        if (!text)
            return es_fail(err, -ENOMEM, "metadata");
        m->at[m->count++] = (struct es_member){
            {text, fmt_json_decode(key, text, key.len)},
            {key.at, (size_t)(value.at + value.len - key.at)},
            value,
            replacing && fmt_json_string_equal(key, (struct esdb_text){replacing, strlen(replacing)})};
        m->size += (size_t)(value.at + value.len - key.at) + 1;
    }
    return 0;
}

void es_members_release(struct es_members *m) {
    while (m->count > 0)
        free((char *)m->at[--m->count].key.at);
    free(m->at);
    m->at = NULL;
}

size_t es_members_merge(const struct es_members *m, char *object, size_t len) {
    for (size_t i = 0; i < m->count; i++) {
        struct esdb_text add = m->at[i].json, own;
        char *at = object + len - 1; /* the '}' */
        size_t removed = 0;

        if (!fmt_json_member((struct esdb_text){object, len}, m->at[i].key, &own)) {
            if (len > 2) {
                *at++ = ',';
                *at = '}';
                len++;
            }
        } else if (m->at[i].replaces) {
            at = (char *)own.at;
            removed = own.len;
            add = m->at[i].value;
        } else {
            continue;
        }
        memmove(at + add.len, at + removed, (size_t)(object + len - at) - removed);
        memcpy(at, add.at, add.len);
        len = len + add.len - removed;
    }
    return len;
}
