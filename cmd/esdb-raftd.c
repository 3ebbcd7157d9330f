/* esdb-raftd: a node of a replicated store. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/notify.h"
#include "replicate/discovery/announcement.h"
#include "replicate/membership/invitation.h"
#include "replicate/node/daemon.h"

#define LISTEN "0.0.0.0:7411"

static const struct es_option options[] = {
    {'c', "config", "FILE", .help = "the node's configuration in YAML (required, except with --join)",
     .other_names = "--id --node --node-id --name --peers --peer --port --bind --advertise"},
    {0, "bootstrap", NULL, .help = "bootstrap the store: this node becomes the first voter (on one node, once)",
     .other_names = "--init --single"},
    {0, "expect", "NODES", "form a cluster once all these nodes (a,b,c) run with this list and have no store",
     .other_names = "--bootstrap-expect --initial-cluster"},
    {0, "join", "FILE", .help = "join with an invitation from esdb-cluster invite; creates configuration and key"},
    {0, "listen", "HOST:PORT", .help = "with --join: the address for a new configuration; default " LISTEN},
    {0, "rejoin", NULL, .help = "start over: set the store aside and fetch everything from the other nodes"},
    {0, "recover", NULL, "continue with this node's log after the majority is lost for good",
     .other_names = "--force-new-cluster"},
    {0, "without", "NODES", .help = "with --recover: the lost nodes, separated by commas"},
    {0, "log", "FORM", .help = "format of messages on stderr: plain (default) or json"},
    {0, "check-config", NULL, .help = "check configuration and key, print the node's public key, and exit",
     .other_names = "--dry-run --test -t"},
    {0, "keygen", "FILE", .help = "create a secret key in FILE (mode 0600), print its public key, and exit"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-raftd",
    .synopsis = "-c FILE [options]\n--join FILE [options]\n--keygen FILE",
    .summary = "run a node of a replicated store",
    .main_options = "config bootstrap join check-config keygen store",
    .examples = "# On each host: create a key; its public key goes into every configuration\n"
                "esdb-raftd --keygen /etc/esdb/orders.key\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --check-config\n"
                "# On one host, the first time; on the others without --bootstrap\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --bootstrap\n"
                "esdb-raftd -c /etc/esdb/orders.yaml\n"
                "# Or the same command on every host, every time\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --expect a,b,c\n"
                "# On a new host, with the output of esdb-cluster invite d\n"
                "esdb-raftd --join d.invitation -c /etc/esdb/orders.yaml -S /srv/orders\n"
                "# On a host whose disk has failed, or whose log is damaged, once\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --rejoin\n"
                "# On the survivor, when two of three hosts will never return\n"
                "esdb-raftd -c /etc/esdb/orders.yaml --recover --without b,c",
    .notes =
        "Appends on any host are forwarded to the leader and acknowledged when a majority of the nodes has them "
        "on disk.\n"
        "Reading always uses the files on the local host. SIGHUP reloads the configuration.\n"
        "\n"
        "This configuration is enough for the first node. --keygen creates its key file. For a new store, store_id is\n"
        "any UUID; for an existing one, it is the id that esdb-stat shows.\n"
        "  node: a\n"
        "  store: orders\n"
        "  store_id: 0198c0de-0000-7000-8000-000000000001\n"
        "  key_file: orders.key\n"
        "  listen: 127.0.0.1:7411\n"
        "Start it with --bootstrap. Other nodes get their configuration from esdb-cluster invite and --join.",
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

static int print_key(const struct rd_identity *id) {
    char text[RD_KEY_TEXT_SIZE];

    rd_key_print(id->public_key, text);
    cmd_out_printf(cmd_stdout(), "%s\n", text);
    return 0;
}

static int keygen(const char *file) {
    struct rd_identity id;
    struct esdb_error err = {0};
    int rc = rd_key_create(file, &id, &err);
    int status = rc < 0 ? cmd_report(rc, &err) : print_key(&id);

    rd_identity_release(&id);
    return status;
}

/* What the options request. */
struct request {
    const char *file, *new_key, *invitation, *listen, *without, *expect;
    bool check, bootstrap, rejoin, recover;
};

static bool exists(const char *path) {
    return access(path, F_OK) == 0 || errno != ENOENT;
}

/* Creates the configuration for --join. Returns an exit status. */
static int configure(const struct request *r, const struct rd_invitation *invitation) {
    struct esdb_error err = {0};
    const char *store = NULL;
    int status = cmd_store_given() || getenv("ESDB_STORE") ? cmd_store_path(&store) : 0;
    int rc = status ? 0 : rd_invitation_configure(invitation, r->file, store, r->listen ? r->listen : LISTEN, &err);

    return rc < 0 ? cmd_report(rc, &err) : status;
}

/* Checks that the configuration is the invited node's. Returns an exit status. */
static int check_invited(const struct request *r, const struct rd_invitation *invitation, const struct rd_config *c) {
    struct rd_address listen = c->listen;

    if (r->listen)
        rd_address_parse(r->listen, &listen);
    if (strcmp(c->node, invitation->node) != 0)
        cmd_message("%s: is for node %s, but the invitation for %s; name a new file with --config", r->file, c->node,
                    invitation->node);
    else if (memcmp(c->store_id, invitation->store_id, sizeof c->store_id) != 0)
        cmd_message("%s: has another store_id than the invitation; name a new file with --config", r->file);
    else if (!rd_address_equal(&listen, &c->listen))
        cmd_message("%s: already exists, with another address than --listen; change listen there", r->file);
    else
        return 0;
    return ES_EXIT_USAGE;
}

/* Loads configuration and key. With an invitation, creates them if they are missing. Returns an exit status. */
static int load(const struct request *r, const struct rd_invitation *invitation, struct rd_config *config,
                struct rd_identity *id) {
    struct esdb_error err = {0};
    int status = invitation && !exists(r->file) ? configure(r, invitation) : 0;
    int rc = status ? 0 : rd_config_load(r->file, config, &err);

    if (status == 0 && rc == 0 && invitation)
        status = check_invited(r, invitation, config);
    if (status != 0)
        return status;
    if (rc == 0 && !r->check && rd_key_restore_mode(config->key_file))
        cmd_message("%s: its group could read this secret key; its mode is now 600 again", config->key_file);
    if (rc == 0 && (invitation || (config->join_secret_file[0] && !r->check)) && !exists(config->key_file))
        rc = rd_key_create(config->key_file, id, &err);
    else if (rc == 0)
        rc = rd_key_load(config->key_file, id, &err);
    if (rc == 0)
        rc = rd_config_check_key(config, id->public_key, &err);
    if (rc == 0 && r->check && rd_config_secret_file(config))
        rc = rd_secret_load(rd_config_secret_file(config), config->store_id, &(struct rd_secret){0}, &err);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

static int run(const struct request *r, const struct rd_invitation *invitation, struct rd_identity *id) {
    static struct rd_config config;
    struct esdb_error err = {0};
    struct rd_daemon_options o = {.config = &config,
                                  .config_file = r->file,
                                  .self = id,
                                  .rejoin = r->rejoin,
                                  .bootstrap = r->bootstrap,
                                  .invitation = invitation,
                                  .without = r->without,
                                  .expect = r->expect,
                                  .json = json,
                                  .log = put_line,
                                  .notify = cmd_notify,
                                  .alive = alive,
                                  .reload_memory = cmd_reload_memory_settings};
    int status = load(r, invitation, &config, id);

    if (status != 0 || r->check)
        return status ? status : print_key(id);
    if (!cmd_store_given() && config.store[0])
        cmd_set_store(config.store);
    status = cmd_store_path(&o.store);
    if (status != 0)
        return status;
    cmd_watch_memory();
    int rc = rd_daemon_run(&o, &err);

    return rc < 0 ? cmd_report(rc, &err) : 0;
}

static int run_with_key(struct request r) {
    static struct rd_invitation invitation;
    char file[sizeof invitation.node + sizeof ".yaml"];
    struct esdb_error err = {0};
    int rc = r.invitation ? rd_invitation_load(r.invitation, &invitation, &err) : 0;

    if (rc < 0)
        return cmd_report(rc, &err);
    snprintf(file, sizeof file, "%s.yaml", invitation.node);
    r.file = r.file ? r.file : file;
    struct rd_identity *id = rd_identity_new();

    if (!id) {
        cmd_message("cannot allocate secure memory for the key");
        return ES_EXIT_SYSTEM;
    }
    int status = run(&r, r.invitation ? &invitation : NULL, id);

    rd_identity_free(id);
    return status;
}

static void check_usage(const struct request *r) {
    struct rd_address address;

    if (r->new_key && (r->file || r->check || r->bootstrap || r->rejoin || r->recover || r->invitation))
        cmd_usage_error("--keygen cannot be combined with other options; run esdb-raftd --keygen FILE first");
    if (!r->new_key && !r->file && !r->invitation)
        cmd_usage_error("missing --config FILE, which names the node, its store and its address; --help shows one");
    if (r->check + r->bootstrap + r->rejoin + r->recover > 1)
        cmd_usage_error(
            "--check-config, --bootstrap, --rejoin and --recover are mutually exclusive; use only one of them");
    if (r->invitation && (r->check || r->bootstrap || r->recover))
        cmd_usage_error(
            "--join cannot be combined with --check-config, --bootstrap or --recover; use only one of them");
    if (r->expect && (r->new_key || r->check || r->bootstrap || r->rejoin || r->recover || r->invitation))
        cmd_usage_error("--expect cannot be combined with --keygen, --check-config, --bootstrap, --rejoin, --recover "
                        "or --join; leave out --expect");
    if (r->recover != (r->without != NULL))
        cmd_usage_error(r->recover ? "--recover: name the lost nodes with --without" : "--without requires --recover");
    if (r->invitation && !exists(r->invitation) && rd_address_parse(r->invitation, &address))
        cmd_usage_error(
            "--join takes a file, not an address; create it on a member with: esdb-cluster invite NAME >FILE");
    if (r->listen && !r->invitation)
        cmd_usage_error("--listen can only be used with --join; otherwise, set listen in the configuration");
    if (r->listen && (!rd_address_parse(r->listen, &address) || address.port == 0))
        cmd_usage_error("--listen: invalid address '%s'; use HOST:PORT or [IPV6]:PORT", r->listen);
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct esdb_error err = {0};

    cmd_begin(&tool, &args, argc, argv);
    struct request r = {
        .file = cmd_text("config"),
        .new_key = cmd_text("keygen"),
        .invitation = cmd_text("join"),
        .listen = cmd_text("listen"),
        .without = cmd_text("without"),
        .expect = cmd_text("expect"),
        .check = cmd_has("check-config"),
        .bootstrap = cmd_has("bootstrap"),
        .rejoin = cmd_has("rejoin"),
        .recover = cmd_has("recover"),
    };
    for (const struct cmd_given *g = cmd_first("log"); g; g = cmd_next(g)) {
        if (strcmp(g->value, "json") == 0)
            json = true;
        else if (strcmp(g->value, "plain") != 0)
            cmd_usage_error("--log: invalid value '%s'; use plain or json", g->value);
    }
    if (args.count > 0)
        cmd_usage_error(
            "unexpected operand '%s'; start a node with -c FILE, or ask a running one with esdb-cluster status",
            args.operands[0]);
    check_usage(&r);
    int rc = rd_crypto_begin(&err);
    if (rc < 0)
        return cmd_finish(cmd_report(rc, &err));
    return cmd_finish(r.new_key ? keygen(r.new_key) : run_with_key(r));
}
