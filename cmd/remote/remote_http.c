/* remote_http.c: see remote_http.h. */
#include "cmd/remote/remote_http.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/config/store_names.h"
#include "cmd/remote/credentials.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/helper.h"
#include "libcore/base/remote_wire.h"
#include "libcore/os/calls.h"
#include "libcore/os/spawn.h"

#define IDENTIFY_MS (ES_HTTP_CONNECT_MS + 1000)
#define RACE_SLICE_MS 20       /* between two looks at the other addresses, of which one more is asked each time */
#define PROBLEM_MAX (1u << 20) /* bytes of a response that is not a success */

/* ---- errors ---- */

int cmd_remote_fail(struct esdb_error *err, int code, const char *format, ...) {
    char text[sizeof err->text];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    *err = (struct esdb_error){.code = code};
    snprintf(err->text, sizeof err->text, "%.150s: %.359s", cmd_address()->text, text);
    return code;
}

int cmd_remote_incomplete(struct esdb_error *err) {
    return cmd_remote_fail(err, ESDB_EUNKNOWN, "the answer is incomplete, or not that of esdb-httpd");
}

/* Finds a member of a JSON object without white space, as the server writes them. */
static bool member(struct esdb_text object, const char *key, char *out, size_t room) {
    struct fmt_json_error wrong;
    struct fmt_json_value whole;
    struct esdb_text value;
    size_t len;

    if (fmt_json_scan(object.at, object.len, &whole, &wrong) != FMT_JSON_OK || whole.kind != '{' || whole.has_space ||
        !fmt_json_find((struct esdb_text){whole.at, whole.len}, key, &value))
        return false;
    if (*value.at == '"' && (len = fmt_json_decode(value, out, room - 1)) != SIZE_MAX)
        out[len] = '\0';
    else
        snprintf(out, room, "%.*s", (int)(value.len < room ? value.len : room), value.at);
    return true;
}

int cmd_remote_problem(struct esdb_text text, struct esdb_error *err) {
    static const int codes[] = {-EIO,           -EIO,          ESDB_EUSAGE,       ESDB_ECONFLICT,
                                ESDB_ENOTFOUND, ESDB_ECORRUPT, ESDB_EUNAVAILABLE, ESDB_EDENIED,
                                ESDB_EINVALID,  ESDB_EHISTORY, ESDB_EUNKNOWN};
    char detail[sizeof err->text], digits[8], status[8];
    uint64_t exit_status;

    if (!member(text, "detail", detail, sizeof detail) || !member(text, "status", status, sizeof status) ||
        !member(text, "exit_status", digits, sizeof digits) || !cmd_parse_number(digits, &exit_status))
        return 0;
    cmd_remote_fail(err, codes[exit_status < sizeof codes / sizeof *codes ? exit_status : 1], "%s", detail);
    if (err->code == ESDB_ENOTFOUND || err->code == ESDB_ECONFLICT || strcmp(status, "400") == 0)
        memcpy(err->text, detail, sizeof detail); /* it is not about the server */
    return err->code;
}

/* ---- the helper ---- */

static int start(struct cmd_connection *c, struct esdb_error *err) {
    char path[PATH_MAX], name[] = "esdb-http";
    int ends[2], rc;

    *err = (struct esdb_error){0};
    if ((rc = es_find_helper(name, "an address needs", path, sizeof path, err)) != 0)
        return rc;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return cmd_remote_fail(err, -EIO, "cannot run %s: %s", name, strerror(errno));
    const struct es_spawn helper = {.program = path,
                                    .argv = (char *[]){name, NULL},
                                    .environment = environ,
                                    .fds = (const int[]){ends[1], ends[1]},
                                    .fd_count = 2};

    rc = es_spawn(&helper, &c->pid);
    close(ends[1]);
    c->fd = ends[0];
    if (rc == 0)
        return 0;
    c->pid = 0;
    close(c->fd);
    return cmd_remote_fail(err, -EIO, "cannot run %s: %s", path, strerror(-rc));
}

static void stop(struct cmd_connection *c) {
    if (c->pid > 0) {
        kill(c->pid, SIGKILL);
        while (waitpid(c->pid, NULL, 0) < 0 && errno == EINTR)
            ;
        close(c->fd);
    }
    sv_packets_release(&c->from_helper);
    c->pid = 0;
    c->is_running = false;
}

void cmd_connection_close(struct cmd_connection *c) {
    stop(c);
    sv_packets_release(&c->body);
}

/* A failure shows when the response is read. */
static void send_part(const struct cmd_connection *c, char type, struct esdb_text text) {
    char head[ES_PACKET_HEAD];

    es_packet_put_head(head, type, text.len);
    if (text.at) {
        (void)es_send_all(c->fd, head, sizeof head,
                          UINT64_MAX); /* a helper that has ended shows when its answer is read */
        (void)es_send_all(c->fd, text.at, text.len, UINT64_MAX);
    }
}

/* ---- requests ---- */

static int send_request(struct cmd_connection *c, const struct cmd_address *to, const char *target,
                        struct esdb_text body, const char *token, uint64_t silence_ms, struct esdb_error *err) {
    const char *ca_file = cmd_config_store_file("ESDB_CA_FILE");
    struct es_buffer url = {0};
    int rc;

    if (c->is_running)
        stop(c);
    if (c->pid == 0 && (rc = start(c, err)) != 0)
        return rc;
    es_buffer_printf(&url, "%s%s", to->url, target);
    send_part(c, ES_HTTP_URL, cmd_buffer_text(&url));
    send_part(c, ES_HTTP_SOCKET, fmt_text(to->socket));
    send_part(c, ES_HTTP_TOKEN, fmt_text(token));
    send_part(c, ES_HTTP_CA_FILE, fmt_text(ca_file));
    send_part(c, ES_HTTP_BODY, body);
    send_part(c, ES_HTTP_SEND, fmt_text(""));
    es_buffer_release(&url);
    c->body.bytes.len = c->body.taken = c->status = 0;
    c->is_running = true;
    c->may_act = c->is_too_large = false;
    c->sent = body.len;
    c->silence_ms = silence_ms;
    c->heard_ms = es_monotonic_ms();
    return 0;
}

/* A proxy cannot know how far the server came. */
static int code_of_status(const struct cmd_connection *c) {
    if (c->status >= 500 && c->may_act)
        return ESDB_EUNKNOWN;
    if (c->status >= 500 || c->status == 408 || c->status == 429)
        return ESDB_EUNAVAILABLE;
    if (c->status == 401 || c->status == 403)
        return ESDB_EDENIED;
    return c->status == 413 ? ESDB_EINVALID : ESDB_EUSAGE;
}

static const char *meaning_of(unsigned status) {
    switch (status) {
    case 401:
    case 403:
    case 407:
        return "it refuses this client";
    case 404:
    case 405:
        if (cmd_address()->has_store_name)
            return "no store has this name; if the path is a proxy's prefix, end it with '/.'";
        return "no store is served at this address";
    case 414:
    case 431:
        return "the URL or the token is too long for it";
    case 429:
        return "it limits the rate of requests";
    case 502:
        return "it cannot reach esdb-httpd, or has lost the connection";
    case 503:
        return "it has no server available";
    case 504:
        return "esdb-httpd has not answered within its time-out";
    default:
        return status / 100 == 3 ? "redirections are not followed; use the final address, perhaps with https://" : NULL;
    }
}

/* For an answer that is not a problem document. Its body is a page for browsers, and says no more than the status. */
static int explain_status(struct cmd_connection *c, struct esdb_error *err) {
    const char *meaning = meaning_of(c->status);

    c->is_too_large = c->status == 413;
    if (c->is_too_large)
        return cmd_remote_fail(err, code_of_status(c),
                               "a proxy refuses a request of %zu bytes (HTTP status 413); raise its limit "
                               "(client_max_body_size in nginx)",
                               c->sent);
    return cmd_remote_fail(err, code_of_status(c), "HTTP status %u, from a proxy or another server than esdb-httpd%s%s",
                           c->status, meaning ? ": " : "", meaning ? meaning : "");
}

static int take_packet(struct cmd_connection *c, const struct sv_packet *p, struct esdb_error *err) {
    switch (p->type) {
    case ES_HTTP_SENDING:
        c->may_act = true;
        return 0;
    case ES_HTTP_STATUS:
        for (size_t i = 0; i < p->text.len; i++)
            c->status = 10 * c->status + (unsigned)(p->text.at[i] - '0');
        return 0;
    case ES_HTTP_DATA:
        if (c->status == 200 || c->body.bytes.len < PROBLEM_MAX)
            sv_packets_add(&c->body, p->text);
        cmd_buffer_text(&c->body.bytes); /* no piece may be left out */
        return 0;
    }
    c->is_running = false;
    if (c->status > 200 && cmd_remote_problem(sv_packets_rest(&c->body), err) != 0)
        return err->code;
    if (p->type == ES_HTTP_WRONG_SCHEME) /* waiting does not help, but another address may */
        return cmd_remote_fail(err, cmd_address_count() > 1 ? ESDB_EUNAVAILABLE : ESDB_EUSAGE, "%.*s", (int)p->text.len,
                               p->text.at);
    if (c->status > 200)
        return explain_status(c, err);
    if (p->type == ES_HTTP_COMPLETE)
        return ESDB_END;
    if (p->type == ES_HTTP_UNTRUSTED)
        return cmd_remote_fail(err, ESDB_EDENIED, "%.*s; ESDB_CA_FILE names the certificates to trust",
                               (int)p->text.len, p->text.at);
    return cmd_remote_fail(err, c->may_act ? ESDB_EUNKNOWN : ESDB_EUNAVAILABLE, "%.*s", (int)p->text.len, p->text.at);
}

int cmd_request_continue(struct cmd_connection *c, int wait_ms, struct esdb_error *err) {
    uint64_t silent_ms = es_monotonic_ms() - c->heard_ms,
             left = silent_ms < c->silence_ms ? c->silence_ms - silent_ms : 0;
    int ready = poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, left < (uint64_t)wait_ms ? (int)left : wait_ms), rc = 0;
    struct sv_packet p;

    if (ready == 0 && left == 0) {
        stop(c);
        return cmd_remote_fail(err, ESDB_EUNKNOWN, "no answer for %llu s", (unsigned long long)c->silence_ms / 1000);
    }
    if (ready <= 0)
        return 0;
    if (sv_packets_read(&c->from_helper, c->fd) <= 0) {
        stop(c);
        return cmd_remote_fail(err, c->may_act ? ESDB_EUNKNOWN : -EIO, "the helper esdb-http has ended");
    }
    c->heard_ms = es_monotonic_ms();
    while (rc == 0 && sv_packets_next(&c->from_helper, &p))
        rc = take_packet(c, &p, err);
    return rc;
}

static int finish(struct cmd_connection *c, int rc, struct esdb_error *err) {
    while (rc == 0)
        rc = cmd_request_continue(c, INT_MAX, err);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- identity and token ---- */

static unsigned char store_id[16];
static struct cmd_credentials credentials;

static int ask_for_id(struct cmd_connection *c, const struct cmd_address *to, struct esdb_error *err) {
    return send_request(c, to, "/id", fmt_text(NULL), NULL, IDENTIFY_MS, err);
}

/* Asks one more of the other addresses. Returns one that has answered, or NULL. */
static const struct cmd_address *ask_others(struct cmd_connection *others, size_t *asked) {
    struct esdb_error ignored;

    if (*asked + 1 < cmd_address_count()) {
        (void)ask_for_id(&others[*asked], cmd_address_after(*asked + 1), &ignored);
        ++*asked;
    }
    for (size_t i = 0; i < *asked; i++)
        if (others[i].is_running && cmd_request_continue(&others[i], 0, &ignored) == ESDB_END)
            return cmd_address_after(i + 1);
    return NULL;
}

/* Only a time-out could tell an unreachable address from a slow one. So it is given up early only for another that answers. */
static int request_id(struct cmd_connection *c, struct esdb_error *err) {
    struct cmd_connection others[CMD_ADDRESSES_MAX - 1] = {0};
    struct cmd_address *a = cmd_address();
    const struct cmd_address *faster = NULL;
    uint64_t began_ms = es_monotonic_ms(), head_start_ms = cmd_address_head_start_ms();
    size_t asked = 0;
    int rc = ask_for_id(c, a, err);

    while (rc == 0 && !faster) {
        rc = cmd_request_continue(c, RACE_SLICE_MS, err);
        if (rc == 0 && es_monotonic_ms() - began_ms >= head_start_ms)
            faster = ask_others(others, &asked);
    }
    while (asked > 0)
        cmd_connection_close(&others[--asked]);
    a->was_cut_short = faster != NULL;
    a->overtaken = faster ? a->overtaken + 1 : 0;
    if (!faster)
        return rc == ESDB_END ? 0 : rc;
    stop(c);
    return cmd_remote_fail(err, ESDB_EUNAVAILABLE, "no answer yet, while %s answers", faster->text);
}

/* A token names the store's id, and several addresses must be those of one store. */
static int identify(struct cmd_connection *c, struct esdb_error *err) {
    static const char *first;
    unsigned char id[16];
    char text[64];
    int rc;

    if (cmd_address()->is_identified || (cmd_address_count() == 1 && !cmd_credentials_need_id()))
        return 0;
    rc = request_id(c, err);
    if (rc == 0 && !(member(sv_packets_rest(&c->body), "store_id", text, sizeof text) && esdb_store_id_parse(text, id)))
        rc = cmd_remote_incomplete(err);
    if (rc != 0)
        return rc == ESDB_EUNKNOWN ? (err->code = ESDB_EUNAVAILABLE) : rc;
    if (first && memcmp(id, store_id, sizeof id) != 0)
        return cmd_remote_fail(err, ESDB_EUSAGE, "is another store than %s was", first);
    memcpy(store_id, id, sizeof id);
    first = first ? first : cmd_address()->text;
    cmd_address()->is_identified = true;
    return 0;
}

unsigned cmd_token_generation(void) {
    struct esdb_error err;

    (void)cmd_credentials_refresh(&credentials, store_id, &err); /* the next request reports a failure */
    return credentials.generation;
}

int cmd_request_begin(struct cmd_connection *c, const char *target, struct esdb_text body, uint64_t silence_ms,
                      struct esdb_error *err) {
    int rc = identify(c, err);

    if (rc == 0)
        rc = cmd_credentials_refresh(&credentials, store_id, err);
    return rc != 0 ? rc : send_request(c, cmd_address(), target, body, credentials.token, silence_ms, err);
}

int cmd_request(struct cmd_connection *c, const char *target, struct esdb_text body, uint64_t silence_ms,
                struct esdb_error *err) {
    return finish(c, cmd_request_begin(c, target, body, silence_ms, err), err);
}

void cmd_target_add(struct es_buffer *target, const char *name, struct esdb_text value) {
    es_buffer_printf(target, "%c%s=", memchr(cmd_buffer_text(target).at, '?', target->len) ? '&' : '?', name);
    for (size_t i = 0; i < value.len; i++) {
        unsigned char c = (unsigned char)value.at[i];

        es_buffer_printf(target, (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ? "%c" : "%%%02X", c);
    }
}
