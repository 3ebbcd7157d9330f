#include "libcore/base/pool.h"

#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/esdb.h"
#include "libcore/os/memory_budget.h"

void *es_pool_alloc(struct es_pool *p, size_t size) {
    void *block = es_calloc(1, size ? size : 1);
    if (block && es_buffer_add(&p->blocks, &block, sizeof block) < 0) {
        free(block);
        return NULL;
    }
    return block;
}

int es_pool_keep(struct es_pool *p, struct esdb_text *text) {
    char *copy = es_pool_alloc(p, text->len);
    if (!copy)
        return -ENOMEM;
    if (text->len > 0)
        memcpy(copy, text->at, text->len);
    text->at = copy;
    return 0;
}

int es_pool_string(struct es_pool *p, struct esdb_text json, struct esdb_text *out) {
    if (!json.at)
        return 0;
    if (json.len < 2 || json.at[0] != '"')
        return ESDB_EINVALID;
    char *text = es_pool_alloc(p, json.len);
    if (!text)
        return -ENOMEM;
    *out = (struct esdb_text){text, fmt_json_decode(json, text, json.len)};
    return out->len <= json.len ? 0 : ESDB_EINVALID;
}

int es_pool_strings(struct es_pool *p, struct esdb_text array, const struct esdb_text **out, size_t *count) {
    struct fmt_json_walk w;
    struct esdb_text element;
    if (array.len == 0 || array.at[0] != '[')
        return ESDB_EINVALID;
    size_t room = fmt_json_count(array), n = 0;
    struct esdb_text *strings = es_pool_alloc(p, room * sizeof *strings);
    int rc = strings ? 0 : -ENOMEM;
    fmt_json_walk_init(&w, array);
    while (rc == 0 && n < room && fmt_json_element(&w, &element))
        rc = es_pool_string(p, element, &strings[n++]);
    if (rc < 0)
        return rc;
    *out = strings;
    *count = n;
    return 0;
}

void es_pool_release(struct es_pool *p) {
    void **blocks = (void **)(void *)p->blocks.at;
    for (size_t i = 0; i < p->blocks.len / sizeof *blocks; i++)
        free(blocks[i]);
    es_buffer_release(&p->blocks);
}
