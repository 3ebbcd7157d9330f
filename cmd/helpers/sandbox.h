/* sandbox.h: confines a process before it runs untrusted code. sandbox.c lists what it may still do. */
#ifndef CMD_HELPERS_SANDBOX_H
#define CMD_HELPERS_SANDBOX_H

#include <stdbool.h>
#include <stdint.h>

/* Call first in main. Arranges for SIGTERM when the parent exits (ignored while it is alive), closes every descriptor
 * except 0, empties the environment, and resets inherited signal settings. */
bool sandbox_begin(void);

/* Returns whether the parent still has the process id `id`. */
bool sandbox_parent_lives(uint32_t id);

/* Enters the sandbox, irreversibly. `memory_max`: bytes of address space; 0: unchanged. Returns NULL on success, otherwise
 * a static description of the step that failed, with errno set. Resource limits and seccomp are required. Landlock is
 * optional (Linux 5.13): without descriptors and open() there is little left for it to refuse. */
const char *sandbox_enter(uint64_t memory_max);

#endif
