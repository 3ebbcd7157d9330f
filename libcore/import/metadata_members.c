/* metadata_members.c: see metadata_members.h. */
#include "libcore/import/metadata_members.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/json.h"
#include "format/json_path.h"
#include "libcore/base/error.h"

int es_members_init(struct es_members *m, struct esdb_text object, struct esdb_error *err) {
    struct esdb_text key, value;
    struct fmt_json_error wrong;
    struct fmt_json_value v;
    struct fmt_json_walk w;

    *m = (struct es_members){.size = 2};
    if (!object.at)
        return 0;
    if (fmt_json_scan(object.at, object.len, &v, &wrong) != FMT_JSON_OK || v.kind != '{' || v.has_space)
        return es_fail(err, ESDB_EUSAGE, "metadata must be a JSON object without white space");
    if (!(m->at = calloc(fmt_json_count(object) + 1, sizeof *m->at)))
        return es_fail(err, -ENOMEM, "metadata");
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        char *text = malloc(key.len);

        if (!text)
            return es_fail(err, -ENOMEM, "metadata");
        m->at[m->count++] = (struct es_member){{text, fmt_json_decode(key, text, key.len)},
                                               {key.at, (size_t)(value.at + value.len - key.at)}};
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
    struct esdb_text given = {object, len}, own;
    char *p = object + len - 1; /* overwrite the '}' */

    for (size_t i = 0; i < m->count; i++) {
        if (fmt_json_member(given, m->at[i].key, &own))
            continue;
        if (p[-1] != '{')
            *p++ = ',';
        memcpy(p, m->at[i].json.at, m->at[i].json.len);
        p += m->at[i].json.len;
    }
    *p++ = '}';
    return (size_t)(p - object);
}
