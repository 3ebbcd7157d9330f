/* credentials.h: the token for requests: read from $ESDB_TOKEN_FILE, or else signed with $ESDB_KEY_FILE. */
#ifndef CMD_REMOTE_CREDENTIALS_H
#define CMD_REMOTE_CREDENTIALS_H

#include "cmd/process/process.h"

/* All zero at first. */
struct cmd_credentials {
    char *token;         /* NULL: none */
    unsigned generation; /* counts the tokens so far */
    uint64_t renew_s;    /* since 1970 */
};

/* Returns whether the next function needs the store's id. */
bool cmd_credentials_need_id(void);

/* Gets a token if there is none yet, or a new one is due. 0 or a code; replaces *err. */
int cmd_credentials_refresh(struct cmd_credentials *current, const unsigned char store_id[16], struct esdb_error *err);

#endif
