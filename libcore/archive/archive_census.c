/* archive_census.c: asks the daemon which node has which archives, and waits for copies. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/base/wait.h"
#include "libcore/os/clock.h"

#define PATIENCE_MS 60000 /* without progress, while no node reports a reason: verifying an archive takes seconds */
#define PROBE_MS 500      /* for a caller that would rather say that it cannot tell */
#define PAUSE_MAX_MS 200u
#define LINE_ROOM 512

/* ---- questions ---- */

/* Copies the next line, which is short, and returns where the one after it begins; NULL: it has no end. */
static const char *take_line(const char *at, char line[LINE_ROOM]) {
    const char *end = strchr(at, '\n');
    if (!end || end - at >= LINE_ROOM)
        return NULL;
    memcpy(line, at, (size_t)(end - at));
    line[end - at] = '\0';
    return end + 1;
}

/* Returns the rest of the answer, or NULL. Unlike the line of a node, a key has no space. */
static const char *parse_node(const char *at, struct es_census_node *n) {
    char line[LINE_ROOM];
    unsigned votes, leaves, state;
    int used;
    const char *keys = take_line(at, line), *end = keys;
    if (!keys ||
        sscanf(line, "%63s %u %u %u %" SCNu64 " %n", n->name, &votes, &leaves, &state, &n->answered, &used) != 5 ||
        state > ES_CENSUS_LISTED)
        return NULL;
    for (size_t len; end[len = strcspn(end, " \n")] == '\n';)
        end += len + 1;
    n->votes = votes;
    n->leaves = leaves;
    n->state = (enum es_census_state)state;
    n->trouble = (struct esdb_text){at + used, strlen(line + used)};
    n->keys = (struct esdb_text){keys, (size_t)(end - keys)};
    return end;
}

static int ask(esdb *db, const char *question, struct es_census *c, struct esdb_error *err) {
    char line[LINE_ROOM];
    es_census_release(c);
    int rc = esdb_cluster_ask(db, question, &c->answer, err);
    if (rc < 0)
        return rc;
    const char *at = take_line(c->answer, line);
    if (at && sscanf(line, "%63s %" SCNu64 " %" SCNu64, c->self, &c->request, &c->bytes) != 3)
        at = NULL;
    while (at && *at && c->count < ES_CENSUS_NODES_MAX)
        at = parse_node(at, &c->nodes[c->count++]);
    return at ? 0 : es_fail(err, ESDB_EUNAVAILABLE, "invalid answer from esdb-raftd");
}

void es_census_release(struct es_census *c) {
    free(c->answer);
    c->answer = NULL;
    c->count = 0;
}

static void pause_longer(unsigned *ms) {
    *ms = *ms < PAUSE_MAX_MS ? *ms + *ms / 2 + 2 : *ms;
    es_sleep_ms(*ms);
}

bool es_census_is_fresh(const struct es_census *c, uint64_t request) {
    for (const struct es_census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (n->state == ES_CENSUS_AWAITED || (n->state == ES_CENSUS_LISTED && n->answered < request))
            return false;
    return true;
}

/* Has all nodes list their archives, and waits for those that respond. A node lists them between copies, which takes long on a slow
 * disk, and its older list may lack an archive that it has. */
static int take_census(esdb *db, bool is_probe, struct es_census *c, struct esdb_error *err) {
    const struct es_wait wait = {.began_ms = es_monotonic_ms(),
                                 .limit_ms = is_probe ? PROBE_MS : PATIENCE_MS,
                                 .is_fixed = is_probe,
                                 .notice = ES_TELL_ONLY_A_PERSON};
    unsigned pause_ms = 0;
    int rc = ask(db, "archives refresh", c, err);
    c->asked = c->request;
    while (rc == 0 && !es_census_is_fresh(c, c->asked) &&
           es_wait_goes_on(&wait, "%s: not all nodes have listed their archives yet", db->path)) {
        pause_longer(&pause_ms);
        rc = ask(db, "archives", c, err);
    }
    return rc;
}

void es_census_request(esdb *db) {
    struct es_census c = {0};
    (void)ask(db, "archives refresh", &c, NULL);
    es_census_release(&c);
}

int es_census_cover(const struct es_census *c, const esdb *db, const char *except, struct es_coverage *out,
                    struct esdb_error *err) {
    int rc = 0;
    for (const struct es_census_node *n = c->nodes; rc == 0 && n < c->nodes + c->count; n++)
        if (!n->leaves && (!except || strcmp(n->name, except) != 0))
            rc = es_coverage_add(out, db, n->keys, err);
    return rc;
}

static bool has_all_lists(const struct es_census *c) {
    for (const struct es_census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (strcmp(n->name, c->self) != 0 && (n->state != ES_CENSUS_LISTED || n->answered < c->asked))
            return false;
    return c->count > 0;
}

int es_census_cover_others(esdb *db, bool is_probe, struct es_coverage *out, bool *is_whole, struct esdb_error *err) {
    struct es_census c = {0};
    const bool is_taken = take_census(db, is_probe, &c, NULL) == 0;
    const int rc = is_taken ? es_census_cover(&c, db, c.self, out, err) : 0;
    if (is_whole)
        *is_whole = is_taken && has_all_lists(&c);
    es_census_release(&c);
    return rc;
}

/* ---- waiting for copies ---- */

struct wait {
    struct es_census census;
    size_t lacking;                     /* copies that are still to be made */
    const struct es_census_node *stuck; /* a node that should make one, and cannot; NULL: none */
    /* when there was progress last */
    size_t was_lacking;
    uint64_t was_bytes, progress_at;
    unsigned pause_ms;
};

/* Pauses, unless it is time to give up. A node that keeps failing moves bytes, too, so these do not count then. */
static bool goes_on(const esdb *db, struct wait *w) {
    const uint64_t now = es_monotonic_ms();
    if (w->progress_at == 0 || w->lacking < w->was_lacking || (!w->stuck && w->census.bytes != w->was_bytes)) {
        w->progress_at = now;
        w->was_lacking = w->lacking;
    }
    w->was_bytes = w->census.bytes;
    const struct es_wait wait = {.began_ms = w->progress_at,
                                 .limit_ms = (uint64_t)(w->stuck ? db->lock_timeout_ms : PATIENCE_MS),
                                 .notice = ES_TELL_ONLY_A_PERSON};
    if (!es_wait_goes_on(&wait, "%s: the nodes have yet to copy archives", db->path))
        return false;
    pause_longer(&w->pause_ms);
    return true;
}

static size_t majority_of(const struct es_census *c) {
    size_t voters = 0;
    for (const struct es_census_node *n = c->nodes; n < c->nodes + c->count; n++)
        voters += n->votes;
    return voters / 2 + 1;
}

/* Counts the voters that have the archives in a key list. */
static int count_holders(esdb *db, struct esdb_text keys, struct wait *w, size_t *holders, struct esdb_error *err) {
    const struct es_census *c = &w->census;
    struct es_archive_rules rules;
    size_t able = 0;
    int rc = es_archive_rules_load(db, &rules, err);
    *holders = w->lacking = 0;
    w->stuck = NULL;
    for (const struct es_census_node *n = c->nodes; rc == 0 && n < c->nodes + c->count; n++) {
        struct es_coverage has = {0};
        if (!n->votes)
            continue;
        rc = es_coverage_add(&has, db, n->keys, err);
        size_t lacking = strcmp(n->name, c->self) == 0 ? 0 : es_coverage_count_lacking(&has, &rules, keys, false, NULL);
        es_coverage_release(&has);
        *holders += lacking == 0;
        w->lacking += lacking;
        if (lacking > 0 && (n->trouble.len > 0 || n->state == ES_CENSUS_SILENT))
            w->stuck = w->stuck && w->stuck->trouble.len > 0 ? w->stuck : n;
        else
            able++;
    }
    if (able >= majority_of(c))
        w->stuck = NULL;
    es_archive_rules_release(&rules);
    return rc;
}

static int fail_not_spread(const struct wait *w, struct esdb_error *err) {
    static const char what[] = "no events were removed, because no majority of the voters has their archives";
    const struct es_census_node *n = w->stuck;
    if (!n)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s; see the logs of esdb-raftd", what);
    if (n->trouble.len == 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s does not respond", what, n->name);
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s: %.*s", what, n->name, (int)n->trouble.len, n->trouble.at);
}

static int await_majority(esdb *db, struct esdb_text keys, struct wait *w, struct esdb_error *err) {
    struct esdb_error why = {0};
    size_t holders;
    do {
        int rc = ask(db, "archives offer", &w->census, &why);
        if (rc < 0 || (rc = count_holders(db, keys, w, &holders, &why)) < 0)
            return es_pass_on(err, rc, &why);
        if (holders >= majority_of(&w->census))
            return 0;
    } while (goes_on(db, w));
    return fail_not_spread(w, err);
}

/* The folder is unlocked meanwhile: nodes that scavenge at the same time must accept each other's archives. */
int es_archives_spread(esdb_archive *a, struct esdb_error *err) {
    struct wait w = {0};
    if (a->written.len == 0 || !a->db->settings.replicated || !es_archive_is_in_store(a))
        return 0;
    es_archive_unlock(a);
    int rc = await_majority(a->db, es_buffer_text(&a->written), &w, err);
    int locked = es_archive_make(a, err);
    es_census_release(&w.census);
    return rc < 0 ? rc : locked;
}

/* Counts the archives of other nodes that this one lacks. */
static int count_elsewhere(const struct es_archive_rules *rules, struct wait *w, struct esdb_error *err) {
    const struct es_census *c = &w->census;
    struct es_coverage here = {0};
    struct es_buffer keys = {0};
    int rc = es_key_list_of_store(rules->db, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&here, rules->db, es_buffer_text(&keys), err);
    w->lacking = 0;
    w->stuck = NULL;
    for (const struct es_census_node *n = c->nodes; rc == 0 && n < c->nodes + c->count; n++) {
        if (strcmp(n->name, c->self) != 0)
            w->lacking += es_coverage_count_lacking(&here, rules, n->keys, true, NULL);
        else if (n->trouble.len > 0)
            w->stuck = n;
    }
    es_coverage_release(&here);
    es_buffer_release(&keys);
    return rc;
}

static int await_all(esdb *db, struct wait *w, struct esdb_error *err) {
    for (;;) {
        struct es_archive_rules rules;
        int rc = es_archive_rules_load(db, &rules, err);
        if (rc == 0)
            rc = count_elsewhere(&rules, w, err);
        if (rc == 0 && w->lacking == 0)
            rc = es_archive_check_elsewhere(&w->census, &rules, err);
        es_archive_rules_release(&rules);
        if (rc < 0 || w->lacking == 0)
            return rc;
        if (!goes_on(db, w))
            return es_fail(err, ESDB_EINCOMPLETE,
                           "not examined: archives that this node could not copy from the others; erase on those, too");
        rc = ask(db, "archives", &w->census, err);
        if (rc < 0)
            return rc;
    }
}

int es_archives_gather(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct wait w = {0};
    bool exist = false;
    int rc = db->settings.replicated ? es_archives_exist(db, &exist, err) : 0;
    if (rc < 0 || !exist)
        return rc;
    rc = take_census(db, false, &w.census, &why);
    rc = rc == 0 ? await_all(db, &w, err) : es_pass_on(err, rc, &why);
    es_census_release(&w.census);
    return rc;
}
