/* proof_check.c: checks checkpoints and proofs without a store; see proofs.h.
 *
 * The files may come from anybody, and only the signers' keys are trusted. A signature vouches for the root, the path
 * ties an entry to that root, and the entry's digest is computed from the very bytes that are shown as the event. */
#include <sodium.h>

#include "format/text/base64.h"
#include "libcore/archive/archive.h"
#include "libcore/base/json_object.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/tree.h"
#include "libcore/token/did_key.h"
#include "libcore/token/jwt.h"

#define FILE_MAX (2 * ES_ARCHIVE_LINE_MAX) /* the largest event in base64 */
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* The extra data of an inclusion proof: the entry's stream and version, and then the text whose hash is its digest. */
enum {
    EXTRA_STREAM_AT = 0,
    EXTRA_VERSION_AT = 8,
    EXTRA_PREIMAGE_AT = 16,
    EXTRA_LINE_AT = EXTRA_PREIMAGE_AT + ES_PREIMAGE_LINE_AT,
};
static_assert(EXTRA_PREIMAGE_AT == sizeof(struct fmt_entry) - FMT_HASH_SIZE, "all of an entry but its digest");

/* Undoes what mail and editors do: a byte order mark, CRLF, and another number of line feeds at the end.
 * Files may have been concatenated, so any line can begin with the mark. */
static int restore_lines(struct es_buffer *b) {
    struct esdb_text text = es_buffer_text(b);
    b->len = 0;
    while (text.len > 0) {
        const bool begins_line = b->len == 0 || b->chars[b->len - 1] == '\n';
        if (begins_line && fmt_text_skip(&text, BYTE_ORDER_MARK))
            continue;
        const bool ends_line = text.len == 1 || text.at[1] == '\n';
        if (text.at[0] != '\r' || !ends_line)
            b->chars[b->len++] = text.at[0];
        text.at++;
        text.len--;
    }
    while (b->len > 0 && b->chars[b->len - 1] == '\n')
        b->len--;
    if (b->len == 0)
        return 0;
    return es_buffer_add(b, "\n", 1);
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
    if (rc < 0)
        return rc;

    for (int i = 0; signers[i]; i++)
        if (es_checkpoint_is_signed_by(&out->checkpoint, signers[i]))
            return i;
    return es_fail(err, ESDB_ECORRUPT, "%s: was altered, or signed with another key", f->name);
}

/* Computes the entry of a proof's event, and leaves the event's line in `out`, which has room for the extra data. */
static bool decode_extra(struct esdb_text extra, struct fmt_entry *entry, struct es_buffer *out) {
    size_t len = 0;
    if (fmt_base64_decode(extra.at, extra.len, out->at, &len, NULL) != 0)
        return false;
    if (len <= EXTRA_LINE_AT || out->at[len - 1] != '\n')
        return false;

    entry->stream = fmt_get64(out->at + EXTRA_STREAM_AT);
    entry->version = fmt_get64(out->at + EXTRA_VERSION_AT);
    crypto_hash_sha256(entry->digest, out->at + EXTRA_PREIMAGE_AT, len - EXTRA_PREIMAGE_AT);

    out->len = len - EXTRA_LINE_AT;
    memmove(out->at, out->at + EXTRA_LINE_AT, out->len);
    return true;
}

static bool is_event_at(struct esdb_text line, uint64_t position) {
    struct es_buffer room = {0};
    struct esdb_event e;
    const bool is_event = !es_archive_line(line, &room, &e);
    es_buffer_release(&room);
    return is_event && e.position == position;
}

static int check_event(const char *name, const struct es_proof *p, struct es_buffer *out, struct esdb_error *err) {
    if (es_buffer_reserve(out, p->extra.len + 1) < 0)
        return es_fail(err, -ENOMEM, "%s", name);
    struct fmt_entry entry;
    if (!decode_extra(p->extra, &entry, out))
        return es_fail(err, ESDB_ECORRUPT, "%s, line 2: expected an event in base64", name);

    const struct esdb_text line = {.at = out->chars, .len = out->len - 1}; /* without its line feed */
    if (!es_proof_includes(p, &entry) || !is_event_at(line, p->number))
        return es_fail(err, ESDB_ECORRUPT, "%s: the checkpoint does not include this event", name);
    return 0;
}

static void describe(const struct es_checkpoint *c, const char *signer, struct es_buffer *out) {
    const struct esdb_text root = {.at = (const char *)c->root.bytes, .len = FMT_HASH_SIZE};
    struct es_buffer key = {0};
    es_verifier_key_print(c, signer, &key);
    es_put_object(out, NULL);
    es_put_string(out, "origin", c->origin);
    es_put_number(out, "size", c->size);
    es_put_base64(out, "root", root);
    es_put_text(out, "verifier_key", es_buffer_text(&key));
    es_buffer_add_string(out, "}\n");
    out->failed |= key.failed;
    es_buffer_release(&key);
}

int es_proof_check(const struct es_proof_file *f, const struct es_proof_file *old, const char *const *signers,
                   struct es_buffer *out, struct esdb_error *err) {
    struct es_proof p;
    const int signer = es_proof_trust(f, signers, &p, err);
    if (signer < 0)
        return signer;

    if (old) {
        struct es_proof before;
        int rc = es_proof_trust(old, signers, &before, err);
        if (rc < 0)
            return rc;
        if (p.kind != ES_CONSISTENCY || !es_proof_extends(&p, &before.checkpoint))
            return es_fail(err, ESDB_ECORRUPT, "%s: does not prove that its checkpoint extends %s", f->name, old->name);
    } else if (p.kind == ES_CONSISTENCY) {
        return es_fail(err, ESDB_EUSAGE, "%s: is about an earlier checkpoint; name it with --extends", f->name);
    }

    if (p.kind == ES_INCLUSION)
        return check_event(f->name, &p, out, err);
    describe(&p.checkpoint, signers[signer], out);
    return 0;
}
