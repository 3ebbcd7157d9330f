/* salvage.h: rebuilds a damaged log from the events that are still intact.
 *
 *   salvage.c          reads the damaged log twice: first to find what is lost, then to copy the rest
 *   salvage_writer.c   writes the new log
 *
 * The new log has its own frames and checksum chain, so it is a different history: it cannot replace an incremental
 * backup that may still contain the lost events. */
#ifndef ES_BACKUP_SALVAGE_H
#define ES_BACKUP_SALVAGE_H

#include "format/event.h"
#include "libcore/backup/backup_files.h"

/* Writes segments with the intact events of `from` to the directory `log`, and reports each loss to o->finding.
 * known_end: a position that the log is known to have reached. Sets *end, and adds to the segments and bytes in *r.
 * ESDB_ECORRUPT: the log mixes frames of several histories. */
int es_salvage(esdb *from, uint64_t known_end, int log, const struct esdb_verify_options *o, struct es_log_end *end,
               struct esdb_backup_result *r, struct esdb_error *err);

/* Set `like`, `log` and `result`, and zero the rest. The functions return 0 or -errno. */
struct es_salvage_writer {
    const esdb *like; /* borrowed; provides the store id, segment size and permissions */
    int log;
    struct esdb_backup_result *result;
    uint64_t incarnation, clock_us; /* for the next frames */
    struct es_log_end end;          /* of the completed frames */
    uint64_t epoch_us;              /* of the newest event */
    struct es_buffer segment;       /* the current segment; empty: none */
    uint64_t name;
    struct es_buffer events; /* the current frame */
    uint32_t count;
    uint64_t chain;
};

/* Adds an encoded event. */
int es_salvage_put(struct es_salvage_writer *w, const unsigned char *bytes, const struct fmt_event *e);
/* Adds an invisible event that keeps the versions of a stream consecutive. */
int es_salvage_put_blank(struct es_salvage_writer *w, struct esdb_text stream, uint64_t version);
/* Skips `count` positions, the last of which has at least the time epoch_us. `entries`: those that are kept for them. */
int es_salvage_skip(struct es_salvage_writer *w, uint64_t count, uint64_t epoch_us, struct esdb_text entries);
int es_salvage_end_frame(struct es_salvage_writer *w);
int es_salvage_end_segment(struct es_salvage_writer *w);
/* Ends the log with an empty segment, because only sealed segments may contain holes. */
int es_salvage_end_log(struct es_salvage_writer *w);
void es_salvage_writer_release(struct es_salvage_writer *w);

#endif
