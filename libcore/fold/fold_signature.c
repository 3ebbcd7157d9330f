/* fold_signature.c: how a state was made, and so which folds may continue from it. The metadata of a snapshot is
 *
 *   {"fold":"jq PROGRAM init STATE upcast zone ZONE skip-invalid","computed":VERSION,"schemas":{"TYPE":"SCHEMA"}}
 *
 * with checksums for PROGRAM, STATE and SCHEMA (FORMAT.md, "Snapshots"). Only the types of the stream's events are listed:
 * a snapshot may be all that is left of them, and must outlive changes to the schemas of other types. A fold that has taken over
 * the snapshot of another kind adds "replaces":"KIND". */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/event.h"
#include "libcore/base/json_object.h"
#include "libcore/fold/fold.h"
#include "libcore/snapshot/kinds.h"
#include "libcore/snapshot/snapshot_schemas.h"

#define SCHEMAS_SIZE_MAX 4096u /* the list is searched for each event; ES_SNAPSHOT_ALL_TYPES ends a longer one */

/* ---- signatures ---- */

/* The parts that a signature has if they apply to the fold. A projection does not record its start, which is the initial state and
 * upcasting. */
enum { START = 1, ZONE = 2, SKIPS = 4, OF_PROJECTION = ZONE | SKIPS, OF_SNAPSHOT = START | ZONE | SKIPS };

static struct esdb_text sign(const esdb_fold *f, unsigned parts, char out[ES_FOLD_SIGNATURE_ROOM]) {
    static const char *const names[] = {
        [ESDB_FOLD_REDUCE] = "jq", [ESDB_FOLD_SUM] = "sum", [ESDB_FOLD_COUNT] = "count", [ESDB_FOLD_STATS] = "stats"};
    char kind[24], start[24] = "";
    if (f->kind == ESDB_FOLD_TAGGED)
        snprintf(kind, sizeof kind, "tagged%s", f->flags & ESDB_FOLD_DEEP ? " deep" : "");
    else
        snprintf(kind, sizeof kind, "%.5s %016" PRIx64, names[f->kind], fmt_checksum(f->program.at, f->program.len));
    if (parts & START && f->init.at)
        snprintf(start, sizeof start, ES_SIGNATURE_INIT "%016" PRIx64, fmt_checksum(f->init.at, f->init.len));
    snprintf(out, ES_FOLD_SIGNATURE_ROOM, "%s%s%s%.24s%s", kind, start,
             parts & START && f->schemas ? ES_SIGNATURE_UPCAST : "", parts & ZONE ? f->zone : "",
             parts & SKIPS && f->flags & ESDB_FOLD_SKIP_INVALID ? ES_SIGNATURE_SKIPS : "");
    return fmt_text(out);
}

struct esdb_text es_fold_signature(const esdb_fold *f, char out[ES_FOLD_SIGNATURE_ROOM]) {
    return sign(f, OF_PROJECTION, out);
}

void es_fold_init_checksum(const esdb_fold *f, char out[ES_FOLD_CHECKSUM_ROOM]) {
    const struct esdb_text unless_given = fmt_text(f->kind == ESDB_FOLD_TAGGED ? "{}" : "null");
    const struct esdb_text init = f->given_init.len > 0 ? es_buffer_text(&f->given_init) : unless_given;
    out[0] = '\0';
    if (f->kind == ESDB_FOLD_TAGGED || f->kind == ESDB_FOLD_REDUCE)
        snprintf(out, ES_FOLD_CHECKSUM_ROOM, "%016" PRIx64, fmt_checksum(init.at, init.len));
}

/* A state that was made without invalid events also serves folds that skip them. */
static bool matches(const esdb_fold *f, unsigned parts, struct esdb_text recorded) {
    char room[ES_FOLD_SIGNATURE_ROOM];
    return fmt_json_string_equal(recorded, sign(f, parts, room)) ||
           (f->flags & ESDB_FOLD_SKIP_INVALID &&
            fmt_json_string_equal(recorded, sign(f, parts & ~(unsigned)SKIPS, room)));
}

bool es_fold_is_without_zone(const esdb_fold *f, struct esdb_text recorded) {
    return f->zone[0] && matches(f, START | SKIPS, recorded);
}

/* Versions up to 1.5 recorded no time zone, so their states serve in any. */
bool es_fold_accepts(const esdb_fold *f, struct esdb_text recorded) {
    return matches(f, OF_PROJECTION, recorded) || (f->zone[0] && matches(f, SKIPS, recorded));
}

bool es_fold_is_of_other_zone(const esdb_fold *f, struct esdb_text recorded, bool is_of_snapshot) {
    char room[ES_FOLD_SIGNATURE_ROOM], beginning[ES_FOLD_SIGNATURE_ROOM + sizeof "\"" ES_SIGNATURE_ZONE];
    if (!f->zone[0] || !recorded.at || fmt_text_find(recorded, fmt_text(f->zone)))
        return false;
    snprintf(beginning, sizeof beginning, "\"%s" ES_SIGNATURE_ZONE, sign(f, is_of_snapshot ? START : 0, room).at);
    return fmt_text_begins(recorded, beginning);
}

/* ---- schemas ---- */

static bool records_schemas(const esdb_fold *f) {
    return f->schemas && f->flags & ESDB_FOLD_WILL_SAVE;
}

static int begin_schemas(struct es_fold_state *s, struct esdb_text recorded) {
    if (s->schemas)
        return 0;
    s->schemas = calloc(1, sizeof *s->schemas);
    return s->schemas ? es_buffer_add_text(s->schemas, recorded) : -ENOMEM;
}

static int renew_schemas(const esdb_fold *f, struct es_fold_state *s, struct esdb_text recorded) {
    if (begin_schemas(s, FMT_TEXT("")) < 0)
        return -ENOMEM;
    es_buffer_clear(s->schemas);
    es_snapshot_schemas_renew(f->schemas, recorded, s->schemas);
    return es_buffer_check(s->schemas);
}

int es_fold_note_snapshot(const esdb_fold *f, struct es_fold_state *s, const struct es_snapshot_identity *id) {
    s->lacked_zone = !s->is_taken_over && es_fold_is_without_zone(f, id->fold);
    if (!records_schemas(f))
        return 0;
    return s->is_taken_over ? renew_schemas(f, s, id->schemas) : begin_schemas(s, id->schemas);
}

int es_fold_note_type(const esdb_fold *f, struct es_fold_state *s, struct esdb_text type) {
    char room[ES_SCHEMA_CHECKSUM_ROOM];
    struct esdb_text noted;
    if (!records_schemas(f))
        return 0;
    if (begin_schemas(s, FMT_TEXT("{}")) < 0)
        return -ENOMEM;
    if (fmt_json_member(es_buffer_text(s->schemas), type, &noted))
        return 0;
    if (s->schemas->len > SCHEMAS_SIZE_MAX)
        type = FMT_TEXT(ES_SNAPSHOT_ALL_TYPES);
    if (!fmt_json_find(es_buffer_text(s->schemas), ES_SNAPSHOT_ALL_TYPES, &noted))
        es_object_add_text(s->schemas, type, es_snapshot_schema_checksum(f->schemas, type, room));
    return es_buffer_check(s->schemas);
}

/* ---- the metadata of snapshots ---- */

int es_fold_describe(const esdb_fold *f, struct es_fold_state *s, struct es_buffer *metadata) {
    char room[ES_FOLD_SIGNATURE_ROOM], version[24];
    /* A cursor does not tell the type of an event that it cannot upcast. */
    if (f->skipped.count > 0 && es_fold_note_type(f, s, FMT_TEXT(ES_SNAPSHOT_ALL_TYPES)) < 0)
        return -ENOMEM;
    const struct esdb_text kind = sign(f, OF_SNAPSHOT, room);
    es_object_add_text(metadata, FMT_TEXT("fold"), kind);
    /* Other schemas do not make another kind, and a program goes on needing its snapshots. */
    if (s->is_taken_over && !fmt_text_equal(f->former_kind, kind) && !fmt_text_is(f->former_kind, ES_KIND_OF_PROGRAMS))
        es_object_add_text(metadata, FMT_TEXT("replaces"), f->former_kind);
    else if (s->lacked_zone)
        es_object_add_text(metadata, FMT_TEXT("replaces"), sign(f, START | SKIPS, room));
    snprintf(version, sizeof version, "%" PRId64, s->version);
    es_object_add_json(metadata, FMT_TEXT("computed"), fmt_text(version));
    if (s->schemas)
        es_object_add_json(metadata, FMT_TEXT("schemas"), es_buffer_text(s->schemas));
    return es_buffer_check(metadata);
}

bool es_fold_is_own(void *fold, const struct es_snapshot_identity *id) {
    const esdb_fold *f = fold;
    if (id->saver != ES_SAVER_FOLD || id->is_from_program)
        return false;
    if (!matches(f, OF_SNAPSHOT, id->fold) && !es_fold_is_without_zone(f, id->fold))
        return false;
    return !f->schemas || es_snapshot_schemas_are_unchanged(f->schemas, id->schemas);
}

bool es_fold_is_replaced_by(const esdb_fold *f, const struct es_snapshot_identity *id) {
    char room[ES_FOLD_SIGNATURE_ROOM];
    return id->replaces.at && fmt_json_string_equal(id->replaces, sign(f, OF_SNAPSHOT, room));
}

int es_fold_release_former(const esdb_fold *f, esdb *db, struct es_fold_state *s, struct esdb_error *err) {
    char room[ES_FOLD_SIGNATURE_ROOM];
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    if (!f->former_kind.at || s->is_taken_over || fmt_text_equal(f->former_kind, sign(f, OF_SNAPSHOT, room)))
        return 0;
    const int rc = es_snapshot_kinds_load_all(&kinds, es_fold_name(f, s), err);
    const struct es_snapshot_kind *former = es_snapshot_kinds_find(&kinds, f->former_kind);
    s->is_taken_over = rc == 0 && former && former->fold.len > 0 && !former->is_replaced;
    es_snapshot_kinds_release(&kinds);
    return rc;
}
