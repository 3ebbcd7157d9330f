/* write.h: writes bytes to a descriptor, in a way that a signal ends. */
#ifndef CMD_OUTPUT_WRITE_H
#define CMD_OUTPUT_WRITE_H

#include <stddef.h>

/* Returns how many bytes were written; if not all, errno says why. After a signal (cmd_stopped), it writes only as long as the reader
 * is active, and then fails with ETIMEDOUT. */
size_t cmd_write(int fd, const char *at, size_t len);

#endif
