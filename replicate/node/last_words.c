/* last_words.c: a node that stops because of its store says what to do, and why it stops.
 *
 * If its log contradicts what the cluster relies on, the others cannot find that out: to them it is merely unreachable.
 * So it tells them with the call "stopping WORD", and they report that until it introduces itself again. The reason is
 * also left in a file in raft/ until the next start, for esdb-cluster check on this host. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "libcore/base/node_files.h"
#include "libcore/base/shell_word.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "replicate/net/call.h"
#include "replicate/node/daemon.h"

#define CALL_MS 1000u
#define PATH_SIZE 4096u

static const struct {
    const char *word;
    enum rd_severity severity;
    const char *note;
} causes[] = {
    [RD_STOP_ROLLED_BACK] = {"rolled_back", RD_DEGRADED, ES_ROLLED_BACK_NOTE},
    [RD_STOP_DIVERGED] = {"diverged", RD_SPLIT_BRAIN, ES_DIVERGED_NOTE},
};

/* ---- the node that stops ---- */

static bool is_other_voter(const struct rd_members *m, size_t peer) {
    const struct rep_server *s = rd_member_named(m, m->book.nodes[peer].name);
    return peer != m->book.self && s && s->role == REP_VOTER;
}

/* A majority had each committed frame, and another one has elected the leader. They overlap, in a node that has
 * forgotten the frame or its vote. Which one that is, no node can know. */
int rd_fail_diverged(struct rd_members *m) {
    char names[RD_NAMES_SIZE];
    bool named = rd_members_list(m, is_other_voter, " or ", names);
    m->stop_cause = RD_STOP_DIVERGED;
    return es_fail(m->host->err, ESDB_ECORRUPT,
                   "%s: split brain: %s. Either %s was rolled back to an older copy of its store, or a copy of a node "
                   "has run",
                   m->host->store, rep_error(m->host->driver), named ? names : "a node");
}

static const char *note_path(const char *store, const char *note, char out[PATH_SIZE]) {
    snprintf(out, PATH_SIZE, "%s/%s", store, note);
    return out;
}

void rd_last_words_forget(const char *store) {
    char path[PATH_SIZE];
    (void)es_unlinkat(AT_FDCWD, note_path(store, ES_DIVERGED_NOTE, path));
    (void)es_unlinkat(AT_FDCWD, note_path(store, ES_ROLLED_BACK_NOTE, path));
}

static void tell_peers(const struct rd_members *m) {
    char request[32];
    struct rd_reply reply;
    snprintf(request, sizeof request, "stopping %s", causes[m->stop_cause].word);
    for (size_t i = 0; i < m->book.count; i++) {
        const struct rd_node *node = &m->book.nodes[i];
        if (i != m->book.self && !node->removed && !node->passive)
            (void)rd_call(m->host->options->self, m->config->store_id, node->public_key, &node->address, request,
                          CALL_MS, &reply);
    }
}

void rd_last_words_say(struct rd_members *m, int code) {
    struct rd_host *host = m->host;
    const struct esdb_span about = {.op = "finding", .store = host->store, .name = fmt_text(m->config->node)};
    char command[RD_COMMAND_SIZE], path[PATH_SIZE];
    if (code == ESDB_EPOISONED)
        rd_say(host,
               "check the disk, run esdb-verify --repair %s, and start this node again. If that finds damage, "
               "start it with --rejoin instead. " ES_REJOIN_CONDITION,
               ES_SHELL_OPERAND(host->store));
    if (code != ESDB_ECORRUPT)
        return;
    rd_own_command(host, command);
    if (m->stop_cause == RD_STOP_DIVERGED) {
        rd_say(host,
               "this node may have acknowledged events that no other node has, so it no longer participates. Keep "
               "them with esdb-backup restore --salvage %s RESCUED (a backup may lack the newest), and find them "
               "with esdb-diff; then run %s --rejoin. " ES_REJOIN_LOSS,
               ES_SHELL_OPERAND(host->store), command);
    } else {
        rd_say(host,
               "this node's store %s, so it no longer participates. To rebuild its store from the other nodes, run "
               "esdb-raftd --rejoin with the same configuration, but first run esdb-cluster check on another "
               "node: " ES_REJOIN_CONDITION,
               m->stop_cause == RD_STOP_ROLLED_BACK ? "was rolled back" : "is damaged");
        rd_say(host,
               "if the others cannot elect a leader although all that can run are running, leave this store as it is, "
               "and restart an intact node with --recover, which says how to append the missing events again. If none "
               "is intact, salvage a store and start a new cluster from it. " ES_RECOVER_LOSS);
    }
    if (m->stop_cause == RD_STOP_OTHER)
        return;
    note_path(host->store, causes[m->stop_cause].note, path);
    (void)rd_create_file(path, host->err->text, strlen(host->err->text), 0644); /* the message is in the log too */
    esdb_telemetry_note(&about, ESDB_FIELDS(ES_WORD("kind", causes[m->stop_cause].word), ES_WORD("state", "begin")));
    tell_peers(m);
}

/* ---- the others ---- */

int rd_last_words_take(struct rd_members *m, size_t peer, const char *word) {
    struct rd_finding found = m->peers[peer].last_words, *f = &found;
    const char *name = m->book.nodes[peer].name;
    bool diverged = strcmp(word, causes[RD_STOP_DIVERGED].word) == 0;
    if (!diverged && strcmp(word, causes[RD_STOP_ROLLED_BACK].word) != 0)
        return ESDB_EUSAGE;
    f->severity = causes[diverged ? RD_STOP_DIVERGED : RD_STOP_ROLLED_BACK].severity;
    snprintf(f->word, sizeof f->word, "%s", word);
    snprintf(f->problem, sizeof f->problem, "%s",
             diverged ? "has stopped with committed events that the leader lacks: another node was rolled back to an "
                        "older copy of its store"
                      : "has stopped because it was rolled back to an older copy of its store");
    if (diverged)
        snprintf(f->advice, sizeof f->advice, "%s", ES_SPLIT_PROCEDURE);
    else
        snprintf(f->advice, sizeof f->advice, "start %s with --rejoin. " ES_REJOIN_CONDITION, name);
    m->peers[peer].last_words = found;
    rd_say(m->host, "%s %s", name, f->problem);
    return 0;
}
