/* esdb-httpd: serves stores over HTTP. */
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/config/config.h"
#include "cmd/config/store_names.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/notify.h"
#include "serve/serve.h"

enum {
    OPT_LISTEN = 256,
    OPT_TLS_CERT,
    OPT_TLS_KEY,
    OPT_ORIGIN,
    OPT_READ_ONLY,
    OPT_NO_TLS,
    OPT_NO_TOKEN,
    OPT_CONNECTIONS,
    OPT_TIMEOUT,
    OPT_ROUTES,
    OPT_STORES,
};

#define CONNECTIONS 20000
#define TIMEOUT_MS 60000

static const struct es_option listen_options[] = {
    {0, "listen", "ADDRESS", "ADDRESS:PORT (port 0: any) or unix:PATH; repeatable; default 127.0.0.1:7480",
     .id = OPT_LISTEN},
    {0, "stores", NULL, "serve the stores of config.yaml, each under /stores/NAME/", .id = OPT_STORES},
    {0, "tls-cert", "FILE", "serve HTTPS with this certificate chain, in PEM", .id = OPT_TLS_CERT},
    {0, "tls-key", "FILE", "its private key, in PEM", .id = OPT_TLS_KEY},
    {0, "max-connections", "N", "for each address; further clients wait; default 20000", .id = OPT_CONNECTIONS},
    {0, "timeout", "TIME", "close connections that neither send nor receive for this long; default 60s",
     .id = OPT_TIMEOUT},
    {'v', "verbose", NULL, "print a line for each request on standard error", .id = 'v'},
    {0, "routes", NULL, "print all routes with their parameters, and exit", .id = OPT_ROUTES},
    {0},
};
static const struct es_option access_options[] = {
    {0, "allow-origin", "ORIGIN", "let pages of this origin call the server (CORS); repeatable", .id = OPT_ORIGIN},
    {0, "read-only", NULL, "refuse everything that would change a store", .id = OPT_READ_ONLY},
    {0, "insecure-no-tls", NULL, "serve other hosts without TLS, as behind a proxy", .id = OPT_NO_TLS},
    {0, "insecure-no-token", NULL, "let anyone who can connect do everything", .id = OPT_NO_TOKEN},
    {0},
};
static const struct es_option_group groups[] = {
    {"Options", listen_options}, {"Access", access_options}, ES_GROUP_STORE, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-httpd",
    .synopsis = "[options]",
    .summary = "serve stores over HTTP",
    .examples = "esdb-httpd -S shop &\n"
                "curl -d '{\"event_type\":\"Placed\"}' localhost:7480/streams/order-1\n"
                "curl 'localhost:7480/events?stream=order-*&follow'\n"
                "# for other hosts, which need tokens: see esdb-token\n"
                "esdb-httpd -S shop --listen '[::]:7480' --tls-cert cert.pem --tls-key key.pem",
    .notes =
        "A path names what a tool's argument names, parameters have the names of the tool's options, and bodies are\n"
        "the lines that the tools read and print. --routes and /openapi.json list them.\n"
        "\n"
        "Without a token, only the server's own user on this host is served.\n"
        "Each address is printed on standard output once it accepts connections.\n"
        "SIGHUP reloads the certificate and the stores. After SIGTERM or SIGINT, running requests have 10 s to end.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7),
};

static void add(const struct cmd_args *args, const char **list, size_t *count, size_t max) {
    if (*count == max)
        cmd_usage_error("%s: at most %zu times", args->option, max);
    list[(*count)++] = args->value;
}

static void take_origin(struct http_options *o, const struct cmd_args *args) {
    const char *host = strstr(args->value, "://");

    if (!host || host == args->value || host[3] == '\0' || strpbrk(host + 3, "/* "))
        cmd_usage_error("%s: '%s' must be SCHEME://HOST[:PORT], as in https://shop.example", args->option, args->value);
    add(args, o->origins, &o->origin_count, HTTP_ORIGINS_MAX);
}

static void take(struct http_options *o, const struct cmd_args *args, int id) {
    o->read_only |= id == OPT_READ_ONLY;
    o->without_tls |= id == OPT_NO_TLS;
    o->without_token |= id == OPT_NO_TOKEN;
    o->verbose |= id == 'v';
    if (id == OPT_LISTEN)
        add(args, o->listen, &o->listen_count, HTTP_LISTEN_MAX);
    else if (id == OPT_STORES)
        o->list_stores = cmd_config_stores;
    else if (id == OPT_ORIGIN)
        take_origin(o, args);
    else if (id == OPT_TLS_CERT)
        o->tls_cert = args->value;
    else if (id == OPT_TLS_KEY)
        o->tls_key = args->value;
    else if (id == OPT_CONNECTIONS && (cmd_number(args) < 1 || cmd_number(args) > 1000000))
        cmd_usage_error("%s: %s is outside of 1 .. 1000000", args->option, args->value);
    else if (id == OPT_CONNECTIONS)
        o->connections_max = (unsigned)cmd_number(args);
    else if (id == OPT_TIMEOUT && (o->timeout_ms = (unsigned)cmd_milliseconds(args)) < 1000)
        cmd_usage_error("%s: at least 1s", args->option);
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
                             .timeout_ms = TIMEOUT_MS,
                             .message = cmd_message,
                             .out_of_memory = out_of_memory,
                             .announce = announce,
                             .notify = cmd_notify,
                             .notify_alive = cmd_notify_alive};
    struct cmd_args args;
    int id, status;

    cmd_begin(&tool, &args, argc, argv);
    while ((id = cmd_next_option(&args)) != 0) {
        if (id == OPT_ROUTES)
            return cmd_finish(print_routes());
        take(&o, &args, id);
    }
    if (args.count > 0)
        cmd_usage_error("unexpected argument '%s'; name the store with -S", args.operands[0]);
    if (!o.tls_cert != !o.tls_key)
        cmd_usage_error("--tls-cert and --tls-key must be given together");
    if ((!o.list_stores || cmd_store_given()) && (status = cmd_store_path(&o.store)) != 0)
        return cmd_finish(status);
    cmd_config_hide_from_children(); /* requests must not depend on this host's defaults */
    cmd_watch_memory();
    return cmd_finish(sv_serve(&o));
}
