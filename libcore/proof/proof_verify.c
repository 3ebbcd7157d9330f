/* proof_verify.c: compares a store with checkpoints, trusting none of its files; see proofs.h.
 *
 * A matching root shows that the entries are those that were signed. It does not show that readers get those events:
 * one could have been replaced by its entry, altered in an archive, or left out of an index. Hence four steps:
 *
 *   1. A first walk over the log collects the tombstones, which come after the events that they cover.
 *   2. The archives are read, and the entries of their events are computed.
 *   3. A second walk builds the tree and compares it with the checkpoints. It accounts for each event that is hidden,
 *      removed or archived, and adds each visible one to a sum for its stream.
 *   4. Every stream is read through the indexes, and must give the same sum. The sums are keyed with a random secret, so
 *      a forger cannot prepare other events that have the same one. */
#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive_catalog.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/files/lock_probe.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/proof/indexes.h"
#include "libcore/proof/ledger.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/tree.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

enum result { OK, NOTE, REMOVAL, UNVERIFIABLE, TAMPERED, RESULTS };

struct named_checkpoint {
    struct es_checkpoint c; /* first, for es_by_number() */
    const char *name;
};

struct archived {
    uint64_t position;      /* first, for es_by_number() */
    struct fmt_entry entry; /* without a digest if there is no salt */
    const char *key;
};

struct audit {
    esdb *db;
    const struct es_audit *options;
    struct esdb_error *err;
    char origin[ES_ORIGIN_ROOM];

    struct named_checkpoint *checkpoints; /* by size */
    size_t next_checkpoint;
    const char *verified_by; /* the last one that matched */
    uint64_t verified;       /* its size */

    uint64_t end;        /* of the log when the audit began */
    uint64_t lost_end;   /* the position after the last lost event */
    uint64_t proven_end; /* the position after the last event that a checkpoint would prove */
    struct es_tree *tree;
    struct es_ledger ledger;

    struct es_pool keys;
    struct es_archive_manifest manifest; /* of the archive that is being read */
    const char *key;                     /* likewise */
    struct es_buffer archived;           /* struct archived, by position */
    size_t next_archived;

    struct es_preimages scratch;
    unsigned char secret[crypto_shorthash_KEYBYTES];
    uint64_t sum; /* of the stream at hand */

    struct es_buffer members; /* of the next finding */
    uint64_t counts[RESULTS];
    bool has_checkpoints; /* all are genuine, and of this store */
    bool root_differs;    /* from that of a checkpoint */
    bool is_overtaken;    /* events may have been removed during the audit */
};

static int note_tombstone(void *found, const struct esdb_event *e) {
    (void)e;
    *(bool *)found = true;
    return ESDB_END;
}

/* Returns whether a tombstone was appended, or a compaction is at work, of which the first walk knew nothing. */
static bool was_overtaken(const struct audit *a) {
    if (es_lock_is_held(a->db, ES_LOCK_COMPACTION))
        return true;
    esdb *db = NULL; /* the audit's own handle is in the middle of a walk */
    if (es_open(a->db->path, ESDB_EXAMINE, &db, NULL) != 0)
        return false;

    struct esdb_query q = es_erasures_query(a->end);
    q.type_count = 0; /* tombstones of every kind */
    bool found = false;
    (void)es_each_event(db, &q, note_tombstone, &found, NULL);
    esdb_close(db);
    return found;
}

/* A scavenge during the audit can look like tampering, except that it never changes a root. */
static bool may_be_false_alarm(const struct audit *a, enum result r) {
    const bool is_first_alarm = (r == TAMPERED || r == UNVERIFIABLE) && a->counts[r] == 0;
    if (!is_first_alarm || a->root_differs)
        return false;
    return a->is_overtaken || was_overtaken(a);
}

/* Passes a finding to the caller, together with a->members, which it empties. */
__attribute__((format(printf, 3, 4))) static void report(struct audit *a, enum result r, const char *format, ...) {
    static const char *const words[RESULTS] = {
        [OK] = "ok", [NOTE] = "note", [REMOVAL] = "removal", [UNVERIFIABLE] = "unverifiable", [TAMPERED] = "tampered",
    };
    char text[2048];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    if (may_be_false_alarm(a, r)) {
        a->is_overtaken = true;
    } else {
        const struct esdb_text members = a->members.failed ? fmt_text(NULL) : es_buffer_text(&a->members);
        a->counts[r]++;
        a->options->report(words[r], text, members);
    }
    a->members.len = 0;
}

static void report_at(struct audit *a, enum result r, uint64_t position, const char *text, const char *more) {
    es_put_number(&a->members, "position", position);
    report(a, r, "position %" PRIu64 ": %s%s", position, text, more);
}

/* ---- checkpoints ---- */

static int take_checkpoints(struct audit *a) {
    for (size_t i = 0; i < a->options->count; i++) {
        const struct es_proof_file *f = &a->options->checkpoints[i];
        struct es_proof p;
        int rc = es_proof_trust(f, a->options->signers, &p, a->err);
        if (rc >= 0)
            rc = es_checkpoint_belongs(a->db, &p.checkpoint, f->name, a->err);
        if (rc < 0)
            return rc;
        if (p.kind != ES_CHECKPOINT_ALONE)
            return es_fail(a->err, ESDB_EUSAGE, "%s: is a proof, not a checkpoint; use esdb-proof check", f->name);
        a->checkpoints[i] = (struct named_checkpoint){.c = p.checkpoint, .name = f->name};
    }
    qsort(a->checkpoints, a->options->count, sizeof *a->checkpoints, es_by_number);
    return 0;
}

/* Compares the next checkpoint with the root that the log has at its size. `root` is NULL if the log is shorter. */
static void judge_next_checkpoint(struct audit *a, const struct es_hash *root) {
    assert(a->next_checkpoint < a->options->count);
    const struct named_checkpoint *n = &a->checkpoints[a->next_checkpoint++];
    assert(a->verified <= n->c.size); /* they are sorted */
    const uint64_t last = n->c.size - 1;
    const bool was_restored = strcmp(a->origin, n->c.origin) != 0;
    es_put_string(&a->members, "checkpoint", n->name);
    es_put_number(&a->members, "size", n->c.size);

    if (!root) {
        a->root_differs = true;
        report(a, TAMPERED, "%s: positions %" PRIu64 " to %" PRIu64 " are missing from the end", n->name, a->end, last);
        return;
    }
    if (es_hash_equal(root, &n->c.root)) {
        a->verified = n->c.size;
        a->verified_by = n->name;
        report(a, OK, "%s: positions 0 to %" PRIu64 " are as they were signed%s", n->name, last,
               was_restored ? ", in another incarnation" : "");
        return;
    }
    if (was_restored && a->lost_end > a->verified) {
        report(a, UNVERIFIABLE, "%s: covers events that are lost", n->name);
        return;
    }

    a->root_differs = true;
    const bool smaller_one_matched = a->verified > 0 && a->verified < n->c.size;
    if (smaller_one_matched)
        report(a, TAMPERED, "%s: something differs in positions %" PRIu64 " to %" PRIu64 ", after %s", n->name,
               a->verified, last, a->verified_by);
    else
        report(a, TAMPERED, "%s: something differs in positions 0 to %" PRIu64, n->name, last);
}

/* Judges the checkpoints of the size that the tree has just reached. */
static int judge_checkpoints_at(struct audit *a, uint64_t size) {
    while (a->next_checkpoint < a->options->count && a->checkpoints[a->next_checkpoint].c.size == size) {
        struct es_hash root;
        int rc = es_tree_hash(a->tree, 0, size, &root, a->err);
        if (rc != 0)
            return rc;
        judge_next_checkpoint(a, &root);
    }
    return 0;
}

/* ---- archives ---- */

static size_t archived_count(const struct audit *a) {
    return a->archived.len / sizeof(struct archived);
}

static const struct archived *archived_at(const struct audit *a, size_t nth) {
    assert(nth < archived_count(a));
    return (const struct archived *)(void *)a->archived.at + nth;
}

static int take_archived(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct audit *a = context;
    struct archived x = {.position = e->position, .key = a->key};
    (void)line;
    (void)err;
    if (!fmt_entry_begin(e->stream_id, e->version, &x.entry))
        return 0;
    if (es_start_exempts(&a->tree->start, e->position, &x.entry))
        return 0;
    if (a->manifest.salt && es_digest(&a->scratch, e, a->manifest.salt, &x.entry) < 0)
        return -ENOMEM;
    return es_buffer_add(&a->archived, &x, sizeof x);
}

/* Only an erasure may take a version out of an archive. Reports the first of from .. end - 1 that was not erased. */
static void check_gap(struct audit *a, const struct es_listed_archive *archive, uint64_t from, uint64_t end) {
    const struct es_tombstones *tombstones = a->ledger.tombstones;
    for (uint64_t version = from; version < end; version++) {
        if (tombstones && es_tombstones_erased(tombstones, archive->stream, version))
            continue;
        if (es_archive_has_erased(&a->manifest, version))
            report(a, UNVERIFIABLE,
                   "%s: says that version %" PRIu64 " was erased, which only a newer copy of the store can confirm",
                   a->key, version);
        else
            report(a, TAMPERED, "%s: lacks version %" PRIu64 ", which was not erased", a->key, version);
        return;
    }
}

/* Checks the archive whose events begin at `first` in a->archived for gaps, and drops those that are not of this history.
 * From an archive of another history, readers get only what precedes the fork. */
static void sift_archive(struct audit *a, const struct es_listed_archive *archive, size_t first, bool is_own) {
    const uint64_t end = is_own ? a->end : es_archive_common_end(a->db, &a->manifest, NULL);
    size_t kept = first;
    while (kept < archived_count(a) && archived_at(a, kept)->position < end)
        kept++;

    for (size_t i = first + 1; is_own && i < kept; i++) {
        const uint64_t expected = archived_at(a, i - 1)->entry.version + 1;
        check_gap(a, archive, expected, archived_at(a, i)->entry.version);
    }
    if (kept < archived_count(a))
        report(a, NOTE, "%s: has events that are not of this history, and were not checked", a->key);
    a->archived.len = kept * sizeof(struct archived);
}

static int read_archive(struct audit *a, const struct es_listed_archive *archive) {
    const size_t first = archived_count(a);
    enum es_archive_owner owner;
    struct esdb_error why = {0};
    char room[FMT_ARCHIVE_KEY_ROOM];
    es_listed_archive_key(archive, room);
    struct esdb_text key = {room, strlen(room) + 1};
    if (es_pool_keep(&a->keys, &key) < 0)
        return -ENOMEM;
    a->key = key.at;
    int rc = es_archive_load_own(archive->location, a->key, take_archived, a, &a->manifest, &owner, &why);
    if (rc == 0)
        sift_archive(a, archive, first, owner == ES_ARCHIVE_OWN);
    es_archive_manifest_release(&a->manifest);
    if (rc == ESDB_ENOTFOUND) { /* an erasure has given it another key */
        a->is_overtaken = true;
        return 0;
    }
    return es_pass_on(a->err, rc, &why);
}

static int read_archives(struct audit *a) {
    struct es_archive_catalog catalog;
    int rc = es_archive_catalog_load(a->options->archives, ES_LOCATION_FORMER, NULL, &catalog, a->err);
    for (size_t i = 0; rc == 0 && i < catalog.count; i++)
        rc = read_archive(a, &catalog.archives[i]);
    es_archive_catalog_release(&catalog);
    if (archived_count(a) > 0)
        qsort(a->archived.at, archived_count(a), sizeof(struct archived), es_by_number);
    return rc;
}

/* Compares the archived copies of an event with its entry. *is_archived tells whether one matches. */
static int check_archived(struct audit *a, const struct es_slot *s, bool *is_archived) {
    *is_archived = false;
    for (; a->next_archived < archived_count(a); a->next_archived++) {
        const struct archived *x = archived_at(a, a->next_archived);
        if (x->position != s->position)
            break;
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
            *is_archived = true;
    }
    return 0;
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

/* The visitor of the first walk. */
static int collect(void *context, const struct es_slot *s) {
    struct audit *a = context;
    const bool is_emptied = s->stored && !s->is_present;
    if (is_emptied && (s->event.event_type.len > 0 || s->event.event_id.len > 0))
        report_at(a, TAMPERED, s->position, "is marked as erased, but not empty", "");
    if (!s->is_present || !s->has_entry)
        return 0;
    int rc = es_start_take(&a->tree->start, &s->event);
    if (rc != 0)
        return rc;
    return es_ledger_take(&a->ledger, s, a->err);
}

static void count_covered(struct es_decision *d, const struct es_slot *s, bool is_archived) {
    if (d->hidden + d->removed == 0) {
        d->first_version = s->entry.version;
        d->first_position = s->position;
    }
    d->last_version = s->entry.version;
    d->last_position = s->position;
    if (s->is_present)
        d->hidden++;
    else
        d->removed++;
    if (is_archived)
        d->archived++;
}

/* Adds an event that readers must see to the sum of its stream. */
static int count_visible(struct audit *a, const struct esdb_event *e) {
    const uint64_t hash = fmt_checksum(e->stream_id.at, e->stream_id.len);
    struct es_ledger_stream *stream = es_ledger_find(&a->ledger, hash);
    if (!stream)
        return es_fail(a->err, ESDB_EUNAVAILABLE, "%s: a segment was replaced meanwhile; try again", a->db->path);
    a->sum = stream->sum;
    int rc = add_to_sum(a, e);
    stream->sum = a->sum;
    return rc;
}

/* Decides whether an event was lost, is gone without a decision, is covered by one, or is visible. */
static int account(struct audit *a, const struct es_slot *s, bool is_archived) {
    const bool is_exempt = es_start_exempts(&a->tree->start, s->position, &s->entry);
    bool is_final;
    struct es_decision *d = es_ledger_cover(&a->ledger, s, &is_final);
    a->proven_end = s->position + 1;

    const bool is_lost = !s->is_present && !is_exempt && !fmt_entry_has_digest(&s->entry);
    if (is_lost) {
        a->lost_end = s->position + 1;
        report_at(a, NOTE, s->position, "the log says that a salvage has lost events here", "");
        return 0;
    }

    const bool counts_as_gone = !s->is_present || is_exempt;
    const bool may_be_gone = d && is_final;
    if (counts_as_gone && !may_be_gone) {
        const char *text = s->is_present ? "was gone for good, and is back" : "was removed without a decision";
        report_at(a, TAMPERED, s->position, text, "");
        return 0;
    }

    const bool is_user_event = s->entry.version < FMT_ENTRY_WITH_STREAM;
    if (d && is_user_event) {
        if (!is_exempt)
            count_covered(d, s, is_archived);
        return 0;
    }
    if (s->is_present)
        return count_visible(a, &s->event);
    return 0;
}

/* The visitor of the second walk. */
static int examine(void *context, const struct es_slot *s) {
    struct audit *a = context;
    bool is_archived;
    int rc = check_archived(a, s, &is_archived);
    if (rc == 0)
        rc = es_tree_add(a->tree, s);
    if (rc != 0)
        return rc;

    if (a->tree->preimage.mended) { /* only older versions wrote such events */
        const bool precedes_proofs = s->position < a->tree->start.position;
        report_at(a, precedes_proofs ? NOTE : TAMPERED, s->position, "is not compact JSON", "");
    }
    if (s->has_entry)
        rc = account(a, s, is_archived);
    if (rc != 0)
        return rc;
    return judge_checkpoints_at(a, s->position + 1);
}

static void put_decision(struct es_buffer *m, const struct es_ledger_stream *s, const struct es_decision *d,
                         bool is_signed) {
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
    es_put_bool(m, "signed", is_signed);
}

/* Reports a decision, unless it covers no event. */
static void list_decision(struct audit *a, const struct es_ledger_stream *s, const struct es_decision *d) {
    if (d->hidden + d->removed == 0)
        return;
    const bool is_signed = d->position < a->verified;
    put_decision(&a->members, s, d, is_signed);

    char when[ES_RFC3339_ROOM];
    es_rfc3339(d->epoch_us, ES_TO_SECONDS, when);

    const struct esdb_text name = s->name.at ? s->name : FMT_TEXT("(name forgotten)");
    const char *caveat = is_signed ? "" : ", not signed";
    const char *reason_label = d->reason.at ? ", reason " : "";
    const struct esdb_text reason = d->reason.at ? d->reason : FMT_TEXT("");
    report(a, REMOVAL,
           "%.*s %" PRIu64 "..%" PRIu64 " (%" PRIu64 " hidden, %" PRIu64 " removed, %" PRIu64
           " archived): %s at %s%s%s%.*s",
           (int)name.len, name.at, d->first_version, d->last_version, d->hidden, d->removed, d->archived,
           fmt_tombstone_type(d->state.kind), when, caveat, reason_label, (int)reason.len, reason.at);
}

/* ---- what readers see ---- */

static int check_stream(struct audit *a, const struct es_ledger_stream *s) {
    for (const struct es_decision *d = s->forgotten; d; d = d->older)
        list_decision(a, s, d);
    for (const struct es_decision *d = s->newest; d; d = d->older)
        list_decision(a, s, d);

    int rc = 0;
    a->sum = 0;
    if (s->name.at) {
        struct esdb_query q = es_stream_query(&s->name, 0);
        q.to_position = a->end - 1;
        rc = es_each_event(a->db, &q, add_to_sum, a, a->err);
    }
    if (rc == 0 && a->sum != s->sum)
        report(a, TAMPERED, "%.*s: the indexes show other events than the log has", (int)s->name.len, s->name.at);
    return rc;
}

/* An index that is missing misleads nobody. */
static int take_finding(void *context, const struct esdb_finding *f) {
    struct audit *a = context;
    struct stat st;
    const bool is_wrong_index = f->kind == ESDB_FINDING_DERIVED && es_fstatat(a->db->dir, f->file, &st) == 0;
    if (f->kind == ESDB_FINDING_DAMAGE || is_wrong_index)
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
    int rc = esdb_archive_is_whole(a->options->archives, &all, &why);
    if (rc != 1)
        return es_pass_on(a->err, rc, &why);
    report(a, NOTE, "%s", why.text);
    return 0;
}

static int run(struct audit *a) {
    const struct esdb_verify_options findings = {.finding = take_finding, .context = a};
    struct esdb_verify_result totals;
    int rc = take_checkpoints(a);
    a->has_checkpoints = rc == 0;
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
    while (rc == 0 && a->next_checkpoint < a->options->count)
        judge_next_checkpoint(a, NULL);

    if (rc == 0)
        rc = check_indexes(a);
    if (rc == 0)
        rc = note_missing_archive(a);
    for (size_t i = 0; rc == 0 && es_ledger_at(&a->ledger, i); i++)
        rc = check_stream(a, es_ledger_at(&a->ledger, i));
    if (rc == 0)
        rc = esdb_verify(a->db, &findings, &totals, a->err);
    if (rc == 0)
        rc = es_buffer_check(&a->members);
    return rc;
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

static void put_success(const struct audit *a, struct es_buffer *out) {
    es_buffer_printf(out, "Verified: positions 0 to %" PRIu64 " are as they were signed", a->verified - 1);
    if (a->counts[REMOVAL] > 0)
        es_buffer_printf(out, ", apart from %" PRIu64 " recorded removal%s", a->counts[REMOVAL],
                         a->counts[REMOVAL] == 1 ? "" : "s");
    if (a->proven_end > a->verified)
        es_buffer_add_string(out, "; these checkpoints do not cover the later events");
    es_buffer_add_string(out, ".");
}

static void put_verdict(const struct audit *a, int rc, struct es_buffer *out) {
    if (rc == 0)
        put_success(a, out);
    else if (rc == ESDB_ECORRUPT && !a->has_checkpoints)
        es_buffer_add_string(out, "Not verified: a checkpoint was altered, or is of another key or store.");
    else if (rc == ESDB_ECORRUPT || a->counts[TAMPERED] > 0)
        es_buffer_add_string(out, "Not verified: the store was altered or damaged.");
    else if (rc == ESDB_EINCOMPLETE)
        es_buffer_add_string(out, "Not verified: a part of the history cannot be compared with what was signed.");
}

int es_proofs_verify(esdb *db, const struct es_audit *options, struct es_buffer *verdict, struct esdb_error *err) {
    struct audit a = {.db = db, .options = options, .tree = es_tree_new(db), .err = err};
    es_origin_print(&db->settings, a.origin);
    a.checkpoints = calloc(options->count, sizeof *a.checkpoints);

    int rc = -ENOMEM;
    if (a.tree && a.checkpoints)
        rc = run(&a);
    if (rc < 0)
        rc = es_fail(err, rc, "%s", db->path);
    else
        rc = conclude(&a);
    put_verdict(&a, rc, verdict);

    es_tree_free(a.tree);
    es_ledger_release(&a.ledger);
    es_preimages_release(&a.scratch);
    es_buffer_release(&a.archived);
    es_buffer_release(&a.members);
    es_pool_release(&a.keys);
    free(a.checkpoints);
    return rc;
}
