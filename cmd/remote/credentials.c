/* credentials.c: see credentials.h. */
#include "cmd/remote/credentials.h"

#include <errno.h>
#include <stdio.h>

#include "cmd/config/store_names.h"
#include "cmd/options/parser.h"

#define REREAD_S 5 /* another process may replace the token in its file */
#define TOKEN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~"

bool cmd_credentials_need_id(void) {
    return !cmd_config_store_file("ESDB_TOKEN_FILE") && cmd_config_store_file("ESDB_KEY_FILE");
}

/* The message does not name the file: a token may have been given in its place. */
static int read_token(const char *path, char **out, struct esdb_error *err) {
    char text[ESDB_TOKEN_SIZE_MAX + 4] = "";
    FILE *f = fopen(path, "re");
    size_t len = f ? fread(text, 1, sizeof text - 1, f) : 0, token = strspn(text, TOKEN_CHARACTERS);
    const char *why = !f || ferror(f) ? strerror(errno) : NULL;

    if (f)
        fclose(f);
    if (!why && (token == 0 || token + strspn(text + token, "\r\n") != len))
        why = "does not contain a token";
    if (why) {
        snprintf(err->text, sizeof err->text, "ESDB_TOKEN_FILE: %s", why);
        return err->code = ESDB_EUSAGE;
    }
    *out = memcpy(cmd_alloc(token + 1), text, token);
    return 0;
}

/* Returns the action that this command needs and "*" does not include, or NULL. */
static const char *admin_action(void) {
    if (strcmp(cmd_tool_name(), "esdb-schema") == 0)
        return esdb_action_name(ESDB_ADMIN_SCHEMA);
    if (strcmp(cmd_tool_name(), "esdb-link") == 0)
        return esdb_action_name(ESDB_ADMIN_LINK);
    if (strcmp(cmd_tool_name(), "esdb-scavenge") == 0)
        return esdb_action_name(cmd_was_given("erase") || cmd_was_given("erase-selected") ? ESDB_ADMIN_ERASE
                                                                                          : ESDB_ADMIN_SCAVENGE);
    return NULL;
}

/* The token has the grants of the key's delegation. A key without one is trusted with everything, or with nothing. */
static int sign_token(const unsigned char store_id[16], uint64_t now, char **out, uint64_t *expires,
                      struct esdb_error *err) {
    const struct esdb_grant grants[] = {{"*", "*"}, {admin_action(), "store"}};
    struct esdb_token_request request = {.store_id = store_id, .grants = grants};
    esdb_key *key;
    int rc = esdb_key_open(cmd_config_store_file("ESDB_KEY_FILE"), &key, err);

    if (rc != 0)
        return rc;
    if (!esdb_key_delegation(key))
        request.grant_count = grants[1].action ? 2 : 1;
    rc = esdb_token_issue(key, &request, now, out, expires, err);
    esdb_key_close(key);
    return rc;
}

int cmd_credentials_refresh(struct cmd_credentials *current, const unsigned char store_id[16], struct esdb_error *err) {
    const char *token_file = cmd_config_store_file("ESDB_TOKEN_FILE");
    uint64_t now = es_clock_us() / 1000000, expires = now + 2 * REREAD_S;
    char *token;
    int rc;

    if (now < current->renew_s || (!token_file && !cmd_credentials_need_id()))
        return 0;
    *err = (struct esdb_error){0};
    rc = token_file ? read_token(token_file, &token, err) : sign_token(store_id, now, &token, &expires, err);
    if (rc != 0)
        return token_file && current->token ? 0 : rc; /* a pipe can be read only once, and a file may be half written */
    current->generation += !current->token || strcmp(current->token, token) != 0;
    current->renew_s = expires > now + 2 ? now + (expires - now) / 2 : now + 1;
    free(current->token);
    current->token = token;
    return 0;
}
