#include "replicate/discovery/discovery_search.h"

#include <netdb.h>
#include <resolv.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replicate/net/resolve.h"

#define ANSWER_MAX 16384 /* SRV records of 16 nodes with the longest names, and their addresses */
#define SRV_TARGET 6     /* after priority, weight and port; RFC 2782 */

struct rd_search {
    struct rd_search_query query;
    struct rd_targets found;
    atomic_bool released; /* by the thread or by the caller; the second one frees the search */
};

static void add_target(struct rd_targets *t, const struct addrinfo *a) {
    for (size_t i = 0; i < t->count; i++)
        if (memcmp(&t->at[i], a->ai_addr, a->ai_addrlen) == 0)
            return;
    if (t->count < RD_TARGETS_MAX)
        memcpy(&t->at[t->count++], a->ai_addr, a->ai_addrlen);
}

static void add_host(struct rd_targets *t, const struct rd_address *host, bool required) {
    struct addrinfo *found;
    int status = rd_resolve(host, SOCK_DGRAM, 0, &found);
    if (status != 0 && required && !t->failure[0])
        snprintf(t->failure, sizeof t->failure, "%s: %s", host->host, gai_strerror(status));
    if (status != 0)
        return;
    for (const struct addrinfo *a = found; a; a = a->ai_next)
        add_target(t, a);
    freeaddrinfo(found);
}

static unsigned get16(const unsigned char *at) {
    return (unsigned)at[0] << 8 | at[1];
}

/* Returns what follows a name and `fixed` more bytes; NULL: the message ends before that. */
static const unsigned char *skip_name(const unsigned char *at, const unsigned char *end, int fixed) {
    int len = dn_skipname(at, end);
    return len < 0 || end - at < len + fixed ? NULL : at + len + fixed;
}

/* Adds the hosts of the SRV records in a DNS message (RFC 1035 section 4.1). Returns whether it has any. */
static bool add_records(struct rd_targets *t, const unsigned char *message, const unsigned char *end) {
    const unsigned char *at = message + NS_HFIXEDSZ;
    bool any = false;
    for (unsigned questions = get16(message + 4); at && questions > 0; questions--)
        at = skip_name(at, end, NS_QFIXEDSZ);
    for (unsigned answers = get16(message + 6); at && answers > 0; answers--) {
        const unsigned char *data = skip_name(at, end, NS_RRFIXEDSZ);
        struct rd_address host = {0};
        if (!data || (size_t)(end - data) < get16(data - 2))
            break;
        at = data + get16(data - 2);
        if (get16(data - NS_RRFIXEDSZ) != ns_t_srv || at - data <= SRV_TARGET ||
            dn_expand(message, end, data + SRV_TARGET, host.host, sizeof host.host - 1) < 0 || !host.host[0])
            continue;
        host.host[strlen(host.host)] = '.'; /* an absolute name, to which no search domain applies */
        host.port = (uint16_t)get16(data + 4);
        add_host(t, &host, true);
        any = true;
    }
    return any;
}

static void add_service(struct rd_targets *t, const struct rd_address *service) {
    unsigned char answer[ANSWER_MAX];
    struct __res_state resolver = {0};
    int len = -1;
    if (res_ninit(&resolver) == 0) {
        len = res_nsearch(&resolver, service->host, ns_c_in, ns_t_srv, answer, sizeof answer);
        res_nclose(&resolver);
    }
    if (len < NS_HFIXEDSZ || !add_records(t, answer, answer + (len < ANSWER_MAX ? len : ANSWER_MAX)))
        add_host(t, service, true);
}

void rd_search_run(const struct rd_search_query *query, struct rd_targets *out) {
    memset(out, 0, sizeof *out);
    if (query->service.host[0])
        add_service(out, &query->service);
    for (size_t i = 0; i < query->host_count; i++)
        add_host(out, &query->hosts[i], i < query->required);
}

static void *search(void *context) {
    struct rd_search *s = context;
    rd_search_run(&s->query, &s->found);
    rd_search_drop(s);
    return NULL;
}

struct rd_search *rd_search_start(const struct rd_search_query *query) {
    struct rd_search *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->query = *query;
    if (rd_start_detached(search, s) == 0)
        return s;
    free(s);
    return NULL;
}

bool rd_search_take(struct rd_search *s, struct rd_targets *out) {
    if (!atomic_load(&s->released))
        return false;
    *out = s->found;
    free(s);
    return true;
}

void rd_search_drop(struct rd_search *s) {
    if (s && atomic_exchange(&s->released, true))
        free(s);
}
