/* holders.c: see holders.h. */
#include "libcore/retention/holders.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/rfc3339.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/stream_names.h"
#include "libcore/retention/log_streams.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/retention.h"

#define GROUPS_MAX 10 /* of streams that are named for one kind and case */

/* ---- collecting ---- */

/* Returns the start of a name that the streams of its group share, or nothing if it is always named alone. */
static struct esdb_text group_of(const struct es_holder *h, struct esdb_text stream) {
    const size_t len = es_stream_stem(stream).len + 1;
    const bool is_alone = h->is == ES_HOLDER_LOST || fmt_is_system(stream) || len > stream.len;
    return (struct esdb_text){stream.at, is_alone ? 0 : len};
}

/* Shortens a prefix until the name has it too. It ends with a whole character and, if it can be shorter, not within a number. */
static void share_prefix(struct esdb_text *prefix, struct esdb_text name, size_t shortest) {
    size_t len = 0;
    while (len < prefix->len && len < name.len && prefix->at[len] == name.at[len])
        len++;
    while (len > shortest && len < name.len && (name.at[len] & 0xc0) == 0x80)
        len--;
    while (len > shortest && prefix->at[len - 1] >= '0' && prefix->at[len - 1] <= '9')
        len--;
    prefix->len = len;
}

/* A projection is released without a pattern, so all its streams are one group. */
static int add(struct es_holders *all, struct es_holder added, struct esdb_text stream, struct esdb_error *err) {
    const struct esdb_text group = group_of(&added, stream);
    size_t groups = 0;
    for (ES_EACH(es_holder, h, all->list)) {
        if (h->is != added.is || h->is_unfit != added.is_unfit || !fmt_text_equal(h->name, added.name))
            continue;
        if (h->is == ES_HOLDER_PROJECTION || (group.len > 0 && fmt_text_equal(group, group_of(h, h->prefix)))) {
            if (h->streams.count < ES_FEW_STREAMS && es_pool_keep(&all->texts, &stream) < 0)
                return es_fail(err, -ENOMEM, "saved states");
            es_few_streams_add(&h->streams, stream);
            share_prefix(&h->prefix, stream, group.len);
            return 0;
        }
        if (++groups == GROUPS_MAX) {
            h->unnamed++;
            return 0;
        }
    }
    if ((added.name.len > 0 && es_pool_keep(&all->texts, &added.name) < 0) || es_pool_keep(&all->texts, &stream) < 0)
        return es_fail(err, -ENOMEM, "saved states");
    es_few_streams_add(&added.streams, stream);
    added.prefix = stream;
    return es_buffer_add(&all->list, &added, sizeof added) < 0 ? es_fail(err, -ENOMEM, "saved states") : 0;
}

static int load_kinds(struct es_holders *all, struct esdb_text stream, struct esdb_error *err) {
    all->kinds.db = all->db;
    all->kinds.as_of = UINT64_MAX;
    return es_snapshot_kinds_load_all(&all->kinds, stream, err);
}

/* `kind` is among all->kinds. */
static int add_kind(struct es_holders *all, const struct es_snapshot_kind *kind, struct esdb_text stream,
                    struct esdb_error *err) {
    const struct es_snapshot_kinds *k = &all->kinds;
    struct es_holder h = {.is = kind == es_snapshot_kinds_newest(k) ? ES_HOLDER_NEWEST : ES_HOLDER_BEHIND,
                          .name = es_snapshot_name_of(kind)};
    bool can_go_on;
    const int rc = es_kind_can_go_on(k, stream, kind, &can_go_on, err);
    if (!can_go_on && !es_snapshot_is_followed(k, kind->latest))
        h.is = ES_HOLDER_LOST;
    else
        h.is_unfit = !can_go_on && kind->fitting.end < kind->latest.end;
    return rc == 0 ? add(all, h, stream, err) : rc;
}

int es_holders_add(struct es_holders *all, bool is_projection, struct esdb_text name, struct esdb_text stream,
                   struct esdb_error *err) {
    if (is_projection)
        return add(all, (struct es_holder){.is = ES_HOLDER_PROJECTION, .name = name}, stream, err);
    const int rc = load_kinds(all, stream, err);
    const struct es_snapshot_kind *kind = es_snapshot_kinds_find(&all->kinds, name);
    return rc == 0 && kind ? add_kind(all, kind, stream, err) : rc; /* it may have been deleted meanwhile */
}

/* Events that no snapshot covers wait for the newest kind, or else for one that an erasure has discarded. */
static int add_uncovered(struct es_holders *all, struct esdb_text stream, struct esdb_error *err) {
    int64_t newest;
    bool ever;
    int rc = es_newest_snapshot(all->db, stream, &newest, &ever, err);
    if (rc != 0 || !ever)
        return rc;
    rc = load_kinds(all, stream, err);
    const struct es_snapshot_kind *awaited = es_snapshot_kinds_newest(&all->kinds);
    for (ES_EACH(es_snapshot_kind, kind, all->kinds.list))
        if (!awaited && !kind->is_replaced && kind->discarded.end > 0)
            awaited = kind;
    if (rc != 0 || (!awaited && newest >= 0))
        return rc;
    return awaited ? add_kind(all, awaited, stream, err)
                   : add(all, (struct es_holder){.is = ES_HOLDER_DELETED, .name = FMT_TEXT("")}, stream, err);
}

int es_holders_add_plan(struct es_holders *all, const esdb_plan *p, struct esdb_error *err) {
    int rc = 0;
    all->is_by_policy = (p->by_policy || p->by_size) && !p->r.require_snapshot;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        const bool is_projection = cut->held == ESDB_HELD_BY_PROJECTION;
        if (rc != 0 || !(is_projection || cut->held == ESDB_HELD_BY_SNAPSHOT))
            continue;
        if (cut->holder.len > 0)
            rc = es_holders_add(all, is_projection, cut->holder, cut->stream_id, err);
        else if (all->is_by_policy)
            rc = add_uncovered(all, cut->stream_id, err);
    }
    return rc;
}

static int add_left_behind(struct es_holders *all, struct esdb_text stream, struct esdb_error *err) {
    const struct es_snapshot_kinds *k = &all->kinds;
    int rc = load_kinds(all, stream, err);
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (rc == 0 && k->list.len > sizeof *kind && !kind->is_replaced && !es_snapshot_is_followed(k, kind->latest) &&
            !es_snapshot_is_followed(k, kind->discarded))
            rc = add_kind(all, kind, stream, err);
    return rc;
}

int es_holders_add_left_behind(struct es_holders *all, struct esdb_error *err) {
    struct es_policies policies = {0};
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = es_policies_load(all->db, &policies, err);
    if (rc == 0)
        rc = es_stream_names(all->db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (es_policy_of(&policies, names[i]))
            rc = add_left_behind(all, fmt_name_after(names[i], FMT_SNAPSHOT_PREFIX), err);
    free(names);
    es_policies_release(&policies);
    return rc;
}

void es_holders_release(struct es_holders *all) {
    es_buffer_release(&all->list);
    es_pool_release(&all->texts);
    es_snapshot_kinds_release(&all->kinds);
}

/* ---- describing ---- */

#define PATTERN_ROOM (2 * FMT_STREAM_NAME_MAX + 2)

static const char *pattern_of(const struct es_holder *h, char out[PATTERN_ROOM]) {
    char *at = out;
    for (size_t i = 0; i < h->prefix.len; i++) {
        if (fmt_has_wildcards((struct esdb_text){h->prefix.at + i, 1}))
            *at++ = '\\';
        *at++ = h->prefix.at[i];
    }
    if (h->streams.count > 1)
        *at++ = '*';
    *at = '\0';
    return out;
}

static int raise_to_last_save(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_text name,
                              uint64_t *saved_us) {
    const int rc = es_snapshot_kinds_load_all(k, stream, NULL);
    const struct es_snapshot_kind *kind = es_snapshot_kinds_find(k, name);
    if (kind)
        *saved_us = MAX(*saved_us, kind->saved_us);
    return rc;
}

/* 0: unknown. */
static uint64_t find_last_save(esdb *db, const struct es_holder *h) {
    char room[FMT_NAME_ROOM];
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    struct esdb_text *names = NULL;
    size_t count = 0;
    uint64_t saved_us = 0;
    int rc = h->streams.count == 1
                 ? raise_to_last_save(&kinds, h->prefix, h->name, &saved_us)
                 : es_stream_names(db, fmt_name_join(room, FMT_SNAPSHOT_PREFIX, h->prefix), &names, &count, NULL);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_text stream = fmt_name_after(names[i], FMT_SNAPSHOT_PREFIX);
        if (!fmt_is_system(stream))
            rc = raise_to_last_save(&kinds, stream, h->name, &saved_us);
    }
    free(names);
    es_snapshot_kinds_release(&kinds);
    return rc == 0 ? saved_us : 0;
}

static bool is_of_program(const struct es_holder *h) {
    return fmt_text_is(h->name, ES_KIND_OF_AGGREGATES) || fmt_text_is(h->name, ES_KIND_OF_PROGRAMS);
}

static void name_kind(esdb *db, const struct es_holder *h, struct es_holder_words *out) {
    char time[ES_RFC3339_ROOM];
    const uint64_t saved_us = find_last_save(db, h);
    const char *when = saved_us ? es_rfc3339(saved_us, ES_TO_SECONDS, time) : "an unknown time";
    if (is_of_program(h))
        snprintf(out->who, sizeof out->who, "a program%s, which last saved a snapshot at %s",
                 fmt_text_is(h->name, ES_KIND_OF_AGGREGATES) ? " that loads the stream as an aggregate" : "", when);
    else
        snprintf(out->who, sizeof out->who, "the fold \"%.*s\", which last saved a snapshot at %s",
                 (int)MIN(h->name.len, ES_SAVER_ROOM), h->name.at, when);
}

static void advise_on_kind(const struct es_holder *h, struct es_holder_words *out) {
    char fold[ES_SAVER_ROOM];
    snprintf(fold, sizeof fold, "\"%.*s\"", (int)h->name.len, h->name.at);
    if (h->is_unfit)
        es_advise_on_unfit(fmt_text(is_of_program(h) ? "" : fold), out->advice);
    else
        snprintf(out->advice, sizeof out->advice, "%s",
                 h->is == ES_HOLDER_LOST
                     ? "it cannot go on, because it has no snapshot to continue from, and older events are gone"
                     : "let it save a newer one");
}

static void add_declaration(const struct es_holder *h, const char *store, struct es_holder_words *out) {
    char pattern[PATTERN_ROOM];
    const size_t len = strlen(out->command);
    snprintf(out->command + len, sizeof out->command - len, "%sesdb-stream set -S %s --no-require-snapshot %s",
             len > 0 ? " && " : "", store, ES_SHELL_OPERAND(pattern_of(h, pattern)));
}

static void describe_kind(const struct es_holders *all, const struct es_holder *h, const char *store,
                          struct es_holder_words *out) {
    char pattern[PATTERN_ROOM];
    const bool is_link = fmt_is_link_stream(h->prefix), is_newest = h->is == ES_HOLDER_NEWEST;
    name_kind(all->db, h, out);
    advise_on_kind(h, out);
    snprintf(out->command, sizeof out->command, "esdb-snapshot delete -S %s %s--kind %s %s%s", store,
             is_newest ? "--no-require-snapshot " : "", ES_SHELL_TEXT(h->name), is_link ? "--link " : "",
             is_link ? ES_SHELL_TEXT(fmt_name_after(h->prefix, FMT_LINK_PREFIX))
                     : ES_SHELL_OPERAND(pattern_of(h, pattern)));
    if (h->is == ES_HOLDER_LOST) {
        out->when = "to release them";
    } else if (is_newest && all->is_by_policy) {
        out->when = "if it is no longer used, and these streams are logs whose state may go";
        add_declaration(h, store, out);
    } else if (is_newest) {
        out->when = "if it is no longer used, and the newest state of these streams may go";
    }
}

static void describe_projection(const struct es_holder *h, const char *store, struct es_holder_words *out) {
    char name[ES_WARNING_ROOM / 2];
    snprintf(name, sizeof name, "%.*s", (int)h->name.len, h->name.at);
    snprintf(out->who, sizeof out->who, "the projection %s", name);
    snprintf(out->advice, sizeof out->advice, "let it run");
    snprintf(out->command, sizeof out->command, "esdb-sub remove -S %s %s", store, ES_SHELL_OPERAND(name));
}

static void describe_deleted(const struct es_holder *h, const char *store, struct es_holder_words *out) {
    snprintf(out->who, sizeof out->who, "the next snapshot, because the earlier ones are gone");
    snprintf(out->advice, sizeof out->advice, "save one");
    out->when = "if these streams are logs";
    add_declaration(h, store, out);
}

void es_holder_describe(const struct es_holders *all, const struct es_holder *h, const char *store,
                        struct es_holder_words *out) {
    *out = (struct es_holder_words){.when = "if it is no longer used"};
    es_few_streams_print(&h->streams, out->streams);
    if (h->is == ES_HOLDER_PROJECTION)
        describe_projection(h, store, out);
    else if (h->is == ES_HOLDER_DELETED)
        describe_deleted(h, store, out);
    else
        describe_kind(all, h, store, out);
    if (h->unnamed > 0)
        snprintf(out->others, sizeof out->others,
                 "the same goes for %" PRIu64 " more stream%s, which will be named once these are released", h->unnamed,
                 h->unnamed == 1 ? "" : "s");
}

void es_holders_tell(const struct es_holders *all, const char *what) {
    for (ES_EACH(es_holder, h, all->list)) {
        struct es_holder_words words;
        es_holder_describe(all, h, ES_SHELL_WORD(esdb_path(all->db)), &words);
        es_notice("%s: %s are kept for %s; %s (--no-require-snapshot removes them)", words.streams, what, words.who,
                  words.advice);
        es_notice("%s, run: %s", words.when, words.command);
        if (words.others[0])
            es_notice("%s", words.others);
    }
}
