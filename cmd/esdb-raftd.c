/* esdb-raftd: a node of a replicated store. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/common/notify.h"
#include "replicate/daemon/daemon.h"
#include "replicate/daemon/node_config.h"

enum { OPT_CONFIG = 256, OPT_CHECK, OPT_KEYGEN, OPT_BOOTSTRAP, OPT_REJOIN, OPT_LOG };

static const struct cmd_option options[] = {
    {'c', "config", "FILE", "the node's configuration in YAML (required)", OPT_CONFIG},
    {0, "bootstrap", NULL, "bootstrap the store: this node becomes the first voter (on one node, once)", OPT_BOOTSTRAP},
    {0, "rejoin", NULL, "start over: set the store aside and fetch everything from the other nodes", OPT_REJOIN},
    {0, "log", "FORM", "format of messages on stderr: plain (default) or json", OPT_LOG},
    {0, "check-config", NULL, "check configuration and key, print the node's public key, and exit", OPT_CHECK},
    {0, "keygen", "FILE", "create a secret key in FILE (mode 0600), print its public key, and exit", OPT_KEYGEN},
    {0, NULL, NULL, NULL, 0},
};
static const struct cmd_group groups[] = {{"Options", options}, CMD_GROUP_STORE, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-raftd",
    .synopsis = "-c FILE [options]\n--keygen FILE",
    .summary = "run a node of a replicated store",
    .examples = "# On each host: create a key; its public key goes into every configuration\n"
                "esdb-raftd --keygen /etc/esdb/orders.key\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --check-config\n"
                "# On one host, the first time; on the others without --bootstrap\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --bootstrap\n"
                "esdb-raftd -c /etc/esdb/orders.yaml\n"
                "# On a host whose disk has failed, or whose log is damaged, once\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --rejoin",
    .notes = "Appends on any host are forwarded to the leader and acknowledged when a majority of the nodes has them "
             "on disk.\n"
             "Reading always uses the files on the local host.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7),
};

static bool json;

static void put_line(const char *line) {
    if (json)
        dprintf(STDERR_FILENO, "%s\n", line);
    else
        cmd_message("%s", line);
}

static void alive(void) {
    int timeout_ms = 0;

    cmd_notify_alive(&timeout_ms);
}

static int keygen(const char *file) {
    struct rd_identity id;
    struct esdb_error err = {0};
    char text[RD_KEY_TEXT_SIZE];
    int rc = rd_key_create(file, &id, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    rd_key_print(id.public_key, text);
    rd_identity_release(&id);
    cmd_out_printf(cmd_stdout(), "%s\n", text);
    return 0;
}

/* Checks that the configuration matches the key. */
static int check_self(const struct rd_config *c, const struct rd_identity *id) {
    if (c->self < c->peer_count && memcmp(c->peers[c->self].public_key, id->public_key, RD_KEY_SIZE) != 0) {
        cmd_message("%s: does not match the public key of peers[%zu] (%s)", c->key_file, c->self + 1, c->node);
        return 2;
    }
    for (size_t i = 0; i < c->peer_count; i++) {
        if (i != c->self && memcmp(c->peers[i].public_key, id->public_key, RD_KEY_SIZE) == 0) {
            cmd_message("%s: peers[%zu] (%s) has the public key of this node", c->key_file, i + 1, c->peers[i].name);
            return 2;
        }
    }
    return 0;
}

static int check_only(const struct rd_identity *id) {
    char text[RD_KEY_TEXT_SIZE];

    rd_key_print(id->public_key, text);
    cmd_out_printf(cmd_stdout(), "%s\n", text);
    return 0;
}

/* What the options request. */
struct mode {
    bool check, bootstrap, rejoin;
};

static int run(const char *file, const struct mode *mode, struct rd_identity *id) {
    static struct rd_config config;
    struct esdb_error err = {0};
    struct rd_daemon_options o = {.config = &config,
                                  .self = id,
                                  .rejoin = mode->rejoin,
                                  .bootstrap = mode->bootstrap,
                                  .json = json,
                                  .log = put_line,
                                  .notify = cmd_notify,
                                  .alive = alive};
    int rc = rd_config_load(file, &config, &err), status;

    if (rc == 0)
        rc = rd_key_load(config.key_file, id, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    status = check_self(&config, id);
    if (status == 0 && mode->check)
        status = check_only(id);
    else if (status == 0) {
        if (!cmd_store_given() && config.store[0])
            cmd_set_store(config.store);
        status = cmd_store_path(&o.store);
        if (status == 0) {
            rc = rd_daemon_run(&o, &err);
            status = rc < 0 ? cmd_report(rc, &err) : 0;
        }
    }
    return status;
}

static int run_with_key(const char *file, const struct mode *mode) {
    struct rd_identity *id = rd_identity_new();
    int status;

    if (!id) {
        cmd_message("cannot allocate secure memory for the key");
        return 1;
    }
    status = run(file, mode, id);
    rd_identity_free(id);
    return status;
}

int main(int argc, char **argv) {
    struct cmd_args args;
    const char *file = NULL, *key = NULL;
    struct mode mode = {false, false, false};
    struct esdb_error err = {0};

    cmd_begin(&tool, &args, argc, argv);
    for (int id; (id = cmd_next_option(&args)) != 0;) {
        if (id == OPT_CONFIG)
            file = args.value;
        else if (id == OPT_KEYGEN)
            key = args.value;
        else if (id == OPT_CHECK)
            mode.check = true;
        else if (id == OPT_BOOTSTRAP)
            mode.bootstrap = true;
        else if (id == OPT_REJOIN)
            mode.rejoin = true;
        else if (strcmp(args.value, "json") == 0)
            json = true;
        else if (strcmp(args.value, "plain") != 0)
            cmd_usage_error("--log: invalid value '%s'; use plain or json", args.value);
    }
    if (args.count > 0)
        cmd_usage_error("unexpected operand '%s'", args.operands[0]);
    if (key ? file || mode.check || mode.bootstrap || mode.rejoin : !file)
        cmd_usage_error(key ? "--keygen cannot be combined with other options" : "missing --config");
    if (mode.check + mode.bootstrap + mode.rejoin > 1)
        cmd_usage_error("--check-config, --bootstrap and --rejoin are mutually exclusive");
    int rc = rd_crypto_begin(&err);
    if (rc < 0)
        return cmd_finish(cmd_report(rc, &err));
    return cmd_finish(key ? keygen(key) : run_with_key(file, &mode));
}
