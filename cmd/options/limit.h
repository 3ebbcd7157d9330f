/* limit.h: an option that ends a log at a time or a position, as --to of esdb-backup and esdb-diff. */
#ifndef CMD_OPTIONS_LIMIT_H
#define CMD_OPTIONS_LIMIT_H

#include <stdint.h>

struct cmd_limit {
    uint64_t position, until_us; /* inclusive; UINT64_MAX: not given */
};

/* Exits 2 if a value is invalid. */
struct cmd_limit cmd_limit(const char *name);

#endif
