/* keys.c: the life of a subject's key.
 *
 *   missing --first encryption--> live --destroy--> destroyed
 *      |                                                ^
 *      +--------------- destroy --force ----------------+
 *
 * A key is created under the directory's lock, so all processes agree on it. A tombstone is never removed and outranks
 * the key's file, so a key stays destroyed even if that file is restored from a backup. Only live keys are cached, and
 * the whole cache is dropped when a key was destroyed or the master key has changed. */
#include <assert.h>

#include "cmd/crypt/crypt.h"
#include "cmd/output/text_table.h"
#include "format/checksum.h"
#include "format/text/encoding.h"
#include "format/text/hex.h"
#include "libcore/base/hash_index.h"
#include "libcore/base/rfc3339.h"

#define CACHED_MAX (1u << 20) /* about 100 MiB */
#define REPAIR "; if it was restored from before a rotation, use rotate --master OLD NEW"

struct key_file {
    struct crypt_key key;
    char subject[CRYPT_SUBJECT_MAX + 1];
};
static_assert(sizeof(struct key_file) == 344, "as in esdb-crypt(1)");

static struct es_buffer cached; /* of struct crypt_key */
static struct es_hash_index by_hash;

/* An invisible character would make another subject, which an erasure would miss. */
bool cmd_crypt_is_subject(struct esdb_text text) {
    if (text.len == 0 || text.len > CRYPT_SUBJECT_MAX)
        return false;
    if (text.at[0] == ' ' || text.at[text.len - 1] == ' ')
        return false;
    for (size_t i = 0; i < text.len; i++)
        if (strchr("\r\n\t", text.at[i]) || fmt_bom(text.at + i, text.len - i))
            return false;
    return true;
}

/* Looks for the tombstone last, since destroying writes it first. */
static int load(const char *name, struct key_file *out) {
    int rc = cmd_crypt_read(name, out, sizeof *out);
    if (rc == ESDB_ECORRUPT)
        cmd_crypt_refresh(); /* exits if a rotation is the reason */
    return cmd_crypt_has_tombstone(name) ? CRYPT_DESTROYED : rc;
}

static const char *state_of(int rc) {
    switch (rc) {
    case 0:
        return "live";
    case CRYPT_DESTROYED:
        return "destroyed";
    case ESDB_ENOTFOUND:
        return "missing";
    default:
        return "damaged";
    }
}

static int create(const char *name, struct esdb_text subject, struct key_file *out) {
    assert(cmd_crypt_is_subject(subject)); /* so it fits into the file */
    cmd_crypt_lock();
    int rc = load(name, out); /* another process may have been faster */
    if (rc == ESDB_ENOTFOUND) {
        memset(out, 0, sizeof *out);
        randombytes_buf(&out->key, sizeof out->key);
        fmt_hex_parse(name, CRYPT_HASH_SIZE, out->key.id);
        memcpy(out->subject, subject.at, subject.len);
        cmd_crypt_write(name, out, sizeof *out);
        rc = 0;
    }
    cmd_crypt_unlock();
    return rc;
}

static bool find_cached(const unsigned char *hash, struct crypt_key *out) {
    const struct crypt_key *keys = (void *)cached.at;
    const uint32_t slot = fmt_get32(hash);
    uint32_t at = slot;
    uint32_t number = 0;
    while (es_hash_index_next(&by_hash, slot, &at, &number)) {
        if (memcmp(keys[number].id, hash, CRYPT_HASH_SIZE) == 0) {
            *out = keys[number];
            return true;
        }
    }
    return false;
}

/* A key for which there is no room is read from its file each time. */
static void add_to_cache(const unsigned char *hash, const struct crypt_key *key) {
    assert(cached.len == by_hash.count * sizeof *key);
    if (by_hash.count >= CACHED_MAX || es_hash_index_reserve(&by_hash) != 0)
        return;
    if (es_buffer_add(&cached, key, sizeof *key) != 0)
        return;
    es_hash_index_add(&by_hash, fmt_get32(hash), by_hash.count);
}

int cmd_crypt_key(const unsigned char *hash, struct esdb_text subject, struct crypt_key *out, struct esdb_error *err) {
    if (find_cached(hash, out))
        return 0;

    char name[CRYPT_NAME_ROOM];
    struct key_file file;
    fmt_hex_print(hash, CRYPT_HASH_SIZE, name);
    int rc = load(name, &file);
    if (rc == ESDB_ENOTFOUND && subject.at)
        rc = create(name, subject, &file);
    if (rc < 0)
        return es_fail(err, rc, "key %s is %s%s", name, state_of(rc), rc == ESDB_ECORRUPT ? REPAIR : "");
    add_to_cache(hash, &file.key);
    *out = file.key;
    return 0;
}

void cmd_crypt_forget_stale_keys(void) {
    static uint64_t generation;
    uint64_t current = cmd_crypt_refresh();
    if (current != generation && cached.len > 0) {
        sodium_memzero(cached.at, cached.len);
        es_buffer_clear(&cached);
        es_hash_index_clear(&by_hash);
    }
    generation = current;
}

static void print_key(const char *subject, const char *name, const char *state) {
    static const struct cmd_table_column columns[] = {
        {.title = "SUBJECT", .most = CRYPT_SUBJECT_MAX}, {.title = "STATE"}, {.title = "KEY"}};
    if (cmd_stdout()->terminal && !cmd_has("json")) {
        const struct esdb_text row[] = {fmt_text(subject ? subject : "-"), fmt_text(state), fmt_text(name)};
        cmd_table_row(cmd_stdout(), columns, 3, row, '\n');
        return;
    }
    struct es_buffer *record = cmd_record();
    es_put_string(record, "subject", subject);
    es_put_string(record, "key", name);
    es_put_string(record, "state", state);
    cmd_print_record(record);
}

int cmd_crypt_list(const char *name, const char *subject) {
    struct key_file file;
    int rc = load(name, &file);
    print_key(rc == 0 ? file.subject : subject, name, state_of(rc));
    return rc == CRYPT_DESTROYED ? 0 : rc;
}

int cmd_crypt_destroy(const char *name, const char *subject) {
    struct key_file file;
    cmd_crypt_lock();
    bool buries = cmd_has("force") || load(name, &file) != ESDB_ENOTFOUND;
    if (!buries)
        cmd_message("%s: no such subject; if a backup may have its key, use --force", subject);
    else if (!cmd_has("dry-run"))
        cmd_crypt_bury(name);
    else if (load(name, &file) == ESDB_ENOTFOUND)
        cmd_message("%s: has no key here, but would get a tombstone and could never have a key", subject);
    else if (!cmd_crypt_has_tombstone(name))
        cmd_message("%s: its key would be destroyed", subject);
    cmd_crypt_unlock();
    return buries ? 0 : ESDB_ENOTFOUND;
}

/* The receipt is an event that names the key, but not its subject. Its time is that of the tombstone, so a lost receipt can be
 * printed again, and esdb-append --skip-known then recognizes it. */
int cmd_crypt_receipt(const char *name, const char *subject) {
    (void)subject;
    if (!cmd_crypt_has_tombstone(name))
        return ESDB_ENOTFOUND;
    char when[ES_RFC3339_ROOM];
    es_rfc3339_of_seconds(cmd_crypt_tombstone_time(name), when);

    struct es_buffer *record = cmd_record();
    es_put_string(record, "event_type", "KeyDestroyed");
    es_put_formatted(record, "event_id", "destroyed-%s", name);
    es_put_object(record, "data");
    es_put_string(record, "key", name);
    es_put_string(record, "destroyed_at", when);
    es_put_string(record, "reason", cmd_text("reason"));
    es_put_end(record);
    cmd_print_record(record);
    return 0;
}

int cmd_crypt_rewrap(const char *name, const char *subject) {
    struct key_file file;
    cmd_crypt_lock();
    int rc = load(name, &file);
    if (rc == 0)
        cmd_crypt_write(name, &file, sizeof file);
    if (rc == CRYPT_DESTROYED) {
        bool was_restored = cmd_crypt_read(name, &file, sizeof file) != ESDB_ENOTFOUND;
        if (was_restored)
            cmd_crypt_bury(name);
    }
    cmd_crypt_unlock();
    if (rc == ESDB_ECORRUPT)
        return cmd_crypt_list(name, subject);
    return 0;
}
