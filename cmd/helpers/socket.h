/* socket.h: I/O between a helper and its parent, on descriptor 0. */
#ifndef CMD_HELPERS_SOCKET_H
#define CMD_HELPERS_SOCKET_H

#include <stddef.h>

/* Exits 2 after a message unless descriptor 0 is a socket: a person has started the helper. */
void socket_check(const char *name);

/* Transfer exactly len bytes. If the parent has closed its end, the work is done: they exit with status 0. */
void socket_get(void *to, size_t len);
void socket_put(const void *from, size_t len);

#endif
