/* splice.h: writes a range of frames as one merged segment, from files that may begin and end elsewhere. It joins and divides
 * holes and moves the flag ROLLS to the last frame, but changes no event. FORMAT.md section 10, "Merging". */
#ifndef ES_FILES_SPLICE_H
#define ES_FILES_SPLICE_H

#include "format/event.h"
#include "format/segment_format.h"
#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"

struct es_splice {
    struct fmt_walk at; /* what the next frame must continue; it has no bytes */
    const char *fault;  /* after ESDB_ECORRUPT or ESDB_ECONFLICT */
    /* internal */
    struct fmt_segment next;
    bool is_mixed;
    int fd;
    uint64_t written;
    struct es_buffer out; /* not written yet; ends with the open hole, if there is one */
    bool has_open_hole;
    size_t hole_at;
    struct fmt_frame hole_first;
    struct fmt_hole hole;
    unsigned sources;
    struct es_buffer streams;
    struct es_hash_index by_name;
};

/* Begins to write the frames from the header `first` up to the header `next` into the empty file fd, which is borrowed. If no hole
 * reaches beyond the range, only next->first_index is used. Call es_splice_release afterwards. */
void es_splice_init(struct es_splice *s, int fd, const struct fmt_segment *first, const struct fmt_segment *next);

/* Takes the wanted frames of a segment file. ESDB_ECORRUPT: it is damaged, or does not continue the earlier ones.
 * ESDB_ECONFLICT: it is intact, but cannot share a segment with them. Or -errno. */
int es_splice_add(struct es_splice *s, int source);

/* Writes the rest. ESDB_ECORRUPT: frames are missing. */
int es_splice_finish(struct es_splice *s);

void es_splice_release(struct es_splice *s);

/* ---- one segment from several copies of it, which were compacted at different times ---- */

/* Like es_splice_init, but the header stays as it is, and so does every frame that can. */
void es_splice_init_mixed(struct es_splice *s, int fd, const struct fmt_segment *first, const struct fmt_segment *next);

/* Takes one intact frame. `is_other_file`: the one before it came from elsewhere. Errors as for es_splice_add. */
int es_splice_add_frame(struct es_splice *s, const struct fmt_frame *f, const unsigned char *frame, bool is_other_file);

/* Returns whether the versions of the event's stream have a gap after it. Streams lose their oldest events first, so another
 * copy has removed this one, too. The caller must do so as well, because an index cannot express a gap. */
bool es_splice_is_before_gap(const struct es_splice *s, const struct fmt_event *e);

#endif
