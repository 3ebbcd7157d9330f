/* descriptors.h: keeps the library's descriptors away from 0, 1 and 2. A new descriptor gets the lowest free number. If the
 * program has closed its standard error, a segment could take that number, and the next warning would overwrite the log.
 * Every system call that creates a descriptor therefore passes its result through one of these functions. */
#ifndef ES_OS_DESCRIPTORS_H
#define ES_OS_DESCRIPTORS_H

#define ES_STDIO_COUNT 3

/* Takes the result of such a system call, and moves it to a higher number if necessary. Like the system call, it returns a
 * descriptor, or -1 with errno set; fd is closed in that case. */
int es_above_stdio(int fd);

/* The same for both ends of a pipe or a pair of sockets. Returns 0, or -errno after closing both and setting them to -1. */
int es_pair_above_stdio(int fds[2]);

/* Another thread could print in the moment before a descriptor is moved. While a file of a store is opened for writing, the
 * free standard numbers are therefore occupied by descriptors that can neither be read nor written. */
struct es_stdio_guard {
    int fds[ES_STDIO_COUNT];
    int count;
};

void es_stdio_guard_init(struct es_stdio_guard *g);
void es_stdio_guard_release(struct es_stdio_guard *g); /* {0} is allowed */

#endif
