/* sim_os.h: a simulated disk that loses unsynced writes. It replaces libcore's system call table: files live in a
 * directory of a real file system (ideally in memory), and their synced contents are tracked separately. A power
 * loss keeps an arbitrary subset of the unsynced sectors, and a prefix of the creates, renames and removals since
 * the directory's last sync. Derived files (indexes, tables, head) are not tracked; they are removed. */
#ifndef SIM_OS_H
#define SIM_OS_H

#include "tests/sim/sim.h"

/* The unit of atomic writes; recovery uses it to distinguish a torn append from damage (FORMAT.md section 11). */
#define SIM_SECTOR 512u

/* Call once per process, before opening anything under `base`, which holds a directory n0, n1, ... for each node. */
void sim_os_install(const char *base);

/* Closes all files in the node's directory and reverts them to what the disk would hold. */
void sim_os_power_loss(struct sim *s, unsigned node);

/* Forgets the node; its directory is removed. */
void sim_os_forget(unsigned node);

/* Cuts the power just before the node's `calls`-th modifying call from now. That call and all later ones fail
 * without effect until sim_os_power_loss. 0 disables this. */
void sim_os_die(unsigned node, unsigned calls, int error);
enum sim_death sim_os_dead(unsigned node);

/* Sets the disk's free space in bytes; SIZE_MAX: unlimited. */
void sim_os_fill(unsigned node, size_t space);

/* Flips some bits of one byte of a file (path relative to the node's directory), both on disk and in the cache. */
void sim_os_flip(unsigned node, const char *path, uint64_t offset, unsigned char bits);

/* Overwrites a sector of a file in the same way. unreadable: reading it fails from now on, except through a mapping. */
void sim_os_spoil(unsigned node, const char *path, uint64_t offset, const unsigned char bytes[SIM_SECTOR],
                  bool unreadable);

#endif
