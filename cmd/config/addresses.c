/* addresses.c: see addresses.h. */
#include "cmd/config/addresses.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/process/notify.h"
#include "libcore/os/calls.h"

#define HEAD_START_MS 500u
#define HEAD_START_DOUBLINGS 4
#define PAUSE_FIRST_MS 50
#define PAUSE_DOUBLINGS 5
#define LAST_ROUND_MS 1000 /* after the time is up: a leader may have been elected during the last pause */

static struct cmd_address addresses[CMD_ADDRESSES_MAX];
static size_t count, current;
static bool has_changed; /* another address than the first was used, or another process may have */

static char *copy(const char *text, size_t len) {
    return memcpy(cmd_alloc(len + 1), text, len);
}

static void parse_unix(struct cmd_address *a, struct es_buffer *url) {
    const char *path = a->text + strlen("unix:"), *name = strchrnul(path, '#');

    if (name == path || (*name && !name[1]))
        cmd_usage_error("%s: expected unix:PATH or unix:PATH#NAME", a->text);
    a->socket = copy(path, (size_t)(name - path));
    es_buffer_printf(url, "http://localhost%s%s", *name ? "/stores/" : "", *name ? name + 1 : "");
}

/* A path of one segment is the name of a store. A longer one is taken as it is, for a proxy that adds a prefix. */
static void parse_url(struct cmd_address *a, struct es_buffer *url) {
    const char *host = strstr(a->text, "://") + 3, *path = strchrnul(host, '/');
    size_t len = strlen(path);

    if (memchr(host, '@', (size_t)(path - host))) /* it may contain a password, so it is not repeated */
        cmd_usage_error("an address cannot contain a user or a password; use ESDB_KEY_FILE or ESDB_TOKEN_FILE");
    if (path == host || strpbrk(host, "?# \t\n"))
        cmd_usage_error("%s: expected https://HOST[:PORT][/NAME]", a->text);
    while (len > 0 && path[len - 1] == '/')
        len--;
    a->has_store_name = len > 0 && !memchr(path + 1, '/', len - 1);
    es_buffer_printf(url, "%.*s%s%.*s", (int)(path - a->text), a->text, a->has_store_name ? "/stores" : "", (int)len,
                     path);
}

/* All of the order is random, so that the clients of a server that fails are spread, too. */
static void shuffle(void) {
    for (size_t left = count; left > 1; left--) {
        struct cmd_address last = addresses[left - 1];
        size_t chosen;

        if (es_random(&chosen, sizeof chosen) < 0)
            chosen = (size_t)es_monotonic_ms(); /* the order need not be secret */
        chosen %= left;
        addresses[left - 1] = addresses[chosen];
        addresses[chosen] = last;
    }
    has_changed = count > 1;
}

void cmd_addresses_parse(const char *list) {
    bool is_random = fmt_begins(list, CMD_RANDOM_ORDER);

    if (is_random)
        list += strlen(CMD_RANDOM_ORDER);
    count = 0;
    for (const char *at = list, *end = NULL; !end || *end; at = end + 1) {
        struct cmd_address *a = &addresses[count];
        struct es_buffer url = {0};

        if (count++ == CMD_ADDRESSES_MAX)
            cmd_usage_error("a store can have at most %d addresses", CMD_ADDRESSES_MAX);
        end = strchrnul(at, ',');
        a->text = copy(at, (size_t)(end - at));
        if (fmt_begins(a->text, CMD_RANDOM_ORDER))
            cmd_usage_error("%s: " CMD_RANDOM_ORDER " belongs before the first address only", a->text);
        if (!cmd_has_scheme(a->text))
            cmd_usage_error("'%s' is not an address; it must begin with https://, http:// or unix:", a->text);
        if (fmt_begins(a->text, "unix:"))
            parse_unix(a, &url);
        else
            parse_url(a, &url);
        a->url = (char *)cmd_buffer_text(&url).at;
    }
    if (is_random)
        shuffle();
}

struct cmd_address *cmd_address(void) {
    return &addresses[current];
}

size_t cmd_address_count(void) {
    return count;
}

const struct cmd_address *cmd_address_after(size_t steps) {
    return &addresses[(current + steps) % count];
}

uint64_t cmd_address_head_start_ms(void) {
    const struct cmd_address *a = cmd_address();

    if (count == 1 || a->overtaken >= HEAD_START_DOUBLINGS)
        return UINT64_MAX;
    return HEAD_START_MS << a->overtaken;
}

bool cmd_address_has_changed(void) {
    return has_changed || current > 0;
}

void cmd_address_note_use(void) {
    has_changed |= current > 0;
}

bool cmd_prefers_next_address(const struct cmd_attempts *a, bool needs_leader) {
    return count > 1 && (needs_leader || cmd_address_has_changed() || a->failures < count);
}

static bool is_time_up(const struct cmd_attempts *a, uint64_t spent_ms) {
    if (a->failures < count || spent_ms < a->retry_ms)
        return false;
    return a->failures % count == 0 || spent_ms - a->retry_ms >= LAST_ROUND_MS;
}

/* Moves to an address that may only be slow, and lets it take its time. False: there is none. */
static bool return_to_overtaken(void) {
    for (size_t i = 0; i < count; i++) {
        if (addresses[i].was_cut_short) {
            addresses[i].overtaken = HEAD_START_DOUBLINGS;
            addresses[i].was_cut_short = false;
            current = i;
            return true;
        }
    }
    return false;
}

/* Unlimited attempts have a message of their own. */
static bool goes_on(const struct cmd_attempts *a, const struct esdb_error *why) {
    const struct es_wait wait = {.began_ms = a->began_ms ? a->began_ms : a->first_ms, .limit_ms = a->retry_ms};

    return a->retry_ms == UINT64_MAX ||
           es_wait_goes_on(&wait, "%s", why->code != 0 ? why->text : "no server is available");
}

bool cmd_try_again(struct cmd_attempts *a, const struct esdb_error *why) {
    uint64_t now = es_monotonic_ms(), rounds = ++a->failures / count;

    if (a->failures == 1)
        a->first_ms = now;
    addresses[current].is_identified = false;
    if (cmd_stopped)
        return false;
    a->is_over = a->is_over || (!goes_on(a, why) && is_time_up(a, now - a->first_ms));
    if (a->is_over)
        return return_to_overtaken();
    if (a->failures % count == 0) {
        uint64_t spent_ms = now - a->first_ms, left = spent_ms < a->retry_ms ? a->retry_ms - spent_ms : UINT64_MAX;
        int pause_ms = PAUSE_FIRST_MS << (rounds - 1 < PAUSE_DOUBLINGS ? rounds - 1 : PAUSE_DOUBLINGS);

        cmd_notify_alive(&pause_ms);
        poll(NULL, 0, left < (uint64_t)pause_ms ? (int)left : pause_ms);
    }
    current = (current + 1) % count;
    return !cmd_stopped;
}
