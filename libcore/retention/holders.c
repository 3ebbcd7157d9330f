/* holders.c: see holders.h. */
#include "libcore/retention/holders.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/rfc3339.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/stream_names.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/retention.h"

/* ---- collecting ---- */

/* Shortens a prefix until the name has it too. It ends with a whole character, and not within a number. */
static void share_prefix(struct esdb_text *prefix, struct esdb_text name) {
    size_t len = 0;
    while (len < prefix->len && len < name.len && prefix->at[len] == name.at[len])
        len++;
    while (len > 0 && len < name.len && (name.at[len] & 0xc0) == 0x80)
        len--;
    while (len > 0 && prefix->at[len - 1] >= '0' && prefix->at[len - 1] <= '9')
        len--;
    prefix->len = len;
}

int es_holders_add(struct es_holders *all, bool is_projection, struct esdb_text name, struct esdb_text stream,
                   struct esdb_error *err) {
    for (ES_EACH(es_holder, h, all->list)) {
        if (h->is_projection != is_projection || !fmt_text_equal(h->name, name) || fmt_is_system(stream) ||
            fmt_is_system(h->prefix))
            continue;
        if (h->streams.count < ES_FEW_STREAMS && es_pool_keep(&all->texts, &stream) < 0)
            return es_fail(err, -ENOMEM, "saved states");
        es_few_streams_add(&h->streams, stream);
        share_prefix(&h->prefix, stream);
        return 0;
    }
    if (es_pool_keep(&all->texts, &name) < 0 || es_pool_keep(&all->texts, &stream) < 0)
        return es_fail(err, -ENOMEM, "saved states");
    const struct es_holder added = {is_projection, name, {{stream}, 1}, stream};
    return es_buffer_add(&all->list, &added, sizeof added) < 0 ? es_fail(err, -ENOMEM, "saved states") : 0;
}

int es_holders_add_plan(struct es_holders *all, const esdb_plan *p, struct esdb_error *err) {
    int rc = 0;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        const bool is_projection = cut->held == ESDB_HELD_BY_PROJECTION;
        if (rc == 0 && (is_projection || (cut->held == ESDB_HELD_BY_SNAPSHOT && cut->holder.len > 0)))
            rc = es_holders_add(all, is_projection, cut->holder, cut->stream_id, err);
    }
    return rc;
}

static int add_left_behind(struct es_holders *all, struct es_snapshot_kinds *k, struct esdb_text stream,
                           struct esdb_error *err) {
    int rc = es_snapshot_kinds_load(k, stream, err);
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (rc == 0 && k->list.len > sizeof *kind && !kind->is_replaced && !es_snapshot_is_followed(k, kind->latest) &&
            !es_snapshot_is_followed(k, kind->discarded))
            rc = es_holders_add(all, false, es_snapshot_name_of(kind), stream, err);
    return rc;
}

int es_holders_add_left_behind(struct es_holders *all, esdb *db, struct esdb_error *err) {
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    struct es_policies policies = {0};
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = es_policies_load(db, &policies, err);
    if (rc == 0)
        rc = es_stream_names(db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (es_policy_of(&policies, names[i]))
            rc = add_left_behind(all, &kinds, fmt_name_after(names[i], FMT_SNAPSHOT_PREFIX), err);
    free(names);
    es_policies_release(&policies);
    es_snapshot_kinds_release(&kinds);
    return rc;
}

void es_holders_release(struct es_holders *all) {
    es_buffer_release(&all->list);
    es_pool_release(&all->texts);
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

static void describe_kind(esdb *db, const struct es_holder *h, const char *store, struct es_holder_words *out) {
    char pattern[PATTERN_ROOM], time[ES_RFC3339_ROOM];
    const uint64_t saved_us = find_last_save(db, h);
    const char *when = saved_us ? es_rfc3339(saved_us, ES_TO_SECONDS, time) : "an unknown time";
    const bool is_link = fmt_is_link_stream(h->prefix);
    if (fmt_text_is(h->name, ES_KIND_OF_AGGREGATES) || fmt_text_is(h->name, ES_KIND_OF_PROGRAMS))
        snprintf(out->who, sizeof out->who, "a program%s, which last saved a snapshot at %s",
                 fmt_text_is(h->name, ES_KIND_OF_AGGREGATES) ? " that loads the stream as an aggregate" : "", when);
    else
        snprintf(out->who, sizeof out->who, "the fold \"%.*s\", which last saved a snapshot at %s",
                 (int)MIN(h->name.len, ES_SAVER_ROOM), h->name.at, when);
    snprintf(out->command, sizeof out->command, "esdb-snapshot delete -S %s --kind %s %s%s", store,
             ES_SHELL_TEXT(h->name), is_link ? "--link " : "",
             is_link ? ES_SHELL_TEXT(fmt_name_after(h->prefix, FMT_LINK_PREFIX))
                     : ES_SHELL_OPERAND(pattern_of(h, pattern)));
}

void es_holder_describe(esdb *db, const struct es_holder *h, const char *store, struct es_holder_words *out) {
    char name[ES_WARNING_ROOM / 2];
    es_few_streams_print(&h->streams, out->streams);
    if (!h->is_projection) {
        describe_kind(db, h, store, out);
        return;
    }
    snprintf(name, sizeof name, "%.*s", (int)h->name.len, h->name.at);
    snprintf(out->who, sizeof out->who, "the projection %s", name);
    snprintf(out->command, sizeof out->command, "esdb-sub remove -S %s %s", store, ES_SHELL_OPERAND(name));
}

void es_holders_tell(esdb *db, const struct es_holders *all, const char *what) {
    for (ES_EACH(es_holder, h, all->list)) {
        struct es_holder_words words;
        es_holder_describe(db, h, ES_SHELL_WORD(esdb_path(db)), &words);
        es_notice("%s: %s are kept for %s; let it %s (--no-require-snapshot gives its state up)", words.streams, what,
                  words.who, h->is_projection ? "run" : "save a newer one");
        es_notice("if it is no longer used, run: %s", words.command);
    }
}
