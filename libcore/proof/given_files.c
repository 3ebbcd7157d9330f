/* given_files.c: reads the checkpoints and public keys that a user names; see proofs.h. */
#include <errno.h>

#include "format/text/compare.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/signed_note.h"
#include "libcore/token/did_key.h"

#define KEY_EXAMPLE "such as did:key:z6Mk..."

static int read_one_or_more(struct es_proof_file *f, struct esdb_error *err) {
    int rc = es_proof_file_read(f, err);
    if (rc == 0 && !es_resembles_proof(es_buffer_text(&f->text)))
        return es_fail(err, ESDB_EUSAGE, "%s: is not a checkpoint or a proof, so nothing was checked", f->name);
    return rc;
}

/* A file with a malformed part counts as damaged instead. */
static bool holds_several(const struct es_proof_file *f) {
    size_t count = 0;
    for (struct esdb_text rest = es_buffer_text(&f->text); rest.len > 0; count++) {
        struct es_proof part;
        if (es_proof_parse(f->name, es_checkpoint_next(&rest), &part, NULL) != 0)
            return false;
    }
    return count > 1;
}

int es_proof_file_given(struct es_proof_file *f, struct esdb_error *err) {
    int rc = read_one_or_more(f, err);
    if (rc == 0 && holds_several(f))
        return es_fail(err, ESDB_EUSAGE, "%s: holds several checkpoints or proofs, but this command takes one",
                       f->name);
    return rc;
}

/* `number` is 0 for the only checkpoint of a file. */
static int add_checkpoint(struct es_buffer *list, const char *file, size_t number, struct esdb_text text) {
    struct es_buffer label = {0};
    es_buffer_add_string(&label, file);
    if (number > 0)
        es_buffer_printf(&label, "#%zu", number);
    char *name = es_buffer_take(&label);
    struct es_proof_file f = {.name = name};
    if (name && es_buffer_add_text(&f.text, text) == 0 && es_buffer_add(list, &f, sizeof f) == 0)
        return 0;
    free(name);
    es_buffer_release(&f.text);
    return -ENOMEM;
}

int es_checkpoints_read(const char *name, struct es_buffer *list, struct esdb_error *err) {
    struct es_proof_file file = {.name = name};
    int rc = read_one_or_more(&file, err);
    struct esdb_text rest = es_buffer_text(&file.text);
    for (size_t number = 1; rc == 0 && rest.len > 0; number++) {
        const struct esdb_text text = es_checkpoint_next(&rest);
        const bool is_only = number == 1 && rest.len == 0;
        rc = add_checkpoint(list, name, is_only ? 0 : number, text);
    }
    es_buffer_release(&file.text);
    return rc < 0 ? es_fail(err, rc, "%s", name) : 0;
}

static int add_signer(struct es_buffer *list, const char *did, struct esdb_error *err) {
    char *copy = strdup(did);
    if (copy && es_buffer_add(list, &copy, sizeof copy) == 0)
        return 0;
    free(copy);
    return es_fail(err, -ENOMEM, "--signer");
}

/* A wrong line is not quoted, since the file may be the secret key. */
static int add_signers(struct es_buffer *list, const char *name, char *lines, struct esdb_error *err) {
    const size_t before = list->len;
    for (size_t number = 1; lines; number++) {
        const char *line = strsep(&lines, "\n");
        if (*line == '\0')
            continue;
        if (!es_did_parse(line, NULL))
            return es_fail(err, ESDB_EUSAGE, "%s, line %zu: is not a public key, " KEY_EXAMPLE, name, number);
        int rc = add_signer(list, line, err);
        if (rc < 0)
            return rc;
    }
    return list->len > before ? 0 : es_fail(err, ESDB_EUSAGE, "%s: has no public key, " KEY_EXAMPLE, name);
}

int es_signers_read(const char *given, struct es_buffer *list, struct esdb_error *err) {
    if (fmt_begins(given, "did:"))
        return add_signer(list, given, err);
    struct es_proof_file file = {.name = given};
    int rc = es_proof_file_read(&file, NULL);
    if (rc == 0)
        rc = es_buffer_add(&file.text, "", 1);

    if (rc == 0)
        rc = add_signers(list, given, file.text.chars, err);
    else if (rc == -ENOENT || rc == -ENAMETOOLONG)
        rc = es_fail(err, ESDB_EUSAGE, "'%.80s' is not a public key, " KEY_EXAMPLE ", nor a file", given);
    else
        rc = es_fail(err, rc, "%s", given);
    es_buffer_release(&file.text);
    return rc;
}
