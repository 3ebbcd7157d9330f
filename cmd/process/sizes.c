/* sizes.c: see sizes.h. */
#include "cmd/process/sizes.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
#define TIB 4 /* its index: the largest unit of fractions and options */

/* Divides the number until it is below 1024, and returns the index of its unit. */
static unsigned scale_down(double *n) {
    unsigned unit = 0;
    for (; *n >= 1024 && unit < TIB; unit++)
        *n /= 1024;
    return unit;
}

const char *cmd_size_short(double bytes, char out[CMD_SIZE_ROOM]) {
    unsigned unit = scale_down(&bytes);
    if (unit == 0)
        snprintf(out, CMD_SIZE_ROOM, "%.0f B", bytes);
    else
        snprintf(out, CMD_SIZE_ROOM, "%.1f %s", bytes, units[unit]);
    return out;
}

const char *cmd_size_long(uint64_t bytes, char out[CMD_SIZE_ROOM]) {
    double n = (double)bytes;
    unsigned unit = scale_down(&n);
    if (unit == 0)
        snprintf(out, CMD_SIZE_ROOM, "%" PRIu64 " bytes", bytes);
    else
        snprintf(out, CMD_SIZE_ROOM, "%.1f %s (%" PRIu64 " bytes)", n, units[unit], bytes);
    return out;
}

const char *cmd_size_whole(uint64_t bytes, char out[CMD_SIZE_ROOM]) {
    unsigned unit = 0;
    for (; bytes >= 10 * 1024; unit++)
        bytes /= 1024;
    snprintf(out, CMD_SIZE_ROOM, "%" PRIu64 " %s", bytes, units[unit]);
    return out;
}

const char *cmd_size_as_option(uint64_t bytes, char out[CMD_SIZE_ROOM]) {
    unsigned unit = 0;
    for (; bytes % 1024 == 0 && unit < TIB; unit++)
        bytes /= 1024;
    snprintf(out, CMD_SIZE_ROOM, "%" PRIu64 "%.1s", bytes, unit > 0 ? units[unit] : "");
    return out;
}
