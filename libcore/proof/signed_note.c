#include "libcore/proof/signed_note.h"

#include <inttypes.h>
#include <stdio.h>

#include "format/text/base64.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/token/key_file.h"

#define PROOF_HEADER "c2sp.org/tlog-proof@v1"
#define DASH "\xe2\x80\x94 "
#define STORE_PART (FMT_LEN("esdb/") + 36 + 1) /* of an origin */
#define KEY_TYPE_ED25519 1
#define KEY_ID_SIZE 4
#define SIGNATURE_SIZE (KEY_ID_SIZE + crypto_sign_BYTES) /* it begins with the id of its key */
#define SIGNATURES_MAX 100

/* ---- paths: RFC 6962, sections 2.1.1 and 2.1.2 ---- */

struct es_hash es_leaf_hash(const struct fmt_entry *entry) {
    unsigned char input[1 + sizeof *entry] = {ES_LEAF_PREFIX};
    struct es_hash out;
    memcpy(input + 1, entry, sizeof *entry);
    crypto_hash_sha256(out.bytes, input, sizeof input);
    return out;
}

struct es_hash es_node_hash(const struct es_hash *left, const struct es_hash *right) {
    unsigned char input[1 + 2 * FMT_HASH_SIZE] = {ES_NODE_PREFIX};
    struct es_hash out;
    memcpy(input + 1, left, FMT_HASH_SIZE);
    memcpy(input + 1 + FMT_HASH_SIZE, right, FMT_HASH_SIZE);
    crypto_hash_sha256(out.bytes, input, sizeof input);
    return out;
}

/* A path descends to the leaf of the event, or to the first node that ends where the older tree ends. */
static bool ends_path(const struct es_proof *p, struct es_span node) {
    if (p->kind == ES_INCLUSION)
        return node.to - node.from == 1;
    return node.to == p->number;
}

size_t es_proof_path(const struct es_proof *p, struct es_span out[ES_PATH_MAX]) {
    assert(p->kind != ES_CHECKPOINT_ALONE);
    const uint64_t leaf = p->kind == ES_INCLUSION ? p->number : p->number - 1;
    struct es_span node = {.from = 0, .to = p->checkpoint.size};
    size_t count = 0;
    assert(leaf < node.to);

    while (!ends_path(p, node)) {
        assert(count < ES_PATH_MAX - 1); /* a size has 64 bits, so no leaf is deeper than that */
        const uint64_t middle = node.from + es_left_size(node.to - node.from);
        const struct es_span left = {.from = node.from, .to = middle};
        const struct es_span right = {.from = middle, .to = node.to};
        if (leaf < middle) {
            out[count++] = right;
            node = left;
        } else {
            out[count++] = left;
            node = right;
        }
    }
    if (p->kind == ES_CONSISTENCY && node.from > 0) /* otherwise this node is the old root */
        out[count++] = node;
    return count;
}

/* Climbs from a node to the root. *old becomes the root of the tree that ends with that node. */
static bool reaches_root(const struct es_proof *p, struct es_hash node, struct es_hash *old) {
    struct es_span path[ES_PATH_MAX];
    if (es_proof_path(p, path) != p->count)
        return false;
    *old = node;
    for (size_t i = 0; i < p->count; i++) {
        const uint64_t end = path[p->count - 1 - i].to;
        const struct es_hash *given = &p->hashes[i];
        if (p->kind == ES_CONSISTENCY && end == p->number) { /* the climb begins here, below the old root */
            node = *given;
            *old = *given;
        } else if (end <= p->number) { /* a left sibling is in both trees */
            node = es_node_hash(given, &node);
            *old = es_node_hash(given, old);
        } else { /* a right sibling is only in the newer one */
            node = es_node_hash(&node, given);
        }
    }
    return es_hash_equal(&node, &p->checkpoint.root);
}

bool es_proof_includes(const struct es_proof *p, const struct fmt_entry *entry) {
    assert(p->kind == ES_INCLUSION);
    struct es_hash old;
    return reaches_root(p, es_leaf_hash(entry), &old);
}

static bool is_same_store(const char *origin, const char *other) {
    return strncmp(origin, other, STORE_PART) == 0;
}

bool es_proof_extends(const struct es_proof *p, const struct es_checkpoint *old) {
    assert(p->kind == ES_CONSISTENCY);
    if (!is_same_store(old->origin, p->checkpoint.origin) || old->size != p->number)
        return false;
    struct es_hash old_root;
    if (!reaches_root(p, old->root, &old_root))
        return false;
    return es_hash_equal(&old_root, &old->root);
}

/* ---- writing ---- */

void es_origin_print(const struct es_settings *s, char out[ES_ORIGIN_ROOM]) {
    char id[37];
    es_uuid_print(s->user.store_id, id);
    snprintf(out, ES_ORIGIN_ROOM, "esdb/%s/%012" PRIx64, id, s->incarnation);
}

int es_checkpoint_belongs(const esdb *db, const struct es_checkpoint *c, const char *name, struct esdb_error *err) {
    char origin[ES_ORIGIN_ROOM];
    es_origin_print(&db->settings, origin);
    if (!is_same_store(origin, c->origin))
        return es_fail(err, ESDB_ECORRUPT, "%s: is of another store than %s", name, db->path);
    return 0;
}

static void add_base64(struct es_buffer *out, const void *bytes, size_t len, const char *after) {
    if (es_buffer_reserve(out, fmt_base64_encoded_size(len)) == 0)
        out->len += fmt_base64_encode(bytes, len, out->chars + out->len);
    es_buffer_add_string(out, after);
}

struct verifier {
    unsigned char key[1 + ES_PUBLIC_KEY_SIZE]; /* the first byte is its type */
    unsigned char id[FMT_HASH_SIZE];           /* of which KEY_ID_SIZE bytes count */
};

static struct verifier verifier_of(const struct es_checkpoint *c, const char *did) {
    struct verifier v = {.key = {KEY_TYPE_ED25519}};
    char input[ES_ORIGIN_ROOM + sizeof v.key];
    (void)es_did_parse(did, v.key + 1);
    const size_t len = (size_t)snprintf(input, sizeof input, "%s\n", c->origin);
    memcpy(input + len, v.key, sizeof v.key);
    crypto_hash_sha256(v.id, (unsigned char *)input, len + sizeof v.key);
    return v;
}

void es_verifier_key_print(const struct es_checkpoint *c, const char *did, struct es_buffer *out) {
    const struct verifier v = verifier_of(c, did);
    es_buffer_printf(out, "%s+%02x%02x%02x%02x+", c->origin, v.id[0], v.id[1], v.id[2], v.id[3]);
    add_base64(out, v.key, sizeof v.key, "");
}

void es_checkpoint_sign(const struct es_checkpoint *c, const esdb_key *key, struct es_buffer *out) {
    assert(out->len == 0);
    es_buffer_printf(out, "%s\n%" PRIu64 "\n", c->origin, c->size);
    add_base64(out, &c->root, sizeof c->root, "\n");

    const struct verifier v = verifier_of(c, key->did);
    unsigned char signature[SIGNATURE_SIZE];
    memcpy(signature, v.id, KEY_ID_SIZE);
    crypto_sign_detached(signature + KEY_ID_SIZE, NULL, out->at, out->len, key->secret);

    es_buffer_printf(out, "\n" DASH "%s ", c->origin);
    add_base64(out, signature, sizeof signature, "\n");
}

void es_proof_print(const struct es_proof *p, struct esdb_text extra, struct es_buffer *out) {
    if (p->kind == ES_INCLUSION) {
        es_buffer_add_string(out, PROOF_HEADER "\nextra ");
        add_base64(out, extra.at, extra.len, "\n");
        es_buffer_printf(out, "index %" PRIu64 "\n", p->number);
    } else {
        es_buffer_printf(out, "old %" PRIu64 "\n", p->number);
    }
    for (size_t i = 0; i < p->count; i++)
        add_base64(out, &p->hashes[i], FMT_HASH_SIZE, "\n");
    es_buffer_add_string(out, "\n");
    es_buffer_add_text(out, p->checkpoint.note);
}

/* ---- reading ---- */

struct lines {
    struct esdb_text rest, line;
    unsigned number;
};

/* Takes a complete line that begins with the prefix, and sets l->line to what follows that. */
static bool take(struct lines *l, const char *prefix) {
    size_t len = 0;
    l->number++;
    while (len < l->rest.len && (unsigned char)l->rest.at[len] >= ' ')
        len++;
    if (len == l->rest.len || l->rest.at[len] != '\n' || !fmt_utf8_valid(l->rest.at, len, NULL))
        return false;
    l->line = (struct esdb_text){.at = l->rest.at, .len = len};
    l->rest.at += len + 1;
    l->rest.len -= len + 1;
    return fmt_text_skip(&l->line, prefix);
}

static bool take_number(struct lines *l, const char *prefix, uint64_t *out) {
    if (!take(l, prefix) || !es_digits_parse(l->line, out))
        return false;
    const bool has_leading_zero = l->line.len > 1 && l->line.at[0] == '0';
    return !has_leading_zero;
}

/* Decodes base64 that must stand for exactly `size` bytes. */
static bool decode(struct esdb_text text, void *out, size_t size) {
    assert(size <= SIGNATURE_SIZE);
    if (text.len != fmt_base64_encoded_size(size))
        return false;
    unsigned char room[SIGNATURE_SIZE + 2]; /* a text of this length without padding has up to two bytes more */
    size_t len;
    if (fmt_base64_decode(text.at, text.len, room, &len, NULL) != 0 || len != size)
        return false;
    memcpy(out, room, size);
    return true;
}

/* These return what was expected instead of the current line, or NULL. */
static const char *parse_checkpoint(struct lines *l, struct es_checkpoint *c) {
    c->note = l->rest;
    if (!take(l, "") || !fmt_text_begins(l->line, "esdb/") || l->line.len >= sizeof c->origin)
        return "esdb/STORE_ID/INCARNATION and a line feed";
    memcpy(c->origin, l->line.at, l->line.len);
    if (!take_number(l, "", &c->size) || c->size == 0)
        return "the number of events";
    if (!take(l, "") || !decode(l->line, &c->root, sizeof c->root))
        return "a hash";
    c->signed_len = c->note.len - l->rest.len;
    if (!take(l, "") || l->line.len > 0)
        return "an empty line";
    for (int i = 0; i < SIGNATURES_MAX && take(l, DASH); i++)
        if (l->rest.len == 0)
            return NULL;
    return "a signature and a line feed";
}

static const char *parse_path(struct lines *l, struct es_proof *p) {
    if (fmt_text_skip(&l->rest, PROOF_HEADER "\n")) {
        p->kind = ES_INCLUSION;
        l->number++;
        if (!take(l, "extra "))
            return "'extra' and the event";
        p->extra = l->line;
        if (!take_number(l, "index ", &p->number))
            return "'index' and a position";
    } else if (fmt_text_begins(l->rest, "old ")) {
        p->kind = ES_CONSISTENCY;
        if (!take_number(l, "old ", &p->number) || p->number == 0)
            return "'old' and a number of events";
    } else {
        return NULL;
    }
    while (take(l, "")) {
        if (l->line.len == 0)
            return NULL;
        if (p->count == ES_PATH_MAX || !decode(l->line, &p->hashes[p->count], FMT_HASH_SIZE))
            break;
        p->count++;
    }
    return "a hash or an empty line";
}

int es_proof_parse(const char *name, struct esdb_text text, struct es_proof *out, struct esdb_error *err) {
    struct lines l = {.rest = text};
    *out = (struct es_proof){0};
    const char *expected = parse_path(&l, out);
    if (!expected)
        expected = parse_checkpoint(&l, &out->checkpoint);
    if (expected)
        return es_fail(err, ESDB_ECORRUPT, "%s, line %u: expected %s", name, l.number, expected);

    const uint64_t size = out->checkpoint.size;
    const uint64_t number_max = out->kind == ES_INCLUSION ? size - 1 : size;
    if (out->number > number_max)
        return es_fail(err, ESDB_ECORRUPT, "%s: %" PRIu64 " is beyond its checkpoint", name, out->number);
    return 0;
}

bool es_resembles_proof(struct esdb_text text) {
    if (fmt_text_begins(text, "esdb/") || fmt_text_begins(text, PROOF_HEADER) || fmt_text_begins(text, "old "))
        return true;
    return text.len > 0 && memmem(text.at, text.len, DASH "esdb/", FMT_LEN(DASH "esdb/"));
}

static void skip_line(struct esdb_text *text) {
    const char *end = memchr(text->at, '\n', text->len);
    const size_t len = end ? (size_t)(end + 1 - text->at) : text->len;
    text->at += len;
    text->len -= len;
}

struct esdb_text es_checkpoint_next(struct esdb_text *rest) {
    struct esdb_text first = *rest;
    while (rest->len > 0 && !fmt_text_begins(*rest, DASH))
        skip_line(rest);
    while (fmt_text_begins(*rest, DASH))
        skip_line(rest);
    first.len -= rest->len;
    while (fmt_text_begins(*rest, "\n"))
        skip_line(rest);
    return first;
}

/* Signatures of other keys, such as those of witnesses, are ignored. */
bool es_checkpoint_is_signed_by(const struct es_checkpoint *c, const char *did) {
    const size_t signatures_at = c->signed_len + 1; /* after the empty line */
    assert(signatures_at <= c->note.len);
    struct lines l = {.rest = {.at = c->note.at + signatures_at, .len = c->note.len - signatures_at}};
    const struct verifier v = verifier_of(c, did);
    const unsigned char *text = (const unsigned char *)c->note.at;

    while (take(&l, DASH)) {
        if (!fmt_text_skip(&l.line, c->origin) || !fmt_text_skip(&l.line, " "))
            continue;
        unsigned char signature[SIGNATURE_SIZE];
        if (!decode(l.line, signature, sizeof signature))
            continue;
        if (memcmp(signature, v.id, KEY_ID_SIZE) == 0)
            return crypto_sign_verify_detached(signature + KEY_ID_SIZE, text, c->signed_len, v.key + 1) == 0;
    }
    return false;
}
