#include "libcore/log/shared_head.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>

#include "format/checksum.h"
#include "libcore/log/channels.h"
#include "libcore/log/moved.h"
#include "libcore/os/calls.h"

int es_head_open(esdb *db, struct esdb_error *err) {
    struct stat st;
    int fd = es_openat_stat(db->dir, "head", es_writable(db) ? O_RDWR : O_RDONLY, 0, &st);
    if (fd == -ENOENT)
        return 0;
    if (fd < 0)
        return es_fail_open(err, fd, db->path, "head");
    db->head_device = st.st_dev;
    db->head_inode = st.st_ino;
    void *map = NULL;
    int rc = st.st_size == FMT_HEAD_SIZE ? es_mmap(fd, FMT_HEAD_SIZE, es_writable(db), &map) : 0;
    if (!map)
        es_close(&fd);
    if (rc < 0)
        return es_fail(err, rc, "%s/head", db->path);
    db->head = map;
    db->head_fd = fd;
    return 0;
}

void es_head_close(esdb *db) {
    es_munmap(db->head, FMT_HEAD_SIZE);
    db->head = NULL;
    es_close(&db->head_fd);
}

static bool was_copied(const esdb *db) {
    struct fmt_head now;
    return db->copies_up && es_pread(db->head_fd, &now, sizeof now, 0) == (ssize_t)sizeof now &&
           memcmp(&now, db->head, sizeof now) != 0; /* or it is just being changed, and is mapped again needlessly */
}

/* Returns whether the mapped file is still the one in the directory, with the right size. */
static bool same_file(const esdb *db) {
    struct stat st;
    return db->head && es_fstatat(db->dir, "head", &st) == 0 && st.st_dev == db->head_device &&
           st.st_ino == db->head_inode && st.st_size == FMT_HEAD_SIZE && !was_copied(db);
}

static uint64_t boot_byte(const unsigned char boot_id[16]) {
    return ES_LOCK_BOOT + fmt_checksum(boot_id, 16) % ES_LOCK_BOOT;
}

/* Adopts the boot id of the head page if a living process that has the store open uses it: then it is the same boot.
 * Two processes with different ids would invalidate each other's head page. */
static void adopt_boot_id(esdb *db) {
    const struct fmt_head *h = db->head;
    if (!h || memcmp(h->boot_id, db->boot_id, sizeof h->boot_id) == 0 || !es_head_of_other_boot(db))
        return;
    int fd = es_writable(db) ? db->lock : es_openat(db->dir, "lock", O_RDONLY, 0);
    if (fd >= 0 && es_is_locked(fd, boot_byte(h->boot_id))) {
        memcpy(db->boot_id, h->boot_id, sizeof db->boot_id);
        db->holds_boot = false;
    }
    if (!es_writable(db))
        es_close(&fd);
}

/* Called before this handle writes: locks the byte of its boot id, so that other processes can rely on it. */
static void lock_boot_byte(esdb *db) {
    if (!db->holds_boot)
        db->holds_boot = es_share_lock(db->lock, boot_byte(db->boot_id)) == 0;
}

static int create(esdb *db) {
    struct stat st;
    int rc = 0, fd = es_openat_stat(db->dir, "head", O_RDWR | O_CREAT, db->mode, &st);
    if (fd < 0)
        return fd;
    if (st.st_size == 0) {
        es_adopt_file(db, fd);
        es_write_in_place(fd);
    }
    if (st.st_size > (off_t)FMT_HEAD_SIZE)
        rc = es_ftruncate(fd, FMT_HEAD_SIZE);
    if (rc == 0)
        rc = es_fallocate(fd, 0, FMT_HEAD_SIZE); /* on a full disk, a hole would raise SIGBUS */
    es_close(&fd);
    return rc;
}

int es_head_refresh(esdb *db, struct esdb_error *err) {
    assert(db->holds_append || db->holds_sync);
    if (same_file(db)) {
        adopt_boot_id(db);
        lock_boot_byte(db);
        return 0;
    }
    es_head_close(db);
    int rc = create(db);
    if (rc < 0)
        return es_fail_open(err, rc, db->path, "head");
    rc = es_head_open(db, err);
    adopt_boot_id(db);
    lock_boot_byte(db);
    if (rc == 0 && !db->head)
        rc = es_fail(err, ESDB_EDENIED, "%s/head: not a regular file of %u bytes", db->path, FMT_HEAD_SIZE);
    return rc;
}

void es_head_look_again(esdb *db) {
    if (!same_file(db)) {
        es_head_close(db);
        (void)es_head_open(db, NULL); /* a handle works without a head page */
    }
    adopt_boot_id(db);
}

bool es_word_get(const _Atomic uint64_t *word, uint64_t *value) {
    return fmt_word_decode(atomic_load_explicit(word, memory_order_acquire), value);
}

void es_word_set(_Atomic uint64_t *word, uint64_t value) {
    atomic_store_explicit(word, fmt_word_encode(value), memory_order_release);
}

static uint64_t value_or_zero(const _Atomic uint64_t *word) {
    uint64_t v = 0;
    es_word_get(word, &v);
    return v;
}

/* Returns the mount that the stamp names, or 0 if the stamp is damaged or belongs to another generation. During a rebuild there
 * is no generation, and the old stamp still counts. */
static uint64_t stamped_mount(const struct fmt_head *h) {
    const uint64_t generation = value_or_zero(&h->generation);
    const struct fmt_mount_stamp stamp = h->stamp;
    bool counts = stamp.check == fmt_mount_stamp_check(&stamp) && (generation == 0 || generation == stamp.generation);
    return counts ? stamp.mount : 0;
}

static bool names_other_mount(const esdb *db) {
    const uint64_t mount = db->mount != 0 ? stamped_mount(db->head) : 0;
    return mount != 0 && mount != db->mount;
}

static bool names_other_boot_or_place(const esdb *db) {
    const struct fmt_head *h = db->head;
    return memcmp(h->boot_id, db->boot_id, sizeof h->boot_id) != 0 || h->device != (uint64_t)db->head_device ||
           h->inode != (uint64_t)db->head_inode || h->incarnation != db->settings.incarnation;
}

static bool has_intact_words(const struct fmt_head *h) {
    uint64_t v;
    return es_word_get(&h->generation, &v) && es_word_get(&h->appended, &v) && es_word_get(&h->synced, &v) &&
           es_word_get(&h->committed, &v) && es_word_get(&h->in_progress, &v) && es_word_get(&h->poisoned, &v);
}

enum esdb_head_state es_head_state(const esdb *db) {
    const struct fmt_head *h = db->head;
    if (!h)
        return ESDB_HEAD_ABSENT;
    if (memcmp(h->magic, FMT_HEAD_MAGIC, sizeof h->magic) != 0 || h->version != FMT_HEAD_VERSION ||
        h->check != fmt_head_check(h))
        return ESDB_HEAD_BAD;
    if (names_other_boot_or_place(db) || names_other_mount(db))
        return ESDB_HEAD_STALE;
    return has_intact_words(h) ? ESDB_HEAD_VALID : ESDB_HEAD_BAD;
}

static bool is_intact(const struct fmt_head *h) {
    return h && memcmp(h->magic, FMT_HEAD_MAGIC, sizeof h->magic) == 0 && h->check == fmt_head_check(h);
}

bool es_head_of_other_boot(const esdb *db) {
    return is_intact(db->head) && memcmp(db->head->boot_id, db->boot_id, sizeof db->boot_id) != 0;
}

bool es_head_of_other_mount(const esdb *db) {
    return is_intact(db->head) && !names_other_boot_or_place(db) && names_other_mount(db);
}

bool es_head_valid_but_for_mount(const esdb *db) {
    return es_head_of_other_mount(db) && db->head->version == FMT_HEAD_VERSION && has_intact_words(db->head);
}

bool es_head_excludes_writers(const esdb *db) {
    return !db->head || (es_head_state(db) == ESDB_HEAD_STALE && names_other_boot_or_place(db));
}

bool es_head_lacks_stamp(const esdb *db) {
    return db->mount != 0 && db->head && stamped_mount(db->head) == 0 && es_head_valid(db);
}

bool es_head_has_other_writers(const esdb *db) {
    return es_is_locked(db->lock, boot_byte(db->boot_id));
}

/* Ignores the device, whose number may change after a boot. */
bool es_head_in_place(const esdb *db) {
    const struct fmt_head *h = db->head;
    return is_intact(h) && h->inode == (uint64_t)db->head_inode && h->incarnation == db->settings.incarnation;
}

bool es_head_was_copied(const esdb *db) {
    return is_intact(db->head) && db->head->inode != (uint64_t)db->head_inode;
}

bool es_head_newest(const esdb *db, struct fmt_mark *out) {
    uint64_t appended;
    return is_intact(db->head) && db->head->incarnation == db->settings.incarnation &&
           es_word_get(&db->head->appended, &appended) && es_mark_find(db->head->appended_mark, appended, out);
}

bool es_head_valid(const esdb *db) {
    return es_head_state(db) == ESDB_HEAD_VALID;
}

uint64_t es_head_synced(const esdb *db) {
    return value_or_zero(&db->head->synced);
}

uint64_t es_head_appended(const esdb *db) {
    return value_or_zero(&db->head->appended);
}

uint64_t es_head_committed(const esdb *db) {
    uint64_t v = value_or_zero(&db->head->committed);
    return v == FMT_COMMITTED_IS_SYNCED ? es_head_synced(db) : v;
}

uint64_t es_head_generation(const esdb *db) {
    return db->head ? value_or_zero(&db->head->generation) : 0;
}

bool es_head_poisoned(const esdb *db) {
    return value_or_zero(&db->head->poisoned) != 0;
}

bool es_head_tombstones(const esdb *db, uint64_t index, uint64_t *end) {
    return db->head && es_head_valid(db) && es_head_appended(db) >= index &&
           es_word_get(&db->head->tombstones_end, end);
}

void es_head_set_tombstones(esdb *db, uint64_t end) {
    assert(db->holds_append);
    es_word_set(&db->head->tombstones_end, end);
}

void es_head_forget_tombstones(esdb *db) {
    assert(db->holds_append);
    atomic_store(&db->head->tombstones_end, 0);
}

/* A daemon that cannot tell mounts apart goes on stamping a page of another mount. */
uint64_t es_head_in_touch_until(const esdb *db) {
    if (!es_head_valid(db) && !es_head_valid_but_for_mount(db))
        return 0;
    const bool counts = value_or_zero(&db->head->in_touch_generation) == es_head_generation(db);
    return counts ? value_or_zero(&db->head->in_touch_until) : 0;
}

void es_head_set_in_touch_until(esdb *db, uint64_t until_ms) {
    assert(db->holds_append);
    if (!db->head)
        return;
    es_word_set(&db->head->in_touch_until, until_ms);
    es_word_set(&db->head->in_touch_generation, es_head_generation(db));
}

bool es_mark_find(const struct fmt_mark mark[2], uint64_t index, struct fmt_mark *out) {
    for (int i = 0; i < 2; i++) {
        struct fmt_mark copy = mark[i];
        atomic_thread_fence(memory_order_acquire);
        if (copy.index == index && copy.check == fmt_mark_check(&copy)) {
            *out = copy;
            return true;
        }
    }
    return false;
}

/* Publishes a mark, then its word. The mark of the previous index stays until the next one is published. */
static void publish(struct fmt_mark mark[2], _Atomic uint64_t *word, const struct fmt_mark *m) {
    uint64_t published = value_or_zero(word);
    struct fmt_mark *slot = &mark[mark[0].index == published ? 1 : 0];
    struct fmt_mark copy = *m;
    copy.check = fmt_mark_check(&copy);
    *slot = copy;
    atomic_thread_fence(memory_order_release);
    es_word_set(word, m->index);
}

void es_publish_appended(esdb *db, const struct fmt_mark *m) {
    assert(db->holds_append);
    publish(db->head->appended_mark, &db->head->appended, m);
}

void es_publish_synced(esdb *db, const struct fmt_mark *m) {
    assert(db->holds_sync);
    publish(db->head->synced_mark, &db->head->synced, m);
}

void es_publish_committed(esdb *db, const struct fmt_mark *m) {
    assert(db->holds_append);
    publish(db->head->committed_mark, &db->head->committed, m);
}

int es_head_lower(esdb *db, const struct fmt_mark *m) {
    assert(db->holds_append && db->holds_sync);
    es_head_invalidate(db);
    es_publish_appended(db, m);
    if (es_head_synced(db) > m->index) /* it may already be lower */
        es_publish_synced(db, m);
    return es_fsync(db->head_fd);
}

uint64_t es_head_proof(const esdb *db) {
    const struct fmt_head *h = db->head;
    if (db->settings.user.durability == ESDB_NOT_DURABLE || !es_head_in_place(db))
        return 0; /* a copied head page proves nothing about the copied log */
    return value_or_zero(&h->synced);
}

void es_head_wake(esdb *db) {
    if (!db->head)
        return;
    atomic_fetch_add(&db->head->wake, 1);
    es_futex_wake(&db->head->wake, INT_MAX, ES_WAKE_EVERYBODY);
    es_channels_notify_all(db);
}

void es_head_wake_round(esdb *db, uint32_t bit) {
    if (!db->head)
        return;
    atomic_fetch_add(&db->head->wake, 1);
    es_futex_wake(&db->head->wake, INT_MAX, bit | ES_WAKE_FOLLOWERS);
    es_futex_wake(&db->head->wake, 1, (ES_WAKE_EVEN | ES_WAKE_ODD) & ~bit);
}

uint32_t es_round_begin(esdb *db, uint64_t index) {
    assert(db->holds_sync);
    uint64_t parity = (value_or_zero(&db->head->round) & 1) ^ 1;
    es_word_set(&db->head->round, (index << 1 | parity) & FMT_WORD_MAX);
    return parity ? ES_WAKE_ODD : ES_WAKE_EVEN;
}

uint32_t es_round_for(const esdb *db, uint64_t index) {
    uint64_t round = value_or_zero(&db->head->round);
    bool odd = (round & 1) != 0, covered = round >> 1 >= index;
    return odd == covered ? ES_WAKE_ODD : ES_WAKE_EVEN;
}

void es_head_invalidate(esdb *db) {
    assert(db->holds_append);
    atomic_store(&db->head->generation, 0);
}

int es_head_renew(esdb *db, const struct fmt_mark *appended, uint64_t committed, bool poisoned, uint64_t generation,
                  struct esdb_error *err) {
    assert(db->holds_append && db->holds_sync);
    assert(committed == FMT_COMMITTED_IS_SYNCED || committed <= appended->index);
    struct fmt_head *h = db->head;
    uint64_t chance;
    int rc = es_random(&chance, sizeof chance);
    if (rc < 0)
        return es_fail(err, rc, "%s/head: getting random numbers", db->path);
    if (generation == ES_NEW_GENERATION)
        generation = 1 + chance % (FMT_WORD_MAX - 1);
    if (!es_head_in_place(db) || es_head_state(db) == ESDB_HEAD_STALE)
        es_forget_other_appender(db);
    memcpy(h->magic, FMT_HEAD_MAGIC, sizeof h->magic);
    h->version = FMT_HEAD_VERSION;
    h->zero = 0;
    memcpy(h->boot_id, db->boot_id, sizeof h->boot_id);
    h->device = (uint64_t)db->head_device;
    h->inode = (uint64_t)db->head_inode;
    h->incarnation = db->settings.incarnation;
    h->check = fmt_head_check(h);
    memset(h->appended_mark, 0, sizeof h->appended_mark); /* of a head page that outlived its log, they may be wrong */
    memset(h->synced_mark, 0, sizeof h->synced_mark);
    memset(h->committed_mark, 0, sizeof h->committed_mark);
    es_head_forget_tombstones(db);
    es_word_set(&h->in_progress, 0);
    es_word_set(&h->poisoned, poisoned);
    es_word_set(&h->committed, committed);
    es_publish_appended(db, appended);
    es_publish_synced(db, appended);
    struct fmt_mount_stamp stamp = {.mount = db->mount, .generation = generation};
    stamp.check = fmt_mount_stamp_check(&stamp);
    h->stamp = stamp;
    es_word_set(&h->generation, generation);
    return 0;
}
