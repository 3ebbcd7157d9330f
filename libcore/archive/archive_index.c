#include "libcore/archive/archive_index.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/archive_hashes.h"
#include "format/checksum.h"
#include "libcore/archive/archive_expiry.h"
#include "libcore/base/each.h"
#include "libcore/index/copy_source.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define OWN_FILE "archives"
#define HASHES_PER_EVENT 2 /* unless it is a link's copy */
#define NO_STAMP 0
#define REMOVED_STAMP 1
#define WHOLE_STREAM UINT64_MAX /* in place of a version */

/* ---- sets of hashes ---- */

static uint64_t hash_of(struct esdb_text text) {
    return fmt_checksum(text.at, text.len);
}

static void add_hash(struct es_buffer *set, uint64_t hash) {
    const uint32_t low = (uint32_t)hash;
    es_buffer_add(set, &low, sizeof low);
}

void es_hashes_add_id(struct es_buffer *set, struct esdb_text event_id) {
    add_hash(set, hash_of(event_id));
}

void es_hashes_add_event(struct es_buffer *set, const struct esdb_event *e) {
    struct es_copy_source source;
    es_hashes_add_id(set, e->event_id);
    if (es_copy_source_of(e->stream_id, e->metadata, &source)) {
        const uint64_t stream = hash_of(es_copy_source_stream(&source));
        add_hash(set, fmt_fold(stream, source.version));
        add_hash(set, fmt_fold(stream, WHOLE_STREAM));
    } else {
        add_hash(set, fmt_fold(hash_of(e->stream_id), e->version));
    }
}

void es_hashes_add_erased(struct es_buffer *set, const struct es_tombstones *tombstones) {
    for (size_t i = 0; i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        const bool is_closed = e->first_version == UINT64_MAX;
        if (!is_closed && e->erased == 0)
            continue;
        const struct esdb_text name = es_tombstones_name(tombstones, e);
        uint64_t stream;
        size_t count;
        (void)es_subject_hash(name, &stream);
        if (is_closed)
            add_hash(set, fmt_fold(stream, WHOLE_STREAM));
        for (const struct es_version_range *r = es_tombstones_ranges(tombstones, name, &count); count-- > 0; r++)
            for (uint64_t version = r->from; version <= r->to && !set->failed; version++)
                add_hash(set, fmt_fold(stream, version));
    }
}

static int by_value(const void *a, const void *b) {
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static uint32_t *hashes_of(const struct es_buffer *set, size_t *count) {
    *count = set->len / sizeof(uint32_t);
    return (uint32_t *)(void *)set->at;
}

void es_hashes_sort(struct es_buffer *set) {
    if (set->len > 0)
        qsort(set->at, set->len / sizeof(uint32_t), sizeof(uint32_t), by_value);
}

/* ---- adding records ---- */

static void name_file_of(const char *place, char out[ES_NAME_SIZE]) {
    snprintf(out, ES_NAME_SIZE, OWN_FILE "-%016" PRIx64, hash_of(fmt_text(place)));
}

static bool name_file(const esdb_archive *a, char out[ES_NAME_SIZE]) {
    if (a->db->tables < 0 || a->db->settings.backup)
        return false;
    if (es_archive_is_in_store(a)) {
        snprintf(out, ES_NAME_SIZE, OWN_FILE);
        return true;
    }
    char *place = es_archive_canonical(a->where);
    if (!place)
        return false;
    name_file_of(place, out);
    free(place);
    return true;
}

/* A command cannot tell whether a file has changed: see may_rely_on(). */
static uint64_t stamp_of(const esdb_archive *a, const char *key) {
    struct stat st;
    if (a->command)
        return a->db->settings.incarnation;
    if (es_fstatat_with_times(a->dir, key, &st) < 0)
        return NO_STAMP;
    const uint64_t facts[] = {a->db->settings.incarnation, st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
                              (uint64_t)st.st_ctim.tv_nsec};
    return fmt_checksum(facts, sizeof facts);
}

/* Behind a command, an older copy may be put back unnoticed. That cannot have more events if this one has all versions of its key. */
static bool may_rely_on(const esdb_archive *a, const struct es_archive_manifest *m) {
    return !a->command || (m->count == m->to - m->from + 1 && es_archive_owner_by(a->db, m) == ES_ARCHIVE_OWN);
}

static int create_file(const esdb *db, const char *name) {
    int fd = es_openat(db->tables, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd >= 0)
        es_adopt_file(db, fd);
    return fd;
}

/* If two processes write to the same offset, records are lost or fail their checksums, and are made again. */
static void append_record(const esdb_archive *a, const struct es_buffer *record) {
    char name[ES_NAME_SIZE];
    struct stat st;
    if (!name_file(a, name))
        return;
    int fd = create_file(a->db, name);
    if (fd == -EEXIST)
        fd = es_openat(a->db->tables, name, O_WRONLY, 0);
    if (fd < 0)
        return;
    if (es_fstat(fd, &st) == 0)
        (void)es_pwrite(fd, record->at, record->len, (uint64_t)st.st_size);
    es_close(&fd);
}

/* Encodes a record into *out and appends it. *out stays empty if memory is short. */
static void add_record(const esdb_archive *a, const char *key, uint64_t stamp, struct es_buffer *set,
                       struct es_buffer *out) {
    size_t count;
    if (stamp == NO_STAMP)
        set->len = 0;
    es_hashes_sort(set);
    const uint32_t *hashes = hashes_of(set, &count);
    const size_t size = fmt_archive_hashes_size((uint32_t)count);
    if (set->failed || es_buffer_reserve(out, size) < 0)
        return;
    fmt_archive_hashes_encode(hash_of(fmt_text(key)), stamp, hashes, (uint32_t)count, out->at);
    out->len = size;
    append_record(a, out);
}

void es_archive_index_add(esdb_archive *a, const char *key, const struct es_archive_manifest *m,
                          struct es_buffer *hashes) {
    struct es_buffer record = {0};
    add_record(a, key, may_rely_on(a, m) ? stamp_of(a, key) : NO_STAMP, hashes, &record);
    es_buffer_release(&record);
}

void es_archive_index_remove(esdb_archive *a, const char *key) {
    struct es_buffer none = {0}, record = {0};
    add_record(a, key, REMOVED_STAMP, &none, &record);
    es_buffer_release(&record);
}

struct known_places {
    esdb *db;
    struct es_archive_notes notes;
};

static bool is_of_other_place(const char *file) {
    if (!fmt_begins(file, OWN_FILE "-"))
        return false;
    const char *hash = file + FMT_LEN(OWN_FILE "-");
    return strspn(hash, "0123456789abcdef") == 16 && hash[16] == '\0';
}

static int drop_if_unknown(void *context, const char *file) {
    const struct known_places *known = context;
    const struct es_archive_place *p;
    char name[ES_NAME_SIZE];
    if (!is_of_other_place(file))
        return 0;
    for (size_t i = 0; (p = es_archive_place_at(&known->notes, i)); i++) {
        name_file_of(p->where, name);
        if (strcmp(name, file) == 0)
            return 0;
    }
    return es_unlinkat(known->db->tables, file);
}

void es_archive_index_drop_unknown(esdb *db) {
    struct known_places known = {.db = db};
    if (es_archive_notes_load(db, &known.notes, NULL) == 0 && known.notes.lost_places > 0 && db->tables >= 0)
        (void)es_list_dir(db->tables, ".", drop_if_unknown, &known);
    es_archive_notes_release(&known.notes);
}

/* ---- reading the file ---- */

static struct fmt_archive_hashes *find_record(const struct es_archive_search *s, uint64_t key) {
    struct fmt_archive_hashes *all = (struct fmt_archive_hashes *)(void *)s->records.at;
    for (uint32_t at = (uint32_t)key, n; es_hash_index_next(&s->by_key, (uint32_t)key, &at, &n);)
        if (all[n].key == key)
            return &all[n];
    return NULL;
}

static void read_file(struct es_archive_search *s, const esdb *db, const char *name,
                      typeof(fmt_archive_hashes_decode) *decode) {
    struct fmt_archive_hashes r;
    struct stat st;
    int fd = es_openat_stat(db->tables, name, O_RDONLY, 0, &st);
    if (fd < 0)
        return;
    if (st.st_size > 0 && es_mmap(fd, (size_t)st.st_size, false, &s->map) == 0)
        s->size = (size_t)st.st_size;
    es_close(&fd);

    const unsigned char *bytes = s->map;
    for (size_t at = 0; at < s->size && decode(bytes + at, s->size - at, &r); at += fmt_archive_hashes_size(r.count)) {
        s->valid_size += fmt_archive_hashes_size(r.count);
        struct fmt_archive_hashes *older = find_record(s, r.key);
        if (older)
            *older = r;
        else if (es_hash_index_reserve(&s->by_key) == 0 && es_buffer_add(&s->records, &r, sizeof r) == 0)
            es_hash_index_add(&s->by_key, (uint32_t)r.key, s->by_key.count);
    }
}

static size_t next_key(const struct es_archive_search *s, size_t at) {
    return at + strlen(s->keys.chars + at) + 1;
}

static size_t size_of_listed(const struct es_archive_search *s) {
    size_t size = 0;
    for (size_t i = 0; i < s->keys.len; i = next_key(s, i)) {
        const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(s->keys.chars + i)));
        if (r)
            size += fmt_archive_hashes_size(r->count);
    }
    return size;
}

/* Writes the file again with only the records of the listed archives. The old one is deleted first, so that no failure keeps it. */
static void keep_listed(const struct es_archive_search *s, const char *name) {
    int rc = es_unlinkat(s->a->db->tables, name);
    int fd = rc < 0 ? rc : create_file(s->a->db, name);
    if (fd < 0)
        return;
    uint64_t at = 0;
    for (size_t i = 0; rc == 0 && i < s->keys.len; i = next_key(s, i)) {
        const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(s->keys.chars + i)));
        if (!r)
            continue;
        rc = es_pwrite(fd, r->bytes, fmt_archive_hashes_size(r->count), at);
        at += fmt_archive_hashes_size(r->count);
    }
    es_close(&fd);
}

/* ---- searching ---- */

static int add_key(void *keys, const char *key) {
    return es_buffer_add(keys, key, strlen(key) + 1);
}

static bool lists_archives(const struct es_archive_search *s) {
    struct es_archive_entry e;
    for (size_t i = 0; i < s->keys.len; i = next_key(s, i))
        if (es_archive_entry_parse(s->keys.chars + i, &e, NULL) == 0)
            return true;
    return false;
}

static bool expects_any(const struct es_archive_search *s) {
    const struct fmt_archive_hashes *r = (const struct fmt_archive_hashes *)(const void *)s->records.at;
    for (size_t i = 0; i < s->records.len / sizeof *r; i++)
        if (r[i].count > 0 || r[i].stamp == NO_STAMP)
            return true;
    return false;
}

/* Returns whether the file exists, is whole, and knows only deleted archives and those of other stores. */
static bool was_emptied(const struct es_archive_search *s, const char *name) {
    struct stat st;
    return !expects_any(s) && es_fstatat(s->a->db->tables, name, &st) == 0 && (size_t)st.st_size == s->valid_size;
}

/* Lists the location and reads its index. Drops the records of archives that were deleted or rewritten, since a hash could
 * confirm a guess at an erased id. */
static int load(struct es_archive_search *s, struct esdb_error *err) {
    char name[ES_NAME_SIZE];
    int rc = es_archive_keys(s->a, add_key, &s->keys, err);
    if (rc < 0 || !name_file(s->a, name))
        return rc;
    read_file(s, s->a->db, name, fmt_archive_hashes_decode);
    s->seems_absent = !s->a->own && !lists_archives(s) && !was_emptied(s, name) && es_archive_is_noted(s->a) &&
                      !es_expiry_has_emptied(s->a);
    if (!s->seems_absent && size_of_listed(s) < s->size)
        keep_listed(s, name);
    return 0;
}

/* Parses a key into *e. The first *folder_len bytes of e->key name its stream, and need not be decoded again. */
static bool parse_next(struct es_archive_search *s, const char *key, struct es_archive_entry *e, size_t *folder_len) {
    s->is_same_stream = *folder_len > 0 && strncmp(key, e->key, *folder_len) == 0;
    if (!s->is_same_stream) {
        const bool is_valid = es_archive_entry_parse(key, e, NULL) == 0;
        *folder_len = is_valid ? (size_t)(strrchr(key, '/') + 1 - key) : 0;
        return is_valid;
    }
    const struct esdb_text name = fmt_text(key + *folder_len);
    if (!fmt_archive_range_parse(name, &e->from, &e->to))
        return false;
    assert(*folder_len + name.len < sizeof e->key);
    memcpy(e->key + *folder_len, name.at, name.len + 1);
    return true;
}

int es_archive_search_run(struct es_archive_search *s, esdb_archive *a, es_archive_concern may_concern, void *context,
                          struct es_archive_entry **list, size_t *count, struct esdb_error *err) {
    struct es_buffer found = {0};
    struct es_archive_entry e = {0};
    size_t folder_len = 0;
    s->a = a;
    es_hashes_sort(&s->wanted);
    int rc = load(s, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < s->keys.len; i = next_key(s, i))
        if (parse_next(s, s->keys.chars + i, &e, &folder_len) && may_concern(s, &e, context))
            es_buffer_add(&found, &e, sizeof e);
    if (found.failed) {
        es_buffer_release(&found);
        return es_fail(err, -ENOMEM, "%s", a->where);
    }
    s->has_changes |= found.len > 0;
    *list = (struct es_archive_entry *)(void *)found.at;
    *count = found.len / sizeof e;
    return 0;
}

static void release_memory(struct es_archive_search *s) {
    es_munmap(s->map, s->size);
    es_buffer_release(&s->wanted);
    es_buffer_release(&s->keys);
    es_buffer_release(&s->records);
    es_hash_index_release(&s->by_key);
}

bool es_archive_seems_absent(esdb_archive *a) {
    struct es_archive_search s = {.a = a};
    (void)load(&s, NULL);
    release_memory(&s);
    return s.seems_absent;
}

bool es_archive_index_expects_any(esdb_archive *a) {
    struct es_archive_search s = {.a = a};
    es_archive_index_read(&s);
    const bool is_expected = expects_any(&s);
    release_memory(&s);
    return is_expected;
}

void es_archive_index_prune(esdb_archive *a) {
    struct es_archive_search s = {.a = a};
    (void)load(&s, NULL);
    release_memory(&s);
}

void es_archive_search_release(struct es_archive_search *s) {
    release_memory(s);
    if (s->has_changes)
        es_archive_index_prune(s->a);
}

static bool record_matches(const struct es_buffer *set, const struct fmt_archive_hashes *r) {
    size_t count;
    const uint32_t *wanted = hashes_of(set, &count);
    return r->stamp == NO_STAMP || set->failed || fmt_archive_hashes_have_any(r, wanted, count);
}

static int take_event(void *set, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    (void)line, (void)err;
    es_hashes_add_event(set, e);
    return 0;
}

/* An archive that cannot be read matches, so that the caller meets the failure and reports it. */
static bool index_and_match(const struct es_archive_search *s, const char *key, uint64_t stamp) {
    struct es_buffer set = {0}, record = {0};
    struct es_archive_manifest m;
    struct fmt_archive_hashes r;
    enum es_archive_owner owner;
    if (es_archive_load_own(s->a, key, take_event, &set, &m, &owner, NULL) == 0)
        add_record(s->a, key, may_rely_on(s->a, &m) ? stamp : NO_STAMP, &set, &record);
    const bool matches = !fmt_archive_hashes_decode(record.at, record.len, &r) || record_matches(&s->wanted, &r);
    es_archive_manifest_release(&m);
    es_buffer_release(&set);
    es_buffer_release(&record);
    return matches;
}

bool es_archive_key_lacks(const struct es_archive_search *s, const char *key, const struct es_buffer *set) {
    const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(key)));
    return r && r->count > 0 && !record_matches(set, r);
}

bool es_archive_may_match(struct es_archive_search *s, const char *key) {
    if (s->trusts_keys && es_archive_key_lacks(s, key, &s->wanted))
        return false;
    const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(key)));
    if (r && r->stamp == NO_STAMP && s->a->command)
        return true;
    const uint64_t stamp = stamp_of(s->a, key);
    const bool is_current = r && r->stamp == stamp;
    if (is_current && !record_matches(&s->wanted, r))
        return false;
    /* Behind a command, another node or an older esdb may have erased the event already. Its hashes must go then. */
    if (is_current && !s->a->command)
        return true;
    s->has_changes |= r != NULL;
    return index_and_match(s, key, stamp);
}

void es_archive_index_read(struct es_archive_search *s) {
    char name[ES_NAME_SIZE];
    es_hashes_sort(&s->wanted);
    if (name_file(s->a, name))
        read_file(s, s->a->db, name, fmt_archive_hashes_decode);
}

bool es_archive_index_knows(const struct es_archive_search *s, const char *key) {
    const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(key)));
    return r && r->count > 0 && r->stamp == stamp_of(s->a, key);
}

bool es_archive_index_excludes(const struct es_archive_search *s, const char *key) {
    const struct fmt_archive_hashes *r = find_record(s, hash_of(fmt_text(key)));
    return r && r->stamp == stamp_of(s->a, key) && !record_matches(&s->wanted, r);
}

/* ---- the indexes of all locations, without the locations ---- */

static int read_if_index(void *context, const char *file) {
    struct es_archive_indexes *all = context;
    struct es_archive_search s = {0};
    if (strcmp(file, OWN_FILE) != 0 && !is_of_other_place(file))
        return 0;
    read_file(&s, all->db, file, fmt_archive_hashes_peek);
    for (ES_EACH(fmt_archive_hashes, r, s.records))
        add_hash(&all->sizes, r->count / HASHES_PER_EVENT);
    if (es_buffer_add(&all->files, &s, sizeof s) < 0)
        release_memory(&s);
    return 0;
}

void es_archive_indexes_read(struct es_archive_indexes *all, const esdb *db) {
    size_t count, distinct = 0;
    all->db = db;
    if (db->tables >= 0 && !db->settings.backup)
        (void)es_list_dir(db->tables, ".", read_if_index, all);
    all->db = nullptr;
    es_hashes_sort(&all->sizes);
    uint32_t *sizes = hashes_of(&all->sizes, &count);
    for (size_t i = 0; i < count; i++)
        if (sizes[i] > (distinct > 0 ? sizes[distinct - 1] : 0))
            sizes[distinct++] = sizes[i];
    all->sizes.len = distinct * sizeof *sizes;
}

static const struct fmt_archive_hashes *find_versions(const struct es_archive_indexes *all, struct esdb_text stream,
                                                      uint64_t from, uint64_t to) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    const uint64_t hash = hash_of((struct esdb_text){key, fmt_archive_key(stream, from, to, key)});
    for (ES_EACH(es_archive_search, s, all->files)) {
        const struct fmt_archive_hashes *r = find_record(s, hash);
        if (r && r->count > 0)
            return r;
    }
    return nullptr;
}

/* A record has only the hash of its key. The key follows from the number of its events, unless some were erased. */
const struct fmt_archive_hashes *es_archive_indexes_find(const struct es_archive_indexes *all, struct esdb_text stream,
                                                         uint64_t to, uint64_t erased, uint64_t *from) {
    size_t count;
    const uint32_t *sizes = hashes_of(&all->sizes, &count);
    uint64_t tried = 0;
    for (size_t i = 0; i < count; i++)
        for (uint64_t size = MAX(tried + 1, sizes[i]); size <= sizes[i] + erased && size <= to + 1; tried = size++) {
            const struct fmt_archive_hashes *r = find_versions(all, stream, *from = to + 1 - size, to);
            if (r)
                return r;
        }
    return nullptr;
}

bool es_archive_record_matches(const struct es_buffer *set, const struct fmt_archive_hashes *r) {
    size_t count;
    const uint32_t *wanted = hashes_of(set, &count);
    return set->failed || !fmt_archive_hashes_lack_all(r, wanted, count);
}

void es_archive_indexes_release(struct es_archive_indexes *all) {
    for (ES_EACH(es_archive_search, s, all->files))
        release_memory(s);
    es_buffer_release(&all->files);
    es_buffer_release(&all->sizes);
}
