#include "replicate/discovery/sightings.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <uv.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "replicate/discovery/announcement.h"

#define LISTEN_MS (RD_ANNOUNCE_SETTLED_MS + 1000u)

static void add(struct rd_sightings *s, const struct rd_address *address) {
    for (size_t i = 0; i < s->count; i++)
        if (rd_address_equal(&s->at[i], address))
            return;
    if (s->count < RD_TARGETS_MAX)
        s->at[s->count++] = *address;
}

static void look_up(const struct rd_config *c, struct rd_sightings *out) {
    const struct rd_discovery_config *y = &c->discovery;
    struct rd_search_query query = {
        .service.port = c->listen.port, .host_count = y->host_count, .required = y->host_count};
    struct rd_targets found;
    memcpy(query.service.host, y->dns, sizeof query.service.host);
    memcpy(query.hosts, y->hosts, sizeof y->hosts);
    rd_search_run(&query, &found);
    memcpy(out->failure, found.failure, sizeof out->failure);
    for (const struct sockaddr_storage *a = found.at; a < found.at + found.count; a++) {
        struct rd_address address = {.port =
                                         ntohs(a->ss_family == AF_INET ? ((const struct sockaddr_in *)a)->sin_port
                                                                       : ((const struct sockaddr_in6 *)a)->sin6_port)};
        if (uv_ip_name((const struct sockaddr *)a, address.host, sizeof address.host) == 0)
            add(out, &address);
    }
}

/* Returns a socket in the group, on the interface of `listen` if that is an IPv4 address; or -errno. */
static int join_group(const struct rd_config *c) {
    const int on = 1;
    struct sockaddr_in group, own;
    uv_ip4_addr(c->discovery.multicast.host, c->discovery.multicast.port, &group);
    struct ip_mreq request = {.imr_multiaddr = group.sin_addr};
    if (uv_ip4_addr(c->listen.host, 0, &own) == 0)
        request.imr_interface = own.sin_addr;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(fd, (const struct sockaddr *)&group, sizeof group) == 0 &&
        setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &request, sizeof request) == 0)
        return fd;
    int rc = -errno;
    es_close(&fd);
    return rc;
}

static int listen_to_group(const struct rd_config *c, struct rd_sightings *out, struct esdb_error *err) {
    unsigned char bytes[RD_ANNOUNCEMENT_MAX + 1];
    struct rd_secret secret;
    struct rd_announcement a;
    int fd = join_group(c);
    if (fd < 0)
        return es_fail(err, fd, "discovery: joining the multicast group %s", c->discovery.multicast.host);
    int rc = rd_secret_load(rd_config_secret_file(c), c->store_id, &secret, err);
    for (uint64_t end = es_monotonic_ms() + LISTEN_MS, now; rc == 0 && (now = es_monotonic_ms()) < end;) {
        poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, (int)(end - now));
        ssize_t n = recv(fd, bytes, sizeof bytes, 0);
        if (n > 0 && rd_announcement_decode(bytes, (size_t)n, &secret, &a))
            add(out, &a.address);
    }
    sodium_memzero(&secret, sizeof secret);
    es_close(&fd);
    return rc;
}

int rd_sightings_collect(const struct rd_config *c, struct rd_sightings *out, struct esdb_error *err) {
    out->count = 0;
    look_up(c, out);
    return c->discovery.multicast.host[0] ? listen_to_group(c, out, err) : 0;
}
