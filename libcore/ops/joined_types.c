/* joined_types.c: see joined_types.h. */
#include "libcore/ops/joined_types.h"

#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/buffer.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"

/* 0: an event has the type. ESDB_END: none has. This is no sample, because a script must get the same warning in a store of any
 * size. */
static int find_type(esdb *db, struct esdb_text type) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    esdb_cursor *cursor = NULL;
    struct esdb_query q;
    struct esdb_event e;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_REVERSE;
    q.types = &type;
    q.type_count = 1;

    int rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, NULL);

    if (rc == 0)
        rc = esdb_cursor_next(cursor, &e, NULL);
    esdb_cursor_close(cursor);
    es_audience_swap(user);
    return rc;
}

/* Adds " --type A --type B" for the list "A,B". Returns false unless all of these types exist. */
static bool split_types(esdb *db, struct esdb_text list, struct es_buffer *options) {
    while (list.len > 0) {
        const char *comma = memchr(list.at, ',', list.len);
        const struct esdb_text type = {list.at, comma ? (size_t)(comma - list.at) : list.len};

        if (type.len == 0 || find_type(db, type) != 0)
            return false;
        es_buffer_printf(options, " --type %s", ES_SHELL_TEXT(type));
        list = (struct esdb_text){list.at + type.len, list.len - type.len};
        while (fmt_text_skip(&list, ",") || fmt_text_skip(&list, " "))
            continue;
    }
    return true;
}

int es_check_joined_types(esdb *db, const struct esdb_query *q) {
    int rc = 0;

    if (q->flags & ESDB_UPCAST || es_is_accepted(ES_WARN_DOUBTFUL_ARGUMENT))
        return 0;
    for (size_t i = 0; i < q->type_count; i++) {
        const struct esdb_text type = q->types[i];
        struct es_buffer options = {0};

        if (type.len > 0 && memchr(type.at, ',', type.len) && find_type(db, type) == ESDB_END &&
            split_types(db, type, &options))
            rc = es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                            "no event has the type %s; for several types, repeat the option:%.*s", ES_SHELL_TEXT(type),
                            (int)options.len, options.len > 0 ? options.chars : "");
        es_buffer_release(&options);
    }
    return rc;
}
