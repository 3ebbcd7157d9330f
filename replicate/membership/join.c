/* join.c: the new node's side of joining; invitations.c describes the exchange. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/base/wait.h"
#include "libcore/files/settings.h"
#include "libcore/os/calls.h"
#include "replicate/membership/invitation.h"
#include "replicate/net/call.h"
#include "replicate/net/net.h"

#define CALL_MS 2000u
#define TIMEOUT_MS 30000u  /* until a member knows the invitation; it then gets ES_LONG_WAIT_MS to find a majority */
#define REJECTIONS_MAX 60u /* rounds in which every member is down or rejects the key */
#define AGAIN_MS 50

/* ---- the file ---- */

static bool parse(struct esdb_text object, struct rd_invitation *out) {
    char text[2 * RD_KEY_TEXT_SIZE];
    unsigned char seed[crypto_sign_SEEDBYTES] = {0};
    uint64_t format = 0;
    out->has_secret = rd_json_string(object, "secret_key", text, sizeof text);
    bool good = !out->has_secret || rd_key_parse(text, seed);
    crypto_sign_seed_keypair(out->guest.public_key, out->guest.secret_key, seed);
    return good && es_json_number(object, "esdb_invitation", &format) && format == 1 &&
           rd_json_string(object, "node", out->node, sizeof out->node) && rd_is_name(out->node) &&
           rd_json_string(object, "store_id", text, sizeof text) && es_uuid_parse(text, out->store_id) &&
           es_json_number(object, "election_timeout_ms", &out->election_timeout_ms) &&
           es_json_number(object, "heartbeat_ms", &out->heartbeat_ms) && rd_roster_parse(object, &out->roster);
}

int rd_invitation_load(const char *file, struct rd_invitation *out, struct esdb_error *err) {
    char text[RD_ROSTER_TEXT_MAX], room[RD_ROSTER_TEXT_MAX];
    bool piped = strcmp(file, "-") == 0;
    const char *name = piped ? "standard input" : file;
    int fd = piped ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -errno : rd_read_all(fd, text, sizeof text);
    struct stat st;
    mode_t mode = n >= 0 && es_fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? st.st_mode : 0;
    if (!piped)
        es_close(&fd);
    if (n < 0)
        return es_fail(err, ESDB_EUSAGE, "%s: %s", file, strerror((int)-n));
    if (!parse(rd_json_object((struct esdb_text){text, (size_t)n}, room), out))
        return es_fail(err, ESDB_EUSAGE, "%s: not an invitation; create one with esdb-cluster invite NAME on a member",
                       name);
    if (mode & S_IWOTH)
        return es_fail(err, ESDB_EDENIED,
                       "%s: other users can change this invitation, and send this node to another cluster; copy it "
                       "again, to a file of mode 600",
                       name);
    out->exposed = out->has_secret && (mode & S_IROTH);
    return 0;
}

/* ---- the configuration ---- */

/* Puts text for a single-quoted YAML scalar. */
static void put_quoted(struct es_buffer *out, const char *text, size_t len) {
    for (size_t i = 0; i < len; i++)
        es_buffer_printf(out, text[i] == '\'' ? "%c'" : "%c", text[i]);
}

/* The key file is named like the configuration. A relative store is made absolute, since it is relative to the working
 * directory. */
static int put_paths(const char *file, const char *store, const char *node, struct es_buffer *out) {
    char directory[RD_PATH_SIZE];
    const char *slash = strrchr(file, '/'), *base = slash ? slash + 1 : file, *dot = strrchr(base, '.');
    es_buffer_printf(out, "store: '");
    if (store && store[0] != '/') {
        if (!getcwd(directory, sizeof directory))
            return -errno;
        put_quoted(out, directory, strlen(directory));
        es_buffer_printf(out, "/");
    }
    put_quoted(out, store ? store : node, strlen(store ? store : node));
    es_buffer_printf(out, "'\nkey_file: '");
    put_quoted(out, base, dot && strcmp(dot, ".yaml") == 0 ? (size_t)(dot - base) : strlen(base));
    es_buffer_printf(out, ".key'\n");
    return 0;
}

int rd_invitation_configure(const struct rd_invitation *invitation, const char *file, const char *store,
                            const char *listen, struct esdb_error *err) {
    struct es_buffer text = {0};
    struct rd_config parsed;
    char store_id[37];
    es_uuid_print(invitation->store_id, store_id);
    es_buffer_printf(&text, "node: '%s'\nstore_id: %s\n", invitation->node, store_id);
    int rc = put_paths(file, store, invitation->node, &text);
    es_buffer_printf(&text, "listen: '%s'\nelection_timeout: %llums\nheartbeat: %llums\n", listen,
                     (unsigned long long)invitation->election_timeout_ms, (unsigned long long)invitation->heartbeat_ms);
    if (rc == 0)
        rc = es_buffer_check(&text);
    if (rc == 0)
        rc = rd_config_parse(file, text.chars, text.len, &parsed, err);
    if (rc == 0) /* so that the command can be repeated with another address */
        rc = rd_net_check_listen(&parsed.listen, err);
    if (rc == 0)
        rc = rd_create_file(file, text.chars, text.len, 0644);
    es_buffer_release(&text);
    return rc < 0 ? es_fail(err, rc, "%s", file) : 0;
}

/* ---- the exchange ---- */

static const struct rd_record *own_record(const struct rd_invitation *invitation, const struct rd_roster *roster,
                                          const unsigned char key[RD_KEY_SIZE]) {
    const struct rd_record *r = rd_roster_find(roster, invitation->node);
    return r && r->has_key && memcmp(r->public_key, key, RD_KEY_SIZE) == 0 ? r : NULL;
}

bool rd_invitation_was_used_by(const struct rd_invitation *invitation, const struct rd_roster *roster,
                               const unsigned char key[RD_KEY_SIZE]) {
    const struct rd_record *r = own_record(invitation, roster, key);
    return r &&
           (!invitation->has_secret || (r->invitation == RD_INVITATION_USED &&
                                        memcmp(r->invitation_key, invitation->guest.public_key, RD_KEY_SIZE) == 0));
}

/* The outcome of calling each member once. */
struct round {
    bool reached;     /* one of them knows the invitation */
    char causes[300]; /* of the failures */
};

static int ask_members(const struct rd_invitation *invitation, const struct rd_identity *self, const char *request,
                       struct round *round, struct rd_roster *out, struct esdb_error *err) {
    struct rd_reply reply;
    char room[RD_ROSTER_TEXT_MAX];
    size_t len = 0;
    for (size_t i = 0; i < invitation->roster.count; i++) {
        const struct rd_record *member = &invitation->roster.records[i];
        char address[RD_ADDRESS_TEXT_SIZE];
        if (!rd_record_is_member(member) || strcmp(member->name, invitation->node) == 0)
            continue;
        int rc = rd_call(&invitation->guest, invitation->store_id, member->public_key, &member->address, request,
                         CALL_MS, &reply);
        if (rc == ESDB_EDENIED)
            return es_fail(err, rc, "%s", reply.text);
        round->reached = round->reached || reply.reached;
        if (rc == 0)
            rc = rd_call(self, invitation->store_id, member->public_key, &member->address, "roster", CALL_MS, &reply);
        if (rc == 0 && rd_roster_parse(rd_json_object(fmt_text(reply.text), room), out))
            return 0;
        if (len < sizeof round->causes)
            len += (size_t)snprintf(round->causes + len, sizeof round->causes - len, "%s%s at %s: %s", len ? "; " : "",
                                    member->name, rd_address_print(&member->address, address), reply.text);
    }
    return ESDB_EUNAVAILABLE;
}

int rd_invitation_redeem(const struct rd_invitation *invitation, const struct rd_identity *self,
                         const struct rd_address *address, struct rd_roster *out, struct esdb_error *err) {
    char request[RD_CALL_MAX], key[RD_KEY_TEXT_SIZE], text[RD_ADDRESS_TEXT_SIZE];
    struct round round = {0};
    if (!invitation->has_secret) {
        *out = invitation->roster;
        return own_record(invitation, out, self->public_key)
                   ? 0
                   : es_fail(err, ESDB_EDENIED,
                             "the cluster had no majority when it issued this invitation, so only the original key of "
                             "%s can use it; start the other members, and once they have a leader, run esdb-cluster "
                             "invite %s again",
                             invitation->node, invitation->node);
    }
    rd_key_print(self->public_key, key);
    snprintf(request, sizeof request, "join %s %s", key, rd_address_print(address, text));
    struct es_wait wait = es_wait_begin(TIMEOUT_MS);
    for (uint64_t rounds = 1;; rounds++, es_sleep_ms(AGAIN_MS)) {
        int rc = ask_members(invitation, self, request, &round, out, err);
        if (rc != ESDB_EUNAVAILABLE)
            return rc;
        wait.limit_ms = round.reached ? ES_LONG_WAIT_MS : TIMEOUT_MS;
        wait.notice = round.reached ? ES_TELL_EVERYBODY : ES_TELL_ONLY_A_PERSON;
        if ((!round.reached && rounds == REJECTIONS_MAX) ||
            !es_wait_goes_on(&wait, "no member has accepted the invitation yet (%s)", round.causes))
            return es_fail(err, rc,
                           "no member accepted the invitation (%s). Check esdb-cluster status on a member and try "
                           "again; if a newer invitation for %s was issued, use that one",
                           round.causes, invitation->node);
    }
}
