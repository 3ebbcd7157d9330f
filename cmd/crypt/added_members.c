/* added_members.c: unites a decrypted value with the members that were added to its ciphertext.
 *
 * Ciphertext is an object. If it stands for the whole metadata, then the server's stamp, a link, an upcast and the options of
 * esdb-append all add their members to it. The result here is what they would have made of the plaintext: a few members are
 * always replaced, tags are joined, and otherwise an event keeps what it has. */
#include <strings.h>

#include "cmd/crypt/crypt.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"

#define PLAINTEXT_KEY "esdb-plaintext" /* for a value that cannot have members */

/* Returns whether esdb has set this member itself, so that a client cannot forge it by encrypting its own. */
static bool is_replaced(struct esdb_text key, struct esdb_text added) {
    static const char *const names[] = {"link_source", "schema_version", "source_fingerprint"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (fmt_json_string_equal(key, fmt_text(names[i])))
            return fmt_json_get(added, names[i]).at != NULL;

    char name[32]; /* the stamp replaces its name in any case of letters */
    const size_t len = fmt_json_decode(key, name, sizeof name);
    return len == FMT_LEN("authid") && strncasecmp(name, "authid", len) == 0 && fmt_json_get(added, "authid").at;
}

static bool has_member(struct esdb_text object, struct esdb_text wanted) {
    struct fmt_json_walk walk;
    struct esdb_text key, value;
    fmt_json_walk_init(&walk, object);
    while (fmt_json_next_member(&walk, &key, &value))
        if (fmt_json_string_order(key, wanted) == 0)
            return true;
    return false;
}

static bool has_element(struct esdb_text array, struct esdb_text wanted) {
    struct fmt_json_walk walk;
    struct esdb_text element;
    fmt_json_walk_init(&walk, array);
    while (fmt_json_element(&walk, &element))
        if (fmt_text_equal(element, wanted))
            return true;
    return false;
}

/* Extends the event's own tags, with which `out` ends. */
static void join_tags(struct esdb_text own, struct esdb_text added, struct es_buffer *out) {
    struct fmt_json_walk walk;
    struct esdb_text tag;
    if (out->failed || *own.at != '[' || !fmt_text_begins(added, "["))
        return;
    out->len--; /* the closing bracket */
    fmt_json_walk_init(&walk, added);
    while (fmt_json_element(&walk, &tag))
        if (!has_element(own, tag))
            es_put_json(out, NULL, tag);
    es_put_array_end(out);
}

void cmd_crypt_put_member(struct es_buffer *out, struct esdb_text key, struct esdb_text value) {
    es_put_json(out, NULL, (struct esdb_text){.at = key.at, .len = (size_t)(value.at + value.len - key.at)});
}

void cmd_crypt_merge(struct esdb_text plain, struct esdb_text added, struct es_buffer *out) {
    struct fmt_json_walk walk;
    struct esdb_text key, value;
    const bool is_object = fmt_text_begins(plain, "{");
    const struct esdb_text own = is_object ? plain : FMT_TEXT("{}");

    es_buffer_add_string(out, "{");
    if (!is_object && !fmt_text_is(plain, "null"))
        es_put_json(out, PLAINTEXT_KEY, plain);
    fmt_json_walk_init(&walk, own);
    while (fmt_json_next_member(&walk, &key, &value)) {
        if (is_replaced(key, added))
            continue;
        cmd_crypt_put_member(out, key, value);
        if (fmt_json_string_equal(key, FMT_TEXT("tags")))
            join_tags(value, fmt_json_get(added, "tags"), out);
    }
    fmt_json_walk_init(&walk, added);
    while (fmt_json_next_member(&walk, &key, &value))
        if (is_replaced(key, added) || !has_member(own, key))
            cmd_crypt_put_member(out, key, value);
    es_put_end(out);
}
