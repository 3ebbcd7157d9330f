/* directory.h: the master key, and the one key directory of this process. esdb-crypt(1) specifies the files.
 *
 * Whoever changes the directory holds its lock; readers need none. All functions exit if a system call fails. */
#ifndef CMD_CRYPT_DIRECTORY_H
#define CMD_CRYPT_DIRECTORY_H

#include <sodium.h>
#include <time.h>

#include "cmd/common/cmd.h"

#define CRYPT_KEY_SIZE crypto_aead_xchacha20poly1305_ietf_KEYBYTES
#define CRYPT_NONCE_SIZE crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define CRYPT_TAG_SIZE crypto_aead_xchacha20poly1305_ietf_ABYTES
#define CRYPT_HASH_SIZE 16u                       /* of a subject */
#define CRYPT_NAME_ROOM (2 * CRYPT_HASH_SIZE + 1) /* the same in hexadecimal, which names its files */

void cmd_crypt_create(const char *path, const char *master_file);
void cmd_crypt_open(const char *path, const char *master_file);

/* Opens the directory and hands it over to the new master key, with which the files of the old one can be read until the end. */
void cmd_crypt_begin_rotation(const char *path, const char *old_file, const char *new_file);
void cmd_crypt_end_rotation(void);

/* Catches up with other processes. The result changes when keys that were read before may no longer be used. */
uint64_t cmd_crypt_refresh(void);
void cmd_crypt_lock(void); /* also refreshes */
void cmd_crypt_unlock(void);

void cmd_crypt_hash(struct esdb_text subject, unsigned char hash[CRYPT_HASH_SIZE]);
void cmd_crypt_names(struct es_buffer *names); /* adds those of all keys, CRYPT_NAME_ROOM bytes each */

/* Files in live/, wrapped by the master key. Reading returns 0, ESDB_ENOTFOUND or ESDB_ECORRUPT. A file that was written, or
 * read (its writer may have died), is durable only after cmd_crypt_sync(). */
int cmd_crypt_read(const char *name, void *out, size_t size);
void cmd_crypt_write(const char *name, const void *plain, size_t size);
void cmd_crypt_sync(void);

bool cmd_crypt_has_tombstone(const char *name);
time_t cmd_crypt_tombstone_time(const char *name); /* it must exist */
/* Writes the tombstone, tells running filters, and removes the key, all durably. */
void cmd_crypt_bury(const char *name);

#endif
