/* invitation.h: the file that esdb-cluster invite prints, as used by the new node (join.c). It is a roster (roster.h)
 * with these additional members:
 *
 *   "esdb_invitation": 1, "node": NAME, "store_id": UUID, "secret_key": KEY, "election_timeout_ms": N, "heartbeat_ms": N
 *
 * Without secret_key, it is only good for the node that has the key that the roster lists for NAME. */
#ifndef RD_MEMBERSHIP_INVITATION_H
#define RD_MEMBERSHIP_INVITATION_H

#include "replicate/membership/roster.h"

struct rd_invitation {
    char node[RD_NAME_MAX + 1];
    unsigned char store_id[16];
    bool has_secret;
    bool exposed; /* other users can read that secret in the file */
    struct rd_identity guest;
    uint64_t election_timeout_ms, heartbeat_ms;
    struct rd_roster roster;
};

/* Reads the file, or standard input if it is "-". ESDB_EUSAGE: it is not an invitation; ESDB_EDENIED: it is
 * world-writable. */
int rd_invitation_load(const char *file, struct rd_invitation *out, struct esdb_error *err);

/* Writes a configuration for the invited node to `file`, which must not exist. store NULL: named like the node, beside
 * that file. */
int rd_invitation_configure(const struct rd_invitation *invitation, const char *file, const char *store,
                            const char *listen, struct esdb_error *err);

/* Asks the members to bind the invitation to this node's key, and returns their roster. ESDB_EDENIED: they refuse;
 * ESDB_EUNAVAILABLE: none has confirmed it in time. */
int rd_invitation_redeem(const struct rd_invitation *invitation, const struct rd_identity *self,
                         const struct rd_address *address, struct rd_roster *out, struct esdb_error *err);

/* Returns whether the roster shows that the invitation is bound to `key`. */
bool rd_invitation_was_used_by(const struct rd_invitation *invitation, const struct rd_roster *roster,
                               const unsigned char key[RD_KEY_SIZE]);

#endif
