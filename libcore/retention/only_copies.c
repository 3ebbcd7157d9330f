/* only_copies.c: see only_copies.h. */
#include "libcore/retention/only_copies.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/files/handle.h"
#include "libcore/fold/keep_state.h"
#include "libcore/index/link_stream.h"
#include "libcore/replica/older_nodes.h"
#include "libcore/retention/kept_copies.h"
#include "libcore/retention/saved_projections.h"

#define STATE_NAME_ROOM (FMT_NAME_ROOM + ES_FORMER_KIND_ROOM)
#define NAMES_LEN 150 /* once a list is this long, the message has no room for more names */

struct state_at_risk {
    struct es_saved_state state;
    bool is_kept, lacks_only_archives;
    bool has_text; /* no erased event would take it along, but it contains a text that the filters name */
};

/* ---- names ---- */

/* Returns the name of a projection, or STREAM:KIND. *kind is the part that may stand for the whole. */
static struct esdb_text name_of(struct es_saved_state s, char room[STATE_NAME_ROOM], struct esdb_text *kind) {
    *kind = s.name;
    if (s.stream.len == 0)
        return s.name;
    const struct esdb_text called =
        es_snapshot_name_of(&(struct es_snapshot_kind){.fold = s.name, .is_aggregate = s.is_aggregate});
    const size_t kind_at = (size_t)snprintf(room, STATE_NAME_ROOM, "%.*s:", (int)s.stream.len, s.stream.at);
    const size_t len = MIN(called.len, ES_FORMER_KIND_ROOM);
    memcpy(room + kind_at, called.at, len);
    *kind = (struct esdb_text){room + kind_at, len};
    return (struct esdb_text){room, kind_at + len};
}

static bool is_called(struct es_saved_state s, struct esdb_text json) {
    char room[STATE_NAME_ROOM];
    struct esdb_text kind;
    const struct esdb_text name = name_of(s, room, &kind);
    return fmt_json_string_equal(json, name) || fmt_json_string_equal(json, kind);
}

void es_name_list_add(struct es_name_list *l, const char *noun, struct esdb_text name) {
    if (l->text.len > 0 && l->text.len + name.len > NAMES_LEN)
        l->unnamed++;
    else
        es_buffer_printf(&l->text, "%sthe %s %s", l->text.len > 0 ? ", " : "", noun, ES_SHELL_TEXT(name));
}

void es_name_list_add_state(struct es_name_list *l, struct es_saved_state state) {
    char room[STATE_NAME_ROOM];
    struct esdb_text kind;
    es_name_list_add(l, state.stream.len == 0 ? "projection" : "snapshots", name_of(state, room, &kind));
}

const char *es_name_list_end(struct es_name_list *l) {
    if (l->unnamed > 0)
        es_buffer_printf(&l->text, " and %zu more", l->unnamed);
    return es_buffer_add(&l->text, "", 1) == 0 ? l->text.chars : "some readers";
}

/* ---- asking ---- */

static bool has_names(const struct es_state_guard *g) {
    return fmt_text_begins(es_buffer_text(&g->choice), "[");
}

bool es_state_guard_keeps(const struct es_state_guard *g, struct es_saved_state state) {
    struct fmt_json_walk w;
    struct esdb_text name;
    if (!has_names(g))
        return g->choice.len > 0;
    for (fmt_json_walk_init(&w, es_buffer_text(&g->choice)); fmt_json_element(&w, &name);)
        if (is_called(state, name))
            return true;
    return false;
}

struct question {
    struct es_state_guard *guard;
    struct esdb_text deleted; /* the stream whose own snapshots go with it, or "" */
};

static void note_at_risk(void *context, const struct es_need *need) {
    const struct question *q = context;
    struct es_state_guard *g = q->guard;
    struct state_at_risk added = {.state = es_need_state(need), .lacks_only_archives = need->lacks_only_archives};
    if (q->deleted.len > 0 && fmt_text_equal(added.state.stream, q->deleted))
        return;
    for (ES_EACH(state_at_risk, known, g->at_risk))
        if (!known->has_text && fmt_text_equal(known->state.stream, added.state.stream) &&
            fmt_text_equal(known->state.name, added.state.name) &&
            known->state.is_aggregate == added.state.is_aggregate)
            return;
    added.is_kept = es_state_guard_keeps(g, added.state);
    if (es_pool_keep(&g->texts, &added.state.stream) < 0 || es_pool_keep(&g->texts, &added.state.name) < 0 ||
        es_buffer_add(&g->at_risk, &added, sizeof added) < 0)
        es_fail(&g->doubt, -ENOMEM, "saved states");
}

void es_state_guard_ask(struct es_state_guard *g, struct esdb_text stream, const struct es_erased_event *event) {
    struct question q = {g, event ? FMT_TEXT("") : stream};
    struct es_loss loss = {ES_LOSS_ERASURE, stream, 0, UINT64_MAX, 0};
    struct esdb_error why = {0};
    if (event)
        loss = (struct es_loss){ES_LOSS_ERASURE, stream, event->version, event->version + 1, event->epoch_us};
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* the user has not asked for these reads */
    es_pass_on(&g->doubt, es_needs_find(&g->needs, &loss, ES_NEEDS_OF_STATES, note_at_risk, &q, &why), &why);
    es_audience_swap(user);
    if (has_names(g) &&
        (es_pool_keep(&g->texts, &stream) < 0 || es_buffer_add(&g->streams, &stream, sizeof stream) < 0))
        es_fail(&g->doubt, -ENOMEM, "saved states");
}

void es_state_guard_note_text(struct es_state_guard *g, struct es_saved_state state) {
    const struct state_at_risk added = {.state = state, .has_text = true};
    if (es_buffer_add(&g->at_risk, &added, sizeof added) < 0)
        es_fail(&g->doubt, -ENOMEM, "saved states");
}

/* ---- refusing ---- */

static bool has_snapshots_called(esdb *db, struct esdb_text stream, struct esdb_text json) {
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    bool has_some = false;
    (void)es_snapshot_kinds_load(&kinds, stream, NULL);
    for (ES_EACH(es_snapshot_kind, kind, kinds.list))
        has_some |= is_called((struct es_saved_state){stream, kind->fold, kind->is_aggregate}, json);
    es_snapshot_kinds_release(&kinds);
    return has_some;
}

/* A script may name a state that this erasure does not put at risk. */
static bool is_known(const struct es_state_guard *g, struct esdb_text json) {
    for (ES_EACH(state_at_risk, s, g->at_risk))
        if (is_called(s->state, json))
            return true;
    for (ES_EACH(es_saved_projection, p, g->needs.projections))
        if (fmt_json_string_equal(json, fmt_text(p->name)))
            return true;
    for (ES_EACH(esdb_text, stream, g->streams))
        if (has_snapshots_called(g->needs.db, *stream, json))
            return true;
    for (size_t i = 0; i < g->needs.link_count; i++)
        if (has_snapshots_called(g->needs.db, g->needs.links[i], json))
            return true;
    return false;
}

/* A slip in a name must not give up the state that was to be kept. */
static int check_names(const struct es_state_guard *g, const char *lost, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text name;
    if (!has_names(g))
        return 0;
    for (fmt_json_walk_init(&w, es_buffer_text(&g->choice)); fmt_json_element(&w, &name);)
        if (!is_known(g, name))
            return es_fail(err, ESDB_EUSAGE,
                           "nothing was changed: --keep-state names %.*s, which is no saved state of these streams; "
                           "you would give up %s",
                           (int)name.len, name.at, lost);
    return 0;
}

/* Of `count` states, `unreached` lack only archives that are out of reach. */
static int refuse(const char *lost, size_t count, size_t unreached, struct esdb_error *err) {
    const char *cause = unreached == 0 ? "older events were removed"
                        : unreached < count
                            ? "older events were removed, or their archives are out of reach; bring those back first"
                            : "the archives of older events are out of reach; bring them back, and try again";
    return es_fail(
        err, ESDB_ENEEDED,
        "nothing was changed: this %s destroy the only copy of %s, because %s. If a state "
        "holds nothing that must go, as a total does, --keep-state=NAME keeps it, and --keep-state keeps all; "
        "--no-require-snapshot gives up the others",
        unreached < count ? "would" : "may", lost, cause);
}

/* `count` states are at risk, of which with_text contain a text of the filters. The others would lose their only copy. */
static int refuse_text(const char *lost, size_t count, size_t with_text, struct esdb_error *err) {
    return es_fail(err, ESDB_ENEEDED,
                   "nothing was changed: a text of the filters would stay in %s%s. If a state may stay as it is, "
                   "--keep-state=NAME keeps it, and --keep-state keeps all; --no-require-snapshot gives up the others",
                   with_text < count ? "some of these states, and the others would lose their only copy: " : "", lost);
}

int es_state_guard_check(struct es_state_guard *g, struct esdb_error *err) {
    struct es_name_list lost = {0};
    size_t count = 0, unreached = 0, with_text = 0;
    int rc = 0;
    if (g->doubt.code != 0 && !g->may_give_up)
        return es_fail(err, es_is_shortage(g->doubt.code) ? g->doubt.code : ESDB_ENEEDED,
                       "nothing was changed: cannot tell whether this would destroy the only copy of a state, which "
                       "--no-require-snapshot accepts: %s",
                       g->doubt.text);
    for (ES_EACH(state_at_risk, s, g->at_risk)) {
        if (s->has_text ? es_state_guard_keeps(g, s->state) : s->is_kept)
            continue;
        es_name_list_add_state(&lost, s->state);
        count++;
        unreached += s->lacks_only_archives;
        with_text += s->has_text;
    }
    if (count > 0 && g->may_give_up)
        rc = check_names(g, es_name_list_end(&lost), err);
    else if (with_text > 0)
        rc = refuse_text(es_name_list_end(&lost), count, with_text, err);
    else if (count > 0)
        rc = refuse(es_name_list_end(&lost), count, unreached, err);
    es_buffer_release(&lost.text);
    return rc;
}

/* ---- keeping ---- */

/* The caller ends the list unless it is empty. */
static int list_state(esdb *db, struct es_saved_state state, struct es_kept_copies *copies, struct es_buffer *out,
                      struct esdb_error *err) {
    const int rc = es_kept_copies_choose(db, state, copies, err);
    if (out->len == 0)
        es_put_array(out, NULL);
    es_kept_state_put(state, copies, out);
    return rc;
}

/* All records of a stream list the same states. Otherwise a later event could discard a snapshot that an earlier one keeps. */
static int list_chosen(void *context, struct esdb_text stream, const struct es_erased_event *event,
                       struct es_buffer *out, struct esdb_error *err) {
    struct es_state_guard *g = context;
    struct es_kept_copies copies;
    int rc = 0;
    if (g->choice.len == 0)
        return 0;
    es_state_guard_ask(g, stream, event);
    if (es_is_shortage(g->doubt.code))
        return es_pass_on(err, g->doubt.code, &g->doubt);
    for (ES_EACH(state_at_risk, s, g->at_risk)) {
        const struct esdb_text of = s->state.stream;
        if (rc == 0 && s->is_kept && (of.len == 0 || fmt_is_link_stream(of) || fmt_text_equal(of, stream)))
            rc = list_state(g->needs.db, s->state, &copies, out, err);
    }
    if (out->len > 0)
        es_put_array_end(out);
    return rc;
}

static void warn_of_earlier_copy(struct esdb_text recorded, struct es_saved_state state,
                                 const struct es_kept_copies *copies) {
    char room[STATE_NAME_ROOM];
    struct esdb_text kind;
    const bool has_copy = state.stream.len == 0 || copies->record_count > 0;
    if (!has_copy ||
        es_kept_states_include_copy(recorded, state, state.stream.len == 0 ? copies->since : copies->records[0]))
        return;
    es_warn_once(
        ES_WARN_REMAINING_COPIES,
        "an erasure has kept the saved state %s, which goes on from an earlier copy in this store. If data was removed "
        "from such a state before the erasure, remove it again",
        ES_SHELL_TEXT(name_of(state, room, &kind)));
}

/* A store that was restored to an earlier point lacks the copies that the record names, so they are chosen again. */
static int list_recorded(void *context, struct esdb_text stream, const struct es_erased_event *event,
                         struct es_buffer *out, struct esdb_error *err) {
    const struct es_recorded_keeper *k = context;
    const struct esdb_text recorded = es_kept_states_of(k->record);
    struct fmt_json_walk w;
    struct esdb_text element;
    int rc = 0;
    (void)stream, (void)event;
    if (recorded.len == 0)
        return 0;
    for (fmt_json_walk_init(&w, recorded); rc == 0 && fmt_json_element(&w, &element);) {
        char room[FMT_NAME_ROOM];
        struct es_saved_state state;
        struct es_kept_copies copies;
        if (es_kept_state_read(element, room, &state) && (rc = list_state(k->db, state, &copies, out, err)) == 0)
            warn_of_earlier_copy(recorded, state, &copies);
    }
    if (out->len > 0)
        es_put_array_end(out);
    return rc;
}

void es_keep_as_recorded(struct es_recorded_keeper *k, esdb *db, const struct esdb_event *record) {
    assert(!db->keeper);
    *k = (struct es_recorded_keeper){{list_recorded, k}, db, record};
    db->keeper = &k->keeper;
}

/* ---- opening ---- */

static void refuse_older_node(void *why, struct esdb_text name) {
    es_fail(why, ESDB_EUSAGE,
            "nothing was changed: the node %.*s runs esdb 1.5, and would discard the states in spite of "
            "--keep-state; upgrade it first",
            (int)name.len, name.at);
}

static int check_nodes(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = db->settings.replicated ? es_older_nodes(db, refuse_older_node, &why, err) : 0;
    return rc < 0 ? rc : es_pass_on(err, why.code, &why);
}

static void put_choice(const struct esdb_consent *consent, struct es_buffer *out) {
    if (consent->keeps_all_states) {
        es_put_bool(out, NULL, true);
    } else if (consent->kept_state_count > 0) {
        es_put_array(out, NULL);
        for (size_t i = 0; i < consent->kept_state_count; i++)
            es_put_text(out, NULL, consent->kept_states[i]);
        es_put_array_end(out);
    }
}

int es_state_guard_open(struct es_state_guard *g, esdb *db, const struct esdb_consent *consent,
                        struct esdb_error *err) {
    assert(!db->keeper);
    *g = (struct es_state_guard){.needs = {.db = db, .asks_first = true},
                                 .may_give_up = consent && consent->without_snapshot,
                                 .keeper = {list_chosen, g}};
    db->keeper = &g->keeper;
    if (consent)
        put_choice(consent, &g->choice);
    if (g->choice.failed)
        return es_fail(err, -ENOMEM, "the states to keep");
    return g->choice.len > 0 && db->flags & ESDB_APPEND ? check_nodes(db, err) : 0;
}

void es_state_guard_recall(struct es_state_guard *g, struct esdb_text choice) {
    if (g->choice.len == 0 && choice.len > 0 && es_buffer_add_text(&g->choice, choice) < 0)
        es_fail(&g->doubt, -ENOMEM, "the states to keep");
}

void es_state_guard_close(struct es_state_guard *g) {
    g->needs.db->keeper = NULL;
    es_needs_release(&g->needs);
    es_buffer_release(&g->choice);
    es_buffer_release(&g->at_risk);
    es_buffer_release(&g->streams);
    es_pool_release(&g->texts);
}
