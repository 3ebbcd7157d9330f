/* reload.c: reads the configuration again, on SIGHUP. A file with errors changes nothing. */
#include <stddef.h>
#include <string.h>

#include "replicate/node/daemon.h"

#define FIELD(name, member) {name, offsetof(struct rd_config, member), sizeof((struct rd_config *)0)->member}

/* Settings that are only used at startup. The parser zeroes what follows a string, so they compare as bytes. */
static const struct {
    const char *name;
    size_t at, size;
} fixed[] = {
    FIELD("store", store),
    FIELD("store_id", store_id),
    FIELD("key_file", key_file),
    FIELD("listen", listen),
    FIELD("metrics", metrics),
    FIELD("discovery", discovery),
    FIELD("join_secret_file", join_secret_file),
    FIELD("election_timeout", election_timeout_ms),
    FIELD("heartbeat", heartbeat_ms),
    FIELD("limits.clients", clients_max),
};

static void keep_fixed(struct rd_host *host, struct rd_config *fresh) {
    for (size_t i = 0; i < sizeof fixed / sizeof *fixed; i++) {
        char *to = (char *)fresh + fixed[i].at;
        const char *from = (const char *)host->config + fixed[i].at;
        if (memcmp(to, from, fixed[i].size) != 0)
            rd_say(host, "%s: %s has changed; restart esdb-raftd to apply it", host->options->config_file,
                   fixed[i].name);
        memcpy(to, from, fixed[i].size);
    }
}

static void release_unlisted(struct rd_members *m) {
    for (size_t i = 0; i < m->book.count; i++) {
        struct rd_node *node = &m->book.nodes[i];
        if (!node->configured || rd_is_configured(m, node->name))
            continue;
        node->configured = false;
        if (!rd_is_removed(m, node->name))
            rd_say(m->host,
                   "%s is no longer in the configuration, but stays a member until you run esdb-cluster remove %s",
                   node->name, node->name);
    }
}

/* These are in config.yaml, not in the node's own file. */
static void reload_memory(struct rd_host *host) {
    struct esdb_error err = {0};
    if (host->options->reload_memory(&err) < 0)
        rd_say(host, "%s; keeping the previous memory settings", err.text);
}

void rd_reload(struct rd_daemon *d) {
    struct esdb_error err = {0};
    struct rd_config fresh;
    reload_memory(&d->host);
    int rc = rd_config_load(d->host.options->config_file, &fresh, &err);
    if (rc == 0 && strcmp(fresh.node, d->host.config->node) != 0) {
        rd_say(&d->host, "%s: node has changed; keeping the previous configuration", d->host.options->config_file);
        return;
    }
    if (rc < 0 || rd_config_check_key(&fresh, d->host.options->self->public_key, &err) < 0) {
        rd_say(&d->host, "%s; keeping the previous configuration", err.text);
        return;
    }
    keep_fixed(&d->host, &fresh);
    d->settings = fresh;
    if (!fresh.join_secret_file[0]) /* which admits nodes without an entry */
        release_unlisted(&d->members);
    rd_contacts_configure(&d->members);
    rd_contacts_changed(&d->members);
    rd_say(&d->host, "reloaded %s", d->host.options->config_file);
}
