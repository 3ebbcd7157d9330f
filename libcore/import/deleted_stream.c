/* deleted_stream.c: explains why a repeated import leaves its deleted stream empty. See importing.h.
 *
 * Deleting a stream keeps the progress of --resume. That surprises whoever wants to correct an import, but a job that imports,
 * processes and deletes a queue relies on it. So only a person is told. */
#include <stdio.h>

#include "format/system_streams.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/import/importing.h"
#include "libcore/index/tombstones.h"

static bool has_progress(esdb *db, const char *name) {
    struct esdb_stream_info info;
    char stream[256];

    snprintf(stream, sizeof stream, FMT_IMPORT_PREFIX "%s", name);
    return esdb_stream_info(db, fmt_text(stream), &info, NULL) == 0;
}

void es_import_hint_at_deletion(esdb *db, const struct esdb_import_options *o, const struct es_dialect *dialect) {
    struct es_stream_tombstones tombstones;
    struct esdb_stream_info info;

    if (!o->resume || !o->stream_id.at || !es_is_watched())
        return;
    if (esdb_stream_info(db, o->stream_id, &info, NULL) != ESDB_ENOTFOUND || !has_progress(db, o->resume))
        return;
    if (es_tombstones_of(db, o->stream_id, UINT64_MAX, &tombstones, NULL) != 0 ||
        (tombstones.deleted_before == 0 && !tombstones.closed))
        return;
    /* A permanently deleted stream takes no events, and --skip-known also skips the deleted ones. */
    const char *also = tombstones.closed      ? " and another STREAM"
                       : dialect->may_overlap ? " and leave out --skip-known"
                                              : "";

    es_hint("%s is deleted, but --resume %s still skips what it has imported; to import that again, use a new NAME%s",
            ES_SHELL_TEXT(o->stream_id), ES_SHELL_WORD(o->resume), also);
}
