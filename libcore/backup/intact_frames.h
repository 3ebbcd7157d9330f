/* intact_frames.h: finds the intact frames of segment files that may be damaged anywhere, cut or missing. */
#ifndef ES_BACKUP_INTACT_FRAMES_H
#define ES_BACKUP_INTACT_FRAMES_H

#include "libcore/backup/backup_reader.h"

/* One file. All zero: it has no frames. It must not move while it is open. */
struct es_intact_frames {
    uint64_t name;
    bool has_header;             /* file.header is the original one */
    struct es_segment_file file; /* of a temporary copy */
    /* The frame that was found last. */
    struct fmt_frame frame;
    struct fmt_hole end;        /* what the frame after it continues */
    const unsigned char *bytes; /* valid until the next call */
    size_t offset;
    /* internal */
    bool is_open, has_more;
    struct fmt_walk walk;
    size_t forgotten;
};

/* These release what *s held before. The caller releases it in any case. */
int es_frames_of_store(struct es_intact_frames *s, const esdb *db, uint64_t name, struct esdb_error *err);
int es_frames_of_backup(struct es_intact_frames *s, struct es_backup_reader *b, uint64_t name, struct esdb_error *err);
void es_frames_release(struct es_intact_frames *s);

/* Goes forward to the first intact frame that ends at or after `index`. False: there is none, and `frame` and `end` describe
 * the last one of the file, or are zero. */
bool es_frames_seek(struct es_intact_frames *s, uint64_t index);

/* A segment of the store, and the backup's segments for the same frames. */
struct es_frame_sources {
    struct es_backup_reader *reader;
    struct es_intact_frames own, backup;
};

/* Finds the frame that continues a log, or a hole that includes it. The store's own comes first, because it has lost what
 * was removed since the backup. *out is the source that has it, or NULL. */
int es_sources_find(struct es_frame_sources *s, const struct fmt_walk *log, const struct es_intact_frames **out,
                    struct esdb_error *err);

/* Finds the header of a segment in either. Returns 1 if there is one, 0, or an error. */
int es_sources_header(struct es_frame_sources *s, uint64_t name, struct fmt_segment *out, struct esdb_error *err);

/* Returns why the backup does not give a frame, as a clause of a message. */
const char *es_sources_excuse(const struct es_frame_sources *s, const esdb *db, uint64_t index);

void es_sources_release(struct es_frame_sources *s);

#endif
