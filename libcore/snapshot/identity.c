/* identity.c: see identity.h. */
#include "libcore/snapshot/identity.h"

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

struct es_snapshot_identity es_snapshot_identify(struct esdb_text metadata) {
    struct es_snapshot_identity id = {.fold = fmt_json_get(metadata, "fold"),
                                      .aggregate = fmt_json_get(metadata, "$aggregate")};
    uint64_t computed, upcast_at;
    if (id.fold.at) {
        id.saver = ES_SAVER_FOLD;
        id.replaces = fmt_json_get(metadata, "replaces");
        id.schemas = fmt_json_get(metadata, "schemas");
        id.computed_end = es_json_number(metadata, "computed", &computed) ? computed + 1 : 0;
        id.upcasts = fmt_text_find(id.fold, FMT_TEXT(ES_SIGNATURE_UPCAST));
        id.is_from_program = fmt_json_get(metadata, "from_program").at;
    } else if (id.aggregate.at) {
        id.saver = ES_SAVER_AGGREGATE;
        id.upcasts = es_json_number(id.aggregate, "upcast_at", &upcast_at);
    } else if (fmt_text_is(fmt_json_get(metadata, "kind"), "\"" ES_KIND_OF_PROGRAMS "\"")) {
        id.saver = ES_SAVER_PROGRAM;
    }
    return id;
}

struct esdb_text es_snapshot_kind_name(const struct es_snapshot_identity *id) {
    if (id->saver != ES_SAVER_FOLD)
        return fmt_text(id->saver == ES_SAVER_AGGREGATE ? ES_KIND_OF_AGGREGATES : ES_KIND_OF_PROGRAMS);
    const bool is_string = id->fold.len > 2 && *id->fold.at == '"';
    return is_string ? (struct esdb_text){id->fold.at + 1, id->fold.len - 2} : id->fold;
}

bool es_snapshot_is_programs(void *unused, const struct es_snapshot_identity *id) {
    (void)unused;
    return id->saver != ES_SAVER_FOLD;
}
