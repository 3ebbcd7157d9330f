/* proof_check.c: checks checkpoints and proofs without a store; see proofs.h. */
#include <sodium.h>

#include "format/text/base64.h"
#include "libcore/archive/archive.h"
#include "libcore/base/json_object.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/tree.h"
#include "libcore/token/did_key.h"
#include "libcore/token/jwt.h"

#define FILE_MAX (2 * ES_ARCHIVE_LINE_MAX) /* the largest event in base64 */

/* Undoes what mail and editors do: a byte order mark, CRLF, and another number of line feeds at the end. */
static int restore_lines(struct es_buffer *b) {
    struct esdb_text text = es_buffer_text(b);
    fmt_text_skip(&text, "\xef\xbb\xbf");
    b->len = 0;
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] != '\r' || (i + 1 < text.len && text.at[i + 1] != '\n'))
            b->chars[b->len++] = text.at[i];
    while (b->len > 0 && b->chars[b->len - 1] == '\n')
        b->len--;
    return b->len > 0 ? es_buffer_add(b, "\n", 1) : 0;
}

int es_proof_file_read(struct es_proof_file *f, struct esdb_error *err) {
    int rc = es_read_input(f->name, FILE_MAX, &f->text);
    if (rc == 0)
        rc = restore_lines(&f->text);
    return rc < 0 ? es_fail(err, rc, "%s", f->name) : 0;
}

int es_proof_trust(const struct es_proof_file *f, const char *const *signers, struct es_proof *out,
                   struct esdb_error *err) {
    int rc = es_crypto_init(err);
    for (int i = 0; signers[i]; i++)
        if (!es_did_parse(signers[i], NULL))
            return es_fail(err, ESDB_EUSAGE, "'%.80s' is not a public key, such as did:key:z6Mk...", signers[i]);
    if (rc == 0)
        rc = es_proof_parse(f->name, es_buffer_text(&f->text), out, err);
    for (int i = 0; rc == 0 && signers[i]; i++)
        if (es_checkpoint_is_signed_by(&out->checkpoint, signers[i]))
            return i;
    return rc < 0 ? rc : es_fail(err, ESDB_ECORRUPT, "%s: was altered, or signed with another key", f->name);
}

/* The extra data is the end of the entry, and the text whose hash is its beginning. */
static int check_event(const char *name, const struct es_proof *p, struct es_buffer *out, struct esdb_error *err) {
    struct fmt_entry entry;
    const size_t tag = sizeof entry - FMT_HASH_SIZE, line_at = tag + ES_PREIMAGE_LINE_AT;
    size_t len = 0;
    if (es_buffer_reserve(out, p->extra.len + 1) < 0)
        return es_fail(err, -ENOMEM, "%s", name);
    if (fmt_base64_decode(p->extra.at, p->extra.len, out->at, &len, NULL) != 0 || len <= line_at ||
        out->at[len - 1] != '\n')
        return es_fail(err, ESDB_ECORRUPT, "%s, line 2: expected an event in base64", name);
    entry.stream = fmt_get64(out->at);
    entry.version = fmt_get64(out->at + 8);
    crypto_hash_sha256(entry.digest, out->at + tag, len - tag);
    out->len = len - line_at;
    memmove(out->at, out->at + line_at, out->len);

    struct es_buffer room = {0};
    struct esdb_event e;
    const bool is_proven = es_proof_includes(p, &entry) &&
                           !es_archive_line((struct esdb_text){out->chars, out->len - 1}, &room, &e) &&
                           e.position == p->number;
    es_buffer_release(&room);
    return is_proven ? 0 : es_fail(err, ESDB_ECORRUPT, "%s: the checkpoint does not include this event", name);
}

static void describe(const struct es_checkpoint *c, const char *signer, struct es_buffer *out) {
    struct es_buffer key = {0};
    es_verifier_key_print(c, signer, &key);
    es_put_object(out, NULL);
    es_put_string(out, "origin", c->origin);
    es_put_number(out, "size", c->size);
    es_put_base64(out, "root", (struct esdb_text){(const char *)c->root.bytes, FMT_HASH_SIZE});
    es_put_text(out, "verifier_key", es_buffer_text(&key));
    es_buffer_add_string(out, "}\n");
    out->failed |= key.failed;
    es_buffer_release(&key);
}

int es_proof_check(const struct es_proof_file *f, const struct es_proof_file *old, const char *const *signers,
                   struct es_buffer *out, struct esdb_error *err) {
    struct es_proof p, before;
    const int signer = es_proof_trust(f, signers, &p, err);
    const int rc = signer >= 0 && old ? es_proof_trust(old, signers, &before, err) : signer;
    if (rc < 0)
        return rc;
    if (!old && p.kind == ES_CONSISTENCY)
        return es_fail(err, ESDB_EUSAGE, "%s: is about an earlier checkpoint; name it with --extends", f->name);
    if (old && (p.kind != ES_CONSISTENCY || !es_proof_extends(&p, &before.checkpoint)))
        return es_fail(err, ESDB_ECORRUPT, "%s: does not prove that its checkpoint extends %s", f->name, old->name);
    if (p.kind == ES_INCLUSION)
        return check_event(f->name, &p, out, err);
    describe(&p.checkpoint, signers[signer], out);
    return 0;
}
