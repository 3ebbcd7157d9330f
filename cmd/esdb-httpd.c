/* esdb-httpd: serves stores over HTTP. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/config/config.h"
#include "cmd/config/store_names.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/notify.h"
#include "cmd/select/archive_option.h"
#include "libcore/base/advice.h"
#include "serve/serve.h"

#define CONNECTIONS 20000
#define TIMEOUT_MS 60000

static const struct es_option listen_options[] = {
    {0, "listen", "ADDRESS", .help = "ADDRESS:PORT (port 0: any) or unix:PATH; repeatable; default 127.0.0.1:7480",
     .other_names = "--port --bind --host --address --addr -p -l"},
    {0, "stores", NULL, .help = "serve the stores of config.yaml, each under /stores/NAME/"},
    {0, "tls-cert", "FILE", .help = "serve HTTPS with this certificate chain, in PEM"},
    {0, "tls-key", "FILE", .help = "its private key, in PEM"},
    {0, "max-connections", "N", .help = "accept up to N connections per address; further clients wait; default 20000"},
    {0, "timeout", "TIME", .help = "close connections that neither send nor receive for this long; default 60s"},
    {'v', "verbose", NULL, .help = "print a line for each request on standard error"},
    {0, "routes", NULL, .help = "print all routes with their parameters, and exit"},
    {0},
};
static const struct es_option access_options[] = {
    {0, "allow-origin", "ORIGIN", .help = "let pages of this origin call the server (CORS); repeatable",
     .other_names = "--cors"},
    {0, "read-only", NULL, .help = "refuse everything that would change a store"},
    {0, "insecure-no-tls", NULL, .help = "serve other hosts without TLS, as behind a proxy"},
    {0, "insecure-no-token", NULL, .help = "let anyone who can connect do everything", .other_names = "--no-auth"},
    {0, "no-warn", "NAME", "with stale-node: accept tokens even on a node that is out of touch", ES_OPT_NO_WARN,
     .flags = ES_REPEATS},
    {0},
};
static const struct es_option audit_options[] = {
    {0, "access-log", "FILE", .help = "append a JSON line for each request to FILE; - is standard output"},
    {0, "stamp", NULL, .help = "set metadata.authid of appended events to the client's public key"},
    {0},
};
static const struct es_option_group groups[] = {
    {"Options", listen_options}, {"Access", access_options}, {"Auditing", audit_options}, ES_GROUP_STORE, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-httpd",
    .synopsis = "[options]",
    .summary = "serve stores over HTTP",
    .main_options = "listen stores tls-cert tls-key verbose routes read-only store",
    .examples = "esdb-httpd -S shop &\n"
                "curl -d '{\"event_type\":\"Placed\"}' localhost:7480/streams/order-1\n"
                "curl 'localhost:7480/events?stream=order-*&follow'\n"
                "# every store of config.yaml, for reading\n"
                "esdb-httpd --stores --read-only\n"
                "# for other hosts, which need tokens: see esdb-token\n"
                "esdb-httpd -S shop --listen '[::]:7480' --tls-cert cert.pem --tls-key key.pem",
    .notes =
        "Paths correspond to the tools' arguments, parameters have the names of the tool's options, and bodies are\n"
        "the lines that the tools read and print. --routes and /openapi.json list them.\n"
        "\n"
        "Without a token, only the server's own user on this host is served. --insecure-no-token does not extend to "
        "the\n"
        "admin actions (schemas, links, erasing, scavenging).\n"
        "Each address is printed on standard output once it accepts connections.\n"
        "SIGHUP reloads the certificate, the stores and the memory settings, and reopens the access log.\n"
        "After SIGTERM or SIGINT, running requests have 10 s to end.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7),
};

static void add(const struct cmd_given *g, const char **list, size_t *count, size_t max) {
    if (*count == max)
        cmd_usage_error("%s: at most %zu times", g->option, max);
    list[(*count)++] = g->value;
}

static void take_origin(struct http_options *o, const struct cmd_given *g) {
    const char *host = strstr(g->value, "://");

    if (!host || host == g->value || host[3] == '\0' || strpbrk(host + 3, "/* "))
        cmd_usage_error("%s: '%s' must be SCHEME://HOST[:PORT], as in https://shop.example", g->option, g->value);
    add(g, o->origins, &o->origin_count, HTTP_ORIGINS_MAX);
}

static void take_options(struct http_options *o) {
    o->read_only = cmd_has("read-only");
    o->without_tls = cmd_has("insecure-no-tls");
    o->without_token = cmd_has("insecure-no-token");
    o->accepts_old_grants = es_is_accepted(ES_WARN_STALE_NODE);
    o->verbose = cmd_has("verbose");
    o->access_log = cmd_text("access-log");
    o->stamps = cmd_has("stamp");
    o->list_stores = cmd_has("stores") ? cmd_config_stores : NULL;
    o->tls_cert = cmd_text("tls-cert");
    o->tls_key = cmd_text("tls-key");
    o->timeout_ms = (unsigned)cmd_milliseconds_in("timeout", 1000, INT32_MAX, TIMEOUT_MS, "at least 1s");
    for (const struct cmd_given *g = cmd_first("listen"); g; g = cmd_next(g))
        add(g, o->listen, &o->listen_count, HTTP_LISTEN_MAX);
    for (const struct cmd_given *g = cmd_first("allow-origin"); g; g = cmd_next(g))
        take_origin(o, g);
    for (const struct cmd_given *g = cmd_first("max-connections"); g; g = cmd_next(g)) {
        uint64_t n = cmd_value_of(g, es_parse_number);

        if (n < 1 || n > 1000000)
            cmd_usage_error("%s: %s is outside of 1 .. 1000000", g->option, g->value);
        o->connections_max = (unsigned)n;
    }
}

static void out_of_memory(void) {
    cmd_message("out of memory");
    exit(ES_EXIT_SYSTEM);
}

static int announce(const char *addresses) {
    cmd_out_text(cmd_stdout(), addresses);
    return cmd_out_flush(cmd_stdout());
}

static int print_routes(void) {
    struct es_buffer text = {0};

    sv_describe(&text);
    cmd_out_add(cmd_stdout(), cmd_buffer_text(&text).at, text.len);
    es_buffer_release(&text);
    return 0;
}

int main(int argc, char **argv) {
    struct http_options o = {.connections_max = CONNECTIONS,
                             .message = cmd_message,
                             .out_of_memory = out_of_memory,
                             .announce = announce,
                             .reload_memory = cmd_reload_memory_settings,
                             .notify = cmd_notify,
                             .notify_alive = cmd_notify_alive};
    struct cmd_args args;
    int status;

    cmd_prepare(&tool);
    es_advise_parameters();
    cmd_parse(&tool, &args, argc, argv);
    if (cmd_has("routes"))
        return cmd_finish(print_routes());
    cmd_add_configured_options();
    take_options(&o);
    if (args.count > 0)
        cmd_usage_error("unexpected argument '%s'; name the store with -S", args.operands[0]);
    if (o.access_log && o.access_log[0] == '\0')
        cmd_usage_error("--access-log: the argument is empty");
    if (!o.tls_cert != !o.tls_key)
        cmd_usage_error("--tls-cert and --tls-key must be given together");
    if ((!o.list_stores || cmd_store_given()) && (status = cmd_store_path(&o.store)) != 0)
        return cmd_finish(status);
    if (sodium_init() < 0) { /* before threads ask it for random numbers */
        cmd_message("cannot initialize libsodium");
        return cmd_finish(ES_EXIT_UNAVAILABLE);
    }
    o.archive = cmd_configured_archive();
    cmd_pass_on_configured_archive();
    cmd_config_hide_from_children(); /* requests must not depend on this host's defaults */
    cmd_watch_memory();
    return cmd_finish(sv_serve(&o));
}
