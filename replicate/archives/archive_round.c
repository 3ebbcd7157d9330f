/* archive_round.c: one round of work on this node's archives, in a thread of its own:
 *
 *   1. fetch those key lists of the peers that have changed
 *   2. list the own archives, and apply new erasures and deletions; verify a few that were not verified lately
 *   3. copy archives with versions that this node lacks; a damaged archive counts as lacking
 *   4. judge whether something would be lost with this node, or with one that a tool has asked about
 *
 * A round ends after about a second of copying, so that peers and tools see the progress. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "replicate/archives/archives_internal.h"

#define WORK_MS 1000u                         /* of erasing, and of copying */
#define VERIFY_MS 100u                        /* of verifying what has no known reason to be changed */
#define INTACT_MS (7u * 24 * 3600000)         /* after which an archive is verified again */
#define DOUBTFUL_MS 60000u                    /* the same for one that was not intact, and for a judgement */
#define RETRY_MIN_MS 500u                     /* after a failed copy; doubled up to DOUBTFUL_MS */
#define LOCK_MS 1000                          /* to wait for the folder's lock */
#define SPARE_BYTES (16u << 20)               /* that a copy leaves free for the log */
#define SPARE_SHARE 32u                       /* on a small file system, only one part in so many */
#define NO_ROOM_MS 2000u                      /* the longest pause after a copy that did not fit */
#define LIST_MAX (256u << 20)                 /* as for the list of a command */
#define FILE_MAX (2ull * ES_ARCHIVE_SIZE_MAX) /* compression may add a little */

/* What is known about an archive of this node. */
struct file {
    uint64_t key; /* its hash */
    uint64_t inode, size;
    uint64_t erased;      /* versions of it that were erased when it was verified */
    uint64_t verified_at; /* 0: never */
    int code;             /* 0, ESDB_ECORRUPT or ESDB_EHISTORY */
    bool is_suspect;      /* a tool has reported damage since */
};

struct work {
    struct rd_round *round;
    esdb *db;
    struct es_archive_rules rules;
    uint64_t began; /* of the current step */
    bool is_locked; /* by another process, perhaps for hours */
};

static void set_digest(struct rd_key_list *l) {
    l->digest = l->keys.len > 0 ? fmt_checksum(l->keys.at, l->keys.len) | 1 : 0;
}

static bool has_time(const struct work *w, uint64_t ms) {
    return es_monotonic_ms() - w->began < ms && !rd_download_stops(w->round->download);
}

/* ---- this node's archives ---- */

static int by_key(const void *a, const void *b) {
    const struct file *x = a, *y = b;
    return (x->key > y->key) - (x->key < y->key);
}

static struct file *find_hash(const struct rd_round *r, uint64_t hash) {
    const struct file wanted = {.key = hash};
    return r->files.len ? bsearch(&wanted, r->files.at, r->files.len / sizeof wanted, sizeof wanted, by_key) : NULL;
}

static struct file *find_file(const struct rd_round *r, const char *key) {
    return find_hash(r, fmt_checksum(key, strlen(key)));
}

/* Known damage is ignored, since this thread reports what it finds, too. */
static void mark_suspects(struct rd_round *r) {
    for (size_t i = 0; i < r->suspects.count; i++) {
        struct file *f = find_hash(r, r->suspects.hashes[i]);
        if (f && f->code == 0)
            f->is_suspect = true;
    }
}

/* False: it is gone, or is no regular file. */
static bool recall(const struct rd_round *r, const esdb_archive *own, const char *key, struct file *out) {
    const struct file *known = find_file(r, key);
    struct stat st;
    if (es_fstatat(own->dir, key, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    *out = (struct file){.key = fmt_checksum(key, strlen(key)), .inode = st.st_ino, .size = (uint64_t)st.st_size};
    if (known && known->inode == out->inode && known->size == out->size)
        *out = *known;
    return true;
}

static void tend(struct work *w, const struct es_archive_entry *e, struct file *f) {
    assert(w->rules.db); /* the erasures and deletions are loaded */
    struct rd_round *r = w->round;
    struct esdb_error why = {0};
    const uint64_t erased = es_archive_count_erased(&w->rules, e), now = es_monotonic_ms();
    const bool must_go =
        es_archive_is_closed(w->rules.tombstones, ES_ARCHIVE_STREAM(e)) || es_archive_is_deleted(&w->rules, e);
    const bool is_urgent = f->is_suspect || erased != f->erased || (must_go && (f->code == 0 || f->verified_at == 0));
    const bool is_due = f->verified_at == 0 || now - f->verified_at > (f->code == 0 ? INTACT_MS : DOUBTFUL_MS);
    bool changed;
    if ((!is_urgent && !is_due) || w->is_locked)
        return;
    if (!has_time(w, is_urgent ? WORK_MS : VERIFY_MS)) {
        r->has_more |= is_urgent && r->untended.code == 0;
        return;
    }
    int rc = es_archive_tend(&w->rules, e, &changed, &why);
    r->changed += rc == 0 && changed;
    w->is_locked = rc == ESDB_EUNAVAILABLE && changed;
    if (rc == 0 || rc == ESDB_ECORRUPT || rc == ESDB_EHISTORY) {
        f->code = rc;
        f->is_suspect = false;
        f->erased = erased;
        f->verified_at = now;
    } else if (rc != ESDB_ENOTFOUND && !w->is_locked && r->untended.code == 0) {
        r->untended = why;
    }
}

/* Makes this node's key list, of the archives that are not known to be useless. */
static int take_stock(struct work *w, const esdb_archive *own, struct esdb_text keys, bool tends) {
    struct rd_round *r = w->round;
    struct rd_key_list *list = &r->peers[r->self].list;
    struct es_buffer files = {0};
    struct es_archive_entry e;
    struct file f;
    es_buffer_clear(&list->keys);
    r->damage = (struct esdb_error){0};
    while (es_key_list_next(&keys, &e)) {
        if (!recall(r, own, e.key, &f))
            continue;
        if (tends)
            tend(w, &e, &f);
        es_buffer_add(&files, &f, sizeof f);
        if (f.code == 0)
            es_buffer_printf(&list->keys, "%s\n", e.key);
        else if (f.code == ESDB_ECORRUPT)
            es_fail(&r->damage, f.code, "%s", e.key);
    }
    if (files.len > 0)
        qsort(files.at, files.len / sizeof f, sizeof f, by_key);
    es_buffer_release(&r->files);
    r->files = files;
    set_digest(list);
    return files.failed || list->keys.failed ? es_fail(&r->failure, -ENOMEM, "archives") : 0;
}

static int load_rules(struct work *w) {
    w->round->has_archives = true;
    return w->rules.db ? 0 : es_archive_rules_load(w->db, &w->rules, &w->round->failure);
}

static int list_own(struct work *w, bool tends) {
    struct es_buffer keys = {0};
    esdb_archive *own;
    int rc = esdb_archive_open(w->db, NULL, ESDB_READ, &own, &w->round->failure);
    if (rc < 0)
        return rc;
    rc = es_key_list_of(own, &keys, &w->round->failure);
    if (rc == 0 && keys.len > 0)
        rc = load_rules(w);
    w->began = es_monotonic_ms();
    if (rc == 0)
        rc = take_stock(w, own, es_buffer_text(&keys), tends);
    es_buffer_release(&keys);
    esdb_archive_close(own);
    return rc;
}

/* ---- the peers' archives ---- */

static int add_to_list(void *keys, struct esdb_text bytes, uint64_t size, struct esdb_error *err) {
    return size > LIST_MAX || es_buffer_add_text(keys, bytes) < 0 ? es_fail(err, -ENOMEM, "a list of archives") : 0;
}

/* After a failure, the list stays as it was, and the next round tries again. */
static void fetch_list(struct rd_round *r, size_t peer) {
    struct rd_round_peer *p = &r->peers[peer];
    struct es_buffer keys = {0};
    struct es_archive_entry e;
    if (!p->is_source || p->announced == p->list.digest)
        return;
    if (p->announced == 0 || rd_download(r->download, peer, "", add_to_list, &keys, NULL) == 0) {
        es_buffer_clear(&p->list.keys);
        for (struct esdb_text rest = es_buffer_text(&keys); es_key_list_next(&rest, &e);) /* tools get only keys */
            es_buffer_printf(&p->list.keys, "%s\n", e.key);
        set_digest(&p->list);
    }
    es_buffer_release(&keys);
}

struct copy {
    const esdb *db;
    struct es_scratch file;
};

static int check_room(const esdb *db, uint64_t size, struct esdb_error *err) {
    struct statfs fs;
    int folder = es_open_trusted(db->dir, ES_ARCHIVE_FOLDER);
    bool is_known = es_os.fstatfs(folder < 0 ? db->dir : folder, &fs) == 0 && fs.f_blocks > 0;
    es_close(&folder);
    if (!is_known)
        return 0;
    const uint64_t share = (uint64_t)fs.f_blocks * (uint64_t)fs.f_frsize / SPARE_SHARE;
    const uint64_t needed = size + (share < SPARE_BYTES ? share : SPARE_BYTES);
    const uint64_t available = (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize;
    if (available >= needed)
        return 0;
    return es_fail(err, -ENOSPC,
                   "it needs %" PRIu64 " KiB, with a reserve for the log, but %" PRIu64 " KiB are free in %s",
                   (needed + 1023) / 1024, available / 1024, db->path);
}

static int add_to_copy(void *context, struct esdb_text bytes, uint64_t size, struct esdb_error *err) {
    struct copy *c = context;
    if (size > FILE_MAX)
        return es_fail(err, ESDB_ECORRUPT, "an archive is too large");
    int rc = c->file.len == 0 ? check_room(c->db, size, err) : 0;
    return rc < 0 ? rc : es_scratch_add(&c->file, bytes.at, bytes.len, err);
}

static int copy(struct work *w, size_t peer, const struct es_archive_entry *e, struct esdb_error *err) {
    assert(w->round->may_copy); /* a node that is behind could bring erased events back */
    assert(w->round->peers[peer].is_source && peer != w->round->self);
    struct copy c = {w->db, ES_SCRATCH_NONE};
    struct file *replaced = find_file(w->round, e->key);
    esdb_archive *own;
    int rc = esdb_archive_open(w->db, NULL, ESDB_READ, &own, err);
    if (rc < 0)
        return rc;
    c.file.place = own;
    rc = rd_download(w->round->download, peer, e->key, add_to_copy, &c, err);
    if (rc == 0)
        rc = es_scratch_flush(&c.file, err);
    if (rc == 0)
        rc = es_archive_accept(w->db, e, c.file.fd, c.file.len, err);
    if (rc == 0 && replaced)
        *replaced = (struct file){.key = replaced->key};
    es_scratch_release(&c.file);
    esdb_archive_close(own);
    return rc;
}

static bool is_locked(struct work *w) {
    esdb_archive *own = NULL;
    if (!w->is_locked)
        w->is_locked = esdb_archive_open(w->db, NULL, ESDB_APPEND, &own, NULL) == ESDB_EUNAVAILABLE;
    esdb_archive_close(own);
    return w->is_locked;
}

static void note_failure(struct rd_round_peer *p, int rc, const struct esdb_error *why) {
    p->retry_ms = p->retry_ms == 0 ? RETRY_MIN_MS : p->retry_ms < DOUBTFUL_MS ? 2 * p->retry_ms : p->retry_ms;
    if (rc == -ENOSPC && p->retry_ms > NO_ROOM_MS)
        p->retry_ms = NO_ROOM_MS;
    p->retry_at = es_monotonic_ms() + p->retry_ms;
    if (rc == ESDB_ENOTFOUND && p->retry_ms == RETRY_MIN_MS) /* its list was out of date */
        return;
    char name[sizeof p->node.name];
    memcpy(name, p->node.name, sizeof name);
    snprintf(p->trouble, sizeof p->trouble, "cannot copy an archive from %s: %.160s", name, why->text);
}

static bool is_wanted(const struct work *w, const struct rd_round_peer *p, const struct es_coverage *have,
                      const struct es_archive_entry *e) {
    return (p->offers || es_archive_is_in_use(&w->rules, e)) && es_coverage_lacks(have, &w->rules, e) &&
           !es_archive_is_deleted(&w->rules, e);
}

/* Adds the keys of the copies to `copied`. */
static void copy_lacking(struct work *w, size_t peer, const struct es_coverage *have, struct es_buffer *copied) {
    assert(w->rules.db);
    struct rd_round_peer *p = &w->round->peers[peer];
    struct esdb_text keys = es_buffer_text(&p->list.keys);
    struct es_archive_entry e;
    bool has_skipped = false;
    for (size_t i = 0; es_key_list_next(&keys, &e); i++) {
        struct esdb_error why = {0};
        if (!is_wanted(w, p, have, &e))
            continue;
        if (i < p->resume) {
            has_skipped = true;
            continue;
        }
        if (es_monotonic_ms() < p->retry_at || is_locked(w))
            return;
        if (!has_time(w, WORK_MS)) {
            w->round->has_more = true;
            return;
        }
        int rc = copy(w, peer, &e, &why);
        if (rc < 0) {
            p->resume = i + 1;
            note_failure(p, rc, &why);
            return;
        }
        w->round->copied++;
        p->retry_ms = 0;
        es_buffer_printf(copied, "%s\n", e.key);
    }
    p->resume = 0;
    w->round->has_more |= has_skipped;
    if (!has_skipped) {
        p->retry_ms = 0;
        p->trouble[0] = '\0';
    }
}

static int copy_from_peers(struct work *w) {
    struct rd_round *r = w->round;
    struct es_coverage have = {0};
    struct es_buffer copied = {0};
    int rc = es_coverage_add(&have, w->db, es_buffer_text(&r->peers[r->self].list.keys), &r->failure);
    w->began = es_monotonic_ms();
    for (int offering = 1; offering >= 0; offering--) { /* a scavenge that waits comes first */
        for (size_t i = 0; rc == 0 && i < r->count; i++) {
            struct rd_round_peer *p = &r->peers[i];
            if (!p->is_source || p->list.digest == 0) {
                p->trouble[0] = '\0';
            } else if (p->offers == offering && (rc = load_rules(w)) == 0) {
                es_buffer_clear(&copied);
                copy_lacking(w, i, &have, &copied);
                rc = copied.len > 0 ? es_coverage_add(&have, w->db, es_buffer_text(&copied), &r->failure) : 0;
            }
        }
    }
    es_buffer_release(&copied);
    es_coverage_release(&have);
    return rc;
}

/* ---- what would be lost with this node ---- */

static uint64_t mix(uint64_t hash, uint64_t value) {
    return fmt_checksum((const uint64_t[]){hash, value}, 2 * sizeof hash);
}

/* Returns a hash of what a judgement mostly depends on. */
static uint64_t make_census(const struct work *w, struct es_census *out) {
    assert(out->count == 0);
    const struct rd_round *r = w->round;
    uint64_t hash = w->rules.notes.count;
    for (const struct rd_round_peer *p = r->peers; p < r->peers + r->count; p++) {
        if (!p->is_member)
            continue;
        struct es_census_node *n = &out->nodes[out->count++];
        *n = p->node;
        if (p->is_source && p->announced == p->list.digest)
            n->state = ES_CENSUS_LISTED;
        if (p->is_source || p == &r->peers[r->self])
            n->keys = es_buffer_text(&p->list.keys);
        hash = mix(mix(hash, n->keys.len > 0 ? p->list.digest : 0), n->leaves);
    }
    return hash;
}

static int judge(struct work *w) {
    struct rd_round *r = w->round;
    struct es_census census = {0};
    struct es_archive_notes notes = {0};
    int rc = w->rules.db ? 0 : es_archive_notes_load(w->db, &notes, &r->failure);
    if (rc == 0 && notes.places.len > 0)
        rc = load_rules(w);
    es_archive_notes_release(&notes);
    if (rc < 0 || !w->rules.db) {
        r->risk = (struct es_archive_risk){0};
        return rc;
    }
    const uint64_t basis = make_census(w, &census);
    if (w->rules.notes.places.len > 0 && basis == r->judged && es_monotonic_ms() - r->judged_at < DOUBTFUL_MS)
        return 0; /* with places, it reads every record of a removal */
    r->judged = basis;
    r->judged_at = es_monotonic_ms();
    return es_archive_risk_of(&census, &w->rules, r->peers[r->self].node.name, &r->risk, &r->failure);
}

/* Makes the census for a tool's question. False: *why has the failure, or else the store has never archived events; then
 * it needs no lists, and it does not matter if they failed. */
static bool prepare_answer(struct work *w, struct es_census *out, struct esdb_error *why) {
    bool exist = false;
    if (w->db && (es_archives_exist(w->db, &exist, why) < 0 || !exist))
        return false;
    if (w->round->failure.code != 0 || load_rules(w) < 0) {
        *why = w->round->failure;
        return false;
    }
    make_census(w, out);
    return true;
}

static void judge_on_request(struct work *w, struct rd_round_peer *p) {
    struct rd_round *r = w->round;
    struct rd_verdict *v = &p->verdict;
    struct es_census census = {0};
    *v = (struct rd_verdict){.request = r->request, .is_fresh = true};
    if (!prepare_answer(w, &census, &v->failure))
        return;
    v->is_fresh = es_census_is_fresh(&census, r->request);
    (void)es_archive_risk_of(&census, &w->rules, p->node.name, &v->risk, &v->failure);
}

/* ---- whether all nodes have all archives ---- */

static int check_node(const struct work *w, const struct es_census *census, const struct es_census_node *n,
                      struct esdb_error *err) {
    struct es_coverage has = {0};
    struct es_archive_entry first;
    if (n->state == ES_CENSUS_AWAITED)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s has not listed its archives yet", n->name);
    int rc = es_coverage_add(&has, w->db, n->keys, err);
    for (size_t i = 0; rc == 0 && i < census->count; i++)
        if (es_coverage_count_lacking(&has, &w->rules, census->nodes[i].keys, true, &first) > 0)
            rc = es_fail(err, ESDB_EUNAVAILABLE, "%s lacks archives that other nodes have, such as %.100s", n->name,
                         first.key);
    es_coverage_release(&has);
    return rc;
}

static void check_completeness(struct work *w) {
    struct rd_round *r = w->round;
    struct rd_completeness *c = &r->completeness;
    struct es_census census = {0};
    *c = (struct rd_completeness){.request = r->request, .node = REP_SERVERS_MAX};
    if (!prepare_answer(w, &census, &c->why))
        return;
    const struct es_census_node *n = census.nodes;
    for (size_t i = 0; i < r->count && c->why.code == 0; i++) {
        if (!r->peers[i].is_member)
            continue;
        assert(n < census.nodes + census.count); /* the census has the members, in the same order */
        if ((n->votes || i == r->self) && check_node(w, &census, n, &c->why) < 0)
            c->node = i;
        n++;
    }
}

/* ---- all of it ---- */

static void maintain(struct work *w) {
    struct rd_round *r = w->round;
    esdb_set_lock_timeout(w->db, LOCK_MS);
    int rc = list_own(w, true);
    if (rc == 0 && r->changed > 0)
        rc = list_own(w, false);
    if (rc == 0 && r->may_copy)
        rc = copy_from_peers(w);
    if (rc == 0 && r->copied > 0)
        rc = list_own(w, false);
    if (rc == 0)
        (void)judge(w);
}

void rd_round_run(struct rd_round *r) {
    assert(r->self < r->count && r->count <= REP_SERVERS_MAX);
    struct work w = {.round = r};
    r->failure = r->untended = (struct esdb_error){0};
    r->copied = r->changed = 0;
    r->has_archives = r->has_more = false;
    mark_suspects(r);
    for (size_t i = 0; i < r->count; i++)
        fetch_list(r, i);
    if (esdb_open(r->store, ESDB_READ, &w.db, &r->failure) == 0)
        maintain(&w);
    for (size_t i = 0; i < r->count; i++)
        if (r->peers[i].is_asked_about)
            judge_on_request(&w, &r->peers[i]);
    if (r->checks_completeness)
        check_completeness(&w);
    es_archive_rules_release(&w.rules);
    esdb_close(w.db);
}

void rd_round_release(struct rd_round *r) {
    for (size_t i = 0; i < REP_SERVERS_MAX; i++)
        es_buffer_release(&r->peers[i].list.keys);
    es_buffer_release(&r->files);
}
