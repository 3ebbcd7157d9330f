/* log_files.h: finds and reads the files of --files, which may be renamed, truncated or removed at any moment. */
#ifndef CMD_APPEND_LOG_FILES_H
#define CMD_APPEND_LOG_FILES_H

#include "cmd/append/decompress.h"
#include "libcore/import/file_match.h"

/* The last bytes before an offset. While they are in place, the file has not been truncated. */
struct cmd_log_guard {
    uint64_t end; /* 0: none */
    uint64_t hash;
};

/* A file as one look has found it. What is written to it afterwards is left to the next look. */
struct cmd_log {
    struct es_file file; /* first, so that pointers can be converted */
    char *path;          /* owned */
    uint64_t device;
    uint64_t changed_us;        /* also by renaming */
    struct cmd_log_guard guard; /* set when it is first opened */
    bool is_compressed;         /* known after reading */
    int error;                  /* an errno: it cannot be read, and `wrong` says why */
    char wrong[160];
    bool has_moved; /* it is no longer what the look has found, or a signal has ended the look */

    /* for file_survey.c */
    struct es_buffer fits;
    struct es_input_mark mark;      /* the end of the imported text, as far as it was verified; bytes 0: none */
    const struct cmd_log *original; /* of which it is a copy */
    bool must_rest;                 /* the look is void if it grows */
};

struct cmd_logs {
    struct cmd_log *at; /* by inode, each once; owned */
    size_t count;
    int error; /* an errno: some files may be missing, and `wrong` says why */
    char wrong[400];
};

/* Finds the regular files that match any --files. */
void cmd_logs_find(struct cmd_logs *logs);
void cmd_logs_release(struct cmd_logs *logs);

/* Their order, for bsearch(). */
int cmd_log_by_inode(const void *left, const void *right);

struct cmd_log_reader {
    struct cmd_log *log;
    struct cmd_input input;
    uint64_t hole; /* the NUL bytes before the text */
    bool has_text;
};

/* After a failure of these, log->has_moved or log->error is set. Only an open reader must be closed. */
bool cmd_log_open(struct cmd_log_reader *r, struct cmd_log *log);
ssize_t cmd_log_read(struct cmd_log_reader *r, char *at, size_t room);
void cmd_log_close(struct cmd_log_reader *r);

/* Continues at an offset in the text of a file that is not compressed. Some text must have been read. */
void cmd_log_seek(struct cmd_log_reader *r, uint64_t offset);

bool cmd_log_has_guard(const struct cmd_log_reader *r, struct cmd_log_guard guard);

#endif
