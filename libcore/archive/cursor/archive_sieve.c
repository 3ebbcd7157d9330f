#include "libcore/archive/cursor/archive_sieve.h"

#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_hashed_ids.h"
#include "libcore/archive/archive_links.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

struct work {
    struct es_sifter *thread;
    struct es_sifting *sifting;
};

void es_sifter_release(struct es_sifter *t) {
    es_tar_helper_release(&t->helper);
    es_parsed_release(&t->parsed);
    es_buffer_release(&t->record);
    free(t->state);
}

struct es_sifting *es_sifting_new(const struct es_archive_sieve *sieve, const struct es_hidden_versions *hidden,
                                  const struct es_listed_archive *archive) {
    struct es_sifting *s = malloc(sizeof *s);
    if (!s)
        return NULL;
    *s = (struct es_sifting){.sieve = sieve, .hidden = hidden, .fd = -1, .trail = es_time_trail_from(archive->from)};
    if (asprintf(&s->name, "%s/%s", archive->location->where, es_listed_archive_key(archive, s->key)) < 0) {
        free(s);
        return NULL;
    }
    s->rc = es_archive_get(archive->location, s->key, &s->fd, &s->why);
    return s;
}

void es_sifting_free(struct es_sifting *s) {
    if (!s)
        return;
    es_spool_drop(s->sieve->spool, &s->kept);
    es_archive_manifest_release(&s->manifest);
    es_close(&s->fd);
    free(s->name);
    free(s);
}

static bool is_erased(const struct es_sifting *s, const struct esdb_event *e) {
    const struct es_hidden_versions *h = s->hidden;
    if (fmt_is_link_stream(e->stream_id))
        return es_archived_copy_is_stale(s->sieve->tombstones, e);
    return h->is_closed || es_tombstones_in_ranges(es_buffer_text(&h->erased), e->version) ||
           es_origin_is_erased(&s->sieve->origins, h->origin, e->version, e->epoch_us);
}

static bool is_in_range(const struct esdb_query *q, const struct esdb_event *e) {
    return e->position >= q->from_position && e->position <= q->to_position && e->version >= q->from_version &&
           e->version <= q->to_version && e->epoch_us >= q->since_us && e->epoch_us <= q->until_us;
}

/* No tombstone names such an event, since its version is not known. */
static bool is_awaited(const struct es_archive_sieve *sieve, const struct esdb_event *e) {
    const size_t count = sieve->awaited.len / sizeof(struct es_hashed_id);
    bool is_spared;
    return count > 0 && es_hashed_id_find(sieve->db, (const void *)sieve->awaited.at, count, e, &is_spared);
}

static int keep(const struct work *w, const struct esdb_event *shown, enum es_verdict verdict, struct esdb_error *err) {
    struct es_sifting *s = w->sifting;
    const struct es_preparer *preparer = &s->sieve->preparer;
    struct es_buffer *record = &w->thread->record;
    struct es_sifted_event head;
    memset(&head, 0, sizeof head); /* even its padding may be written to a file */
    head.position = shown->position;
    head.verdict = verdict;
    head.is_unmatched = w->thread->parsed.is_unmatched;
    head.inherits = verdict == ES_VERDICT_IF_TIME || verdict == ES_VERDICT_IF_TIME_AND_SELECT;
    head.inherits_from_earlier = head.inherits && s->trail.is_open;
    head.logged_us = head.inherits ? s->trail.logged_us : es_logged_us(shown);
    head.trail_low = s->trail.low;
    s->inherits_from_earlier |= head.inherits_from_earlier;

    es_buffer_clear(record);
    es_event_save(shown, record);
    const size_t event_len = record->len;
    if (verdict == ES_VERDICT_YES && preparer->prepare)
        preparer->prepare(preparer->context, w->thread->state, shown, record);
    if (es_buffer_check(record) < 0)
        return es_fail(err, -ENOMEM, "%s", s->name);
    head.len = record->len;
    head.prepared_len = record->len - event_len;

    const struct esdb_text parts[] = {{(const char *)&head, sizeof head}, es_buffer_text(record)};
    const bool is_reverse = s->sieve->q.flags & ESDB_REVERSE;
    const int rc = es_spool_add(s->sieve->spool, &s->kept, parts[is_reverse], err);
    return rc < 0 ? rc : es_spool_add(s->sieve->spool, &s->kept, parts[!is_reverse], err);
}

static int judge(const struct work *w, struct esdb_event shown, struct esdb_error *err) {
    struct es_parsed *parsed = &w->thread->parsed;
    const enum es_verdict verdict = es_filter_judge_ahead(&w->sifting->sieve->filter, &shown, parsed);
    if (parsed->data.failed)
        return es_fail(err, -ENOMEM, "--parse");
    if (shown.version >= w->sifting->hidden->in_log_from) {
        w->sifting->has_unremoved |= verdict != ES_VERDICT_NO && verdict != ES_VERDICT_UNTIMED;
        return 0;
    }
    return verdict != ES_VERDICT_NO || parsed->is_unmatched ? keep(w, &shown, verdict, err) : 0;
}

/* Implements es_archive_take. */
static int take(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    const struct work *w = context;
    struct es_sifting *s = w->sifting;
    const struct es_archive_sieve *sieve = s->sieve;
    (void)line;
    if (sieve->is_cancelled)
        return -ECANCELED;
    if (!es_archive_is_of(sieve->db, &s->manifest) || is_erased(s, e))
        return 0;
    if (sieve->filter.heir && (s->trail_before == 0 || e->version < s->trail_before))
        es_time_trail_pass(&s->trail, &sieve->filter, e, &w->thread->parsed);
    if (s->trail_before > 0 || !is_in_range(&sieve->q, e) || e->version < s->hidden->first_version)
        return 0;
    if (is_awaited(sieve, e)) {
        s->has_awaited = true;
        return 0;
    }
    return judge(w, *e, err);
}

static bool wants(void *context, struct esdb_text line) {
    const struct work *w = context;
    return w->sifting->sieve->is_cancelled || es_filter_may_pass_line(&w->sifting->sieve->filter, line);
}

void es_sift(struct es_sifter *t, struct es_sifting *s) {
    const struct es_archive_sieve *sieve = s->sieve;
    const bool needs_each_line = !(sieve->q.flags & ESDB_ON_DEMAND) || sieve->filter.heir || sieve->awaited.len > 0;
    struct work w = {t, s};
    const struct es_archive_reading r = {.key = s->key,
                                         .name = s->name,
                                         .fd = s->fd,
                                         .helper = &t->helper,
                                         .take = take,
                                         .wants = needs_each_line ? NULL : wants,
                                         .context = &w};
    if (s->rc == 0 && !t->state && !(t->state = calloc(1, sieve->preparer.state_size + 1)))
        s->rc = es_fail(&s->why, -ENOMEM, "%s", s->name);
    if (s->rc == 0)
        s->rc = es_archive_unpack(&r, &s->manifest, &s->why);
    if (s->rc == 0)
        s->rc = es_spool_finish(sieve->spool, &s->kept, &s->why);
    es_close(&s->fd);
}
