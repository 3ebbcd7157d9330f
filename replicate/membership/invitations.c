/* invitations.c: the members' side of joining.
 *
 * An invitation is a key pair. The public half is in the roster, which makes its holder a guest of every member. The
 * guest names its own, permanent key; the member appends NodeJoined, which binds the invitation to that key, and
 * confirms once that is committed. The expected version lets only one of two holders win. The new node then fetches the
 * roster with its own key, so an invitation by itself never reveals anything. */
#include <stdio.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "replicate/membership/members.h"

void rd_invitations_issue(const struct rd_members *m, struct rd_record *record, uint64_t lifetime_ms,
                          struct es_buffer *file) {
    char secret[RD_KEY_TEXT_SIZE];
    unsigned char seed[crypto_sign_SEEDBYTES];
    struct rd_identity guest;
    struct rd_roster roster;
    es_put_object(file, NULL);
    es_put_number(file, "esdb_invitation", 1);
    es_put_string(file, "node", record->name);
    es_put_uuid(file, "store_id", m->config->store_id);
    if (lifetime_ms > 0) {
        randombytes_buf(seed, sizeof seed);
        crypto_sign_seed_keypair(guest.public_key, guest.secret_key, seed);
        rd_key_print(seed, secret);
        es_put_string(file, "secret_key", secret);
        record->invitation = RD_INVITATION_OPEN;
        record->expires_us = es_clock_us() + lifetime_ms * 1000;
        memcpy(record->invitation_key, guest.public_key, RD_KEY_SIZE);
        rd_identity_release(&guest);
    }
    es_put_number(file, "election_timeout_ms", m->config->election_timeout_ms);
    es_put_number(file, "heartbeat_ms", m->config->heartbeat_ms);
    rd_contacts_roster(m, &roster);
    rd_roster_put(&roster, file);
    es_buffer_add_string(file, "\n");
}

static const struct rd_record *find_invitation(const struct rd_roster *roster, const unsigned char key[RD_KEY_SIZE]) {
    for (size_t i = 0; i < roster->count; i++)
        if (roster->records[i].invitation != RD_NOT_INVITED &&
            memcmp(roster->records[i].invitation_key, key, RD_KEY_SIZE) == 0)
            return &roster->records[i];
    return NULL;
}

static bool is_key_of_another(const struct rd_members *m, const struct rd_record *joiner) {
    size_t peer = rd_book_find_key(&m->book, joiner->public_key);
    return peer < m->book.count && strcmp(m->book.nodes[peer].name, joiner->name) != 0;
}

/* Returns why the joiner must be refused, or NULL. */
static const char *objection(const struct rd_members *m, const struct rd_record *invited,
                             const struct rd_record *joiner) {
    if (invited->invitation == RD_INVITATION_USED && invited->removed)
        return "was used by a node that has been removed since";
    if (invited->invitation == RD_INVITATION_USED)
        return memcmp(invited->public_key, joiner->public_key, RD_KEY_SIZE) == 0
                   ? NULL
                   : "has already been used with another key (if not by you, run esdb-cluster remove first)";
    if (invited->invitation == RD_INVITATION_REVOKED)
        return "was revoked";
    if (!rd_record_is_invited(invited, es_clock_us()))
        return "has expired";
    return is_key_of_another(m, joiner) ? "cannot be used with the key of another node (remove this key file)" : NULL;
}

static bool parse_arguments(const char *arguments, struct rd_record *joiner) {
    char key[RD_KEY_TEXT_SIZE];
    const char *space = strchr(arguments, ' ');
    snprintf(key, sizeof key, "%s", arguments);
    return space && rd_key_parse(key, joiner->public_key) && rd_address_parse(space + 1, &joiner->address);
}

int rd_invitations_redeem(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                          const char *arguments, struct es_buffer *reply) {
    struct rd_diagnosis why = {"it has no store yet"};
    if (m->host->log)
        rd_cluster_events_read(m);
    const struct rd_record *invited = find_invitation(&m->roster, key);
    struct rd_record joiner = invited ? *invited : (struct rd_record){0};
    if (!invited || !parse_arguments(arguments, &joiner)) {
        es_buffer_printf(reply, "it does not know this invitation");
        return ESDB_EUNAVAILABLE;
    }
    const char *wrong = objection(m, invited, &joiner);
    if (wrong) {
        rd_say(m->host, "refused a node at %s that tried to join: the invitation for %s %s", host, joiner.name, wrong);
        es_buffer_printf(reply, "the invitation for %s %s; run esdb-cluster %s%s %s on a member for a new one",
                         joiner.name, wrong, joiner.replaces[0] ? "replace " : "invite", joiner.replaces, joiner.name);
        return ESDB_EDENIED;
    }
    if (invited->invitation == RD_INVITATION_USED)
        return 0;
    joiner.invitation = RD_INVITATION_USED;
    joiner.has_key = joiner.joined = true;
    joiner.removed = false;
    if (m->host->log) {
        rd_cluster_events_record_join(m, &joiner);
        rd_explain(m, &why);
    }
    es_buffer_printf(reply, "%s", why.text);
    return ESDB_EUNAVAILABLE;
}

int rd_invitations_welcome(const struct rd_members *m, struct es_buffer *reply) {
    struct rd_roster roster;
    rd_contacts_roster(m, &roster);
    es_put_object(reply, NULL);
    rd_roster_put(&roster, reply);
    return 0;
}
