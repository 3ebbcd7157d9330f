#include "libcore/retention/closed_names.h"

#include <errno.h>

#include "libcore/base/json_object.h"
#include "libcore/base/pool.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/retention/retention.h"
#include "libcore/stream/closed_notes.h"

/* Lists those that still have their names. They are copied, since the table is going to grow. */
static int list_closed(const struct es_tombstones *tombstones, struct es_pool *memory, struct es_buffer *out) {
    for (size_t i = 0; i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        struct esdb_text name = es_tombstones_name(tombstones, e);
        if (e->name_len == 0 || e->first_version != UINT64_MAX || fmt_is_system(name))
            continue;
        if (es_pool_keep(memory, &name) < 0 || es_buffer_add(out, &name, sizeof name) < 0)
            return -ENOMEM;
    }
    return 0;
}

/* The metadata tells a reader whether it has missed a notice, or has a state that must go. */
static int make_metadata(const struct es_holds *holds, struct esdb_text name, uint64_t closed_at,
                         struct es_pool *memory, struct esdb_text *out) {
    struct es_buffer json = {0};
    es_put_object(&json, NULL);
    es_put_number(&json, ES_CLOSED_AT_KEY, closed_at);
    es_holds_describe(holds, name, &json);
    es_put_end(&json);
    *out = es_buffer_text(&json);
    int rc = es_buffer_check(&json);
    if (rc == 0)
        rc = es_pool_keep(memory, out);
    es_buffer_release(&json);
    return rc;
}

/* Records the names that no subscription awaits, and leaves only those in the list. *outdated counts the others that may go:
 * the log has only older tombstones of them, so another node has recorded them already. */
static int note_unawaited(esdb *db, struct es_pool *memory, struct esdb_text *names, size_t *count, size_t *outdated,
                          struct esdb_error *err) {
    struct esdb_text *metadata = es_pool_alloc(memory, *count * sizeof *metadata);
    struct es_holds holds;
    size_t kept = 0;
    if (!metadata)
        return -ENOMEM;
    int rc = es_holds_load(db, &holds, err);
    for (size_t i = 0; rc == 0 && i < *count; i++) {
        struct esdb_text holder = {0};
        uint64_t closed_at = 0, needed = es_holds_find_notices(&holds, names[i], &holder);
        rc = es_closed_position(db, names[i], &closed_at, err);
        if (rc == ESDB_END) {
            ++*outdated;
            rc = 0;
        } else if (rc == 0 && needed > closed_at) {
            rc = make_metadata(&holds, names[i], closed_at, memory, &metadata[kept]);
            es_holds_warn_of_name(&holds, names[i]);
            names[kept++] = names[i];
        } else if (rc == 0) {
            es_warn(ES_WARN_INCOMPLETE_ERASURE,
                    "%.*s: its name is kept until the subscription %.*s has processed the deletion", (int)names[i].len,
                    names[i].at, (int)holder.len, holder.at);
        }
    }
    es_holds_release(&holds);
    *count = kept;
    return rc == 0 ? es_closed_note(db, names, metadata, kept, err) : rc;
}

int es_closed_names_forget(esdb *db, struct es_tombstones *tombstones, size_t *count, struct esdb_error *err) {
    struct es_pool memory = {0};
    struct es_buffer list = {0};
    int rc = list_closed(tombstones, &memory, &list);
    struct esdb_text *names = (struct esdb_text *)(void *)list.at;
    size_t noted = list.len / sizeof *names, outdated = 0;
    if (rc == 0 && noted > 0)
        rc = note_unawaited(db, &memory, names, &noted, &outdated, err);
    for (size_t i = 0; rc == 0 && i < noted; i++)
        rc = es_tombstones_forget(tombstones, names[i]);
    *count = noted + outdated;
    es_buffer_release(&list);
    es_pool_release(&memory);
    return rc;
}
