/* sizes.h: prints numbers of bytes for people. Each function writes a string to `out` and returns it. */
#ifndef CMD_PROCESS_SIZES_H
#define CMD_PROCESS_SIZES_H

#include <stdint.h>

#define CMD_SIZE_ROOM 48u

/* "512 B" or "1.2 MiB" */
const char *cmd_size_short(double bytes, char out[CMD_SIZE_ROOM]);

/* "512 bytes" or "1.2 MiB (1258291 bytes)" */
const char *cmd_size_long(uint64_t bytes, char out[CMD_SIZE_ROOM]);

/* "1228 KiB" or "12 MiB": rounded down, in a unit that leaves at least two digits. */
const char *cmd_size_whole(uint64_t bytes, char out[CMD_SIZE_ROOM]);

/* "1258291" or "12M": as options accept it, in the largest unit that divides it. */
const char *cmd_size_as_option(uint64_t bytes, char out[CMD_SIZE_ROOM]);

#endif
