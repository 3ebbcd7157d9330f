/* token_sign.c: esdb-token keygen, issue and delegate. */
#include <stdlib.h>
#include <string.h>

#include "cmd/select/consistency.h"
#include "cmd/token/token.h"

int cmd_token_keygen(const struct token_request *r) {
    struct esdb_error err = {0};
    char did[ESDB_DID_SIZE];
    int rc = esdb_key_create(r->operands[0], did, &err);

    if (rc == 0 && r->json)
        cmd_token_print_did(did);
    else if (rc == 0)
        cmd_out_printf(cmd_stdout(), "%s\n", did);
    return cmd_report(rc, &err);
}

struct lifetime {
    const char *issuer; /* at the root of the token's chain */
    uint64_t seconds;
};

static int advise_if_exceeded(void *context, const struct esdb_access_entry *e) {
    const struct lifetime *l = context;
    char ttl[CMD_TOKEN_TTL_ROOM];

    if (!e->revoked && strcmp(e->id, l->issuer) == 0 && l->seconds > e->max_ttl)
        cmd_message("use a shorter --ttl, or run: esdb-token trust --max-ttl %s %s", cmd_token_ttl(l->seconds, ttl),
                    e->id);
    return 0;
}

static void advise_on_lifetime(const struct token_store *s, const char *text, uint64_t begins) {
    esdb_token *t;

    if (esdb_token_parse(fmt_text(text), &t, NULL) < 0)
        return;
    struct lifetime l = {.seconds = esdb_token_link(t, 0)->expires - begins};

    for (size_t i = 0; esdb_token_link(t, i); i++)
        l.issuer = esdb_token_link(t, i)->issuer;
    (void)esdb_access_list(s->access, advise_if_exceeded, &l, NULL); /* the warning has named any error */
    esdb_token_free(t);
}

/* Warns if the store would refuse the token once it begins. That is no error: its issuer may be trusted later. */
static void warn_if_refused(const struct token_store *s, const char *text, uint64_t begins) {
    struct esdb_error err = {0};
    esdb_token *t = NULL;

    if (esdb_token_verify(s->access, fmt_text(text), begins, &t, &err) < 0) {
        es_warn(ES_WARN_UNNAMED, "the store would refuse this token: %s", err.text);
        advise_on_lifetime(s, text, begins);
    }
    esdb_token_free(t);
}

static int print_token(const char *text, bool json) {
    struct esdb_error err = {0};
    esdb_token *t;

    if (!json) {
        cmd_out_printf(cmd_stdout(), "%s\n", text);
        return 0;
    }
    int rc = esdb_token_parse(fmt_text(text), &t, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    struct es_buffer *b = cmd_record();

    es_put_string(b, "token", text);
    es_put_string(b, "id", esdb_token_link(t, 0)->id);
    es_put_number(b, "expires", esdb_token_link(t, 0)->expires);
    cmd_print_record(b);
    esdb_token_free(t);
    return 0;
}

/* store_id and s may be NULL. */
static int sign(const struct token_request *r, const unsigned char *store_id, const struct token_store *s) {
    struct esdb_token_request request = r->signing;
    struct esdb_error err = {0};
    uint64_t now = es_clock_us() / 1000000, begins = request.not_before ? request.not_before : now, expires;
    char *text, when[CMD_TIME_ROOM];
    esdb_key *key;
    int rc = esdb_key_open(r->key_file, &key, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    request.store_id = store_id;
    rc = esdb_token_issue(key, &request, now, &text, &expires, &err);
    esdb_key_close(key);
    if (rc < 0)
        return cmd_report(rc, &err);
    if (request.ttl && expires < begins + request.ttl)
        es_warn(ES_WARN_UNNAMED, "expires with the key's delegation, at %.*s", (int)cmd_token_time(expires, when).len,
                when);
    if (s && !request.delegate_to)
        warn_if_refused(s, text, begins);
    int status = print_token(text, r->json);

    free(text);
    return status;
}

/* The store may be given as esdb://STORE-ID, so that a key need not be on the store's host. */
int cmd_token_issue(const struct token_request *r) {
    const char *named = getenv("ESDB_STORE");
    struct esdb_settings settings;
    struct token_store s;

    if (!cmd_store_given() && (!named || !*named || cmd_store_is_remote()))
        return sign(r, NULL, NULL);
    int status = cmd_store_path(&named);

    if (status != 0)
        return status;
    if (esdb_store_id_parse(named, settings.store_id))
        return sign(r, settings.store_id, NULL);
    if (fmt_begins(named, "esdb://"))
        cmd_usage_error("%s: invalid store id; expected a UUID in lower case, as esdb-stat prints it", named);
    cmd_set_needs_touch(false); /* whoever gets the token checks it */
    if ((status = cmd_token_store_open(ESDB_READ, &s)) != 0)
        return status;
    esdb_get_settings(s.db, &settings);
    status = sign(r, settings.store_id, &s);
    cmd_token_store_close(&s);
    return status;
}
