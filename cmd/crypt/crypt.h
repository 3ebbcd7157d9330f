/* crypt.h: the keys of subjects, and the filters that use them. */
#ifndef CMD_CRYPT_CRYPT_H
#define CMD_CRYPT_CRYPT_H

#include <assert.h>
#include <sys/param.h>

#include "cmd/crypt/directory.h"
#include "libcore/base/error.h"

#define CRYPT_SUBJECT_MAX 255u
#define CRYPT_SUBJECT_RULE "1 to 255 bytes, with no CR, LF, tab or byte order mark, and no space at either end"
#define CRYPT_ID_SIZE (CRYPT_HASH_SIZE + 8u) /* the rest is random, and tells a lost key from its successor */
#define CRYPT_DESTROYED ESDB_ECONFLICT

struct crypt_key {
    unsigned char id[CRYPT_ID_SIZE];          /* begins with the hash of the subject */
    unsigned char cipher_key[CRYPT_KEY_SIZE]; /* encrypts values */
    unsigned char nonce_key[CRYPT_KEY_SIZE];  /* derives their nonces */
};

bool cmd_crypt_is_subject(struct esdb_text text);

/* Finds a key, or creates it if the subject is given. Returns 0, CRYPT_DESTROYED, ESDB_ECORRUPT or ESDB_ENOTFOUND. */
int cmd_crypt_key(const unsigned char *hash, struct esdb_text subject, struct crypt_key *out, struct esdb_error *err);
void cmd_crypt_forget_stale_keys(void);

/* Does something to one key, and reports its own errors. subject NULL: unknown. */
typedef int crypt_visit(const char *name, const char *subject);
crypt_visit cmd_crypt_list, cmd_crypt_destroy, cmd_crypt_receipt, cmd_crypt_rewrap;

/* Adds the edited form of JSON without white space. An error in *err is reported; one that is returned also ends the filter. */
typedef int crypt_edit(struct esdb_text value, struct es_buffer *out, struct esdb_error *err);
crypt_edit cmd_crypt_encrypt, cmd_crypt_decrypt;
int cmd_crypt_filter(crypt_edit *edit); /* returns an exit status */

void cmd_crypt_take_fields(void); /* from the options, for cmd_crypt_encrypt */
void cmd_crypt_warn_of_unmatched(void);
void cmd_crypt_seal(const struct crypt_key *key, const char *path, struct esdb_text event_id, struct esdb_text value,
                    struct es_buffer *out);

/* Writes a decrypted value together with the members that were added to its ciphertext. `added` is an object. */
void cmd_crypt_merge(struct esdb_text plain, struct esdb_text added, struct es_buffer *out);

/* Copies a member, as fmt_json_next_member() gives it, into an open object. */
void cmd_crypt_put_member(struct es_buffer *out, struct esdb_text key, struct esdb_text value);

/* Returns room after the contents of a buffer, or exits. */
static inline void *cmd_crypt_room(struct es_buffer *b, size_t size) {
    es_buffer_reserve(b, size);
    struct esdb_text contents = cmd_buffer_text(b); /* exits if there was no memory */
    return b->at + contents.len;
}

#endif
