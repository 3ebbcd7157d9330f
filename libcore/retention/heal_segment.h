/* heal_segment.h: replaces a damaged sealed segment with a peer's copy, or one made from a backup. FORMAT.md section 10. */
#ifndef ES_RETENTION_HEAL_SEGMENT_H
#define ES_RETENTION_HEAL_SEGMENT_H

#include "libcore/replica/scrub.h"

struct es_splice;

struct es_healing {
    uint64_t name;
    int fd;                        /* the peer's copy, which is not trusted */
    bool is_newest;                /* no later segment is known to be damaged */
    const struct es_pace *pace;    /* for reading whole segments */
    const struct es_splice *mixed; /* that made the copy from a backup; NULL: it is a peer's */
    char aside[ES_NAME_SIZE];      /* result: where the old bytes are kept; "": the file was missing */
};

/* Returns the descriptor of an empty file for a peer's copy. It has no name, because the copy may hold what was erased
 * here. */
int es_heal_open_copy(const esdb *db, struct esdb_error *err);

/* db is open for appending, and is not used for anything else afterwards. After an error the segment is as it was.
 * ESDB_EINVALID: this copy will not do, and the text says why, as in "has a damaged copy, too". ESDB_EUNAVAILABLE: not
 * now. */
int es_heal_segment(esdb *db, struct es_healing *h, struct esdb_error *err);

/* For a damaged segment that is intact again: a person may have put in a file from a backup, which can hold what was
 * erased since, and does not match the indexes. es_heal_finish is owed afterwards. db is open for appending. */
int es_heal_adopt(esdb *db, uint64_t name, struct esdb_error *err);

/* Finishes what either has begun, also in an earlier process: applies the erasures that damage had hidden,
 * and builds indexes. Call it again later after ESDB_ECORRUPT, when other damage is in the way, or any other error. */
int es_heal_finish(esdb *db, struct esdb_error *err);

/* Returns whether es_heal_finish is owed for a segment. */
bool es_heal_is_unfinished(const esdb *db, uint64_t name);

/* Nodes merge independently. Returns whether the copy begins and ends where a segment of this node does, given that the frames from
 * `first` to before `next` are to be healed, and no file here begins between them. If not, it must be spliced. */
bool es_heal_has_same_ends(const esdb *db, const struct es_healing *h, uint64_t first, uint64_t next);

/* Returns the last segment before `next` of which a file or an index is left; 0: none. */
uint64_t es_heal_name_before(const esdb *db, uint64_t next);

/* Returns the segment after a damaged or missing one, as its header or its index tells; 0: neither does. */
uint64_t es_heal_name_after(const esdb *db, uint64_t name);

/* Turns the header of a peer's segment that begins earlier into one for a damaged segment, with the values of its own header, or of the
 * previous segment, or of that one's index. An index has no term, so the earlier one stays then. False: none of them can be read. */
bool es_heal_find_header(const esdb *db, uint64_t name, const struct es_pace *pace, struct fmt_segment *header);

#endif
