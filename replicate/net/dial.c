#include "replicate/net/dial.h"

#include <stdio.h>
#include <string.h>
#include <uv.h>

#define LASTS_MS 1000u  /* nodes that are started together need a moment */
#define QUIET_MS 10000u /* between two alternating causes */

static void forget_addresses(struct rd_dial *d) {
    if (d->found)
        freeaddrinfo(d->found);
    d->found = d->next = d->now = NULL;
}

void rd_dial_begin(struct rd_dial *d, struct addrinfo *found) {
    forget_addresses(d);
    d->found = d->next = found;
    d->why[0] = '\0';
    for (struct addrinfo *a = found; a; a = a->ai_next) {
        if (a->ai_addrlen > sizeof d->good || memcmp(a->ai_addr, &d->good, a->ai_addrlen) != 0)
            continue;
        struct sockaddr *first = found->ai_addr; /* sockaddr_storage includes the family, which determines the length */
        socklen_t len = found->ai_addrlen;
        found->ai_addr = a->ai_addr;
        found->ai_addrlen = a->ai_addrlen;
        a->ai_addr = first;
        a->ai_addrlen = len;
        return;
    }
}

const struct sockaddr *rd_dial_next(struct rd_dial *d) {
    d->now = d->next;
    d->next = d->next ? d->next->ai_next : NULL;
    return d->now ? d->now->ai_addr : NULL;
}

bool rd_dial_has_more(const struct rd_dial *d) {
    return d->next != NULL;
}

void rd_dial_failed(struct rd_dial *d, const char *name, const char *why) {
    char address[64] = "";
    size_t len = strlen(d->why);
    if (d->now)
        uv_ip_name(d->now->ai_addr, address, sizeof address);
    snprintf(d->why + len, sizeof d->why - len, "%s%s: %s", len ? "; " : "", d->now ? address : name, why);
}

void rd_dial_worked(struct rd_dial *d) {
    if (d->now)
        memcpy(&d->good, d->now->ai_addr, d->now->ai_addrlen);
    forget_addresses(d);
    d->told[0] = d->why[0] = '\0';
    d->since = 0;
}

const char *rd_dial_complaint(struct rd_dial *d, uint64_t now_ms) {
    if (d->since == 0)
        d->since = now_ms;
    bool due = d->told[0] ? now_ms - d->told_at >= QUIET_MS : now_ms - d->since >= LASTS_MS;
    if (!due || d->why[0] == '\0' || strcmp(d->why, d->told) == 0)
        return NULL;
    memcpy(d->told, d->why, sizeof d->told);
    d->told_at = now_ms;
    return d->told;
}

void rd_dial_release(struct rd_dial *d) {
    forget_addresses(d);
}
