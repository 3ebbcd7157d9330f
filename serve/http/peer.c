/* peer.c: finds out whether the other end of a connection is the server's own user. See server.h. */
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/http/server.h"

#define STATE_LISTEN 10

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
};

bool sv_is_loopback(const struct sockaddr *address) {
    const union address *a = (const union address *)(const void *)address;

    if (address->sa_family == AF_INET)
        return ntohl(a->v4.sin_addr.s_addr) >> 24 == 127;
    return address->sa_family == AF_INET6 &&
           (IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr) ||
            (IN6_IS_ADDR_V4MAPPED(&a->v6.sin6_addr) && a->v6.sin6_addr.s6_addr[12] == 127));
}

static void put_end(const union address *a, uint32_t host[4], uint16_t *port) {
    if (a->any.sa_family == AF_INET)
        host[0] = a->v4.sin_addr.s_addr;
    else
        memcpy(host, &a->v6.sin6_addr, sizeof a->v6.sin6_addr);
    *port = a->any.sa_family == AF_INET ? a->v4.sin_port : a->v6.sin6_port;
}

/* Asks the kernel for the client's socket (sock_diag(7)). A socket that was closed has no inode and reports uid 0; if
 * there is none at all, a listener on the same port may be reported instead. Neither counts. */
static bool is_own_socket(const union address *client, const union address *server) {
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 {.sdiag_family = (uint8_t)client->any.sa_family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = ~0u,
                  .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } answer;
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    bool is_answered;

    if (fd < 0)
        return false;
    put_end(client, request.body.id.idiag_src, &request.body.id.idiag_sport);
    put_end(server, request.body.id.idiag_dst, &request.body.id.idiag_dport);
    is_answered = send(fd, &request, sizeof request, 0) == sizeof request &&
                  recv(fd, &answer, sizeof answer, MSG_DONTWAIT) == sizeof answer;
    close(fd);
    return is_answered && answer.header.nlmsg_type == SOCK_DIAG_BY_FAMILY && answer.body.idiag_state != STATE_LISTEN &&
           answer.body.idiag_inode != 0 && answer.body.idiag_uid == geteuid();
}

void sv_identify(struct http_peer *peer) {
    union address client = {0}, server = {0};
    socklen_t client_len = sizeof client, server_len = sizeof server;
    struct ucred user;
    socklen_t user_len = sizeof user;

    if (peer->kind != HTTP_PEER_UNKNOWN)
        return;
    peer->kind = HTTP_PEER_REMOTE;
    if (getsockname(peer->fd, &server.any, &server_len) != 0 || getpeername(peer->fd, &client.any, &client_len) != 0)
        return;
    peer->is_unix = server.any.sa_family == AF_UNIX;
    if (peer->is_unix)
        peer->kind = getsockopt(peer->fd, SOL_SOCKET, SO_PEERCRED, &user, &user_len) == 0 && user.uid == geteuid()
                         ? HTTP_PEER_OWNER
                         : HTTP_PEER_LOCAL;
    else if (sv_is_loopback(&client.any) && sv_is_loopback(&server.any))
        peer->kind = is_own_socket(&client, &server) ? HTTP_PEER_OWNER : HTTP_PEER_LOCAL;
}
