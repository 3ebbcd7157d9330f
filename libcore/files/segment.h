/* segment.h: log segments: listing, opening, mapping and reading. */
#ifndef ES_FILES_SEGMENT_H
#define ES_FILES_SEGMENT_H

#include <sys/stat.h>

#include "libcore/files/compressed_segment.h"
#include "libcore/files/handle.h"
#include "libcore/files/segment_reader.h"
#include "libcore/files/table_file.h"

/* A segment that is open for reading. Stays open until the store is closed or one of the functions below closes it. */
struct es_segment {
    struct es_segment *next;
    uint64_t name;
    int fd; /* -1: closed to save descriptors, but mapped; see es_segment_descriptor */
    dev_t device;
    ino_t inode;
    bool may_change;    /* the file was not sealed when it was opened, so it may grow, and be truncated to its frames */
    bool is_slice;      /* the file is in memory only: seams.h */
    bool is_abandoned;  /* its name now opens another file: see es_segment_set_aside */
    unsigned char *map; /* of map_len bytes, possibly beyond the end of the file: access only what is known to exist.
                         * NULL: not mapped (es_segment_open). If compressed: see es_segment_need */
    size_t map_len;
    unsigned reads;            /* of single events, without a mapping */
    unsigned look_ups;         /* of streams */
    uint64_t size;             /* of the file when it was opened or last checked */
    uint64_t covered_position; /* events before this position are known to be within size */
    struct fmt_segment
        header; /* of the content if the segment is compressed: then all offsets, and size, refer to the content */
    bool is_compressed; /* then compressed.header is set; the other fields once it is mapped */
    uint64_t file_size; /* size of the file itself */
    struct es_compressed compressed;
    struct es_decompressed decompressed;
    bool has_index;            /* index is open */
    bool partial;              /* the index was made while the segment could still grow */
    uint64_t index_end;        /* position up to which it was requested: entries beyond it are meaningless */
    const char *next_wrong;    /* NULL, or why the next segment does not continue it */
    uint32_t index_generation; /* counts the indexes opened so far: results found in one are invalid in another */
    struct es_table index;
    struct fmt_table_cursor last_found; /* of es_index_stream() */
    uint32_t last_found_generation;
    struct es_table
        *spoiled; /* an index file that turned out to be damaged, into which callers may still have pointers; or NULL */
};

/* Lists the names of all segments in ascending order; the caller frees *out. An empty log gives count 0. A 0 follows the last name,
 * so that each one has a next one for es_segment_check_listed(). */
int es_segment_list(const esdb *db, uint64_t **out, size_t *count, struct esdb_error *err);

/* The same without those after the segment `last`. */
int es_segment_list_until(const esdb *db, uint64_t last, uint64_t **out, size_t *count, struct esdb_error *err);

/* The same as es_segment_list, but an empty log is ESDB_ECORRUPT. */
int es_segment_list_some(const esdb *db, uint64_t **out, size_t *count, struct esdb_error *err);

/* es_segment_open and es_segment_grow for the segment that contains a frame; UINT64_MAX: the newest. An empty log is
 * ESDB_ECORRUPT. */
int es_segment_of_frame(esdb *db, uint64_t index, struct es_segment **out, struct esdb_error *err);

/* Like es_fstatat for a file that belongs to a segment. out may be NULL. */
int es_segment_stat(const esdb *db, uint64_t name, enum es_name_kind kind, struct stat *out);

/* Returns whether another file has taken the name of an open segment, or a merge its frames. */
bool es_segment_is_replaced(const esdb *db, const struct es_segment *s);

/* Finds the name of the newest segment; 0: there is none. */
int es_segment_newest(const esdb *db, uint64_t *out, struct esdb_error *err);

/* Of ascending names: returns how many are lower than `name`; and how many begin at or before the position. A segment with
 * a damaged header counts as beginning before it, so that it is read and reported. */
size_t es_segments_before(const uint64_t *names, size_t count, uint64_t name);
size_t es_segments_until(esdb *db, const uint64_t *names, size_t count, uint64_t position);

/* Like es_fail_at() for a segment, whose path begins the text: "STORE/log/NAME: ...", or "STORE/log/NAME, offset N: ...". */
int es_fail_segment(struct esdb_error *err, int code, const esdb *db, uint64_t name, uint64_t offset,
                    const char *format, ...) __attribute__((format(printf, 6, 7)));
int es_fail_offset(struct esdb_error *err, int code, const esdb *db, uint64_t name, uint64_t offset, const char *format,
                   ...) __attribute__((format(printf, 6, 7)));

/* Opens a segment and checks its header. *out is borrowed. ESDB_ECORRUPT: there is no such file, or its header is
 * damaged; ESDB_EDENIED: it is a link or not a regular file. */
int es_segment_open(esdb *db, uint64_t name, struct es_segment **out, struct esdb_error *err);

/* Returns whether the segment is open. Then it may be borrowed. */
bool es_segment_is_open(esdb *db, uint64_t name);

/* Maps the segment, which costs more than reading a few events; es_segment_get opens and maps it. */
int es_segment_map(esdb *db, struct es_segment *s, struct esdb_error *err);
int es_segment_get(esdb *db, uint64_t name, struct es_segment **out, struct esdb_error *err);

/* es_segment_get, then es_segment_grow. */
int es_segment_get_current(esdb *db, uint64_t name, struct es_segment **out, struct esdb_error *err);

/* Call this before reading bytes from .. from + len of a mapped segment: s->map contains them until others, at least 16
 * MiB, were requested. Does nothing for plain segments. */
static inline void es_segment_need(struct es_segment *s, uint64_t from, uint64_t len) {
    if (s->is_compressed)
        es_decompressed_need(&s->decompressed, (size_t)from, (size_t)(from + len));
}

/* Initialises a walk over a whole mapped segment. */
void es_segment_walk(struct es_segment *s, struct fmt_walk *w);

/* The same through r, which is {0} or was used before: reads a plain segment instead of touching its mapping. The walk
 * borrows r, which the caller closes. Returns 0 or -ENOMEM. */
int es_segment_read_walk(struct es_segment *s, struct es_reader *r, struct fmt_walk *w);

/* Releases pages of the mapping that are not needed any more; see es_forget_pages. */
size_t es_segment_forget(const struct es_segment *s, size_t from, size_t to);

/* Reads bytes of the segment (of its content if it is compressed), usually without mapping it. Returns how many, or
 * -errno. */
ssize_t es_segment_read(esdb *db, struct es_segment *s, void *buf, size_t len, uint64_t offset);

/* Reads the header of the frame at the offset. False: there is no intact one. */
bool es_segment_frame(esdb *db, struct es_segment *s, uint64_t offset, struct fmt_frame *out);

/* Returns this handle's memory for compressed segments, which is allocated on first use; NULL: out of memory. */
struct es_block_memory *es_block_memory_of(esdb *db);

/* Returns a descriptor of the segment's file, which is reopened if it was closed, or an error: -ESTALE if another file
 * has replaced it. */
int es_segment_descriptor(esdb *db, struct es_segment *s, struct esdb_error *err);

/* The same, but opens one that belongs to the caller. */
int es_segment_reopen(const esdb *db, const struct es_segment *s);

/* Records that the file contains the bytes before `end`, with the events before end_position: they were just written or
 * read. */
void es_segment_covers(struct es_segment *s, uint64_t end, uint64_t end_position);

/* A node gives its active segment this mode before it replaces the file with a peer's (replica/segment_install.c). */
#define ES_MODE_ABANDONED S_ISVTX

/* Returns an open segment that was abandoned, or NULL. Such a file never gets its other frames; the new file has them. */
struct es_segment *es_segment_find_abandoned(const esdb *db);

/* Makes es_segment_open open the new file from now on. Borrowers can still read the abandoned one. */
void es_segment_set_aside(esdb *db, struct es_segment *s);

/* Closes the segments that were set aside and are not borrowed. Returns whether none is left. */
bool es_segments_close_abandoned(esdb *db, bool (*is_borrowed)(const esdb *db, const struct es_segment *s));

/* Updates the size of the file (the active segment grows). */
int es_segment_grow(esdb *db, struct es_segment *s, struct esdb_error *err);

/* Opens the file of a segment, or its slice (seams.h), as *out; *st is its status. */
int es_segment_open_file(const esdb *db, uint64_t name, int flags, int *out, struct stat *st, struct esdb_error *err);
int es_segment_read_header(const esdb *db, int fd, uint64_t name, struct fmt_segment *out, struct esdb_error *err);

void es_segments_close(esdb *db);

/* Closes one segment, if it is open. No view of it may exist. */
void es_segment_close(esdb *db, uint64_t name);

/* Closes segments that are not needed; none if any segment may be borrowed. */
void es_segments_tidy(esdb *db, bool (*is_needed)(esdb *db, const struct es_segment *s));

/* Closes an index that was replaced because one of its blocks was damaged. */
void es_segment_forget_spoiled(struct es_segment *s);

/* Returns the size of header and frames: the file without the zeros that may follow. Everything after damage counts.
 * For a segment that is not closed, end_position limits the result to earlier events; otherwise it is UINT64_MAX. */
size_t es_segment_used(struct es_segment *s, uint64_t end_position);

#endif
