/* proof_verify.c: compares a store with checkpoints, trusting none of its files; see proofs.h.
 *
 * A first walk over the log collects the tombstones. The second builds the tree, and accounts for each event that is hidden,
 * removed or archived. Last, every stream is read through the indexes, and must be what the walk has seen. */
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/base/number.h"
#include "libcore/os/calls.h"
#include "libcore/proof/indexes.h"
#include "libcore/proof/ledger.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/tree.h"
#include "libcore/query/one_event.h"

enum result { OK, NOTE, REMOVAL, UNVERIFIABLE, TAMPERED, RESULTS };

struct named_checkpoint {
    struct es_checkpoint c;
    const char *name;
};

struct archived {
    uint64_t position;      /* first, for es_by_number() */
    struct fmt_entry entry; /* without a digest if there is no salt */
    const char *key;
};

struct audit {
    esdb *db;
    const struct es_audit *o;
    char origin[ES_ORIGIN_ROOM];
    struct named_checkpoint *checkpoints; /* by size */
    size_t next_checkpoint;
    const char *verified_by;          /* the last one that matched */
    uint64_t end, verified, lost_end; /* positions: after the log, that checkpoint, and the last lost event */
    uint64_t proven_end;              /* after the last event that a checkpoint would prove */
    struct es_tree *tree;
    struct es_ledger ledger;
    struct es_archive_entry *archives;
    struct es_archive_manifest manifest; /* of the archive that is being read */
    const char *key;
    struct es_buffer archived; /* struct archived, by position */
    size_t next_archived;
    struct es_preimages scratch;
    unsigned char secret[crypto_shorthash_KEYBYTES];
    uint64_t sum;
    struct es_buffer members; /* of the next finding */
    uint64_t counts[RESULTS];
    bool root_differs, is_overtaken;
    struct esdb_error *err;
};

static int note_tombstone(void *found, const struct esdb_event *e) {
    (void)e;
    *(bool *)found = true;
    return ESDB_END;
}

/* Returns whether a tombstone was appended, or a compaction is at work, of which the first walk knew nothing. */
static bool was_overtaken(const struct audit *a) {
    struct esdb_query q = es_erasures_query(a->end);
    esdb *db = NULL; /* the audit's is in the middle of a walk */
    int lock = es_openat(a->db->dir, "lock", O_RDONLY, 0);
    bool found = lock >= 0 && es_is_locked(lock, ES_LOCK_COMPACTION);
    es_close(&lock);
    q.type_count = 0;
    if (!found && esdb_open(a->db->path, ESDB_EXAMINE, &db, NULL) == 0)
        (void)es_each_event(db, &q, note_tombstone, &found, NULL);
    esdb_close(db);
    return found;
}

/* Accuses nobody of what a scavenge may have done meanwhile, which never changes a root. */
__attribute__((format(printf, 3, 4))) static void report(struct audit *a, enum result r, const char *format, ...) {
    static const char *const words[RESULTS] = {"ok", "note", "removal", "unverifiable", "tampered"};
    char text[2048];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    const bool is_first_alarm = (r == TAMPERED || r == UNVERIFIABLE) && a->counts[r] == 0;
    if (is_first_alarm && !a->root_differs && (a->is_overtaken || was_overtaken(a))) {
        a->is_overtaken = true;
    } else {
        a->counts[r]++;
        a->o->report(words[r], text, a->members.failed ? fmt_text(NULL) : es_buffer_text(&a->members));
    }
    a->members.len = 0;
}

static void report_at(struct audit *a, enum result r, uint64_t position, const char *text, const char *more) {
    es_put_number(&a->members, "position", position);
    report(a, r, "position %" PRIu64 ": %s%s", position, text, more);
}

/* ---- checkpoints ---- */

static int take_checkpoints(struct audit *a) {
    for (size_t i = 0; i < a->o->count; i++) {
        const struct es_proof_file *f = &a->o->checkpoints[i];
        struct es_proof p;
        int rc = es_proof_trust(f, a->o->signers, &p, a->err);
        if (rc >= 0)
            rc = es_checkpoint_belongs(a->db, &p.checkpoint, f->name, a->err);
        if (rc < 0)
            return rc;
        if (p.kind != ES_CHECKPOINT_ALONE)
            return es_fail(a->err, ESDB_EUSAGE, "%s: is a proof, not a checkpoint; use esdb-proof check", f->name);
        a->checkpoints[i] = (struct named_checkpoint){p.checkpoint, f->name};
    }
    qsort(a->checkpoints, a->o->count, sizeof *a->checkpoints, es_by_number);
    return 0;
}

/* root NULL: the log ends before it. */
static void judge_checkpoint(struct audit *a, const struct named_checkpoint *n, const struct es_hash *root) {
    const uint64_t last = n->c.size - 1, first = a->verified <= last ? a->verified : 0;
    const bool was_restored = strcmp(a->origin, n->c.origin) != 0;
    es_put_string(&a->members, "checkpoint", n->name);
    es_put_number(&a->members, "size", n->c.size);
    if (root && es_hash_equal(root, &n->c.root)) {
        a->verified = n->c.size;
        a->verified_by = n->name;
        report(a, OK, "%s: positions 0 to %" PRIu64 " are as they were signed%s", n->name, last,
               was_restored ? ", in another incarnation" : "");
    } else if (root && was_restored && a->lost_end > a->verified) {
        report(a, UNVERIFIABLE, "%s: covers events that are lost", n->name);
    } else if (root) {
        a->root_differs = true;
        report(a, TAMPERED, "%s: something differs in positions %" PRIu64 " to %" PRIu64 "%s%s", n->name, first, last,
               first ? ", after " : "", first ? a->verified_by : "");
    } else {
        a->root_differs = true;
        report(a, TAMPERED, "%s: positions %" PRIu64 " to %" PRIu64 " are missing from the end", n->name, a->end, last);
    }
}

/* ---- archives ---- */

static int take_archived(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct audit *a = context;
    struct archived x = {.position = e->position, .key = a->key};
    (void)line, (void)err;
    if (!fmt_entry_begin(e->stream_id, e->version, &x.entry) ||
        es_start_exempts(&a->tree->start, e->position, &x.entry))
        return 0;
    if (a->manifest.salt && es_digest(&a->scratch, e, a->manifest.salt, &x.entry) < 0)
        return -ENOMEM;
    return es_buffer_add(&a->archived, &x, sizeof x);
}

/* Of another history, readers get only what precedes the fork. Only an erasure may take a version out of an archive. */
static void sift_archive(struct audit *a, const struct es_archive_entry *archive, size_t first, bool is_own) {
    const struct archived *x = (const struct archived *)(void *)a->archived.at;
    const uint64_t end = is_own ? a->end : a->db->settings.restored_position;
    size_t i = first;
    for (; i < a->archived.len / sizeof *x && x[i].position < end; i++) {
        uint64_t version = i > first ? x[i - 1].entry.version + 1 : x[i].entry.version;
        while (version < x[i].entry.version && a->ledger.tombstones &&
               es_tombstones_erased(a->ledger.tombstones, ES_ARCHIVE_STREAM(archive), version))
            version++;
        if (!is_own || version >= x[i].entry.version)
            continue;
        if (es_archive_has_erased(&a->manifest, version))
            report(a, UNVERIFIABLE,
                   "%s: says that version %" PRIu64 " was erased, which only a newer copy of the store can confirm",
                   archive->key, version);
        else
            report(a, TAMPERED, "%s: lacks version %" PRIu64 ", which was not erased", archive->key, version);
    }
    if (i * sizeof *x < a->archived.len)
        report(a, NOTE, "%s: has events that are not of this history, and were not checked", archive->key);
    a->archived.len = i * sizeof *x;
}

static int read_archives(struct audit *a) {
    size_t count = 0;
    int rc = es_archive_entries(a->o->archives, NULL, &a->archives, &count, a->err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const size_t first = a->archived.len / sizeof(struct archived);
        enum es_archive_owner owner;
        struct esdb_error why = {0};
        a->key = a->archives[i].key;
        rc = es_archive_load_own(a->o->archives, a->key, take_archived, a, &a->manifest, &owner, &why);
        if (rc == 0)
            sift_archive(a, &a->archives[i], first, owner == ES_ARCHIVE_OWN);
        es_archive_manifest_release(&a->manifest);
        a->is_overtaken |= rc == ESDB_ENOTFOUND; /* an erasure has given it another key */
        rc = rc == ESDB_ENOTFOUND ? 0 : es_pass_on(a->err, rc, &why);
    }
    if (a->archived.len > 0)
        qsort(a->archived.at, a->archived.len / sizeof(struct archived), sizeof(struct archived), es_by_number);
    return rc;
}

/* Compares the archived copies of an event with its entry. Returns 1 if one matches. */
static int check_archived(struct audit *a, const struct es_slot *s) {
    const struct archived *all = (const struct archived *)(void *)a->archived.at;
    int matches = 0;
    while (a->next_archived < a->archived.len / sizeof *all && all[a->next_archived].position == s->position) {
        const struct archived *x = &all[a->next_archived++];
        struct fmt_entry entry;
        if (es_slot_entry(s, &a->scratch, &entry) < 0)
            return -ENOMEM;
        if (!fmt_entry_has_digest(&x->entry) && s->position < a->tree->start.position)
            report_at(a, UNVERIFIABLE, s->position, "has no salt in the archive ", x->key);
        else if (!fmt_entry_has_digest(&entry) && a->lost_end > 0)
            report_at(a, UNVERIFIABLE, s->position, "is known only from the archive ", x->key);
        else if (memcmp(&x->entry, &entry, sizeof entry) != 0)
            report_at(a, TAMPERED, s->position, "differs in the archive ", x->key);
        else
            matches = 1;
    }
    return matches;
}

/* ---- the log ---- */

/* Adds an event to a->sum, which nobody can predict. */
static int add_to_sum(void *context, const struct esdb_event *e) {
    struct audit *a = context;
    struct es_buffer *text = &a->scratch.text;
    text->len = 0;
    if (es_buffer_add(text, &a->sum, sizeof a->sum) < 0 || es_event_json(e, text) < 0)
        return -ENOMEM;
    return crypto_shorthash((unsigned char *)&a->sum, text->at, text->len, a->secret);
}

static int collect(void *context, const struct es_slot *s) {
    struct audit *a = context;
    if (s->stored && !s->is_present && (s->event.event_type.len > 0 || s->event.event_id.len > 0))
        report_at(a, TAMPERED, s->position, "is marked as erased, but not empty", "");
    if (!s->is_present || !s->has_entry)
        return 0;
    int rc = es_start_take(&a->tree->start, &s->event);
    return rc == 0 ? es_ledger_take(&a->ledger, s, a->err) : rc;
}

static void count_covered(struct es_decision *d, const struct es_slot *s, bool is_archived) {
    if (d->hidden + d->removed == 0) {
        d->first_version = s->entry.version;
        d->first_position = s->position;
    }
    d->last_version = s->entry.version;
    d->last_position = s->position;
    d->hidden += s->is_present;
    d->removed += !s->is_present;
    d->archived += is_archived;
}

static int account(struct audit *a, const struct es_slot *s, bool is_archived) {
    const bool is_exempt = es_start_exempts(&a->tree->start, s->position, &s->entry);
    bool is_final;
    struct es_decision *d = es_ledger_cover(&a->ledger, s, &is_final);
    a->proven_end = s->position + 1;
    if (!s->is_present && !is_exempt && !fmt_entry_has_digest(&s->entry)) {
        a->lost_end = s->position + 1;
        report_at(a, NOTE, s->position, "the log says that a salvage has lost events here", "");
    } else if ((!s->is_present || is_exempt) && !(d && is_final)) {
        report_at(a, TAMPERED, s->position,
                  s->is_present ? "was gone for good, and is back" : "was removed without a decision", "");
    } else if (d && s->entry.version < FMT_ENTRY_WITH_STREAM) {
        if (!is_exempt)
            count_covered(d, s, is_archived);
    } else if (s->is_present) {
        const struct esdb_text name = s->event.stream_id;
        struct es_ledger_stream *stream = es_ledger_find(&a->ledger, fmt_checksum(name.at, name.len));
        if (!stream)
            return es_fail(a->err, ESDB_EUNAVAILABLE, "%s: a segment was replaced meanwhile; try again", a->db->path);
        a->sum = stream->sum;
        int rc = add_to_sum(a, &s->event);
        stream->sum = a->sum;
        return rc;
    }
    return 0;
}

static int examine(void *context, const struct es_slot *s) {
    struct audit *a = context;
    const int matches = check_archived(a, s);
    int rc = matches < 0 ? matches : es_tree_add(a->tree, s);
    if (rc == 0 && a->tree->preimage.mended) /* only older versions wrote such events */
        report_at(a, s->position < a->tree->start.position ? NOTE : TAMPERED, s->position, "is not compact JSON", "");
    if (rc == 0 && s->has_entry)
        rc = account(a, s, matches > 0);
    while (rc == 0 && a->next_checkpoint < a->o->count &&
           a->checkpoints[a->next_checkpoint].c.size == s->position + 1) {
        struct es_hash root;
        rc = es_tree_hash(a->tree, 0, s->position + 1, &root, a->err);
        if (rc == 0)
            judge_checkpoint(a, &a->checkpoints[a->next_checkpoint++], &root);
    }
    return rc;
}

static void list_decision(struct audit *a, const struct es_ledger_stream *s, const struct es_decision *d) {
    const struct esdb_text name = s->name.at ? s->name : FMT_TEXT("(name forgotten)");
    const time_t seconds = (time_t)(d->epoch_us / 1000000);
    struct es_buffer *m = &a->members;
    char when[48];
    if (d->hidden + d->removed == 0)
        return;
    strftime(when, sizeof when, "%FT%TZ", gmtime_r(&seconds, &(struct tm){0}));
    if (s->name.at)
        es_put_text(m, "stream_id", s->name);
    es_put_formatted(m, "stream_hash", "%016" PRIx64, s->hash);
    es_put_number(m, "first_version", d->first_version);
    es_put_number(m, "last_version", d->last_version);
    es_put_number(m, "first_position", d->first_position);
    es_put_number(m, "last_position", d->last_position);
    es_put_number(m, "hidden", d->hidden);
    es_put_number(m, "removed", d->removed);
    es_put_number(m, "archived", d->archived);
    es_put_string(m, "decision", fmt_tombstone_type(d->state.kind));
    es_put_number(m, "position", d->position);
    es_put_number(m, "epoch_us", d->epoch_us);
    es_put_json(m, "reason", d->reason);
    es_put_bool(m, "signed", d->position < a->verified);
    report(a, REMOVAL,
           "%.*s %" PRIu64 "..%" PRIu64 " (%" PRIu64 " hidden, %" PRIu64 " removed, %" PRIu64
           " archived): %s at %s%s%s%.*s",
           (int)name.len, name.at, d->first_version, d->last_version, d->hidden, d->removed, d->archived,
           fmt_tombstone_type(d->state.kind), when, d->position < a->verified ? "" : ", not signed",
           d->reason.at ? ", reason " : "", (int)d->reason.len, d->reason.at ? d->reason.at : "");
}

/* ---- what readers see ---- */

static int check_stream(struct audit *a, const struct es_ledger_stream *s) {
    struct esdb_query q = es_stream_query(&s->name, 0);
    for (const struct es_decision *d = s->forgotten; d; d = d->older)
        list_decision(a, s, d);
    for (const struct es_decision *d = s->newest; d; d = d->older)
        list_decision(a, s, d);
    q.to_position = a->end - 1;
    a->sum = 0;
    int rc = s->name.at ? es_each_event(a->db, &q, add_to_sum, a, a->err) : 0;
    if (rc == 0 && a->sum != s->sum)
        report(a, TAMPERED, "%.*s: the indexes show other events than the log has", (int)s->name.len, s->name.at);
    return rc;
}

/* An index that is missing misleads nobody. */
static int take_finding(void *context, const struct esdb_finding *f) {
    struct audit *a = context;
    struct stat st;
    if (f->kind == ESDB_FINDING_DAMAGE ||
        (f->kind == ESDB_FINDING_DERIVED && es_fstatat(a->db->dir, f->file, &st) == 0))
        report(a, TAMPERED, "%s, offset %" PRIu64 ": %s", f->file, f->offset, f->text);
    return 0;
}

static int check_indexes(struct audit *a) {
    struct esdb_error why = {0};
    int rc = es_indexes_check(a->db, &why);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(a->err, rc, &why);
    report(a, TAMPERED, "%s", why.text);
    return 0;
}

/* No alarm: a backup or a node may lack archives, and the decisions to remove their events are listed. */
static int note_missing_archive(struct audit *a) {
    struct esdb_error why = {0};
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL;
    int rc = esdb_archive_is_whole(a->o->archives, &all, &why);
    if (rc != 1)
        return es_pass_on(a->err, rc, &why);
    report(a, NOTE, "%s", why.text);
    return 0;
}

static int run(struct audit *a) {
    const struct esdb_verify_options findings = {.finding = take_finding, .context = a};
    struct esdb_verify_result totals;
    int rc = take_checkpoints(a);
    if (rc == 0)
        rc = es_random(a->secret, sizeof a->secret);
    if (rc == 0)
        rc = esdb_end_position(a->db, &a->end, a->err);
    if (rc == 0)
        rc = es_slots_each(a->db, 0, a->end, collect, a, a->err);
    if (rc == 0)
        rc = read_archives(a);
    if (rc == 0)
        rc = es_slots_each(a->db, 0, a->end, examine, a, a->err);
    while (rc == 0 && a->next_checkpoint < a->o->count)
        judge_checkpoint(a, &a->checkpoints[a->next_checkpoint++], NULL);
    if (rc == 0)
        rc = check_indexes(a);
    if (rc == 0)
        rc = note_missing_archive(a);
    for (size_t i = 0; rc == 0 && es_ledger_at(&a->ledger, i); i++)
        rc = check_stream(a, es_ledger_at(&a->ledger, i));
    if (rc == 0)
        rc = esdb_verify(a->db, &findings, &totals, a->err);
    return rc == 0 ? es_buffer_check(&a->members) : rc;
}

static int conclude(struct audit *a) {
    const char *path = a->db->path;
    if (a->counts[TAMPERED] == 0 && a->is_overtaken)
        return es_fail(a->err, ESDB_EUNAVAILABLE, "%s: events were removed meanwhile; try again, or verify a copy",
                       path);
    if (a->counts[TAMPERED] > 0)
        return es_fail(a->err, ESDB_ECORRUPT, "%s: is not the history that was signed", path);
    if (a->counts[UNVERIFIABLE] > 0)
        return es_fail(a->err, ESDB_EINCOMPLETE, "%s: could not be verified completely", path);
    if (a->proven_end > a->verified)
        report(a, NOTE, "positions %" PRIu64 " to %" PRIu64 " are newer than these checkpoints", a->verified,
               a->end - 1);
    return 0;
}

int es_proofs_verify(esdb *db, const struct es_audit *o, struct esdb_error *err) {
    struct audit a = {.db = db, .o = o, .tree = es_tree_new(db), .err = err};
    es_origin_print(&db->settings, a.origin);
    a.checkpoints = calloc(o->count, sizeof *a.checkpoints);
    int rc = a.tree && a.checkpoints ? run(&a) : -ENOMEM;
    rc = rc < 0 ? es_fail(err, rc, "%s", db->path) : conclude(&a);
    es_tree_free(a.tree);
    es_ledger_release(&a.ledger);
    es_preimages_release(&a.scratch);
    es_buffer_release(&a.archived);
    es_buffer_release(&a.members);
    free(a.archives);
    free(a.checkpoints);
    return rc;
}
