/* proofs.h: the operations of esdb-proof. FORMAT.md, "Proofs".
 *
 * A checkpoint is the signed root of a tree of hashes over the log. Whoever keeps one outside the store can find out
 * later whether the events before it were altered, because any other events would give another root.
 *
 * The functions write their text to an empty buffer, which the caller checks. They fail with ESDB_ECORRUPT if something
 * was altered. */
#ifndef ES_PROOF_PROOFS_H
#define ES_PROOF_PROOFS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* A checkpoint or a proof. The name is for messages. */
struct es_proof_file {
    const char *name;
    struct es_buffer text;
};

/* Reads the file of that name; "-" is standard input. The caller releases the text in any case. */
int es_proof_file_read(struct es_proof_file *f, struct esdb_error *err);

/* The same for a file that a user has named. ESDB_EUSAGE: it is nothing like a checkpoint or a proof, or holds several. */
int es_proof_file_given(struct es_proof_file *f, struct esdb_error *err);

/* Reads a user's file, and adds a struct es_proof_file to the list for each checkpoint in it. If it has several, they are named
 * FILE#1, FILE#2 and so on. The caller frees their names and texts in any case. */
int es_checkpoints_read(const char *name, struct es_buffer *list, struct esdb_error *err);

/* Adds a did:key, or those on the lines of the file with that name, to a list of char *. The caller frees them in any case. */
int es_signers_read(const char *given, struct es_buffer *list, struct esdb_error *err);

/* Turns proofs on, unless they are. */
int es_proofs_start(esdb *db, struct esdb_error *err);

/* Signs a checkpoint of all committed events, and records it beside the key and in the store. */
int es_proofs_sign(esdb *db, const char *key_file, bool new_history, struct es_buffer *out, struct esdb_error *err);

/* Gives the checkpoint that was recorded last. ESDB_ENOTFOUND: there is none. */
int es_proofs_newest(esdb *db, struct es_buffer *out, struct esdb_error *err);

/* Proves that a checkpoint extends `old`. If `old` is NULL, it proves instead that the checkpoint includes the only event
 * that q selects, which is looked for in the log and then in the archives. */
int es_prove(esdb_archive *archives, const struct esdb_query *q, const struct es_proof_file *old,
             const struct es_proof_file *checkpoint, struct es_buffer *out, struct esdb_error *err);

struct es_proof;

/* Parses a file that one of the signers must have signed, and returns the index of that signer. `signers` is a list of
 * did:key that ends with NULL. *out borrows the file's text. */
int es_proof_trust(const struct es_proof_file *f, const char *const *signers, struct es_proof *out,
                   struct esdb_error *err);

/* Checks a file of any kind, and gives a line of JSON: the event of an inclusion proof, or else the checkpoint. Unless
 * `old` is NULL, the file must prove that its checkpoint extends that one. */
int es_proof_check(const struct es_proof_file *f, const struct es_proof_file *old, const char *const *signers,
                   struct es_buffer *out, struct esdb_error *err);

struct es_audit {
    const struct es_proof_file *checkpoints;
    size_t count;
    const char *const *signers;
    esdb_archive *archives;
    /* Receives each finding, and further members of a JSON object. esdb-proof(1) has the results. */
    void (*report)(const char *result, const char *text, struct esdb_text members);
};

/* Compares a store with checkpoints. Fails with ESDB_EINCOMPLETE if something cannot be verified, and with
 * ESDB_EUNAVAILABLE if events were removed meanwhile. It adds one sentence to `verdict` unless an error prevents a judgment. */
int es_proofs_verify(esdb *db, const struct es_audit *a, struct es_buffer *verdict, struct esdb_error *err);

#endif
