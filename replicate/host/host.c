#include "replicate/host/host.h"

#include <stdio.h>
#include <string.h>

#include "libcore/base/shell_word.h"

#define STUCK_MS 300u /* without a commit although frames wait for one: a node that lags may be needed for a majority */

void rd_act(struct rd_host *host, int rc) {
    host->act(host->owner, rc);
}

void rd_stop(struct rd_host *host, int code) {
    if (host->stopping)
        return;
    host->stopping = true;
    host->code = code;
    host->close(host->owner);
}

void rd_stop_with(struct rd_host *host, int code, const struct esdb_error *why) {
    if (!host->stopping)
        *host->err = *why;
    rd_stop(host, code);
}

const char *rd_own_role(const struct rd_host *host) {
    if (host->leads)
        return "leader";
    return host->leader ? "follower" : "candidate";
}

const char *rd_own_command(const struct rd_host *host, char out[RD_COMMAND_SIZE]) {
    const struct rd_daemon_options *o = host->options;
    bool configured = strcmp(o->store, host->config->store) == 0;
    snprintf(out, RD_COMMAND_SIZE, "esdb-raftd -c %s%s%s", ES_SHELL_WORD(o->config_file), configured ? "" : " -S ",
             configured ? "" : ES_SHELL_WORD(o->store));
    return out;
}

static bool is_idle(const struct rd_host *host) {
    return rep_committed(host->driver) + 1 == rep_next_index(host->driver);
}

void rd_note_progress(struct rd_host *host) {
    if (rep_committed(host->driver) != host->progress || is_idle(host))
        host->progress_at = es_monotonic_ms();
    host->progress = rep_committed(host->driver);
}

bool rd_is_committing(const struct rd_host *host) {
    return host->leader != 0 && (is_idle(host) || es_monotonic_ms() - host->progress_at < STUCK_MS);
}
