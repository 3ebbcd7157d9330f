/* sim_os.h: a simulated disk that loses unsynced writes. It replaces libcore's system call table: files live in a
 * directory of a real file system (ideally in memory), and their synced contents are tracked separately. A power
 * loss keeps an arbitrary subset of the unsynced sectors, and a prefix of the creates, renames and removals since
 * the directory's last sync. Derived files (indexes, tables, head) are not tracked; they are removed. */
#ifndef SIM_OS_H
#define SIM_OS_H

#include "tests/sim/sim.h"

/* Once a process, before anything is opened below `base`, which holds a directory n0, n1, ... for each node. */
void sim_os_install(const char *base);

/* All files of the node's directory are closed, and become what the disk would hold. */
void sim_os_power_loss(struct sim *s, unsigned node);

/* Forgets the node; its directory is removed. */
void sim_os_forget(unsigned node);

/* The power goes just before the node's `calls`-th call from now that would change its disk: that one and all that follow do
 * nothing and fail, until sim_os_power_loss. 0: it does not. */
void sim_os_die(unsigned node, unsigned calls, int error);
enum sim_death sim_os_dead(unsigned node);

/* The disk has that many bytes left for files to grow by; SIZE_MAX: enough. */
void sim_os_fill(unsigned node, size_t space);

/* Flips some bits of one byte of a file (path relative to the node's directory), both on disk and in the cache. */
void sim_os_flip(unsigned node, const char *path, uint64_t offset, unsigned char bits);

#endif
