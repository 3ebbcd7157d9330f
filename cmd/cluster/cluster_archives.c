/* cluster_archives.c: keeps remove and replace from losing the only copy of an archive, and waits for copies.
 * The daemon judges: replicate/archives/archives.c. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"
#include "cmd/cluster/cluster_view.h"
#include "libcore/base/error.h"

#define LISTS_MS 2000u /* for nodes that respond to list their archives; one whose disk hangs never does */
#define AGAIN_MS 20

struct verdict {
    char word[16];
    int is_fresh;
    char problem[CLUSTER_TEXT_SIZE], advice[CLUSTER_TEXT_SIZE];
};

static int request_lists(esdb *db, uint64_t *request, struct esdb_error *err) {
    char *answer;
    int rc = esdb_cluster_ask(db, "archives refresh", &answer, err);

    if (rc < 0)
        return rc;
    *request = strtoull(answer + strcspn(answer, " "), NULL, 10);
    free(answer);
    return 0;
}

static int ask(esdb *db, uint64_t request, const char *node, struct verdict *out, struct esdb_error *err) {
    char question[64 + CLUSTER_NAME_SIZE], *answer;

    *out = (struct verdict){0};
    *err = (struct esdb_error){0};
    snprintf(question, sizeof question, "archives risk %" PRIu64 " %s", request, node);
    int rc = esdb_cluster_ask(db, question, &answer, err);

    if (rc < 0)
        return rc;
    sscanf(answer, "%15s %d %319[^\n] %319[^\n]", out->word, &out->is_fresh, out->problem, out->advice);
    free(answer);
    return 0;
}

static bool says(const struct verdict *v, const char *word) {
    return strcmp(v->word, word) == 0;
}

static int refuse(const char *node, const struct verdict *v) {
    struct es_buffer advice = {0};
    const char *rest = v->advice;

    for (const char *mark; (mark = strstr(rest, "NODE")) != NULL; rest = mark + 4)
        es_buffer_printf(&advice, "%.*s%s", (int)(mark - rest), rest, node);
    cmd_message("nothing was changed, because %s %s", node, v->problem);
    cmd_message("%.*s%s; to go on at the risk of losing archives, add --force", (int)advice.len,
                advice.len ? advice.chars : "", rest);
    es_buffer_release(&advice);
    return ES_EXIT_INCOMPLETE;
}

int cmd_cluster_check_archives(esdb *db, const struct cluster_request *r, bool is_replaced) {
    const char *node = r->operands[0];
    const uint64_t began = es_monotonic_ms();
    struct esdb_error err = {0};
    struct verdict v;
    uint64_t request;

    if (r->force)
        return 0;
    if (request_lists(db, &request, &err) < 0) /* without a daemon, the change itself will fail */
        return 0;
    for (;; poll(NULL, 0, AGAIN_MS)) {
        const uint64_t waited = es_monotonic_ms() - began;
        const bool is_late = waited >= LISTS_MS && waited >= r->timeout_ms;
        int rc = ask(db, request, node, &v, &err);

        if (rc < 0 && is_late) {
            cmd_message("cannot tell whether %s has the only copy of an archive: %s; ask another node, or add --force",
                        node, err.text);
            return esdb_exit_status(rc);
        }
        if (rc < 0 || (!v.is_fresh && waited < LISTS_MS))
            continue;
        if (says(&v, "safe"))
            return 0;
        if (says(&v, "copying") && is_replaced) {
            cmd_message("%s %s; keep it running: it is removed once they are copied", node, v.problem);
            return 0;
        }
        if (!says(&v, "copying") || is_late)
            return refuse(node, &v);
    }
}

int cmd_cluster_await_archives(esdb *db, uint64_t wait_ms, uint64_t answer_ms, struct esdb_error *err) {
    const uint64_t began = es_monotonic_ms();
    struct esdb_error why = {0};
    char question[64], *answer;
    uint64_t request = 0;
    int rc = request_lists(db, &request, &why);

    snprintf(question, sizeof question, "archives complete %" PRIu64, request);
    for (bool asks = rc == 0; asks;) {
        why = (struct esdb_error){0};
        rc = esdb_cluster_ask(db, question, &answer, &why);
        const uint64_t patience = rc == 0 ? wait_ms : answer_ms > LISTS_MS ? answer_ms : LISTS_MS;

        if (rc == 0) {
            if (strcmp(answer, "yes") != 0)
                rc = es_fail(&why, ESDB_EUNAVAILABLE, "%s", answer);
            free(answer);
        }
        asks = rc == ESDB_EUNAVAILABLE && es_monotonic_ms() - began < patience;
        if (asks)
            poll(NULL, 0, AGAIN_MS);
    }
    return es_pass_on(err, rc, &why);
}
