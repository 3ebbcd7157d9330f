/* dump.h: the parts of esdb-dump. It decodes files directly with the format layer, so it also works
 * if the store cannot be opened. It never writes.
 *
 *   esdb-dump.c     options, files
 *   dump_record.c   a record: one line of text, or one JSON object
 *   dump_segment.c  segments: frame by frame, skipping damage
 *   dump_blocks.c   the blocks of compressed segments
 *   dump_fields.c   annotated bytes: every field of every structure (--bytes)
 *   dump_derived.c  head, live index, zones
 *   dump_table.c    table files
 */
#ifndef CMD_DUMP_H
#define CMD_DUMP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cmd/common/cmd.h"
#include "format/event.h"
#include "format/frame.h"
#include "format/segment_format.h"

/* The state of a dump. */
struct dump {
    struct cmd_out *out;
    bool json;
    struct es_buffer *record; /* with json: the one that is being written */
    bool events;              /* also print events, index entries and keys */
    bool bytes;               /* annotate the bytes from .. to instead of printing frames */
    uint64_t from, to;        /* inclusive */
    const char *file;         /* as shown */
    const unsigned char *base;
    size_t size;
    bool damaged;     /* damage was found: exit 5 */
    bool newer;       /* a segment has a newer format: exit 2 */
    bool proof_known; /* a valid head page was read: */
    uint64_t proof;   /* frames up to this index were durable */
    bool last;        /* the file is the active segment: a torn tail is allowed */
    char *dir;        /* whose newest segment is this one; owned; NULL: none was looked at */
    char newest[24];
    bool chained; /* the rest tells how the segment before ended */
    uint64_t next_index, next_position, prev_checksum;
    unsigned char store_id[16];
};

/* ---- dump_record.c ---- */

/* A record starts with its location and type ("frame"), followed by values, either as key=value or as JSON members. */
void cmd_dump_begin(struct dump *d, uint64_t offset, uint64_t length, const char *what);
void cmd_dump_number(struct dump *d, const char *key, uint64_t value);
void cmd_dump_word(struct dump *d, const char *key, const char *value);     /* a plain English word or text */
void cmd_dump_text(struct dump *d, const char *key, struct esdb_text text); /* arbitrary bytes */
void cmd_dump_checksum(struct dump *d, const char *key, uint64_t value);
void cmd_dump_time(struct dump *d, const char *key, uint64_t epoch_us);
void cmd_dump_hex(struct dump *d, const char *key, const unsigned char *at, size_t len);
void cmd_dump_uuid(struct dump *d, const char *key, const unsigned char at[16]);
void cmd_dump_state(struct dump *d, const char *state); /* of its checksum */
void cmd_dump_end(struct dump *d);

/* A whole record with a text. A damage record also sets the exit status. */
void cmd_dump_note(struct dump *d, uint64_t offset, uint64_t length, const char *what, const char *text);
void cmd_dump_damage(struct dump *d, uint64_t offset, uint64_t length, const char *text);

/* Returns whether [offset, offset + length) overlaps the range to be annotated. */
bool cmd_dump_wanted(const struct dump *d, uint64_t offset, uint64_t length);

/* ---- dump_segment.c ---- */

void cmd_dump_segment(struct dump *d);

/* ---- dump_blocks.c ---- */

/* Prints each block of a compressed segment, and its table. content (may be NULL) has room for content_size bytes and
 * receives the bytes after the header. False: out of memory. */
bool cmd_dump_blocks(struct dump *d, const struct fmt_segment *s, unsigned char *content);

/* ---- dump_fields.c: with --bytes, everything at an offset in the file ---- */

const char *cmd_dump_frame_kind(uint8_t kind);
void cmd_dump_segment_header_fields(struct dump *d, uint64_t at);
void cmd_dump_frame_header_fields(struct dump *d, uint64_t at);
void cmd_dump_event_fields(struct dump *d, uint64_t at, uint64_t room);
void cmd_dump_hole_fields(struct dump *d, uint64_t at);
void cmd_dump_raw_fields(struct dump *d, uint64_t at, uint64_t length, const char *name, const char *meaning);

/* ---- dump_derived.c, dump_table.c ---- */

void cmd_dump_head(struct dump *d);
void cmd_dump_live_index(struct dump *d);
void cmd_dump_zones(struct dump *d);
void cmd_dump_table(struct dump *d);

/* Returns the newest frame that an intact head page proves durable; false: none. */
bool cmd_dump_head_proof(const unsigned char *at, size_t len, uint64_t *index);

#endif
