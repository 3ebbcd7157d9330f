#include "libcore/subscription/seek.h"

#include <inttypes.h>
#include <sys/param.h>

#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/os/clock.h"
#include "libcore/store/range_check.h"
#include "libcore/subscription/recorded_answers.h"
#include "libcore/subscription/subscription.h"

#define CLOCK_TOLERANCE_US 60000000 /* "now" on one host may lie ahead on another */

/* What was settled before the seek. */
struct progress {
    struct es_sub_checkpoints checkpoints;
    struct es_recorded_answers answers;
};

static int load_progress(const esdb_subscription *s, struct progress *p, struct esdb_error *err) {
    int rc = es_sub_load_checkpoints(s, &p->checkpoints, err);
    return rc != 0 ? rc : es_recorded_load(&p->answers, s, err);
}

/* A seek is the way past damage, so damage does not end the count. */
static int count_events(esdb *db, struct esdb_query q, const struct progress *old, uint64_t position,
                        struct es_seek_effect *effect, struct esdb_error *err) {
    const uint64_t end = MAX(MAX(old->checkpoints.highest, old->answers.until), position);
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_cursor *cursor;
    q.from_position = MIN(old->checkpoints.lowest, position);
    if (q.from_position == end)
        return 0;
    q.to_position = end - 1;
    int rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    while ((rc = es_sub_next_waiting(db, cursor, &e, &why)) == 0 || rc == ESDB_ECORRUPT) {
        if (rc == ESDB_ECORRUPT)
            continue;
        const bool was_passed = e.position < es_sub_checkpoint_of(&old->checkpoints, e.stream_id) ||
                                es_recorded_of(&old->answers, &e) == ES_RECORDED_SETTLED;
        effect->skipped += !was_passed && e.position < position;
        effect->repeated += was_passed && e.position >= position;
    }
    esdb_cursor_close(cursor);
    return rc < 0 ? es_pass_on(err, rc, &why) : 0;
}

static int find_lack(esdb *db, const struct esdb_query *q, bool only_archived, bool *out, struct esdb_error *err) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED,
                                   .reads_archives = q->flags & ESDB_WITH_ARCHIVES,
                                   .only_archived = only_archived,
                                   .opens_no_archives = true};
    struct esdb_error why = {0};
    int rc = es_range_check(db, q, &check, &why);
    *out = rc == ESDB_EINCOMPLETE;
    return *out ? 0 : es_pass_on(err, rc, &why);
}

static int find_effect(const esdb_subscription *s, const struct progress *progress, const struct es_seek *seek,
                       struct es_seek_effect *out, struct esdb_error *err) {
    const uint64_t position = seek->position;
    const struct es_sub_checkpoints *old = &progress->checkpoints;
    struct es_seek_effect effect = {.previous = old->lowest};
    esdb_selector *selector;
    int rc = esdb_selector_read(fmt_text(s->record.selector), &selector, err);
    if (rc < 0)
        return rc;
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* doubts about events are for their consumer */
    struct esdb_query q = *esdb_selector_query(selector);
    q.flags |= s->is_of_fold || seek->flags & ESDB_NO_ARCHIVE ? 0 : ESDB_WITH_ARCHIVES;
    rc = count_events(s->db, q, progress, position, &effect, err);
    if (rc == 0 && position < old->highest) {
        q.from_position = position;
        q.to_position = old->highest - 1;
        rc = find_lack(s->db, &q, false, &effect.lacks_removed, err);
    }
    if (rc == 0 && effect.lacks_removed)
        rc = find_lack(s->db, &q, true, &effect.lacks_archived, err);
    es_audience_swap(user);
    esdb_selector_close(selector);
    if (rc == 0)
        *out = effect;
    return rc;
}

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

void es_seek_describe(const struct es_seek_effect *effect, const char *name, void (*say)(const char *format, ...)) {
    if (effect->skipped > 0)
        say("%s: this skips %" PRIu64 " waiting event%s", name, effect->skipped, plural(effect->skipped));
    if (effect->repeated > 0)
        say("%s: this replays %" PRIu64 " event%s; a handler that appends with --source writes its results again only "
            "with a new prefix, such as --source \"v2.$ESDB_SOURCE\"",
            name, effect->repeated, plural(effect->repeated));
    if (effect->skipped == 0 && effect->repeated == 0)
        say("%s: this neither skips nor replays an event", name);
    if (effect->lacks_archived)
        say("%s: the replay leaves out archived events; esdb-read prints them", name);
    else if (effect->lacks_removed)
        say("%s: the replay leaves out events that were removed from its streams", name);
}

static bool lies_ahead(const struct es_seek *seek) {
    return seek->epoch_us > es_clock_us() + CLOCK_TOLERANCE_US;
}

#define SKIPS_ALL "%s: the time lies in the future, so this skips all that waits (%" PRIu64 " event%s)"

static void report_positions(const esdb_subscription *s, const struct es_seek *seek,
                             const struct es_sub_checkpoints *old) {
    if (old->count > 1)
        es_notice("%s: moved all %u partitions to position %" PRIu64 "; the slowest was at %" PRIu64, s->name,
                  old->count, seek->position, old->lowest);
    else
        es_notice("%s: moved from position %" PRIu64 " to %" PRIu64, s->name, old->lowest, seek->position);
}

static void report(const esdb_subscription *s, const struct es_seek *seek, const struct progress *progress) {
    const struct es_sub_checkpoints *old = &progress->checkpoints;
    struct es_seek_effect effect = {0};
    struct esdb_error why = {0};
    if (old->lowest == seek->position && old->highest == seek->position)
        return;
    if (es_is_watched())
        report_positions(s, seek, old);
    if (find_effect(s, progress, seek, &effect, &why) != 0) {
        if (lies_ahead(seek))
            es_warn(ES_WARN_CLOCK,
                    "%s: the time lies in the future, so this skips all events from position %" PRIu64 " on", s->name,
                    old->lowest);
        es_hint("%s: cannot count the events in between: %s", s->name, why.text);
    } else if (lies_ahead(seek) && effect.skipped > 0) {
        es_warn(ES_WARN_CLOCK, SKIPS_ALL "; to go back%s, run: esdb-sub seek -S %s %s pos:%" PRIu64, s->name,
                effect.skipped, plural(effect.skipped), old->count > 1 ? " to where the slowest partition was" : "",
                ES_SHELL_WORD(esdb_path(s->db)), ES_SHELL_OPERAND(s->name), old->lowest);
    } else if (es_is_watched()) {
        es_seek_describe(&effect, s->name, es_notice);
    }
}

int es_seek_carry_out(esdb_subscription *s, const struct es_seek *seek, struct esdb_error *err) {
    struct progress old = {0};
    int rc = load_progress(s, &old, err);
    if (rc == 0)
        rc = es_sub_move(s, seek->query, seek->position, seek->flags, err);
    if (rc == 0 && (es_is_watched() || lies_ahead(seek)))
        report(s, seek, &old);
    es_recorded_release(&old.answers);
    return rc;
}

int es_seek_preview(esdb_subscription *s, const struct es_seek *seek, struct es_seek_effect *out,
                    struct esdb_error *err) {
    struct progress old = {0};
    uint64_t checked;
    int rc = es_sub_check_start(s, seek->position, &checked, err);
    if (rc == 0)
        rc = es_sub_check_owner(s, err);
    if (rc == 0)
        rc = load_progress(s, &old, err);
    if (rc == 0)
        rc = find_effect(s, &old, seek, out, err);
    if (rc == 0 && lies_ahead(seek) && out->skipped > 0)
        es_warn(ES_WARN_CLOCK, SKIPS_ALL, s->name, out->skipped, plural(out->skipped));
    es_recorded_release(&old.answers);
    return rc;
}
