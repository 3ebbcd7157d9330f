/* log_files.h: lists and reads the files of --files, which may be renamed, truncated or removed at any moment. */
#ifndef CMD_APPEND_LOG_FILES_H
#define CMD_APPEND_LOG_FILES_H

#include "cmd/append/decompress.h"
#include "libcore/import/log_files/file_match.h"

/* The first bytes of a file, and the last ones before an offset. While they are in place, the file has been neither truncated nor
 * overwritten. */
struct cmd_log_guard {
    uint64_t end; /* 0: none */
    uint64_t hash;
};

/* A file as one look has found it. What is written to it afterwards is left to the next look. */
struct cmd_log {
    struct es_file file; /* first, so that pointers can be converted; its path is owned */
    uint64_t device;
    const char *encoding;
    bool is_measured; /* status.reserved and `guard` are set, which opening does */
    struct cmd_log_guard guard;
    bool is_trusted;    /* it is taken for the text of its record only because its size and time are the same */
    bool is_sampled;    /* or only because its guard is the same as at the last look */
    bool is_compressed; /* known after reading */
    int error;          /* an errno, if the file is unreadable or unsupported; `wrong` says why */
    char wrong[240];
    struct es_input_mark mark; /* the end of the imported text, as far as it was verified; bytes 0: none */
    bool seems_repeated;       /* it is new, and would store imported text again */
    bool has_grown;            /* during the look */
};

struct cmd_logs {
    struct cmd_log *at; /* by inode, each once, except for the hard links of finished files; owned */
    size_t count;
    struct es_buffer patterns; /* size_t: the numbers of those that have matched a file */
    const char *encoding;
    int error; /* an errno: some files may be missing, and `wrong` says why */
    char wrong[400];
};

/* Returns how many files may match. */
size_t cmd_logs_max(void);

/* Finds the regular files that match the patterns. */
void cmd_logs_find(struct cmd_logs *logs, const char *encoding);
void cmd_logs_release(struct cmd_logs *logs);

/* Returns whether the pattern with this number, from 0, has matched a file. */
bool cmd_logs_have_pattern(const struct cmd_logs *logs, size_t pattern);

/* Returns the file with the inode of this one, or NULL. */
struct cmd_log *cmd_logs_find_same(const struct cmd_logs *logs, const struct cmd_log *log);

struct cmd_log_reader {
    struct cmd_log *log;
    struct cmd_input input;
    uint64_t hole; /* the NUL bytes before the text */
    bool has_text;
};

/* After a failure of these, the file's condition says why. Only an open reader must be closed. */
bool cmd_log_open(struct cmd_log_reader *r, struct cmd_log *log);
ssize_t cmd_log_read(struct cmd_log_reader *r, char *at, size_t room);
void cmd_log_close(struct cmd_log_reader *r);

/* Marks the file as unsupported. */
void cmd_log_refuse(struct cmd_log *log, const char *why);

/* Ends the program, because the text of the file cannot be converted. */
_Noreturn void cmd_log_exit(const struct cmd_log *log, const struct esdb_error *err);

/* Continues at an offset in the text of a file that is not compressed. Some text must have been read. */
void cmd_log_seek(struct cmd_log_reader *r, uint64_t offset);

bool cmd_log_has_guard(const struct cmd_log_reader *r, struct cmd_log_guard guard);

#endif
