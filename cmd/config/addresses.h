/* addresses.h: the addresses of a store, the one in use, and when to try the next. */
#ifndef CMD_CONFIG_ADDRESSES_H
#define CMD_CONFIG_ADDRESSES_H

#include "cmd/process/process.h"
#include "libcore/base/wait.h"

#define CMD_ADDRESSES_MAX 32
#define CMD_RETRY_MS ES_USUAL_WAIT_MS /* how long to try again after a failure, unless --timeout says otherwise */

struct cmd_address {
    char *text;          /* as it was given */
    char *url;           /* of the store's routes, without a final slash */
    char *socket;        /* NULL: TCP */
    bool has_store_name; /* its path has one part, which was taken for the name of a store */
    bool is_identified;  /* it has answered with the store's id since it last failed */
    unsigned overtaken;  /* times that another has answered first since it last did */
    bool was_cut_short;  /* its last attempt has ended so */
};

#define CMD_RANDOM_ORDER "random:" /* before a list of addresses */

static inline bool cmd_has_scheme(const char *text) {
    return fmt_begins(text, "http://") || fmt_begins(text, "https://") || fmt_begins(text, "unix:");
}

/* Returns whether the text is an address, or a list of them. */
static inline bool cmd_is_address(const char *text) {
    return cmd_has_scheme(fmt_begins(text, CMD_RANDOM_ORDER) ? text + strlen(CMD_RANDOM_ORDER) : text);
}

/* Takes a list of addresses, separated by commas. They are valid until the process ends. Exits 2 if one is invalid. */
void cmd_addresses_parse(const char *list);

struct cmd_address *cmd_address(void); /* the one in use */
size_t cmd_address_count(void);
const struct cmd_address *cmd_address_after(size_t steps); /* the one in use, in the order of the attempts */

/* Returns how long the address in use may be silent before the others are asked, too. It grows each time that one of them is
 * faster, so a slow link gets its turn if they are of no use. UINT64_MAX: they are not asked. */
uint64_t cmd_address_head_start_ms(void);

/* Returns whether this or an earlier process may have used another address, whose node was further ahead. */
bool cmd_address_has_changed(void);
void cmd_address_note_use(void); /* the one in use has shown or changed something */

/* Set retry_ms, and zero the rest. */
struct cmd_attempts {
    uint64_t retry_ms; /* from the first failure on; UINT64_MAX: unlimited */
    uint64_t began_ms; /* may be set if the first attempt can take long; a long wait counts from then */
    uint64_t first_ms;
    unsigned failures;
    bool is_over;      /* time is up, and only addresses that were cut short get another attempt */
    unsigned declines; /* counted by the caller: those failures for which a node did not even try */
};

/* Returns whether a node without its daemon or its leader should refuse the next attempt at once. Once all have, what can do
 * without a leader is served by the first address, from what its node has. */
bool cmd_prefers_next_address(const struct cmd_attempts *a, bool needs_leader);

/* Call after a failure. Moves to the next address, and pauses once all have failed. False: each was tried to the end and
 * time is up, or a signal has come. `why` is the failure, for the notice of a long wait. */
bool cmd_try_again(struct cmd_attempts *a, const struct esdb_error *why);

#endif
