/* archive_cluster.h: the archives of a replicated store. ARCHIVE.md section 9.
 *
 * The daemons copy the archives in their stores' own folders to each other (replicate/archives/). Nodes compare the
 * versions that their keys cover, not files: an erasure rewrites an archive on each node at another time.
 *
 *   archive_coverage.c   sets of archived versions, and which of them must still be kept
 *   archive_copy.c       for the daemon: examines this node's archives, and accepts those of others
 *   archive_census.c     asks the daemon which node has which archives, and waits for copies
 *   archive_reach.c      records which nodes reach a place outside the store
 *   archive_risk.c       decides whether a node may have the only copy of an archive */
#ifndef ES_ARCHIVE_CLUSTER_H
#define ES_ARCHIVE_CLUSTER_H

#include "libcore/archive/archive.h"

/* A *key list* is text: keys, each followed by a newline. Removes the next valid key from it; false: none is left. */
bool es_key_list_next(struct esdb_text *list, struct es_archive_entry *out);
/* Adds the keys in a place to a key list, whoever owns them. */
int es_key_list_of(esdb_archive *a, struct es_buffer *out, struct esdb_error *err);
int es_key_list_of_store(esdb *db, struct es_buffer *out, struct esdb_error *err); /* of its own folder */

/* ---- archive_coverage.c ---- */

/* Versions of streams. All zero: none. */
struct es_coverage {
    struct es_buffer ranges; /* sorted, and disjoint */
};
int es_coverage_add(struct es_coverage *c, const esdb *db, struct esdb_text key_list, struct esdb_error *err);
void es_coverage_release(struct es_coverage *c);
/* Adds versions of a stream, as es_origin_name() names it. The set can be searched again after es_coverage_join(). */
void es_coverage_put(struct es_coverage *c, uint64_t stream, uint64_t from, uint64_t to);
int es_coverage_join(struct es_coverage *c, struct esdb_error *err);
bool es_coverage_overlaps(const struct es_coverage *c, uint64_t stream, uint64_t from, uint64_t to);
bool es_coverage_includes(const struct es_coverage *c, const struct es_coverage *part);

/* What the log says about archived versions. */
struct es_archive_rules {
    esdb *db;
    struct es_tombstones *tombstones;
    struct es_archive_notes notes;
    struct es_coverage deleted;   /* on purpose */
    struct es_coverage expired;   /* the part of them whose archives every node deletes, whatever their keys */
    struct es_coverage moved_out; /* of the store's own folder */
};
/* The caller releases *out in any case. */
int es_archive_rules_load(esdb *db, struct es_archive_rules *out, struct esdb_error *err);
/* The same without the erasures and deletions from the position `end` on. */
int es_archive_rules_before(esdb *db, uint64_t end, struct es_archive_rules *out, struct esdb_error *err);
void es_archive_rules_release(struct es_archive_rules *r);

/* Returns whether the archive has a version that is not in `have`, and was neither erased nor deleted on purpose. */
bool es_coverage_lacks(const struct es_coverage *have, const struct es_archive_rules *r,
                       const struct es_archive_entry *e);

/* Narrows the versions of *e, but not its key, to the first range of them that is lacking. False: there is none. */
bool es_coverage_narrow(const struct es_coverage *have, const struct es_archive_rules *r, struct es_archive_entry *e);

/* Adds the archives in the store's own folder and in the place `a`, except the one that has this key in `a`. */
int es_coverage_add_others(struct es_coverage *c, esdb_archive *a, const char *key, struct esdb_error *err);
/* Counts such archives in a key list. `removed`: only those with events that have left the log. *first may be NULL. */
size_t es_coverage_count_lacking(const struct es_coverage *have, const struct es_archive_rules *r,
                                 struct esdb_text key_list, bool removed, struct es_archive_entry *first);

/* Versions that the log records as archived, that must still be kept, and that a set lacks. */
struct es_archive_gap {
    struct es_archive_entry versions;
    uint64_t position; /* of the record */
    bool was_in_store; /* they went to the store's own folder, and were not moved out */
};
/* Returns whether they may have been written to that place. */
bool es_archive_gap_may_be_in(const struct es_archive_gap *gap, const struct es_archive_place *place);
/* Calls fn once for each gap in what was recorded before the position `end`. Returns its first result other than 0. */
typedef int (*es_archive_on_gap)(void *context, const struct es_archive_gap *gap, struct esdb_error *err);
int es_coverage_each_gap(const struct es_coverage *have, const struct es_archive_rules *r, uint64_t end,
                         es_archive_on_gap fn, void *context, struct esdb_error *err);
/* Returns 1 and sets *first if there is a gap, or 0. */
int es_coverage_find_missing(const struct es_coverage *have, const struct es_archive_rules *r,
                             struct es_archive_entry *first, struct esdb_error *err);
/* Returns whether some events of the archive have left the log. Those of an interrupted scavenge have not. */
bool es_archive_is_in_use(const struct es_archive_rules *r, const struct es_archive_entry *e);
/* Returns whether events would be lost without the archive, given that those in `have` remain. */
bool es_archive_is_needed(const struct es_coverage *have, const struct es_archive_rules *r,
                          const struct es_archive_entry *e);
/* Returns how many of the archive's versions were erased. */
uint64_t es_archive_count_erased(const struct es_archive_rules *r, const struct es_archive_entry *e);
/* Returns whether it is a copy of an archive that was deleted from the cluster. */
bool es_archive_is_deleted(const struct es_archive_rules *r, const struct es_archive_entry *e);
/* Sets *out if the store has ever archived events. */
int es_archives_exist(esdb *db, bool *out, struct esdb_error *err);

/* ---- archive_copy.c ---- */

/* Verifies an archive in the store's own folder, and applies erasures and deletions to it, which may remove it or
 * change its key. ESDB_ECORRUPT: it is damaged. ESDB_EHISTORY: it is of another store or history. */
int es_archive_tend(const struct es_archive_rules *r, const struct es_archive_entry *e, bool *changed,
                    struct esdb_error *err);
/* Verifies another node's archive, which is in a temporary file, and stores it in the own folder. ESDB_EUNAVAILABLE:
 * it has events that must go, or the folder is locked. */
int es_archive_accept(esdb *db, const struct es_archive_entry *e, int fd, uint64_t len, struct esdb_error *err);

/* ---- archive_census.c ---- */

#define ES_CENSUS_NODES_MAX 16
#define ES_CENSUS_NAME_ROOM 64

/* The daemon answers "archives", "archives refresh" and "archives offer" with a line "SELF REQUEST BYTES", and for each
 * member a line "NAME VOTES LEAVES STATE ANSWERED TROUBLE" and its key list. See replicate/archives/archives.c. */
enum es_census_state {
    ES_CENSUS_SILENT = 0,  /* it does not respond, or cannot list its archives */
    ES_CENSUS_AWAITED = 2, /* its list has not arrived yet */
    ES_CENSUS_LISTED = 3,
};

struct es_census_node {
    char name[ES_CENSUS_NAME_ROOM];
    bool votes, leaves; /* leaves: another node is replacing it */
    enum es_census_state state;
    uint64_t answered;              /* the latest request for fresh lists that its list reflects */
    struct esdb_text trouble, keys; /* in the answer; why it could not copy an archive, and its key list */
};

/* All zero before the first question. */
struct es_census {
    char *answer; /* owned */
    char self[ES_CENSUS_NAME_ROOM];
    uint64_t request; /* the latest one for fresh lists */
    uint64_t asked;   /* the one that this census has made */
    uint64_t bytes;   /* of archives that this node has sent and received */
    struct es_census_node nodes[ES_CENSUS_NODES_MAX];
    size_t count;
};

/* Has all nodes list their archives, so that the daemons notice a change at once and not in a few seconds. Does not wait for that. */
void es_census_request(esdb *db);
/* Returns whether all lists that can be had reflect that request. */
bool es_census_is_fresh(const struct es_census *c, uint64_t request);
void es_census_release(struct es_census *c);
/* Adds what the nodes have that stay in the cluster, except the one named (NULL: none). */
int es_census_cover(const struct es_census *c, const esdb *db, const char *except, struct es_coverage *out,
                    struct esdb_error *err);
/* Takes a census and adds what the other nodes have, which is nothing if the daemon does not answer. *is_whole (may be NULL):
 * each of them has sent a fresh list. It waits a minute for the lists, or half a second as a probe. */
int es_census_cover_others(esdb *db, bool is_probe, struct es_coverage *out, bool *is_whole, struct esdb_error *err);

/* Before archived events leave the log: waits until a majority of the voters has the archives that were just written to
 * the store's own folder. ESDB_EUNAVAILABLE: the copying does not progress. */
int es_archives_spread(esdb_archive *a, struct esdb_error *err);
/* Before an erasure: waits until this node has the archives of the others. ESDB_EINCOMPLETE: it may lack some. */
int es_archives_gather(esdb *db, struct esdb_error *err);

/* ---- archive_reach.c ---- */

/* Records what this node finds in a place outside the store, if that is news. */
int es_archive_note_reach(esdb_archive *a, struct esdb_error *err);
/* Returns whether another record names the same archive. */
bool es_reach_finds(const struct es_archive_reach *r, uint64_t sample);

/* ---- archive_risk.c ---- */

enum es_archive_risk_kind {
    ES_RISK_NONE,
    ES_RISK_NOT_COPIED, /* the node has archives that the others have yet to copy */
    ES_RISK_UNKNOWN,    /* it cannot be asked, and archives are missing from the others */
    ES_RISK_PLACE,      /* it may be the only one that reaches a place outside the store */
};

struct es_archive_risk {
    enum es_archive_risk_kind kind; /* the last of the list that applies */
    char text[300];                 /* to follow the node's name */
    bool has_only_copy;             /* ES_RISK_NOT_COPIED applies, whatever else does */
    const char *advice;             /* static; NODE stands for its name */
};

/* Determines what would be lost with a node. */
int es_archive_risk_of(const struct es_census *c, const struct es_archive_rules *r, const char *node,
                       struct es_archive_risk *out, struct esdb_error *err);
/* ESDB_EINCOMPLETE: another node may have archives that this one neither has nor reaches. */
int es_archive_check_elsewhere(const struct es_census *c, const struct es_archive_rules *r, struct esdb_error *err);

#endif
