/* roster.h: who belongs to the cluster and with which key: the state that the events of "$cluster" add up to.
 *
 * Events, the file raft/book, the message that carries it to peers and invitations all have the same JSON form:
 *
 *   {"incarnation": HEX, "version": N, "supersedes": HEX, "recovered_by": NAME, "nodes": [RECORD, ...]}
 *   RECORD: {"name": NAME, "public_key": KEY, "address": "HOST:PORT", "removed": true, "replica": true, "joined": true,
 *            "replaces": NAME, "invitation": "open" | "used" | "revoked", "invitation_key": KEY, "expires_us": N}
 *
 * Members that are false or empty are omitted, and unknown ones ignored. An event has no incarnation and version, and
 * lists only the records that it replaces. Its data never begins with {"name":, which would be taken for a
 * request to add that node again. */
#ifndef RD_MEMBERSHIP_ROSTER_H
#define RD_MEMBERSHIP_ROSTER_H

#include "format/text/compare.h"
#include "libcore/base/json_writer.h"
#include "replicate/common/node_config.h"
#include "replicate/net/wire.h"

#define RD_ROSTER_MAX 80u /* 16 members and 64 former ones; the oldest of those are forgotten */

enum rd_invitation_state { RD_NOT_INVITED, RD_INVITATION_OPEN, RD_INVITATION_USED, RD_INVITATION_REVOKED };

struct rd_record {
    char name[RD_NAME_MAX + 1];
    bool has_key; /* it is, or was, a member; public_key and address are set */
    unsigned char public_key[RD_KEY_SIZE];
    struct rd_address address;
    bool removed;
    bool replica;                   /* it never votes */
    bool joined;                    /* its key came with an invitation, and no configuration overrides it */
    char replaces[RD_NAME_MAX + 1]; /* the node to remove once this one has caught up; "": none */
    enum rd_invitation_state invitation;
    unsigned char invitation_key[RD_KEY_SIZE];
    uint64_t expires_us;
};

struct rd_roster {
    uint64_t incarnation;
    uint64_t version;    /* number of events of "$cluster" that it reflects */
    bool finalized;      /* the log has the members' keys. Before that, it only records which names were removed */
    uint64_t supersedes; /* the incarnation from which this one was recovered; 0: none */
    char recovered_by[RD_NAME_MAX + 1];
    struct rd_record records[RD_ROSTER_MAX];
    size_t count;
};

const struct rd_record *rd_roster_find(const struct rd_roster *r, const char *name); /* NULL: none */
/* Returns a copy of the record, or an empty one with that name. */
struct rd_record rd_roster_record(const struct rd_roster *r, const char *name);
bool rd_record_is_member(const struct rd_record *record); /* NULL is allowed */
bool rd_record_is_invited(const struct rd_record *record, uint64_t now_us);

/* Adds a record, or replaces the one with its name. */
void rd_roster_set(struct rd_roster *r, const struct rd_record *record);
/* Applies NodeRemoved or NodeAdded. */
void rd_roster_set_removed(struct rd_roster *r, const char *name, bool removed);

/* Adds all members of the roster's JSON form to an object that the caller has begun, and ends it. */
void rd_roster_put(const struct rd_roster *r, struct es_buffer *out);
/* Put the data of an event: with these records, or with all. */
void rd_roster_put_change(const struct rd_roster *r, const struct rd_record *records, size_t count,
                          struct es_buffer *out);
void rd_roster_put_event(const struct rd_roster *r, struct es_buffer *out);

/* Returns a copy of a JSON object without white space, for the functions below; "{}" if `text` is anything else. */
struct esdb_text rd_json_object(struct esdb_text text, char room[RD_ROSTER_TEXT_MAX]);
/* Return false if the member is missing, of another type, or too long. */
bool rd_json_string(struct esdb_text object, const char *key, char *out, size_t room);
bool rd_json_is_true(struct esdb_text object, const char *key);

/* Applies the data of an event. False: it lists no nodes, is invalid, or is of another incarnation; nothing was changed. */
bool rd_roster_apply(struct rd_roster *r, struct esdb_text data);
/* Applies only which of the listed nodes are removed, whatever their incarnation. */
void rd_roster_apply_removals(struct rd_roster *r, struct esdb_text data);
/* Reads a whole roster. False: invalid; *out is undefined. */
bool rd_roster_parse(struct esdb_text object, struct rd_roster *out);

/* ---- roster_file.c: a roster as the file raft/NAME ---- */

#define RD_BOOK_FILE "book"

/* ESDB_ENOTFOUND: there is none. ESDB_EINVALID: it is damaged. *out is undefined after an error. */
int rd_roster_load(const char *store, const char *name, struct rd_roster *out, struct esdb_error *err);
int rd_roster_save(const char *store, const char *name, const struct rd_roster *r, struct esdb_error *err);

#endif
