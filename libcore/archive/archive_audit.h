/* archive_audit.h: compares the versions that the log records as archived, less those that were erased or given up, with
 * the archives that are there. An audit takes no lock and changes no file.
 *
 * It opens the store's own folder, the places that the caller names, and on request the directories of locations/locations.h. A
 * command that only the log names is never run. The log does not say which outside place got an archive, so absent versions count as
 * missing only if every place that may have them was checked. */
#ifndef ES_ARCHIVE_AUDIT_H
#define ES_ARCHIVE_AUDIT_H

#include "libcore/esdb.h"

enum es_audit_depth {
    ES_AUDIT_QUICK, /* opens each file in a directory, and reads a few small ones that the index does not know */
    ES_AUDIT_KEYS,  /* only lists the places */
    ES_AUDIT_DEEP,  /* reads every byte */
};

/* All zero: a quick audit of the store's own folder. */
struct es_audit_request {
    enum es_audit_depth depth;
    const char *const *places; /* further ones, as for esdb_archive_open(); NULLs and repetitions are skipped */
    size_t place_count;
    bool follows_policies;        /* the directories of policies, and former ones, are further places */
    bool asks_nodes;              /* in a cluster, asks the daemon whether other nodes have what is absent here */
    bool only_probes_nodes;       /* does not wait for a busy node, so the caller must heed has_silent_node */
    bool only_lists_commands;     /* even a deep audit fetches nothing through a command */
    bool notes_unread;            /* es_archives_verify() then names the commands that were only listed */
    const esdb_archive *verified; /* the caller has read its files, so they are only listed. NULL: none */
    uint64_t as_of_end;           /* erasures and deletions from this position on are ignored; 0: none are */
    const char *lost_place;       /* counts as empty, and is not opened; as the log records it. NULL: none */
    /* To audit a backup by the log of its store: */
    const struct esdb_text *copied; /* keys, each followed by a newline, that stand in for the own folder; NULL: none */
    uint64_t copied_end;            /* the position before which the backup's log ends */
};

enum es_audit_place_state {
    ES_PLACE_CHECKED,
    ES_PLACE_NOT_CHECKED, /* the log names it, but the caller does not */
    ES_PLACE_UNREACHABLE, /* it cannot be listed or used, or the log names it and it does not exist */
    ES_PLACE_UNUSED,      /* it does not exist, and the store has never archived to it */
};

struct es_audit_place {
    char *where; /* in the form in which the log records places */
    enum es_audit_place_state state;
    bool is_verified;      /* it is request->verified */
    bool is_former;        /* ES_LOCATION_FORMER: if it cannot be read or is not mounted, it counts as not checked */
    bool may_have_unseen;  /* versions that were found nowhere else */
    uint64_t bytes;        /* of the present archives; 0 for a command, and with ES_AUDIT_KEYS */
    size_t present;        /* archives in which no fault was found */
    size_t unreadable;     /* the others */
    struct esdb_error why; /* ES_PLACE_UNREACHABLE: the reason */
};

enum es_audit_kind {
    ES_AUDIT_UNREADABLE,    /* a file is damaged (ESDB_ECORRUPT), or cannot be read (another code) */
    ES_AUDIT_MISSING,       /* no file has these versions, in any place to which they may have gone */
    ES_AUDIT_ON_OTHER_NODE, /* this node has yet to copy them */
    ES_AUDIT_UNSEEN,        /* they may be in a place that was not checked or is unreachable */
    ES_AUDIT_KINDS,
};

struct es_audit_finding {
    enum es_audit_kind kind;
    char *key;      /* of the file; or made of the absent versions, which may have been in several archives */
    char *text;     /* a message that names it */
    int code;       /* the error that a reader gets */
    size_t place;   /* ES_AUDIT_UNREADABLE: an index of `places` */
    bool is_needed; /* false for an unreadable file whose events are in the log or other archives, or were given up */
};

/* It owns everything that it points to. */
struct es_archive_audit {
    struct es_audit_place *places; /* the first is the store's own folder */
    size_t place_count;
    struct es_audit_finding *findings; /* the versions of an unreadable file are not reported again as absent */
    size_t finding_count;
    size_t counts[ES_AUDIT_KINDS]; /* of the findings */
    bool has_silent_node;          /* a node has not said what it has, so it may have what is ES_AUDIT_MISSING here */
};

/* Returns 0 whatever it finds, or an error if the log cannot be read. The caller releases *out in any case. */
int es_archive_audit(esdb *db, const struct es_audit_request *request, struct es_archive_audit *out,
                     struct esdb_error *err);
void es_archive_audit_release(struct es_archive_audit *audit);

/* Returns request->verified for a caller that has verified each file of a place. The store's own folder is read again if
 * it has a file of another store or history. */
const esdb_archive *es_audit_verified(const esdb_archive *a, bool has_foreign);

/* Call this after erasures or permanent deletions from a position on, before they reach the archives. It warns of missing
 * archives that the store no longer expects because of them, since nothing would name those later. In archive_presence.c. */
void es_archives_warn_of_missing(esdb *db, uint64_t position);

/* ---- archive_verify.c ---- */

/* Reports an audit as esdb_verify() reports on the log, and adds to r->damaged. Returns ESDB_ECORRUPT after damage; or the
 * error that kept a place or a file from being read. `expects_all` is false for a backup that never included archives. */
int es_archives_verify(esdb *db, const struct es_audit_request *request, bool expects_all,
                       const struct esdb_verify_options *o, struct esdb_verify_result *r, struct esdb_error *err);

/* ---- archive_give_up.c ---- */

/* Records that the missing versions within a key are not expected any more; with `also_unseen`, also those that may be in
 * a place that was not checked. ESDB_ENOTFOUND: there are none. */
int es_archive_give_up(esdb *db, const struct es_archive_audit *audit, const char *key, bool also_unseen,
                       struct esdb_error *err);

/* Records that a place is lost, with the versions that can only have been there. Audits and erasures ignore it until the
 * store archives to it again. ESDB_ENOTFOUND: the log does not name it. ESDB_ECONFLICT: it still has archives.
 * For the store's own folder, it only records which archives were moved to other places; ESDB_ENOTFOUND: none. */
int es_archive_give_up_place(esdb *db, const struct es_audit_request *request, const char *where,
                             struct esdb_error *err);

/* ESDB_ECONFLICT: an archive of another store may keep a scavenge from archiving a stream there. ESDB_EHISTORY: one is
 * left over from a history that the store has lost. ESDB_EINCOMPLETE: likewise, but the store needs some of its events. Without
 * `opens_all`, only archives with suspicious keys are opened. In archive_rivals.c. */
int es_archive_check_rivals(esdb_archive *a, bool opens_all, struct esdb_error *err);

/* ---- archive_vanished.c ---- */

/* Checks a place before archives are added to it. If a known place shows none of its archives, a notice warns of that.
 * ESDB_EUNAVAILABLE: they were on another file system than the one that would be written now. */
int es_archive_check_vanished(esdb_archive *a, struct esdb_error *err);

/* For a reader that has found nothing in a place. Returns 0, or ESDB_EUNAVAILABLE if its disk is not mounted. */
int es_archive_check_mounted(esdb_archive *a, struct esdb_error *err);

/* For a place in which a verification has found none of the store's archives, and which may be copied over its backup next.
 * Warns if they have left it without being deleted by esdb, and the store still expects some. `has_others`: it has
 * listed archives even so. In a recorded place these are damaged or of another history, and may be the ones that it should have. */
void es_archive_warn_if_moved_away(esdb_archive *a, bool has_others);

#endif
