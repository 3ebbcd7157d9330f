/* archive.h: internal interface of archives. An archive contains events of one stream as JSON lines and a manifest, in
 * a tar file compressed with zstd (format/ARCHIVE.md). The public functions are in esdb.h.
 *
 *   archive_place.c      stores archives in a directory or through a command
 *   archive_file.c       writes events to a file and reads them back; checks everything that can be checked
 *   archive_scratch.c    holds drafts and other temporary files, and chooses their file system
 *   archive_child.c      runs the helper that packs and unpacks such a file
 *   archive_line.c       parses a line into an event
 *   archive_manifest.c   prints and parses manifests
 *   archive_owner.c      decides whose an archive is
 *   archive_note.c       writes and reads what the store records about archives and their places
 *   archive_outdated.c   decides which of these places an erasure has yet to reach
 *   archive_plan.c       archives all cuts of a plan, and refuses the streams that a place cannot keep
 *   archive_vanished.c   notices before that if the place has lost its archives
 *   archive_cut.c        archives what scavenging removes
 *   archive_erase.c      removes erased events and permanently deleted streams
 *   archive_index.c      tells which archives an erasure need not open
 *   archive_presence.c   tells an erasure whether archives are missing
 *   archive_list.c       lists archives
 *   archive_check.c      finds archives that a query needs and that are missing
 *   archive_audit.c      compares all archives with what the log says was archived
 *   archive_restore.c    appends archived events to a log again
 *   archive_delete.c     deletes an archive on purpose
 *   archive_expiry.c     deletes the archives that are older than a time
 *   archive_give_up.c    records that a lost archive or place is not expected any more
 *   archive_moved.c      records that archives were moved to another place
 *   archive_relocate.c   does that on request, and changes the policies
 *   archive_verify.c     reports an audit as the findings of a verification
 *
 * archive_cluster.h has what a replicated store needs besides. */
#ifndef ES_ARCHIVE_H
#define ES_ARCHIVE_H

#include "format/archive_key.h"
#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/archive/archive_child.h"
#include "libcore/archive/locations/recorded_places.h"
#include "libcore/base/hash_index.h"
#include "libcore/base/json_writer.h"
#include "libcore/files/handle.h"
#include "libcore/files/lock_file.h"
#include "libcore/store/archive_deletions.h"

#define ES_ARCHIVE_EVENTS "events.jsonl"
#define ES_ARCHIVE_SALTS "salts"
#define ES_ARCHIVE_MANIFEST "manifest.json"
#define ES_ARCHIVE_SIZE (16u << 20)      /* size of lines at which another archive begins; a reader holds whole ones */
#define ES_ARCHIVE_LINE_MAX (32u << 20)  /* an event of 16 MiB in base64 */
#define ES_ARCHIVE_SIZE_MAX (288u << 20) /* maximum size of lines when reading; releases before 1.0 wrote so much */
#define ES_ARCHIVE_MANIFEST_MAX (1u << 20)

struct esdb_archive {
    esdb *db;
    char *where;   /* as given, for messages; owned */
    char *command; /* points into where; NULL: a directory */
    int dir;       /* -1: does not exist yet, or a command is used */
    bool own;      /* the store's own folder, in which other users may create links */
    bool writable;
    bool is_synced_later;       /* whoever creates folders directly in `dir` syncs it afterwards */
    struct es_lock_file lock;   /* in dir, if writable */
    esdb_archive *next;         /* in db->archives */
    esdb_archive *companion;    /* owned: the rest of a chain (archive_policy_places.h) */
    struct es_archive_set *set; /* owned: it stands for all locations (archive_set.h); NULL: for one */
    bool is_only_configured;    /* for all stores of the machine; this one has never archived there */
    enum { ES_NOT_ASKED, ES_KNOWN, ES_UNKNOWN } standing; /* es_archive_is_known() */
    struct es_buffer verdicts;                            /* archive_owner.c */
    struct es_hash_index verdicts_by_key;
    struct es_tar_helper packer, unpacker; /* two, so that no file from elsewhere can affect what is written */
    struct es_buffer written;              /* keys that the latest plan has saved, each followed by a newline */
    struct esdb_codec codec;               /* of new archives */
    void (*saved)(void *context, struct esdb_text stream_id, const char *key); /* may be NULL */
    void *context;
    /* Only for the target of a continuous backup, which has other keys and no lock, and whose objects fit in memory. */
    const struct es_command_limits *target;
    const char *temporary; /* the name of an object while it is written */
    const char *listed;    /* keys outside this folder need not be listed; may be NULL */
};

/* The stream of a manifest or an entry. */
#define ES_ARCHIVE_STREAM(x) ((struct esdb_text){(x)->stream, (x)->stream_len})

/* ---- unnamed temporary files ---- */

struct es_scratch {
    int fd; /* -1: not created yet */
    uint64_t len;
    struct es_buffer tail;       /* last bytes, not written yet */
    struct es_buffer line, room; /* of the event that was read last */
    const esdb_archive *place;   /* that will keep the contents; borrowed. NULL, also once the file is there: $TMPDIR */
};
#define ES_SCRATCH_NONE {.fd = -1}
int es_scratch_add(struct es_scratch *s, const void *bytes, size_t len, struct esdb_error *err);
int es_scratch_flush(struct es_scratch *s, struct esdb_error *err); /* call before es_pread of s->fd */
/* Reports a failed system call on s->fd, and returns rc. */
int es_scratch_fail(const struct es_scratch *s, int rc, struct esdb_error *err);
/* Reads the event of a line that was added and flushed. It is valid until the next call. */
int es_scratch_event(struct es_scratch *s, uint64_t at, uint32_t len, struct esdb_event *out, struct esdb_error *err);
void es_scratch_release(struct es_scratch *s);

/* ---- storage ---- */

/* Opens an archive for reading from its beginning. The caller owns *fd. ESDB_ENOTFOUND. */
int es_archive_get(esdb_archive *a, const char *key, int *fd, struct esdb_error *err);
/* Stores the file's bytes durably under the key, replacing existing ones. */
int es_archive_put(esdb_archive *a, const char *key, int fd, uint64_t len, struct esdb_error *err);
/* Checks that there is an archive with the key, whoever owns it. ESDB_ENOTFOUND. */
int es_archive_find(esdb_archive *a, const char *key, struct esdb_error *err);
/* Returns whether the location is the store's own folder, by whatever name. */
bool es_archive_is_in_store(const esdb_archive *a);
bool es_archive_is_same(const esdb_archive *a, const esdb_archive *b); /* directory, by whatever name */
/* Deletes an archive, whoever owns it, and does not record this in the store. */
int es_archive_remove(esdb_archive *a, const char *key, struct esdb_error *err);
/* Fails if permissions or a read-only file system forbid that. Changes nothing. Not for a command. */
int es_archive_check_removable(esdb_archive *a, const char *key, struct esdb_error *err);
/* Creates the folder if it does not exist. */
int es_archive_make(esdb_archive *a, struct esdb_error *err);
/* Creates the folders of a path in a->dir durably, up to its last slash. Returns a descriptor of the innermost, or -errno. */
int es_archive_make_folders(const esdb_archive *a, const char *path);
/* Lets other processes change the folder. It cannot be used until es_archive_make() has locked it again. */
void es_archive_unlock(esdb_archive *a);
/* Calls fn for every name, in no particular order. Not all of them need be keys. In a place that is open for writing, also
 * removes what interrupted writes have left. */
int es_archive_keys(esdb_archive *a, int (*fn)(void *context, const char *key), void *context, struct esdb_error *err);
/* The same, but may leave out the names that are not of these streams. No stream may be given twice. */
int es_archive_keys_of(esdb_archive *a, const struct esdb_text *streams, size_t count,
                       int (*fn)(void *context, const char *key), void *context, struct esdb_error *err);

/* ---- manifests ---- */

struct es_archive_manifest {
    char stream[FMT_STREAM_NAME_MAX];
    size_t stream_len;
    uint64_t from, to, count;
    uint64_t first_position, last_position, first_epoch_us, last_epoch_us;
    uint64_t size;   /* of the lines */
    char digest[33]; /* of the lines: XXH3-128, as xxh128sum prints it */
    unsigned char store_id[16];
    bool has_incarnation;    /* archives of older versions lack it */
    uint64_t incarnation;    /* of the last event, as returned by esdb_fork_of */
    uint64_t history;        /* es_archive_probe_history() its last position; 0: not named. It is in the tar header */
    struct es_buffer erased; /* JSON objects, separated by commas: events that were erased from the archive */
    char salts_digest[33];   /* "": it has no salts */
    struct es_buffer salts;
    bool is_lz4;               /* of the file; a draft that has this set is packed with lz4 too */
    const unsigned char *salt; /* of the event that an es_archive_take is given; NULL: none */
};
void es_archive_manifest_release(struct es_archive_manifest *m);
/* Returns whether the manifest lists the version as erased. */
bool es_archive_has_erased(const struct es_archive_manifest *m, uint64_t version);
int es_archive_manifest_print(const struct es_archive_manifest *m, struct es_buffer *out);
/* Returns NULL, or what is wrong: static text, or es_no_memory. */
const char *es_archive_manifest_parse(struct esdb_text text, struct es_archive_manifest *out);

/* ---- files ---- */

/* An archive that is being written. */
struct es_archive_draft {
    struct es_scratch lines;
    struct es_archive_manifest manifest;
    XXH3_state_t *hash; /* owned */
    struct es_buffer line;
    struct es_buffer hashes; /* for archive_index.h */
};
int es_draft_begin(struct es_archive_draft *d, const esdb_archive *a, struct esdb_text stream, struct esdb_error *err);
/* salt: NULL for all events, or for none. */
int es_draft_add(struct es_archive_draft *d, const struct esdb_event *e, const unsigned char *salt,
                 struct esdb_error *err);
void es_draft_release(struct es_archive_draft *d);

/* Writes the archive under its key, unless an equal one exists, and reads it back. `instead`: key of the archive from
 * which it was made, which may be replaced; NULL: none. ESDB_ECONFLICT: a different archive has the key. ESDB_ECORRUPT:
 * the existing archive is damaged, and nothing proves that this one has all of its events. */
int es_draft_save(struct es_archive_draft *d, esdb_archive *a, const char *instead, struct esdb_error *err);

/* Reads a whole archive, whoever owns it. fn may receive events before the end was checked; NULL: only checks. The event and the line
 * are valid during the call. The caller releases *m, even after a failure. ESDB_ENOTFOUND: no such archive.
 * ESDB_ECORRUPT: it is damaged, or does not match its key. ESDB_ECONFLICT, with a stream_id: it is the archive of a stream whose
 * name differs only in case. */
typedef int (*es_archive_take)(void *context, const struct esdb_event *e, struct esdb_text line,
                               struct esdb_error *err);
int es_archive_load(esdb_archive *a, const char *key, es_archive_take fn, void *context, struct es_archive_manifest *m,
                    struct esdb_error *err);

/* The same for an open file that claims to have that key. The helper goes on running for the next one. */
int es_archive_load_file(struct es_tar_helper *helper, int fd, const char *key, es_archive_take fn, void *context,
                         struct es_archive_manifest *m, struct esdb_error *err);

/* Reads only the manifest. Nothing has verified it, since only the events can. */
int es_archive_load_manifest(esdb_archive *a, const char *key, struct es_archive_manifest *m, struct esdb_error *err);

/* What es_archive_load() does with an open file, for any thread. */
struct es_archive_reading {
    const char *key;
    const char *name; /* for messages */
    int fd;
    struct es_tar_helper *helper;
    bool wants_only_manifest;
    es_archive_take take;
    /* Returns false for a line that need not be parsed; NULL: all are. The first and the last line always are, because they
     * verify the manifest. */
    bool (*wants)(void *context, struct esdb_text line);
    void *context;
};
int es_archive_unpack(const struct es_archive_reading *r, struct es_archive_manifest *m, struct esdb_error *err);

/* After ESDB_ECORRUPT from es_archive_unpack(): tells the daemon of a cluster, and adds the remedy to the error. */
void es_archive_report_damage(const esdb_archive *a, const char *key, struct esdb_error *err);

/* Parses a line, which must be exactly as esdb_event_json writes it. Returns NULL, or what is wrong: static text. The
 * event's texts point into the line and `room`, which is cleared first. */
const char *es_archive_line(struct esdb_text line, struct es_buffer *room, struct esdb_event *out);

/* ---- owners (archive_owner.c) ---- */

enum es_archive_owner { ES_ARCHIVE_OWN, ES_ARCHIVE_OF_OTHER_HISTORY, ES_ARCHIVE_OF_OTHER_STORE };

/* Returns whether the manifest names this store, in whatever history. */
bool es_archive_is_of(const esdb *db, const struct es_archive_manifest *m);

/* Returns the incarnation in which the event at a position was appended, whether or not the store was ever restored. 0: the
 * log cannot tell. */
uint64_t es_archive_history_at(esdb *db, uint64_t position);
/* The same, as part of a verdict (probe.h). */
uint64_t es_archive_probe_history(esdb *db, uint64_t position, struct esdb_error *failure);

/* Sets the incarnation and the history in *m, the manifest of an archive that has lost some events of `was`. */
void es_archive_carry_history(esdb *db, const struct es_archive_manifest *was, struct es_archive_manifest *m);

/* Returns whether the store certainly never had the stream. */
bool es_archive_never_had(esdb *db, struct esdb_text stream);

/* Fails if an error other than damage keeps the log from being read. */
int es_archive_decide_owner(esdb *db, const struct es_archive_manifest *m, enum es_archive_owner *owner,
                            struct esdb_error *err);
/* The same, but after such an error an archive of another history may count as the store's own. */
enum es_archive_owner es_archive_owner_by(esdb *db, const struct es_archive_manifest *m);

/* For an archive of another history: returns the position before which its events are also this store's. */
uint64_t es_archive_common_end(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure);

/* For an archive in the store's own folder. ESDB_ECORRUPT: it is of another history, and its key hides that archived
 * events of this history are missing. Other errors: that could not be found out. */
int es_archive_check_history(esdb *db, const char *key, const struct es_archive_manifest *m, struct esdb_error *err);

/* Like es_archive_load(), but fn receives no event of another store. fn NULL: reads only as much as *owner needs. */
int es_archive_load_own(esdb_archive *a, const char *key, es_archive_take fn, void *context,
                        struct es_archive_manifest *m, enum es_archive_owner *owner, struct esdb_error *err);
/* The second half of that, for an archive whose loading has returned rc. Returns rc unless the owner is known. */
int es_archive_find_owner(esdb_archive *a, const char *key, int rc, const struct es_archive_manifest *m,
                          enum es_archive_owner *owner, struct esdb_error *err);
int es_archive_owner_of(esdb_archive *a, const char *key, enum es_archive_owner *owner, struct esdb_error *err);

/* Returns whether an archive is known to be another store's; one that cannot be read is not. For lists only: the handle
 * remembers the answer. */
bool es_archive_is_foreign(esdb_archive *a, const char *key);

/* The same for an archive of another history, in a store that was restored. */
bool es_archive_is_abandoned(esdb_archive *a, const char *key);

/* Checks that this store may rewrite or delete an archive. ESDB_ECONFLICT: it is another store's. ESDB_EHISTORY: it is
 * of another history and outside the store's own folder, so that the store with that history may still use it. */
int es_archive_may_change(const esdb_archive *a, const char *key, enum es_archive_owner owner, struct esdb_error *err);

/* ---- what scavenging writes (archive_cut.c) ---- */

/* Archives the visible versions from .. before - 1 of a stream. Also archives, separately, older versions that were
 * deleted and can still be undeleted, because truncating the stream removes these, too. */
int es_archive_cut(esdb_archive *a, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err);

/* ---- what the store records in "$archives" (archive_note.c) ---- */

/* Records in the store that archives are kept in this place. Called before the first one is written. */
int es_archive_note(esdb_archive *a, struct esdb_error *err);

/* Returns whether the store has recorded this place. */
bool es_archive_is_noted(const esdb_archive *a);

/* Returns whether the store archives to this place: it is recorded, or the store's own folder. The handle remembers the answer. */
bool es_archive_is_known(esdb_archive *a);

#define ES_ARCHIVE_SAMPLES_MAX 16 /* one for each node */

/* What a node of a cluster found in a place: archive_reach.c. */
struct es_archive_reach {
    uint64_t place; /* checksum of its `where` */
    char node[64];
    bool complete;                            /* with its own folder, it had every archive of the store */
    uint64_t samples[ES_ARCHIVE_SAMPLES_MAX]; /* checksums of keys */
    size_t sample_count;
};

struct es_missed_range {
    uint64_t stream; /* as in struct es_archive_deletion */
    uint64_t from, to;
};

/* The archived versions that searches for events to erase have missed: archive_missed.h. */
struct es_missed {
    bool any;
    struct es_buffer ranges; /* struct es_missed_range; empty if there are too many */
};

struct es_archive_notes {
    struct es_buffer places;    /* struct es_archive_place */
    struct es_buffer deletions; /* struct es_archive_deletion, by stream and position */
    struct es_buffer moved_out; /* struct es_archive_deletion: versions that have left the store's own folder */
    struct es_buffer reaches;   /* struct es_archive_reach: the latest of each node and place */
    uint64_t count;             /* of records */
    uint64_t lost_places;       /* how often a place was given up, which takes it out of `places` */
    uint64_t outdated;          /* erasures before this position must reach the places */
    struct es_missed missed;
};

/* Reads all records. After a failure, *out has those before it. The caller releases *out in any case. */
int es_archive_notes_load(esdb *db, struct es_archive_notes *out, struct esdb_error *err);
void es_archive_notes_release(struct es_archive_notes *n);

/* Returns NULL after the last one. */
struct es_archive_place *es_archive_place_at(const struct es_archive_notes *n, size_t nth);

struct es_archive_place *es_archive_place_find(const struct es_archive_notes *n, const char *where);

struct es_archive_reach *es_archive_reach_at(const struct es_archive_notes *n, size_t nth);
struct es_archive_reach *es_archive_reach_find(const struct es_archive_notes *n, uint64_t place, const char *node);

int es_archive_append_reach(esdb *db, const struct es_archive_reach *r, struct esdb_error *err);
int es_archive_append_lost_place(esdb *db, const char *where, struct esdb_error *err);

/* Records a place, and that it has taken over archives that were written after the position `since`. */
int es_archive_append_move(esdb *db, const char *where, uint64_t since, struct esdb_error *err);

int es_archive_append_moved_out(esdb *db, uint64_t stream, uint64_t from, uint64_t to, struct esdb_error *err);
int es_archive_append_deletion(esdb *db, const struct es_archive_deletion *d, struct esdb_error *err);

int es_archive_append_awaited(esdb *db, const struct es_missed *missed, struct esdb_error *err);

/* Records a position: as `examined` of that place, or as `outdated` if where is NULL. */
int es_archive_note_position(esdb *db, const char *where, uint64_t before, struct esdb_error *err);

/* ---- places that erasures have yet to reach (archive_outdated.c) ---- */

struct es_tombstones;

/* Finds the position after the newest erasure or permanent deletion that must reach the places. */
int es_archives_erased_before(esdb *db, const struct es_archive_notes *notes, const struct es_tombstones *tombstones,
                              uint64_t *out, struct esdb_error *err);
static inline bool es_archive_place_is_outdated(const struct es_archive_place *p, uint64_t erased_before) {
    return p->since < erased_before && p->examined < erased_before;
}

/* Records that the known places may hold events that were erased up to now. */
int es_archives_outdate(esdb *db, struct esdb_error *err);

/* Records, if it is news and the store can be appended to, that a place holds nothing that was erased before `end`.
 * ESDB_EINCOMPLETE: it would be news, but archives are missing, or the place seems absent (archive_index.h). */
int es_archive_note_examined(esdb_archive *a, const struct es_tombstones *tombstones, uint64_t end, bool seems_absent,
                             struct esdb_error *err);

/* Returns ESDB_EINCOMPLETE, with advice, for a known place that seems absent. */
int es_archive_fail_absent(const esdb_archive *a, struct esdb_error *err);

/* The ESDB_EINCOMPLETE of the next two functions has "$archives" as its stream_id. */

/* ESDB_EINCOMPLETE: a known place may hold erased events. Makes sure that this is still known after compaction has
 * forgotten the names of permanently deleted streams. */
int es_archives_check_examined(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err);

/* ESDB_EINCOMPLETE: a known place is not in db->archives. */
int es_archives_check_reached(esdb *db, struct esdb_error *err);

/* ---- missing and deleted archives (archive_check.c) ---- */

struct es_needed_versions;

/* For a query that esdb_archive_is_whole() has accepted. ESDB_EINCOMPLETE, with the text for a warning: it needs events whose
 * archives were deleted on purpose. */
int es_archive_check_deleted(esdb_archive *a, const struct esdb_query *q, const struct es_needed_versions *needed,
                             struct esdb_error *err);

/* ---- lists ---- */

struct es_archive_entry {
    char key[FMT_ARCHIVE_KEY_ROOM];
    char stream[FMT_STREAM_NAME_MAX];
    size_t stream_len;
    uint64_t from, to;
};
/* ESDB_EINVALID: not a key. */
int es_archive_entry_parse(const char *key, struct es_archive_entry *out, struct esdb_error *err);

/* ---- recorded erasures (archive_erase.c) ---- */

bool es_archive_is_closed(const struct es_tombstones *l, struct esdb_text stream); /* permanently deleted */
/* Returns whether an archived event is among the erasures of its stream, as es_erased_events() lists them. */
bool es_archive_is_erased(const esdb *db, const struct es_buffer *erasures, const struct esdb_event *e);
/* Applies erasures and permanent deletions to one archive. *gone: its stream was deleted, and so was it. */
int es_archive_forget_one(esdb_archive *a, const struct es_tombstones *tombstones, const struct es_archive_entry *entry,
                          bool *gone, struct esdb_error *err);

struct es_stream_filter;

/* Lists the keys of all owners for the streams of a filter (NULL: all), by stream and version. The caller frees *out. */
int es_archive_entries(esdb_archive *a, struct es_stream_filter *streams, struct es_archive_entry **out, size_t *count,
                       struct esdb_error *err);

#endif
