/* file_match.h: judges the files of one look: which record each continues, which are copies, which must wait, and in which
 * order they are imported. Nothing here touches a file, the clock or the store: the caller supplies what it has observed, and
 * reads texts on request.
 *
 * Rotation changes names, and compression and copying change inodes, so a file continues a record only if it begins with the
 * imported text. That alone proves nothing, for logs may begin alike. Something must also link the two: the inode, the path, the
 * time of the last write, or that one appeared while the other went away.
 *
 * README.md lists the rules in the order in which they decide. */
#ifndef ES_IMPORT_FILE_MATCH_H
#define ES_IMPORT_FILE_MATCH_H

#include "libcore/base/pool.h"
#include "libcore/import/file_records.h"

#define ES_NO_RECORD SIZE_MAX
#define ES_ALIKE_BYTES 4096 /* different files may well share this much, such as a header or a greeting */
#define ES_SECOND_US UINT64_C(1000000)
#define ES_HOUR_US (3600 * ES_SECOND_US)
#define ES_REST_US (5 * ES_SECOND_US)     /* a file that has not changed for so long has stopped growing */
#define ES_COPYING_US (60 * ES_SECOND_US) /* syncing a large copy may take so long, before its original is truncated */

/* What reading a file has shown. */
enum es_file_condition {
    ES_FILE_IS_READABLE,
    ES_FILE_HAS_MOVED,      /* it is no longer what the look has found */
    ES_FILE_IS_UNREADABLE,  /* perhaps it is incomplete, or has yet to get its permissions */
    ES_FILE_IS_UNSUPPORTED, /* it has another compression */
    ES_FILE_IS_NOISE,       /* it holds binary data, or what shred(1) writes */
};

enum es_file_verdict {
    ES_FILE_IS_NEW,
    ES_FILE_CONTINUES, /* its record */
    ES_FILE_IS_COPY,   /* of `other`, or as its record says */
    ES_FILE_IS_EMPTY,
    ES_FILE_IS_SKIPPED,   /* see its condition */
    ES_FILE_MAY_BE_COPY,  /* of `other`; it waits */
    ES_FILE_MAY_BE_START, /* of the text of its record, which is being fetched again; it waits */
    ES_FILE_IS_CHANGED,   /* a finished file no longer begins with the text of its record; it is refused */
};

/* A verdict that the evidence does not prove, and of which the user must hear. */
enum es_file_doubt {
    ES_DOUBT_NONE,
    ES_DOUBT_FOR_NOW,   /* it is taken for a copy, which will be certain if its original is truncated soon */
    ES_DOUBT_WAITS,     /* it is not imported yet, since it may be the beginning of what was at `other_path` */
    ES_DOUBT_COPY,      /* it is taken for a copy of `other_path` */
    ES_DOUBT_SEPARATE,  /* it is new, although it has the text of `other_path` */
    ES_DOUBT_CONTINUES, /* it is taken for the file that was at `other_path` */
    ES_DOUBT_REPEATS,   /* it is new, although it begins like what was at `other_path` */
};

enum es_last_line {
    ES_LAST_LINE_WAITS,
    ES_LAST_LINE_RESTS, /* it will be complete in a few seconds, unless the file grows */
    ES_LAST_LINE_IS_COMPLETE,
    ES_LAST_LINE_IS_LATE, /* it is complete, but lines of a later file have been imported */
};

/* What a file's text is known to begin with. */
struct es_file_start {
    struct es_text_sum text;
    bool is_known, is_whole, ends_within_line;
};

struct es_file {
    /* Observed by the caller. */
    const char *path;
    size_t pattern; /* the first that matches it */
    struct es_file_status status;
    uint64_t changed_us; /* also by renaming */
    enum es_file_condition condition;

    /* Judged. */
    enum es_file_verdict verdict;
    size_t record;   /* or ES_NO_RECORD */
    const char *log; /* the path at which its lines were written; valid while the look and the records are unchanged */
    uint64_t series; /* the same for the files of one log */
    struct es_file *other;
    enum es_file_doubt doubt;
    const char *other_path; /* valid as `log` is */
    bool is_held; /* some file of its log is not settled, so nothing of this one may be imported or recorded */
    enum es_last_line last_line;
    struct es_file_start start; /* of a copy that needs a record, it is whole */

    /* For the rules. */
    bool is_own;          /* it continues its record by inode */
    bool was_overwritten; /* its inode has held the text of a record, and no longer does */
    bool has_known_log;   /* its log is more than a guess from its own name */
    size_t empty_record;  /* of its inode, with no text yet, and so no evidence of what the file is; or ES_NO_RECORD */
    const char *kin;      /* a log of which it may or may not be a rotation, as app-1.log is of app.log; or NULL */
    const char *root; /* what names its series: the kin of its kin, and so on, or a log in a folder above; or NULL */
    uint64_t order_us;
    size_t rank;
};

enum es_record_fate {
    ES_RECORD_STAYS, /* a file continues it, or it is too early to say, or it was gone before */
    ES_RECORD_IS_GONE,
    ES_RECORD_IS_UNFINISHED, /* gone before all that was seen of it was imported */
    ES_RECORD_IS_REPLACED,   /* gone while it may have been written to */
};

struct es_record_view {
    bool is_excluded; /* set by the caller: the user has asked to leave its path out */
    uint64_t series;  /* as for a file */
    enum es_record_fate fate;
    struct es_file *holder; /* which continues it */
    bool is_awaited;        /* a file may be about to continue it */
    bool is_void;           /* its file has turned out to be something else */
    bool has_lost_inode;    /* that holds another text now */
    bool was_missed;        /* an earlier look has taken it for removed, in the middle of a rotation */
};

/* A record with whose text a file may begin. */
struct es_probe {
    uint64_t bytes; /* of that text; first, for es_by_number() */
    size_t record;
    bool fits, has_more; /* the results */
};

enum es_likeness { ES_TEXTS_DIFFER, ES_FIRST_IS_SHORTER, ES_TEXTS_ARE_EQUAL, ES_FIRST_IS_LONGER };

/* The shorter of two texts, if the other one begins with it. */
struct es_common_text {
    uint64_t bytes;
    bool ends_within_line;
};

/* If reading fails, these set the file's condition, and judge by what was read. */
struct es_file_reader {
    void *context;

    /* Returns whether the file, whose inode is that of the record, still begins with the record's text. */
    bool (*still_fits)(void *context, struct es_file *f, size_t record);

    /* Reads beyond the last of the sorted probes, and at least so many bytes, and sets f->start. If it corrects a record
     * (file_old_records.h), the probes follow. */
    void (*scan)(void *context, struct es_file *f, struct es_probe *probes, size_t count, uint64_t at_least);

    enum es_likeness (*compare)(void *context, struct es_file *first, struct es_file *second,
                                struct es_common_text *common);

    /* Returns the absolute path, which is valid as long as the look. */
    const char *(*absolute)(void *context, const char *path);

    /* Returns how many lines of a finished table precede its rows; 0: that is not known. */
    uint64_t (*count_lines_above_rows)(void *context, struct es_file *f);
};

/* The caller sets the first block, and zeroes the rest. */
struct es_look {
    struct es_file **files; /* the rules reorder them */
    size_t count;
    struct es_file_records *records; /* only those of version 0.4 are changed (file_old_records.c) */
    struct es_file_reader reader;
    uint64_t now_us;
    struct es_buffer overdue_series; /* uint64_t: the logs that have waited long enough */
    bool is_final;                   /* no other look follows */
    bool is_incomplete;              /* a directory could not be read */
    bool has_finished_files;         /* the user has said that they are complete, and never rotated */
    uint64_t header_lines;           /* with which all tables may begin; 0: the files are no tables */

    struct es_record_view *views; /* for each record */
    struct es_buffer held_series; /* uint64_t: the logs that wait for something that is likely to end within a minute */
    struct es_buffer moves;       /* for file_losses.c */
    struct es_pool memory;
};

/* These return 0 or -ENOMEM. Release the look either way. */
int es_files_match(struct es_look *look);

/* Reports a file that has appeared or changed its identity at this path since the look began. */
int es_files_disturb(struct es_look *look, const char *path, const struct es_file_status *status);

/* Afterwards, the files are in the order of their import. */
int es_files_conclude(struct es_look *look);

/* These take the place of es_files_match() and es_files_conclude() if the look `has_finished_files`. */
int es_finished_files_match(struct es_look *look);
int es_finished_files_conclude(struct es_look *look);

void es_look_release(struct es_look *look);

/* Returns the index of the record with this id, or ES_NO_RECORD. */
size_t es_look_find_record(const struct es_look *look, uint64_t id);

/* Makes a log wait for the next look. Before es_files_conclude(), this keeps all its files and records as they are. A failure
 * shows in `held_series`. */
void es_look_hold(struct es_look *look, uint64_t series);

/* Returns whether the log can still wait for what is only likely to be a rotation. */
bool es_look_is_patient(const struct es_look *look, uint64_t series);
bool es_series_are_listed(const struct es_buffer *list, uint64_t series);

/* Returns whether reading the file has failed in a way that the next look may not meet. */
bool es_file_is_unsettled(const struct es_look *look, const struct es_file *f);

/* Returns whether the text of the record has moved to another name, if this file continues it. */
bool es_file_is_rotated(const struct es_file *f, const struct es_file_record *record);

bool es_file_is_same(const struct es_file_status *a, const struct es_file_status *b);
bool es_file_is_unchanged(const struct es_file_status *a, const struct es_file_status *b);

/* Returns whether a time is less than `span_us` from now. One that is far ahead comes from a wrong clock. */
bool es_is_recent(uint64_t then_us, uint64_t now_us, uint64_t span_us);

/* Returns whether the beginning of a text is binary, random or, in a file that `was_overwritten`, a pattern of shred(1). */
bool es_text_is_noise(struct esdb_text start, bool was_overwritten);

#endif
