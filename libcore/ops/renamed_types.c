/* renamed_types.c: see renamed_types.h. */
#include "libcore/ops/renamed_types.h"

#include <stdio.h>

#include "format/text/json_path.h"
#include "libcore/filter/union.h"
#include "libcore/link/reader_advice.h"
#include "libcore/schema/schema.h"

struct renaming {
    esdb *db;
    const struct esdb_schema *def;
    const esdb_schemas *before; /* NULL: this is a later check, for which all former names count */
    es_left_behind_fn *tell;
    void *context;
};

/* ---- what the filters make of a name ---- */

static bool list_admits(const struct esdb_text *patterns, size_t count, struct esdb_text type) {
    for (size_t i = 0; i < count; i++)
        if (esdb_pattern_match(patterns[i], type))
            return true;
    return count == 0;
}

static bool types_admit(const struct esdb_query *q, const struct es_union *u, struct esdb_text type) {
    bool is_in_union = u->count == 0;
    for (size_t i = 0; i < u->count; i++)
        is_in_union |= list_admits(u->sets[i].types, u->sets[i].type_count, type);
    return is_in_union && list_admits(q->types, q->type_count, type);
}

static bool mentions(struct esdb_text condition, struct esdb_text type) {
    char quoted[FMT_EVENT_TYPE_MAX + sizeof "\"\""];
    snprintf(quoted, sizeof quoted, "\"%.*s\"", (int)type.len, type.at);
    return condition.at && fmt_text_find(condition, FMT_TEXT("event_type")) &&
           fmt_text_find(condition, fmt_text(quoted));
}

static bool conditions_mention(const struct esdb_query *q, const struct es_union *u, struct esdb_text type) {
    return mentions(q->select, type) || mentions(u->pattern, type);
}

/* ---- one reader ---- */

/* Upcasting extends lists of types to all names, but it does not help a condition, which then sees only the current name. */
static bool tell_if_left_behind(const struct renaming *r, const struct es_named_reader *reader,
                                const struct es_union *u, struct esdb_text former) {
    const struct esdb_query *q = reader->selection;
    const struct esdb_text current = r->def->event_type;
    char problem[ES_WARNING_ROOM], advice[ES_WARNING_ROOM];
    const char *verb = q->flags & ESDB_INVERT ? "excludes" : "selects", *remedy = "--upcast";
    if (conditions_mention(q, u, former) && !conditions_mention(q, u, current)) {
        verb = "has a condition that mentions";
        remedy = "a condition for both names";
    } else if (q->flags & ESDB_UPCAST || !types_admit(q, u, former) || types_admit(q, u, current)) {
        return false;
    }
    snprintf(problem, sizeof problem, "%s %s %s %.*s, but not its new name %.*s", reader->noun, reader->name, verb,
             (int)former.len, former.at, (int)current.len, current.at);
    es_advise_redefining(r->db, reader, remedy, advice);
    if (!(q->flags & (ESDB_UPCAST | ESDB_INVERT)))
        snprintf(advice + strlen(advice), sizeof advice - strlen(advice),
                 "; its program must know the new name first, because --upcast gives it to old events too");
    r->tell(r->context, problem, advice);
    return true;
}

/* A reader that upcasts gets the events of a former name under the current one, which its program may not expect. Nothing in the
 * store shows whether it does, so only the renaming itself tells of it. */
static bool tell_if_renamed_for_it(const struct renaming *r, const struct es_named_reader *reader,
                                   const struct es_union *u, struct esdb_text former) {
    static const char *const remedies[] = {
        [ES_READER_SUBSCRIPTION] = "teach that name to its handler",
        [ES_READER_PROJECTION] = ("teach that name to its program, and run it once with --change, which starts over "
                                  "and leaves out any removed events, or with --keep-state"),
        [ES_READER_LINK] = "teach that name to its readers, and create it again if its own program needs it",
        [ES_READER_VIEW] = "teach that name to its readers"};
    const struct esdb_query *q = reader->selection;
    const struct esdb_text current = r->def->event_type;
    char problem[ES_WARNING_ROOM], advice[ES_WARNING_ROOM];
    if (!(q->flags & ESDB_UPCAST) || q->flags & ESDB_INVERT || !types_admit(q, u, former) || types_admit(q, u, current))
        return false;
    snprintf(problem, sizeof problem, "%s %s selects %.*s with --upcast, and now gets those events as %.*s",
             reader->noun, reader->name, (int)former.len, former.at, (int)current.len, current.at);
    snprintf(advice, sizeof advice, "if it tells types apart by their names, %s", remedies[reader->kind]);
    r->tell(r->context, problem, advice);
    return true;
}

static bool was_former_name(const esdb_schemas *before, struct esdb_text name) {
    const struct esdb_schema *def = before ? esdb_schemas_find(before, name) : NULL;
    return def && !fmt_text_equal(def->event_type, name);
}

static int check_reader(const void *context, const struct es_named_reader *reader, struct esdb_error *err) {
    const struct renaming *r = context;
    struct es_pool pool = {0};
    struct es_union u;
    const int rc = es_union_parse(&pool, reader->selection->match, &u, err);
    bool is_told = false;
    for (size_t i = 0; rc == 0 && !is_told && i < r->def->former_type_count; i++)
        if (!was_former_name(r->before, r->def->former_types[i]))
            is_told = tell_if_left_behind(r, reader, &u, r->def->former_types[i]);
    for (size_t i = 0; rc == 0 && !is_told && r->before && i < r->def->former_type_count; i++)
        is_told = tell_if_renamed_for_it(r, reader, &u, r->def->former_types[i]);
    es_pool_release(&pool);
    return rc;
}

int es_check_renamed_types(esdb *db, struct esdb_text name, bool is_link, es_left_behind_fn *tell, void *context,
                           struct esdb_error *err) {
    struct renaming r = {.db = db, .tell = tell, .context = context};
    const struct es_reader_visit visit = {.db = db, .check = check_reader, .context = &r};
    esdb_schemas *schemas = NULL;
    int rc = esdb_schemas_open(db, UINT64_MAX, &schemas, err);
    for (size_t i = 0; rc == 0 && (r.def = esdb_schemas_at(schemas, i)) != NULL; i++)
        if (r.def->former_type_count > 0)
            rc = is_link ? es_visit_link(&visit, name, err) : es_visit_subscription(&visit, name, err);
    esdb_schemas_close(schemas);
    return rc;
}

/* ---- all readers ---- */

static void warn(void *unused, const char *problem, const char *advice) {
    (void)unused;
    es_warn(ES_WARN_AFFECTED_CONSUMERS, "%s; %s", problem, advice);
}

void es_warn_of_renaming(esdb *db, const struct esdb_schema *def, const esdb_schemas *before) {
    const struct renaming r = {.db = db, .def = def, .before = before, .tell = warn};
    bool renames = false;
    for (size_t i = 0; i < def->former_type_count; i++)
        renames |= !was_former_name(before, def->former_types[i]);
    if (renames)
        es_visit_readers(&(struct es_reader_visit){.db = db, .check = check_reader, .context = &r}, def->event_type);
}
