/* token_inspect.c: esdb-token inspect and verify. Neither prints anything from which a token or a key can be made. */
#include <string.h>

#include "cmd/token/token.h"
#include "format/text/json_path.h"

/* ---- inspect ---- */

static void put_label(struct cmd_out *out, const char *label) {
    cmd_out_color(out, CMD_KEY);
    cmd_out_printf(out, "%-12s", label);
    cmd_out_color(out, CMD_PLAIN);
}

static void put_line(struct cmd_out *out, const char *label, struct esdb_text value, const char *remark) {
    put_label(out, label);
    cmd_out_plain(out, value);
    cmd_out_printf(out, "%s\n", remark);
}

static void put_link(struct cmd_out *out, const char *title, const struct esdb_token_link *l) {
    uint64_t now = es_clock_us() / 1000000;
    char when[CMD_TIME_ROOM];
    struct esdb_text facts;

    put_line(out, title, fmt_text(l->id), "");
    put_line(out, "issuer", fmt_text(l->issuer), "");
    put_line(out, "audience", fmt_text(l->audience), "");
    put_line(out, "not before", cmd_token_time(l->not_before, when), now < l->not_before ? " (not yet valid)" : "");
    put_line(out, "expires", cmd_token_time(l->expires, when), now >= l->expires ? " (expired)" : "");
    for (size_t i = 0; i < l->grant_count; i++) {
        put_label(out, "allows");
        cmd_out_plain(out, fmt_text(l->grants[i].action));
        cmd_out_text(out, " on ");
        cmd_out_plain(out, fmt_text(l->grants[i].resource));
        cmd_out_text(out, "\n");
    }
    if (fmt_json_member(l->claims, fmt_text("fct"), &facts))
        put_line(out, "facts", facts, "");
}

void cmd_token_print_did(const char *did) {
    struct es_buffer *b = cmd_record();

    es_put_string(b, "did", did);
    cmd_print_record(b);
}

/* Prints the key's did, if there is one, and the links of t, which may be NULL. */
static void print_chain(const char *did, const esdb_token *t, bool json) {
    struct cmd_out *out = cmd_stdout();
    const struct esdb_token_link *l;

    if (did && json)
        cmd_token_print_did(did);
    else if (did)
        put_line(out, "key", fmt_text(did), "");
    for (size_t i = 0; t && (l = esdb_token_link(t, i)) != NULL; i++) {
        if (json) {
            struct es_buffer *b = cmd_record();

            es_put_string(b, "id", l->id);
            es_put_json(b, "claims", l->claims);
            cmd_print_record(b);
        } else {
            cmd_out_text(out, did || i > 0 ? "\n" : "");
            put_link(out, fmt_begins(l->audience, "did:") ? "delegation" : "token", l);
        }
    }
}

int cmd_token_inspect(const struct token_request *r) {
    const char *file = r->count > 0 ? r->operands[0] : NULL;
    bool json = r->json || !cmd_stdout()->terminal;
    struct esdb_error err = {0};
    struct esdb_text text;
    esdb_token *t = NULL;
    esdb_key *key = NULL;
    int status = cmd_token_read(file, &text);

    if (status != 0)
        return status;
    int rc = text.at ? esdb_token_parse(text, &t, &err) : esdb_key_open(file, &key, &err);

    if (rc == 0)
        print_chain(key ? esdb_key_did(key) : NULL, key ? esdb_key_delegation(key) : t, json);
    esdb_token_free(t);
    esdb_key_close(key);
    return cmd_report(rc, &err);
}

/* ---- verify ---- */

static enum esdb_action find_action(const char *name) {
    for (enum esdb_action a = 0; esdb_action_name(a); a++)
        if (strcmp(name, esdb_action_name(a)) == 0)
            return a;
    cmd_usage_error("--action: unknown action '%s'", name);
}

static const char *after(const char *text, const char *prefix) {
    return fmt_begins(text, prefix) ? text + strlen(prefix) : NULL;
}

static bool is_on_store(enum esdb_action action) {
    return action == ESDB_STORE_READ || after(esdb_action_name(action), "admin/");
}

/* The resource is written as for --allow, but its name may be any pattern. */
static bool is_allowed(const esdb_token *t, enum esdb_action action, const char *resource) {
    bool on_subscription = after(esdb_action_name(action), "subscription/");
    const char *path = after(resource, esdb_token_link(t, 0)->audience), *name;

    if (fmt_begins(resource, "esdb://") && !(path && *path++ == '/'))
        return false;
    if (!path)
        path = resource;
    if (is_on_store(action))
        name = strcmp(path, "store") == 0 || strcmp(resource, "*") == 0 ? "" : NULL;
    else if (path != resource || fmt_begins(path, "stream/") || fmt_begins(path, "subscription/"))
        name = after(path, on_subscription ? "subscription/" : "stream/");
    else
        name = resource;
    return name && esdb_token_allows_pattern(t, action, fmt_text(name));
}

static int verify(const struct token_store *s, const struct token_request *r, struct esdb_text text) {
    const char *resource = r->resource ? r->resource : "store";
    uint64_t now = r->at ? r->at : es_clock_us() / 1000000; /* only now: the token may have come late through a pipe */
    struct esdb_error err = {0};
    esdb_token *t;
    int rc = esdb_token_verify(s->access, text, now, &t, &err), status = 0;

    if (rc < 0)
        return cmd_report(rc, &err);
    if (r->action && !is_allowed(t, find_action(r->action), resource)) {
        cmd_message("token does not allow %s on %s", r->action, resource);
        status = ES_EXIT_DENIED;
    } else if (r->json) {
        print_chain(NULL, t, true);
    }
    esdb_token_free(t);
    return status;
}

int cmd_token_verify(const struct token_request *r) {
    struct token_store s;
    struct esdb_text text;

    if (r->action ? !is_on_store(find_action(r->action)) && !r->resource : r->resource != NULL)
        cmd_usage_error("--action and --resource must be used together");
    int status = cmd_token_read(r->count > 0 ? r->operands[0] : NULL, &text);

    if (status == 0 && !text.at)
        cmd_usage_error("%s: is a key file; make a token from it with esdb-token issue", r->operands[0]);
    if (status != 0 || (status = cmd_token_store_open(ESDB_READ, &s)) != 0)
        return status;
    status = verify(&s, r, text);
    cmd_token_store_close(&s);
    return status;
}
