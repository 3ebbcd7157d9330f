/* token.h: the actions of esdb-token. Each returns an exit status. */
#ifndef CMD_TOKEN_H
#define CMD_TOKEN_H

#include "cmd/common/cmd.h"

/* The command line. */
struct token_request {
    char **operands; /* after the action */
    int count;
    bool json, remove, all;
    const char *key_file, *action, *resource, *reason;
    uint64_t at;                       /* --at, in seconds; 0: not given */
    uint64_t max_ttl;                  /* 0: not given */
    struct esdb_token_request signing; /* without store_id */
    struct esdb_grant grants[ESDB_TOKEN_GRANTS_MAX];
};

/* token_sign.c */
int cmd_token_keygen(const struct token_request *r);
int cmd_token_issue(const struct token_request *r); /* also delegate */

/* token_inspect.c */
int cmd_token_inspect(const struct token_request *r);
int cmd_token_verify(const struct token_request *r);
void cmd_token_print_did(const char *did); /* as a record */

/* token_trust.c */
int cmd_token_trust(const struct token_request *r);
int cmd_token_revoke(const struct token_request *r);
int cmd_token_revocations(const struct token_request *r);

/* ---- token_input.c ---- */

/* Returns whether an argument is the text of a token rather than the name of a file. */
bool cmd_token_is_text(const char *argument);

/* Reads a token from a file, or from standard input ("-" or NULL), without the white space around it. If the file is a
 * key file, out->at is NULL. Returns 0, or an exit status after a message. *out is valid until the next call. */
int cmd_token_read(const char *file, struct esdb_text *out);

/* An open store with its trust and revocations. */
struct token_store {
    esdb *db;
    esdb_access *access;
};
int cmd_token_store_open(unsigned flags, struct token_store *out); /* 0, or an exit status after a message */
void cmd_token_store_close(struct token_store *s);

/* Formats a duration in the largest unit that divides it, as --ttl takes it. Returns out. */
#define CMD_TOKEN_TTL_ROOM 24
const char *cmd_token_ttl(uint64_t seconds, char out[CMD_TOKEN_TTL_ROOM]);

/* Formats seconds since 1970 as local time. */
struct esdb_text cmd_token_time(uint64_t seconds, char out[CMD_TIME_ROOM]);

#endif
