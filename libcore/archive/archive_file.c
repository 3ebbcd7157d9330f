/* archive_file.c: writes events to archive files and reads them back: see archive.h. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/event.h"
#include "format/text/hex.h"
#include "libcore/append/remote_healing.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/archive_index.h"
#include "libcore/base/event_json.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"

#define CHUNK_SIZE ES_TAR_DATA_MAX
#define LZ4_MAGIC "\x04\x22\x4d\x18"
#define HISTORY_PREFIX "history-"

/* ---- drafts ---- */

static void put_digest(XXH128_hash_t hash, char out[33]) {
    XXH128_canonical_t digest;
    XXH128_canonicalFromHash(&digest, hash);
    fmt_hex_print(digest.digest, sizeof digest.digest, out);
}

/* Extends the ranges of a manifest by the next event. */
static void count_event(struct es_archive_manifest *m, const struct esdb_event *e) {
    if (m->count++ == 0) {
        m->from = e->version;
        m->first_position = e->position;
        m->first_epoch_us = e->epoch_us;
    }
    m->to = e->version;
    m->last_position = e->position;
    m->last_epoch_us = e->epoch_us;
}

int es_draft_begin(struct es_archive_draft *d, const esdb_archive *a, struct esdb_text stream, struct esdb_error *err) {
    *d = (struct es_archive_draft){.lines = {.fd = -1, .place = a}};
    d->hash = XXH3_createState();
    if (!d->hash)
        return es_fail(err, -ENOMEM, "an archive");
    XXH3_128bits_reset(d->hash);
    memcpy(d->manifest.stream, stream.at, stream.len);
    d->manifest.stream_len = stream.len;
    memcpy(d->manifest.store_id, a->db->settings.user.store_id, sizeof d->manifest.store_id);
    return 0;
}

int es_draft_add(struct es_archive_draft *d, const struct esdb_event *e, const unsigned char *salt,
                 struct esdb_error *err) {
    struct es_archive_manifest *m = &d->manifest;
    struct es_event_room room = {0};
    struct esdb_event valid = *e;
    d->line.len = 0;
    int rc = es_event_mend(&valid, &room);
    if (rc == 0)
        rc = es_event_json(&valid, &d->line);
    if (rc == 0)
        es_hashes_add_event(&d->hashes, &valid);
    if (rc == 0 && salt)
        rc = es_buffer_add(&m->salts, salt, FMT_SALT_SIZE);
    es_event_room_release(&room);
    if (rc < 0)
        return es_fail(err, -ENOMEM, "an archive");
    count_event(m, e);
    m->size += d->line.len;
    XXH3_128bits_update(d->hash, d->line.at, d->line.len);
    return es_scratch_add(&d->lines, d->line.at, d->line.len, err);
}

void es_draft_release(struct es_archive_draft *d) {
    es_scratch_release(&d->lines);
    es_archive_manifest_release(&d->manifest);
    es_buffer_release(&d->line);
    es_buffer_release(&d->hashes);
    XXH3_freeState(d->hash);
    d->hash = NULL;
}

/* ---- the history, as the members' group ---- */

static void print_group(uint64_t history, char out[ES_TAR_GROUP_MAX]) {
    if (history != 0)
        snprintf(out, ES_TAR_GROUP_MAX, HISTORY_PREFIX "%016" PRIx64, history);
}

/* 0: it is any other group, as of an archive that was packed by hand. */
static uint64_t parse_group(const char group[ES_TAR_GROUP_MAX]) {
    char again[ES_TAR_GROUP_MAX] = "";
    if (!memchr(group, '\0', ES_TAR_GROUP_MAX) || !fmt_begins(group, HISTORY_PREFIX))
        return 0;
    const uint64_t history = strtoull(group + strlen(HISTORY_PREFIX), NULL, 16);
    print_group(history, again);
    return strcmp(again, group) == 0 ? history : 0;
}

/* ---- packing ---- */

struct packing {
    struct es_archive_draft *draft;
    struct es_buffer manifest;
    struct es_tar_member member;
    unsigned char *chunk; /* owned */
    enum { MANIFEST, MANIFEST_DATA, SALTS, SALTS_DATA, EVENTS, EVENTS_DATA, ENDED } step;
    uint64_t at, salts_at; /* offsets in the lines and the salts */
    struct es_scratch tar;
    bool replaces; /* the only copy of its events, so it must be checked before it is stored */
};

static void announce(struct packing *p, const char *name, uint64_t size) {
    p->member = (struct es_tar_member){.size = size, .seconds = p->draft->manifest.last_epoch_us / 1000000};
    memcpy(p->member.name, name, strlen(name));
    print_group(p->draft->manifest.history, p->member.group);
}

static int next_part(void *context, struct es_tar_message *m, const void **bytes, struct esdb_error *err) {
    struct packing *p = context;
    assert(p->at <= p->draft->lines.len && (p->step < ENDED || p->at == p->draft->lines.len));
    uint64_t left = p->draft->lines.len - p->at;
    *m = (struct es_tar_message){ES_TAR_MEMBER, sizeof p->member};
    *bytes = &p->member;
    const struct es_buffer *salts = &p->draft->manifest.salts;
    if (p->step == SALTS && salts->len == 0)
        p->step = EVENTS;
    switch (p->step) {
    case MANIFEST:
        announce(p, ES_ARCHIVE_MANIFEST, p->manifest.len);
        break;
    case MANIFEST_DATA:
        *m = (struct es_tar_message){ES_TAR_DATA, (uint32_t)p->manifest.len};
        *bytes = p->manifest.at;
        break;
    case SALTS:
        announce(p, ES_ARCHIVE_SALTS, salts->len);
        break;
    case SALTS_DATA:
        left = salts->len - p->salts_at;
        *m = (struct es_tar_message){ES_TAR_DATA, left < CHUNK_SIZE ? (uint32_t)left : CHUNK_SIZE};
        *bytes = salts->at + p->salts_at;
        p->salts_at += m->len;
        if (left > m->len)
            return 0;
        break;
    case EVENTS:
        announce(p, ES_ARCHIVE_EVENTS, p->draft->lines.len);
        break;
    case EVENTS_DATA:
        *m = (struct es_tar_message){ES_TAR_DATA, left < CHUNK_SIZE ? (uint32_t)left : CHUNK_SIZE};
        *bytes = p->chunk;
        ssize_t n = es_pread(p->draft->lines.fd, p->chunk, m->len, p->at);
        if (n != (ssize_t)m->len)
            return es_scratch_fail(&p->draft->lines, n < 0 ? (int)n : -EIO, err);
        p->at += m->len;
        if (left > m->len)
            return 0;
        break;
    case ENDED:
        *m = (struct es_tar_message){ES_TAR_END, 0};
        return 0;
    }
    p->step++;
    return 0;
}

static int take_packed(void *context, uint32_t kind, const void *bytes, size_t len, struct esdb_error *err) {
    struct packing *p = context;
    (void)kind;
    return es_scratch_add(&p->tar, bytes, len, err);
}

static int pack(struct packing *p, esdb_archive *a, const char *key, struct esdb_error *err) {
    const struct esdb_codec lz4 = {.kind = ESDB_LZ4};
    struct es_tar_ends ends = {next_part, take_packed, p};
    int rc = es_scratch_flush(&p->draft->lines, err);
    p->chunk = rc == 0 ? malloc(CHUNK_SIZE) : NULL;
    if (rc == 0 && (!p->chunk || es_archive_manifest_print(&p->draft->manifest, &p->manifest) < 0))
        rc = es_fail(err, -ENOMEM, "%s", key);
    if (rc == 0 && p->manifest.len > CHUNK_SIZE)
        rc = es_fail(err, ESDB_EUSAGE, "%s: too many erased events for its manifest", key);
    if (rc == 0)
        rc = es_tar_run(&a->packer, ES_TAR_PACK, p->draft->manifest.is_lz4 ? &lz4 : &a->codec, key, &ends, err);
    es_scratch_release(&p->draft->lines); /* the archive may need their room */
    return rc == 0 ? es_scratch_flush(&p->tar, err) : rc;
}

static bool is_equal(const struct es_archive_manifest *a, const struct es_archive_manifest *b) {
    return a->from == b->from && a->to == b->to && a->count == b->count && a->size == b->size &&
           memcmp(a->digest, b->digest, sizeof a->digest) == 0 &&
           memcmp(a->store_id, b->store_id, sizeof a->store_id) == 0;
}

/* Compares the existing archive with a manifest. 0: equal; ESDB_ENOTFOUND: there is none; ESDB_ECONFLICT: it differs;
 * ESDB_ECORRUPT: it is damaged, and *same is set if its manifest still shows that it was made of the same events. */
static int compare(esdb_archive *a, const char *key, const struct es_archive_manifest *m, bool *same,
                   struct esdb_error *err) {
    struct es_archive_manifest there = {0};
    struct esdb_error why = {0};
    int rc = es_archive_load(a, key, NULL, NULL, &there, &why);
    bool foreign = !es_archive_is_of(a->db, &there);
    *same = is_equal(&there, m);
    es_archive_manifest_release(&there);
    if (rc == ESDB_ENOTFOUND || (rc == ESDB_ECORRUPT && es_archive_find(a, key, NULL) == ESDB_ENOTFOUND))
        return ESDB_ENOTFOUND;
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    if (foreign)
        return es_fail(err, ESDB_ECONFLICT, "%s/%s: already exists, and belongs to another store", a->where, key);
    if (*same && m->salts_digest[0] && !there.salts_digest[0]) /* from before proofs began, and to be replaced */
        return ESDB_ENOTFOUND;
    if (*same)
        return 0;
    return es_fail(err, ESDB_ECONFLICT,
                   "%s/%s: already exists with different events, as after a restore; move it away and keep it, or "
                   "archive to another place",
                   a->where, key);
}

/* Returns whether the existing file is only the beginning of the new one, as an interrupted command may leave it. */
static bool is_begun(esdb_archive *a, const char *key, const struct es_scratch *tar) {
    unsigned char *bytes = malloc(2 * CHUNK_SIZE);
    int fd = -1, rc = bytes ? es_archive_get(a, key, &fd, NULL) : -ENOMEM;
    uint64_t at = 0;
    ssize_t n = 1;
    while (rc == 0 && n > 0) {
        n = es_pread(fd, bytes, CHUNK_SIZE, at);
        if (n < 0 || (n > 0 && (es_pread(tar->fd, bytes + CHUNK_SIZE, (size_t)n, at) != n ||
                                memcmp(bytes, bytes + CHUNK_SIZE, (size_t)n) != 0)))
            rc = 1;
        at += n > 0 ? (uint64_t)n : 0;
    }
    es_close(&fd);
    free(bytes);
    return rc == 0;
}

static int check_packed(const struct packing *p, esdb_archive *a, const char *key, struct esdb_error *err) {
    const struct es_archive_reading r = {.key = key, .name = key, .fd = p->tar.fd, .helper = &a->unpacker};
    struct es_archive_manifest m;
    int rc = es_archive_unpack(&r, &m, err);
    es_archive_manifest_release(&m);
    return rc;
}

/* Writes the archive and reads it back. `damaged`: the existing file is damaged, and is replaced only if it contains
 * nothing that the new one lacks. */
static int pack_and_put(struct packing *p, esdb_archive *a, const char *key, bool damaged, struct esdb_error *err) {
    struct esdb_error why = {0};
    bool same;
    int rc = pack(p, a, key, err);
    if (rc == 0 && p->replaces)
        rc = check_packed(p, a, key, err);
    if (rc == 0 && damaged && !is_begun(a, key, &p->tar))
        return es_fail(
            err, ESDB_ECORRUPT,
            "%s/%s: is damaged, and may contain events that exist nowhere else; move it away, or archive to another "
            "place",
            a->where, key);
    if (rc == 0)
        rc = es_archive_put(a, key, p->tar.fd, p->tar.len, err);
    if (rc < 0)
        return rc;
    rc = compare(a, key, &p->draft->manifest, &same, &why);
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        return es_fail(err, ESDB_ECORRUPT, "%s/%s: cannot be read back after it was written", a->where, key);
    return es_pass_on(err, rc, &why);
}

int es_draft_save(struct es_archive_draft *d, esdb_archive *a, const char *instead, struct esdb_error *err) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    struct packing p = {.draft = d, .tar = {.fd = -1, .place = a}};
    struct es_archive_manifest *m = &d->manifest;
    struct esdb_error why = {0};
    bool same = false;
    assert(m->count > 0 && m->size == d->lines.len);
    fmt_archive_key(ES_ARCHIVE_STREAM(m), m->from, m->to, key);
    put_digest(XXH3_128bits_digest(d->hash), m->digest);
    assert(m->salts.len == 0 || m->salts.len == m->count * FMT_SALT_SIZE);
    if (m->salts.len > 0)
        put_digest(XXH3_128bits(m->salts.at, m->salts.len), m->salts_digest);
    p.replaces = instead && strcmp(instead, key) == 0;
    int rc = p.replaces ? ESDB_ENOTFOUND : compare(a, key, m, &same, &why);
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        rc = pack_and_put(&p, a, key, rc == ESDB_ECORRUPT && !same, err);
    else
        es_pass_on(err, rc, &why);
    if (rc == 0)
        es_archive_index_add(a, key, m, &d->hashes);
    es_scratch_release(&p.tar);
    es_buffer_release(&p.manifest);
    free(p.chunk);
    return rc;
}

/* ---- unpacking ---- */

struct unpacking {
    const struct es_archive_reading *r;
    uint64_t at;
    unsigned char *chunk; /* owned */
    struct es_archive_manifest *m;
    enum { NOTHING, IN_MANIFEST, IN_SALTS, IN_EVENTS } step;
    uint64_t left;         /* remaining bytes of the member */
    struct es_buffer text; /* the manifest, or an incomplete line */
    struct es_buffer room;
    XXH3_state_t *hash;              /* owned */
    struct es_archive_manifest seen; /* totals of the lines so far */
};

static int bad(const struct unpacking *u, const char *what, struct esdb_error *err) {
    if (what == es_no_memory)
        return es_fail(err, -ENOMEM, "%s", u->r->name);
    return es_fail(err, ESDB_ECORRUPT, "%s: %s", u->r->name, what);
}

static int next_packed(void *context, struct es_tar_message *m, const void **bytes, struct esdb_error *err) {
    struct unpacking *u = context;
    ssize_t n = es_pread(u->r->fd, u->chunk, CHUNK_SIZE, u->at);
    if (n < 0)
        return es_fail(err, (int)n, "%s", u->r->name);
    if (u->at == 0)
        u->m->is_lz4 = fmt_text_begins((struct esdb_text){(const char *)u->chunk, (size_t)n}, LZ4_MAGIC);
    u->at += (uint64_t)n;
    *m = (struct es_tar_message){n > 0 ? ES_TAR_DATA : ES_TAR_END, (uint32_t)n};
    *bytes = u->chunk;
    return 0;
}

static int on_salts(struct unpacking *u, const struct es_tar_member *member, struct esdb_error *err) {
    if (strncmp(member->name, ES_ARCHIVE_SALTS, sizeof member->name) != 0 ||
        u->m->count > ES_ARCHIVE_SIZE_MAX / FMT_EVENT_HEADER_SIZE || member->size != u->m->count * FMT_SALT_SIZE)
        return bad(u, "its salts do not match the manifest", err);
    u->left = member->size;
    u->step = IN_SALTS;
    return 0;
}

static int on_member(struct unpacking *u, const struct es_tar_member *member, struct esdb_error *err) {
    static const char *const names[] = {ES_ARCHIVE_MANIFEST, ES_ARCHIVE_EVENTS};
    if (u->step == IN_MANIFEST && u->m->salts_digest[0])
        return on_salts(u, member, err);
    if (u->left > 0 || u->step == IN_EVENTS || !memchr(member->name, '\0', sizeof member->name) ||
        strcmp(member->name, names[u->step != NOTHING]) != 0)
        return es_fail(err, ESDB_ECORRUPT,
                       "%s: holds '%.60s' where it must hold " ES_ARCHIVE_MANIFEST ", then " ES_ARCHIVE_EVENTS,
                       u->r->name, member->name);
    if (u->step == NOTHING && (member->size == 0 || member->size > ES_ARCHIVE_MANIFEST_MAX))
        return bad(u, "its manifest is empty or too large", err);
    if (u->step != NOTHING && member->size != u->m->size)
        return bad(u, "the size of its events does not match the manifest", err);
    if (u->step != NOTHING && (member->size == 0 || member->size > ES_ARCHIVE_SIZE_MAX))
        return bad(u, "its events are too large", err);
    if (u->step == NOTHING)
        u->m->history = parse_group(member->group);
    u->left = member->size;
    u->step = u->step == NOTHING ? IN_MANIFEST : IN_EVENTS;
    return 0;
}

/* A place that ignores case gives one folder to both streams, so this is no damage. */
static int fail_similar(const struct unpacking *u, struct esdb_text other, struct esdb_error *err) {
    return es_fail_stream(err, ESDB_ECONFLICT, ES_ARCHIVE_STREAM(u->m),
                          "%s is an archive of the stream %.*s; a location that ignores case in names cannot keep both",
                          u->r->name, (int)other.len, other.at);
}

/* Checks the complete manifest against the key, whose stream and range are in u->m. */
static int on_manifest(struct unpacking *u, struct esdb_error *err) {
    struct es_archive_manifest said = {0}, *key = u->m;
    const char *wrong = es_archive_manifest_parse(es_buffer_text(&u->text), &said);
    bool is_similar = false;
    if (!wrong && !fmt_text_equal(ES_ARCHIVE_STREAM(&said), ES_ARCHIVE_STREAM(key))) {
        wrong = "its stream does not match its name";
        is_similar =
            said.stream_len == key->stream_len && es_strncasecmp(said.stream, key->stream, key->stream_len) == 0;
    }
    if (!wrong && (said.from != key->from || said.to != key->to))
        wrong = "its versions do not match its name";
    if (wrong) {
        const int rc = is_similar ? fail_similar(u, ES_ARCHIVE_STREAM(&said), err) : bad(u, wrong, err);
        es_archive_manifest_release(&said);
        return rc;
    }
    said.history = key->history;
    said.is_lz4 = key->is_lz4;
    *key = said;
    u->text.len = 0;
    return 0;
}

static int on_line(struct unpacking *u, struct esdb_text line, struct esdb_error *err) {
    struct es_archive_manifest *s = &u->seen;
    struct esdb_event e;
    const char *wrong = es_archive_line(line, &u->room, &e);
    if (!wrong && !fmt_text_equal(e.stream_id, ES_ARCHIVE_STREAM(u->m)))
        wrong = "an event belongs to another stream";
    if (!wrong && s->count > 0 &&
        (e.version <= s->to || e.position <= s->last_position || e.epoch_us < s->last_epoch_us))
        wrong = "its events are out of order";
    if (!wrong && (e.version < u->m->from || e.version > u->m->to))
        wrong = "an event is outside the versions in its name";
    if (wrong)
        return bad(u, wrong, err);
    u->m->salt = s->count < u->m->salts.len / FMT_SALT_SIZE ? u->m->salts.at + s->count * FMT_SALT_SIZE : NULL;
    count_event(s, &e);
    return u->r->take ? u->r->take(u->r->context, &e, line, err) : 0;
}

static bool may_skip(const struct unpacking *u, struct esdb_text line, bool is_last) {
    return u->r->wants && u->seen.count > 0 && !is_last && !u->r->wants(u->r->context, line);
}

static int on_events(struct unpacking *u, const char *at, size_t len, struct esdb_error *err) {
    const char *end = at + len, *newline;
    int rc = 0;
    XXH3_128bits_update(u->hash, at, len);
    while (rc == 0 && (newline = memchr(at, '\n', (size_t)(end - at)))) {
        struct esdb_text line = {at, (size_t)(newline - at)};
        if (u->text.len > 0) {
            if (es_buffer_add(&u->text, at, line.len) < 0)
                return es_fail(err, -ENOMEM, "%s", u->r->name);
            line = es_buffer_text(&u->text);
        }
        if (may_skip(u, line, u->left == 0 && newline + 1 == end))
            u->seen.count++;
        else
            rc = on_line(u, line, err);
        u->text.len = 0;
        at = newline + 1;
    }
    if (rc == 0 && u->text.len + (size_t)(end - at) > ES_ARCHIVE_LINE_MAX)
        return bad(u, "a line is too long", err);
    if (rc == 0 && es_buffer_add(&u->text, at, (size_t)(end - at)) < 0)
        rc = es_fail(err, -ENOMEM, "%s", u->r->name);
    return rc;
}

static int take_unpacked(void *context, uint32_t kind, const void *bytes, size_t len, struct esdb_error *err) {
    struct unpacking *u = context;
    struct es_tar_member member;
    if (kind == ES_TAR_MEMBER) {
        memcpy(&member, bytes, sizeof member);
        return on_member(u, &member, err);
    }
    if (len > u->left)
        return bad(u, "a member is longer than declared", err);
    u->left -= len;
    if (u->step == IN_EVENTS)
        return on_events(u, bytes, len, err);
    if (es_buffer_add(u->step == IN_SALTS ? &u->m->salts : &u->text, bytes, len) < 0)
        return es_fail(err, -ENOMEM, "%s", u->r->name);
    return u->left == 0 && u->step != IN_SALTS ? on_manifest(u, err) : 0;
}

/* Checks the totals after everything was read. */
static int check_end(struct unpacking *u, struct esdb_error *err) {
    const struct es_archive_manifest *s = &u->seen, *m = u->m;
    if (u->r->wants_only_manifest && u->step == IN_MANIFEST && u->left == 0)
        return 0;
    if (u->step != IN_EVENTS)
        return bad(u, "it lacks " ES_ARCHIVE_MANIFEST " or " ES_ARCHIVE_EVENTS, err);
    if (u->left > 0 || u->text.len > 0)
        return bad(u, "its events are truncated", err);
    if (m->salts.len > 0)
        put_digest(XXH3_128bits(m->salts.at, m->salts.len), u->seen.salts_digest);
    if (strcmp(s->salts_digest, m->salts_digest) != 0)
        return bad(u, "the hash of its salts does not match the manifest", err);
    put_digest(XXH3_128bits_digest(u->hash), u->seen.digest);
    if (memcmp(s->digest, m->digest, sizeof s->digest) != 0)
        return bad(u, "the hash of its events does not match the manifest", err);
    if (s->count != m->count || s->from != m->from || s->to != m->to || s->first_position != m->first_position ||
        s->last_position != m->last_position || s->first_epoch_us != m->first_epoch_us ||
        s->last_epoch_us != m->last_epoch_us)
        return bad(u, "its events do not match the manifest", err);
    return 0;
}

static int unpack(struct unpacking *u, struct esdb_error *err) {
    struct es_tar_ends ends = {next_packed, take_unpacked, u};
    u->chunk = malloc(CHUNK_SIZE);
    u->hash = XXH3_createState();
    int rc = u->chunk && u->hash ? 0 : es_fail(err, -ENOMEM, "%s", u->r->name);
    if (rc == 0) {
        XXH3_128bits_reset(u->hash);
        rc = es_tar_run(u->r->helper, u->r->wants_only_manifest ? ES_TAR_UNPACK_FIRST : ES_TAR_UNPACK, NULL, u->r->name,
                        &ends, err);
    }
    if (rc == 0)
        rc = check_end(u, err);
    free(u->chunk);
    XXH3_freeState(u->hash);
    es_buffer_release(&u->text);
    es_buffer_release(&u->room);
    return rc;
}

/* Begins a manifest with what the key says. */
static int take_key(const char *key, struct es_archive_manifest *m, struct esdb_error *err) {
    *m = (struct es_archive_manifest){0};
    if (!fmt_archive_key_parse(fmt_text(key), m->stream, &m->stream_len, &m->from, &m->to))
        return es_fail(err, ESDB_EINVALID, "%.300s: invalid archive key", key);
    return 0;
}

int es_archive_unpack(const struct es_archive_reading *r, struct es_archive_manifest *m, struct esdb_error *err) {
    struct unpacking u = {.r = r, .m = m};
    int rc = take_key(r->key, m, err);
    return rc == 0 ? unpack(&u, err) : rc;
}

int es_archive_load_file(struct es_tar_helper *helper, int fd, const char *key, es_archive_take fn, void *context,
                         struct es_archive_manifest *m, struct esdb_error *err) {
    const struct es_archive_reading r = {
        .key = key, .name = key, .fd = fd, .helper = helper, .take = fn, .context = context};
    return es_archive_unpack(&r, m, err);
}

void es_archive_report_damage(const esdb_archive *a, const char *key, struct esdb_error *err) {
    if (!a->db->settings.replicated || !es_archive_is_in_store(a))
        return;
    const bool told = es_tell_daemon_of_damaged_archive(a->db, key);
    if (!err)
        return;
    const size_t len = strlen(err->text);
    snprintf(err->text + len, sizeof err->text - len, "; esdb-raftd replaces it if another node has a copy: %s",
             told ? "try again, or see esdb-cluster check" : "start or restart it");
}

/* Completes `r` with the file that has its key, and reads it. */
static int load(esdb_archive *a, struct es_archive_reading r, struct es_archive_manifest *m, struct esdb_error *err) {
    char *name;
    int rc = take_key(r.key, m, err);
    if (rc < 0)
        return rc;
    if (asprintf(&name, "%s/%s", a->where, r.key) < 0)
        return es_fail(err, -ENOMEM, "%s", r.key);
    r.name = name;
    r.helper = &a->unpacker;
    rc = es_archive_get(a, r.key, &r.fd, err);
    if (rc == 0) {
        rc = es_archive_unpack(&r, m, err);
        es_close(&r.fd);
    }
    free(name);
    return rc;
}

int es_archive_load(esdb_archive *a, const char *key, es_archive_take fn, void *context, struct es_archive_manifest *m,
                    struct esdb_error *err) {
    const int rc = load(a, (struct es_archive_reading){.key = key, .take = fn, .context = context}, m, err);
    if (rc == ESDB_ECORRUPT)
        es_archive_report_damage(a, key, err);
    return rc;
}

int es_archive_load_manifest(esdb_archive *a, const char *key, struct es_archive_manifest *m, struct esdb_error *err) {
    return load(a, (struct es_archive_reading){.key = key, .wants_only_manifest = true}, m, err);
}
