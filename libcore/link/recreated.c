/* recreated.c: see recreated.h. */
#include "libcore/link/recreated.h"

#include <inttypes.h>
#include <stdio.h>

#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/link/link.h"
#include "libcore/link/reader_advice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

struct recreation {
    const esdb_link *earlier;
    const struct esdb_link_definition *definition;
    struct esdb_text selector;
    bool copies_again;
};

/* ---- readers that get the sources twice ---- */

/* The checkpoint knows the last source only if the very last link of this name has made a copy. */
bool es_link_may_copy_again(const esdb_link *earlier, const struct esdb_link_definition *d) {
    const struct es_link_checkpoint *c = &earlier->checkpoint;
    struct es_event_trace last_copy;
    if (!d->program.at || c->next_copy == 0)
        return false;
    if (c->last_epoch_us != 0)
        return d->start <= c->last_position;
    return es_stream_trace(earlier->db, earlier->stream[ES_LINK_COPIES], c->next_copy - 1, &last_copy, NULL) != 0 ||
           d->start < last_copy.position;
}

static bool has_first_copy(const esdb_link *l) {
    struct es_event_trace first;
    return es_stream_trace(l->db, l->stream[ES_LINK_COPIES], 0, &first, NULL) == 0 && first.checksum != 0;
}

static bool find_source(const struct esdb_event *copy, uint64_t *position) {
    return es_json_number(fmt_json_get(copy->metadata, ES_LINK_ORIGIN_KEY), "position", position);
}

/* Advances q->from_position past the copies whose sources lie before the start of the new link. */
static void pass_copies_of_earlier_sources(const struct recreation *r, struct esdb_query *q) {
    struct esdb_query copies = es_stream_query(&r->earlier->stream[ES_LINK_COPIES], ES_WITH_HIDDEN | ES_OMITS_SILENTLY);
    struct esdb_event e;
    esdb_cursor *c;
    uint64_t source;
    copies.from_position = q->from_position;
    copies.to_position = q->to_position;
    if (esdb_cursor_resume(r->earlier->db, &copies, NULL, 0, &c, NULL) != 0)
        return;
    while (esdb_cursor_next(c, &e, NULL) == 0 && find_source(&e, &source) && source < r->definition->start)
        q->from_position = e.position + 1;
    esdb_cursor_close(c);
}

/* Returns 0 if the reader may have passed a copy whose source is copied again, ESDB_END if it has not, or an error. A copy comes
 * after its source, so those before the start of the new link do not count. Scavenged copies cannot be ruled out. */
static int find_passed_copy(const struct recreation *r, const struct es_named_reader *reader, struct esdb_error *err) {
    const esdb_link *l = r->earlier;
    const uint64_t end = reader->is_running ? UINT64_MAX : reader->position;
    struct esdb_query q = es_selection_with_hidden(reader->selection);
    uint64_t position;
    q.from_position = reader->start > r->definition->start ? reader->start : r->definition->start;
    if (reader->kind == ES_READER_VIEW || end <= q.from_position)
        return ESDB_END;
    if (!has_first_copy(l))
        return es_find_selected_stream(&q, l->stream[ES_LINK_COPIES], err);
    q.to_position = end - 1;
    q.to_version = l->checkpoint.next_copy - 1;
    pass_copies_of_earlier_sources(r, &q);
    return q.from_position < end ? es_first_selected(l->db, &q, l->stream[ES_LINK_COPIES], &position, err) : ESDB_END;
}

static void warn_of_repeats(const esdb_link *l, const struct es_named_reader *reader) {
    char advice[ES_WARNING_ROOM];
    if (reader->kind == ES_READER_SUBSCRIPTION)
        snprintf(
            advice, sizeof advice,
            "reset what it has built; or, unless its program saves a bookmark of its own, skip all that waits for it, "
            "even new events: stop it until the link has caught up, and run: esdb-sub seek -S %s %s end",
            ES_SHELL_WORD(esdb_path(l->db)), ES_SHELL_OPERAND(reader->name));
    else
        es_advise_redefining(l->db, reader, "the same options", advice);
    es_warn(ES_WARN_AFFECTED_CONSUMERS, "%s: the link copies its sources again, so %s %s may get them twice; %s",
            l->name, reader->noun, reader->name, advice);
}

/* ---- events that readers never get ---- */

/* Like the lag of a link, this counts sources that its --select would have rejected. What cannot be read may be a source too. */
uint64_t es_link_first_left_out(const esdb_link *earlier, const struct esdb_link_definition *d) {
    const struct esdb_bookmark from = {.position = earlier->checkpoint.position,
                                       .checked = earlier->checkpoint.checked};
    esdb_selector *selector;
    esdb_cursor *sources = NULL;
    struct esdb_event e;
    if (!earlier->record.program.at || !d->program.at || from.position >= d->start)
        return d->start;
    if (esdb_selector_read(earlier->record.selector, &selector, NULL) != 0)
        return from.position;
    struct esdb_query q = *esdb_selector_query(selector);
    q.select = (struct esdb_text){0};
    q.to_position = d->start - 1;
    q.flags |= ES_OMITS_SILENTLY | (earlier->checkpoint.reads_archives ? ESDB_WITH_ARCHIVES : 0);
    int rc = esdb_cursor_resume(earlier->db, &q, &from, 0, &sources, NULL);
    if (rc == 0)
        rc = esdb_cursor_next(sources, &e, NULL);
    esdb_cursor_close(sources);
    esdb_selector_close(selector);
    if (rc == ESDB_END)
        return d->start;
    return rc == 0 ? e.position : from.position;
}

/* Returns the position of the source of the copy at this position, or 0 if that is unknown. */
static uint64_t source_of_copy(const esdb_link *l, uint64_t position) {
    struct esdb_query q = es_stream_query(&l->stream[ES_LINK_COPIES], ES_WITH_HIDDEN | ES_OMITS_SILENTLY);
    struct esdb_event e;
    esdb_cursor *c = NULL;
    uint64_t source = 0;
    q.from_position = q.to_position = position;
    if (esdb_cursor_resume(l->db, &q, NULL, 0, &c, NULL) == 0 && esdb_cursor_next(c, &e, NULL) == 0)
        (void)find_source(&e, &source);
    esdb_cursor_close(c);
    return source;
}

int es_link_find_deleted_copy(const esdb_link *l, const struct esdb_query *selection, uint64_t from, uint64_t *source,
                              struct esdb_error *err) {
    const struct esdb_text copies = l->stream[ES_LINK_COPIES];
    struct esdb_query q = es_selection_with_hidden(selection);
    struct es_event_trace last;
    uint64_t position;
    if (l->record.first_copy == 0 ||
        (es_stream_trace(l->db, copies, l->record.first_copy - 1, &last, NULL) == 0 && last.position < from))
        return ESDB_END;
    *source = 0;
    if (!has_first_copy(l)) /* scavenged copies cannot be ruled out */
        return es_find_selected_stream(&q, copies, err);
    q.from_position = from;
    q.to_version = l->record.first_copy - 1;
    const int rc = es_first_selected(l->db, &q, copies, &position, err);
    if (rc == 0)
        *source = source_of_copy(l, position);
    return rc;
}

bool es_link_begins_with(const esdb_link *l, uint64_t source) {
    return es_link_exists(l) && source > 0 && l->record.start == source;
}

static void advise_starting_at(const esdb_link *l, uint64_t position, char advice[ES_WARNING_ROOM]) {
    snprintf(
        advice, ES_WARNING_ROOM,
        "to copy them, run: esdb-link delete --with-stream -S %s %s; then create it again with --from pos:%" PRIu64,
        ES_SHELL_WORD(esdb_path(l->db)), ES_SHELL_OPERAND(l->name), position);
}

static void warn_of_gap(const struct recreation *r) {
    const uint64_t first = es_link_first_left_out(r->earlier, r->definition);
    char advice[ES_WARNING_ROOM];
    if (first == r->definition->start)
        return;
    advise_starting_at(r->earlier, first, advice);
    es_warn(ES_WARN_AFFECTED_CONSUMERS,
            "%s: the earlier link had not copied its sources from position %" PRIu64
            " on, and this one begins at %" PRIu64 "; %s",
            r->earlier->name, first, r->definition->start, advice);
}

#define MAY_MISS_COPIES "%s: %s %s may miss events whose copies were deleted before it had processed them; %s"

/* A running reader is ahead of its checkpoint, so it gets only a hint. Returns 0 if it has warned, ESDB_END, or an error. */
static int warn_of_lost_copies(const struct recreation *r, const struct es_named_reader *reader,
                               struct esdb_error *err) {
    char advice[ES_WARNING_ROOM];
    uint64_t source = 0;
    if (!r->definition->program.at || reader->kind == ES_READER_VIEW)
        return ESDB_END;
    const int rc = es_link_find_deleted_copy(r->earlier, reader->selection, reader->position, &source, err);
    if (rc != 0)
        return rc;
    source = source > 0 ? source : r->earlier->record.start;
    if (source >= r->definition->start) /* they are copied again */
        return ESDB_END;
    advise_starting_at(r->earlier, source, advice);
    if (reader->is_running)
        es_hint(MAY_MISS_COPIES, r->earlier->name, reader->noun, reader->name, advice);
    else
        es_warn(ES_WARN_AFFECTED_CONSUMERS, MAY_MISS_COPIES, r->earlier->name, reader->noun, reader->name, advice);
    return 0;
}

/* ---- readers that keep the earlier selection ---- */

/* Returns whether a member of a link's selector is in a reader's, to which esdb_link_narrow() may have added conditions. */
static bool has_member(struct esdb_text selector, struct esdb_text key, struct esdb_text value) {
    struct esdb_text saved, name, part;
    struct fmt_json_walk w;
    bool has_all = true;
    key = fmt_json_body(key);
    if (!fmt_json_member(selector, key, &saved))
        return false;
    if (fmt_text_is(key, "where")) {
        for (fmt_json_walk_init(&w, value); has_all && fmt_json_element(&w, &part);)
            has_all = fmt_text_find(saved, part);
        return has_all;
    }
    if (fmt_text_is(key, "match")) {
        for (fmt_json_walk_init(&w, value); has_all && fmt_json_next_member(&w, &name, &part);)
            has_all = fmt_text_find(saved, name) && fmt_text_find(saved, part);
        return has_all;
    }
    if (fmt_text_is(key, "select"))
        return fmt_text_find(saved, fmt_json_body(value));
    return fmt_text_is(key, "select_timeout_ms") || fmt_text_equal(saved, value);
}

/* A reader saves the selection of a link and not its name, so one that has spelt out the same selection looks the same.
 * Returns 0 if it has the earlier one, ESDB_END if not, or an error. */
static int find_earlier_selection(const struct recreation *r, const struct es_named_reader *reader,
                                  struct esdb_error *err) {
    const struct es_link_record *earlier = &r->earlier->record;
    const bool has_program = r->definition->program.at != NULL;
    struct esdb_text key, value;
    struct fmt_json_walk w;
    if (earlier->program.at) {
        if (has_program || reader->selection->flags & ESDB_ALL)
            return ESDB_END;
        return es_find_selected_stream(reader->selection, r->earlier->stream[ES_LINK_COPIES], err);
    }
    if (!has_program &&
        (fmt_text_equal(r->selector, earlier->selector) || fmt_text_equal(r->selector, reader->selector)))
        return ESDB_END;
    for (fmt_json_walk_init(&w, earlier->selector); fmt_json_next_member(&w, &key, &value);)
        if (!has_member(reader->selector, key, value))
            return ESDB_END;
    return 0;
}

/* A copy has a later position than its source, so a checkpoint among the ones says nothing about the others. */
static const char *effect_on_subscription(const struct recreation *r) {
    if (r->definition->program.at)
        return "; it then gets all copies, even those of events that it has handled";
    if (r->earlier->record.program.at)
        return "; if it was behind, it then misses events, unless esdb-sub seek moves it back to the first of them";
    return "";
}

static void warn_of_selection(const struct recreation *r, const struct es_named_reader *reader) {
    const esdb_link *l = r->earlier;
    char option[sizeof "--link=" + ES_SHELL_WORD_ROOM], advice[ES_WARNING_ROOM];
    snprintf(option, sizeof option, "--link=%s", ES_SHELL_WORD(l->name));
    if (reader->kind == ES_READER_PROJECTION && !r->definition->program.at && r->definition->start > 0)
        snprintf(advice, sizeof advice, "run its fold with --link=%s but without --name, because the link has --from",
                 ES_SHELL_WORD(l->name));
    else
        es_advise_redefining(l->db, reader, option, advice);
    es_warn(ES_WARN_AFFECTED_CONSUMERS,
            "%s: %s %s keeps the selection of the earlier link; if it should read the new one, %s%s", l->name,
            reader->noun, reader->name, advice,
            reader->kind == ES_READER_SUBSCRIPTION ? effect_on_subscription(r) : "");
}

/* ---- all readers ---- */

static int warn_if_affected(const void *context, const struct es_named_reader *reader, struct esdb_error *err) {
    const struct recreation *r = context;
    const bool is_link = reader->kind == ES_READER_LINK || reader->kind == ES_READER_VIEW;
    if (is_link && strcmp(reader->name, r->earlier->name) == 0)
        return 0;
    int rc = r->copies_again ? find_passed_copy(r, reader, err) : ESDB_END;
    if (rc == 0)
        warn_of_repeats(r->earlier, reader);
    if (rc == ESDB_END)
        rc = warn_of_lost_copies(r, reader, err);
    if (rc != ESDB_END)
        return rc;
    rc = find_earlier_selection(r, reader, err);
    if (rc == 0)
        warn_of_selection(r, reader);
    return rc;
}

void es_warn_of_recreated_link(const esdb_link *earlier, const struct esdb_link_definition *d,
                               struct esdb_text selector) {
    if (earlier->record.version < 0)
        return;
    const struct recreation r = {earlier, d, selector, es_link_may_copy_again(earlier, d)};
    const struct es_reader_visit visit = {earlier->db, earlier->stream[ES_LINK_COPIES], warn_if_affected, &r};
    warn_of_gap(&r);
    es_visit_readers(&visit, fmt_text(earlier->name));
}
