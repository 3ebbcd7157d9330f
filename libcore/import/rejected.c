#include "libcore/import/rejected.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/files/handle.h"
#include "libcore/schema/schema.h"

struct removal {
    struct es_rejected *rejected;
    const struct esdb_import_options *o;
    uint64_t *lines;
    uint32_t count;
    bool *removed; /* by index in the batch */
    bool any;
};

static int take_invalid(void *context, uint32_t index, const struct esdb_error *why) {
    struct removal *m = context;
    struct esdb_error named = {0};

    if (m->o->form == ESDB_IMPORT_EVENT)
        named = *why;
    else
        es_fail(&named, why->code, "line %" PRIu64 ": %s", m->lines[index], why->text);
    m->any = m->removed[index] = true;
    if (m->o->skip_bad) {
        m->rejected->skipped++;
        if (m->o->tell)
            m->o->tell(m->o->context, named.text);
        return 0;
    }
    m->rejected->line = m->lines[index];
    m->rejected->err = named;
    while (index < m->count)
        m->removed[index++] = true;
    return ESDB_END;
}

/* If the check breaks down midway, the next attempt to append reports that. */
void es_rejected_each(esdb *db, const esdb_batch *b, es_rejected_fn fn, void *context) {
    if (db->schemas)
        (void)es_schemas_each_invalid(db->schemas, b, db->checks_all, fn, context, NULL);
}

bool es_rejected_remove(struct es_rejected *r, esdb *db, const struct es_remote_store *remote,
                        const struct esdb_import_options *o, esdb_batch *b, struct es_buffer *lines) {
    struct removal m = {r, o, (uint64_t *)(void *)lines->at, (uint32_t)(lines->len / sizeof(uint64_t)), NULL, false};

    if (!(m.removed = calloc(esdb_batch_count(b) + 1, sizeof *m.removed)))
        return false;
    if (remote)
        remote->each_invalid(b, take_invalid, &m);
    else
        es_rejected_each(db, b, take_invalid, &m);

    /* The progress record of `resume` covers the whole frame. */
    bool again = m.any && (o->skip_bad || (!o->atomic && !o->resume && !m.removed[0]));

    if (again) {
        es_batch_remove(b, m.removed);
        lines->len = 0;
        for (uint32_t i = 0; i < m.count; i++)
            if (!m.removed[i]) {
                m.lines[lines->len / sizeof *m.lines] = m.lines[i];
                lines->len += sizeof *m.lines;
            }
    }
    free(m.removed);
    return again;
}
