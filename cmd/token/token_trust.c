/* token_trust.c: esdb-token trust, revoke and revocations. */
#include <stdio.h>
#include <string.h>

#include "cmd/output/text_table.h"
#include "cmd/token/token.h"

/* ---- lists ---- */

struct listing {
    bool revocations, json;
    uint64_t expired_by; /* omits tokens that had expired at this time */
    const char *id;      /* the only one to list; NULL: all */
    size_t count;        /* of those listed */
};

static bool is_id(const char *operand) {
    return fmt_begins(operand, "did:") ||
           (strlen(operand) == ESDB_TOKEN_ID_SIZE - 1 && strspn(operand, "0123456789abcdef") == strlen(operand));
}

static void print_record(const struct esdb_access_entry *e) {
    struct es_buffer *b = cmd_record();

    es_put_string(b, "id", e->id);
    es_put_number(b, "epoch_us", e->epoch_us);
    if (!e->revoked)
        es_put_number(b, "max_ttl", e->max_ttl);
    if (e->expires)
        es_put_number(b, "expires", e->expires);
    if (e->reason)
        es_put_string(b, "reason", e->reason);
    cmd_print_record(b);
}

static void put_issuer(struct cmd_out *out, const struct esdb_access_entry *e) {
    static const struct cmd_table_column columns[] = {
        {.title = "ISSUER", .most = ESDB_DID_SIZE, .color = CMD_KEY}, {.title = "MAX TTL"}, {.title = "TRUSTED"}};
    char when[CMD_TIME_ROOM], ttl[CMD_TOKEN_TTL_ROOM];
    const struct esdb_text row[] = {fmt_text(e->id), fmt_text(cmd_token_ttl(e->max_ttl, ttl)),
                                    cmd_token_time(e->epoch_us / 1000000, when)};

    cmd_table_row(out, columns, 3, row, '\n');
}

/* Two lines, because an id leaves no room for columns. */
static void put_revocation(struct cmd_out *out, const struct esdb_access_entry *e) {
    char when[CMD_TIME_ROOM];

    cmd_out_color(out, CMD_KEY);
    cmd_out_plain(out, fmt_text(e->id));
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n    revoked ");
    cmd_out_plain(out, cmd_token_time(e->epoch_us / 1000000, when));
    if (e->reason) {
        cmd_out_text(out, ": ");
        cmd_out_plain(out, fmt_text(e->reason));
    }
    cmd_out_text(out, "\n");
}

static int put_entry(void *context, const struct esdb_access_entry *e) {
    struct listing *l = context;

    if (e->revoked != l->revocations || (e->expires && e->expires <= l->expired_by) ||
        (l->id && strcmp(e->id, l->id) != 0))
        return 0;
    l->count++;
    if (l->json)
        print_record(e);
    else
        (e->revoked ? put_revocation : put_issuer)(cmd_stdout(), e);
    return 0;
}

/* Lists the revocation of each operand, expired or not. Returns 4 if one has none. */
static int list_operands(esdb_access *a, const struct token_request *r, bool json) {
    int status = 0;

    for (int i = 0; i < r->count; i++) {
        struct listing l = {.revocations = true, .json = json, .id = r->operands[i]};
        struct esdb_error err = {0};
        int rc = esdb_access_list(a, put_entry, &l, &err);

        if (rc != 0)
            return cmd_report(rc, &err);
        if (l.count == 0) {
            cmd_message("%s: is not revoked", l.id);
            status = ES_EXIT_NOT_FOUND;
        }
    }
    return status;
}

static int list(const struct token_request *r, bool revocations) {
    struct listing l = {.revocations = revocations,
                        .json = r->json || !cmd_stdout()->terminal,
                        .expired_by = r->all ? 0 : es_clock_us() / 1000000};
    struct esdb_error err = {0};
    struct token_store s;
    int status = cmd_token_store_open(ESDB_READ, &s);

    if (status != 0)
        return status;
    cmd_records_begin(revocations ? "id,epoch_us,expires,reason" : "id,epoch_us,max_ttl");
    if (r->count > 0)
        status = list_operands(s.access, r, l.json);
    else
        status = cmd_report(esdb_access_list(s.access, put_entry, &l, &err), &err);
    cmd_token_store_close(&s);
    return status;
}

int cmd_token_revocations(const struct token_request *r) {
    if (r->count > 0 && r->all)
        cmd_usage_error("revocations takes --all only without DID or ID");
    for (int i = 0; i < r->count; i++)
        if (!is_id(r->operands[i])) /* it may be a secret, so it is not repeated */
            cmd_usage_error("revocations: expected a DID or an ID, as inspect shows them; verify checks a token");
    return list(r, true);
}

/* ---- changes ---- */

/* Applies a change to each operand, even after one has failed. Returns the first failure. */
static int change_each(const struct token_request *r,
                       int (*change)(esdb_access *, const struct token_request *, const char *)) {
    struct token_store s;
    int status = cmd_token_store_open(ESDB_APPEND, &s);

    if (status != 0)
        return status;
    for (int i = 0; i < r->count; i++) {
        int result = change(s.access, r, r->operands[i]);

        status = status ? status : result;
    }
    cmd_token_store_close(&s);
    return status;
}

/* Reports the result of a change. Names a faulty operand, unless it may be a secret. */
static int report(int rc, const struct esdb_error *err, const char *operand) {
    if ((rc != ESDB_EUSAGE && rc != ESDB_EINVALID) || cmd_token_is_text(operand))
        return cmd_report(rc, err);
    cmd_message("%s: %s", operand, err->text);
    return esdb_exit_status(rc);
}

static int trust(esdb_access *a, const struct token_request *r, const char *did) {
    struct esdb_error err = {0};
    int rc = r->remove ? esdb_access_distrust(a, did, &err) : esdb_access_trust(a, did, r->max_ttl, &err);

    return report(rc, &err, did);
}

int cmd_token_trust(const struct token_request *r) {
    if (r->remove && r->max_ttl)
        cmd_usage_error("--remove and --max-ttl are mutually exclusive");
    if (r->count == 0 && (r->remove || r->max_ttl))
        cmd_usage_error("trust: missing DID");
    if (r->count > 0 && r->json)
        cmd_usage_error("trust takes --json only without DID");
    return r->count == 0 ? list(r, false) : change_each(r, trust);
}

/* Accepts a token as an argument, unlike the other actions: it is about to become worthless. */
static int revoke_one(esdb_access *a, const struct token_request *r, const char *operand) {
    struct esdb_text text = fmt_text(operand);
    struct esdb_error err = {0};
    esdb_token *t = NULL;

    if (is_id(operand))
        return report(esdb_access_revoke(a, operand, r->reason, &err), &err, operand);
    int status = cmd_token_is_text(operand) ? 0 : cmd_token_read(operand, &text);

    if (status != 0)
        return status;
    if (!text.at) {
        cmd_message("%s: is a key file; revoke the key or its delegation by the id that inspect shows", operand);
        return ES_EXIT_USAGE;
    }
    int rc = esdb_token_parse(text, &t, &err);

    if (rc == 0)
        rc = esdb_access_revoke_token(a, t, r->reason, &err);
    esdb_token_free(t);
    return report(rc, &err, operand);
}

int cmd_token_revoke(const struct token_request *r) {
    return change_each(r, revoke_one);
}
