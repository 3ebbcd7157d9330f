#include "cmd/cluster/cluster_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/replica/older_nodes.h"

#define GRACE_MS 1000 /* for the daemon to say that its time is up */
#define QUESTION_SIZE (64 + CLUSTER_NAME_SIZE)

/* Copies the rest of a line after a space. */
static void take_rest(const char *at, char out[CLUSTER_TEXT_SIZE]) {
    at += *at == ' ';
    snprintf(out, CLUSTER_TEXT_SIZE, "%.*s", (int)strcspn(at, "\n"), at);
}

static bool parse_node(const char *line, struct cluster_node *n) {
    int leads, used;

    if (sscanf(line,
               "%63s %15s %15s %" SCNu64 " %23s %d %*d %" SCNx64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNx64 "%n",
               n->name, n->membership, n->state, &n->failures, n->condition, &leads, &n->incarnation, &n->term,
               &n->committed, &n->index, &n->checksum, &used) != 11)
        return false;
    n->leads = leads;
    n->is_outdated = false;
    n->finding_count = 0;
    take_rest(line + used, n->problem);
    return true;
}

/* Copies the field after a tab, and moves past it. */
static void take_field(const char **at, char *out, size_t size) {
    *at += **at == '\t';
    size_t len = strcspn(*at, "\t\n");

    snprintf(out, size, "%.*s", (int)len, *at);
    *at += len;
}

static void parse_finding(const char *line, struct cluster_node *n) {
    if (n->finding_count == CLUSTER_OWN_FINDINGS_MAX)
        return;
    struct cluster_own_finding *f = &n->findings[n->finding_count++];

    take_field(&line, f->severity, sizeof f->severity);
    take_field(&line, f->kind, sizeof f->kind);
    take_field(&line, f->problem, sizeof f->problem);
    take_field(&line, f->advice, sizeof f->advice);
}

static bool parse(const char *text, struct cluster_view *v) {
    int used;

    v->count = 0;
    if (sscanf(text, "%63s %63s %" SCNu64 " %zu%n", v->node, v->leader, &v->term, &v->voters, &used) != 4)
        return false;
    if (strcmp(v->leader, "-") == 0)
        v->leader[0] = '\0';
    take_rest(text + used, v->trouble);
    while ((text = strchr(text, '\n')) != NULL && *++text) {
        if (*text == '\t' && v->count > 0)
            parse_finding(text, &v->nodes[v->count - 1]);
        else if (v->count == CLUSTER_NODES_MAX || !parse_node(text, &v->nodes[v->count++]))
            return false;
    }
    return v->count > 0;
}

static int ask(esdb *db, const char *question, struct cluster_view *out, struct esdb_error *err) {
    char *answer, detailed[16 + QUESTION_SIZE];

    snprintf(detailed, sizeof detailed, "detailed %s", question);
    int rc = esdb_cluster_ask(db, detailed, &answer, err);

    if (rc < 0)
        return rc;
    if (!parse(answer, out))
        rc = es_fail(err, ESDB_EUNAVAILABLE, "invalid answer from esdb-raftd");
    free(answer);
    return rc;
}

/* An older node cannot report this finding itself. It is a notice, because a rolling upgrade waits for a healthy cluster. */
static void note_older(void *context, struct esdb_text name) {
    struct cluster_view *v = context;

    for (struct cluster_node *n = v->nodes; n < v->nodes + v->count; n++) {
        if (!fmt_text_is(name, n->name))
            continue;
        n->is_outdated = true;
        if (n->finding_count == CLUSTER_OWN_FINDINGS_MAX)
            return;
        struct cluster_own_finding *f = &n->findings[n->finding_count++];

        *f = (struct cluster_own_finding){
            .severity = "notice", .kind = "older_version", .problem = "runs an older version of esdb-raftd"};
        snprintf(f->advice, sizeof f->advice,
                 "install this version on %.*s, and restart its esdb-raftd; installing alone restarts nothing",
                 (int)name.len, name.at);
    }
}

static int ask_about_all(esdb *db, const char *question, struct cluster_view *out, struct esdb_error *err) {
    int rc = ask(db, question, out, err);

    if (rc == 0) /* the probes are worth showing even if the daemon has stopped since */
        (void)es_older_nodes(db, note_older, out, NULL);
    return rc;
}

int cmd_cluster_view(esdb *db, struct cluster_view *out, struct esdb_error *err) {
    return ask_about_all(db, "nodes", out, err);
}

int cmd_cluster_survey(esdb *db, uint64_t timeout_ms, struct cluster_view *out, struct esdb_error *err) {
    char question[40];

    snprintf(question, sizeof question, "survey %" PRIu64, timeout_ms);
    esdb_set_lock_timeout(db, (int)timeout_ms + GRACE_MS);
    return ask_about_all(db, question, out, err);
}

int cmd_cluster_probe(esdb *db, uint64_t timeout_ms, const char *name, uint64_t index, struct cluster_node *out,
                      struct esdb_error *err) {
    struct cluster_view v;
    char question[QUESTION_SIZE];

    snprintf(question, sizeof question, "probe %" PRIu64 " %" PRIu64 " %s", timeout_ms, index, name);
    esdb_set_lock_timeout(db, (int)timeout_ms + GRACE_MS);
    int rc = ask(db, question, &v, err);

    if (rc == 0)
        *out = v.nodes[0];
    return rc;
}

static void put_findings(struct es_buffer *out, const struct cluster_node *n) {
    es_put_array(out, "findings");
    for (const struct cluster_own_finding *f = n->findings; f < n->findings + n->finding_count; f++) {
        es_put_object(out, NULL);
        es_put_string(out, "kind", f->kind);
        es_put_string(out, "severity", f->severity);
        es_put_string(out, "problem", f->problem);
        es_put_string(out, "advice", f->advice);
        es_put_end(out);
    }
    es_put_array_end(out);
}

void cmd_cluster_put_node(struct es_buffer *out, const struct cluster_node *n) {
    es_put_string(out, "node", n->name);
    es_put_string(out, "state", n->state);
    es_put_string(out, "condition", n->condition);
    es_put_string(out, "problem", cmd_cluster_is(n, "ok") ? "" : n->problem);
    es_put_number(out, "failures", n->failures);
    es_put_string(out, "membership", n->membership);
    put_findings(out, n);
    if (!cmd_cluster_answers(n))
        return;
    es_put_bool(out, "leads", n->leads);
    es_put_number(out, "commit", n->committed);
    es_put_bool(out, "older_version", n->is_outdated);
}
