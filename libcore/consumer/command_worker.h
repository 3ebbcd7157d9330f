/* command_worker.h: internal interface of the files that run commands.
 *
 *   commands.c        gives events to workers, and handles the results
 *   command_child.c   children: starting, ending, timeouts, stderr
 *   command_loop.c    line protocol of ES_COMMAND_LOOP
 *   command_line.c    arguments and environment of a child */
#ifndef ES_CONSUMER_COMMAND_WORKER_H
#define ES_CONSUMER_COMMAND_WORKER_H

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/types.h>

#include "libcore/base/buffer.h"
#include "libcore/base/status.h"
#include "libcore/consumer/commands.h"

enum {
    ES_STDERR_TAIL = 4096,     /* kept for a failure; fits into the event that parks it */
    ES_REASON_MAX = 1024,      /* of "fail REASON" */
    ES_CORRELATION_MAX = 1024, /* a longer correlation id is not passed on */
    ES_SILENCE_MS = 10000,     /* without an answer, before a hint is given */
    ES_REPLY_MAX = 16 << 10,   /* a longer line is not a valid answer */
};
#define ES_NEVER UINT64_MAX
#define ES_NO_EVENT UINT64_MAX
#define ES_MANY_EVENTS (UINT64_MAX - 1)

/* An event that was given to a child: its line is input[begin, end), counted from the child's start. */
struct es_given {
    struct es_delivery *event;
    uint64_t begin, end;
};

enum es_command_end { ES_END_NOT, ES_END_INPUT, ES_END_TERM, ES_END_KILL }; /* steps of ending a child */

struct es_worker {
    uint64_t client;
    pid_t pid;              /* 0: no child */
    struct es_given *given; /* in order, `count` from `first` on; owned */
    size_t first, count, room;
    uint32_t passed;                                    /* events of this batch that were answered without the child */
    bool is_filled;                                     /* loop: no more events for it in this round */
    struct es_buffer input;                             /* event lines */
    size_t sent;                                        /* loop: bytes of `input` that were written */
    uint64_t written;                                   /* loop: bytes written since the child's start */
    struct pollfd *in_poll, *from_in_poll, *to_in_poll; /* entries in the current poll; NULL: none */
    uint64_t began_ms;                                  /* start of the current attempt */
    uint64_t next_ms;                                   /* ES_END_...: time of the next step */
    enum es_command_end end;
    char why[128];          /* ... and its reason; "": requested by a stop, or the child ended by itself */
    int err[2];             /* stderr of all its children, one after the other; both ends stay open here */
    int to, from;           /* loop: the child's stdin and stdout; -1: closed */
    bool answered;          /* loop: the child has answered at least once */
    uint64_t only_position; /* loop: of the one event that the child was given; or ES_NO_EVENT, ES_MANY_EVENTS */
    uint32_t deaths;        /* loop: consecutive exits without an answer */
    uint64_t start_ms;      /* loop: earliest time of the next start */
    uint64_t fork;          /* single event: see esdb_fork_of() */
    char correlation[ES_CORRELATION_MAX + 1]; /* single event: its correlation id */
    struct esdb_span span;                    /* of the child */
    size_t reply_len, line_len, tail_len;
    char reply[ES_REPLY_MAX];  /* loop */
    char line[ES_STDERR_TAIL]; /* beginning of a line for our stderr */
    char tail[ES_STDERR_TAIL];
};

struct es_commands {
    struct esdb_consumer *t;
    const struct es_command_options *o;
    const struct es_event_source *source; /* NULL: the consumer */
    int status, rc;                       /* why it stops */
    bool stopping;
    bool has_warned_of_path;       /* in braces, which is no placeholder */
    bool has_replaced_correlation; /* and has warned of it */
    bool has_hinted;               /* that a loop may not flush its answers */
    uint64_t stop_ms;              /* when children are told to end */
    uint64_t runs;                 /* number of commands started */
    int notes;                     /* a file in memory, where esdb-append notes the sources of each run; -1: none */
    uint64_t batches;              /* number of failed batches */
    uint64_t answers;              /* total number */
    uint64_t erasures;             /* es_pull_count_erasures(), before the lines that wait were read */
    uint64_t attended_ms;          /* when the children were last attended to */
    uint64_t wake_ms;              /* when to try again to give events */
    struct es_worker *worker;      /* o->workers; owned */
    struct pollfd *fds;            /* owned */
    /* starting children */
    char path[PATH_MAX];
    struct es_buffer words; /* the arguments of the next child, then its own variables, each with a NUL */
    char **argv, **env;     /* owned; the first env_count variables are ours */
    size_t env_count;
    sigset_t poll_mask;
    struct sigaction old_child, old_pipe;
};

/* ---- commands.c ---- */

/* The worker's first event was handled. */
void es_worker_succeed(struct es_commands *s, struct es_worker *w);
/* The worker's first event failed; exit_status -1: none. */
void es_worker_fail(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status);
/* All events of the worker failed together. */
void es_worker_fail_all(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status);
/* Gives back the worker's events from index `from` on, without counting an attempt. */
void es_worker_give_back(struct es_commands *s, struct es_worker *w, size_t from);
/* Call before lines are handed to a child. If an event was erased meanwhile, gives back all that no child has received. */
void es_commands_check_erasures(struct es_commands *s);
/* Starts no more events. status, rc: the reason; 0: a requested stop. */
void es_commands_stop(struct es_commands *s, int status, int rc);

/* Sends a message to the program. */
#define es_command_say(s, ...) es_consumer_say(&(s)->t->c, __VA_ARGS__)

/* ---- command_child.c ---- */

int es_children_open(struct es_commands *s);   /* 0 or -ENOMEM */
void es_children_close(struct es_commands *s); /* ends them first */
/* Starts a child for the worker's events (a loop also gets later ones). Handles failures itself. */
void es_child_start(struct es_commands *s, struct es_worker *w);
/* Tells a child to end. Unless `why` is NULL, its answers are ignored from now on. */
void es_child_end(struct es_commands *s, struct es_worker *w, enum es_command_end how, const char *why);
/* Waits for children, at most until `until_ms` (0: does not wait). extra: another descriptor to wait for, -1: none. */
void es_children_poll(struct es_commands *s, uint64_t until_ms, int extra);

/* ---- command_loop.c ---- */

bool es_loop_can_take(const struct es_commands *s, const struct es_worker *w, uint64_t now);
void es_loop_send(struct es_commands *s, struct es_worker *w);
void es_loop_read(struct es_commands *s, struct es_worker *w);
/* Handles the exit of the child, after its answers were read. */
void es_loop_ended(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status);
void es_loop_disconnect(struct es_worker *w);

/* ---- command_line.c ---- */

/* Looks up the command and checks the placeholders. Returns 0, or an exit status after a message; close it either way. */
int es_command_line_open(struct es_commands *s);
void es_command_line_close(struct es_commands *s);
/* Notes what the environment says about the worker's single event, beyond its es_delivery. 0 or a code. */
int es_command_note(struct es_commands *s, struct es_worker *w, const struct esdb_event *e);
/* After that: returns whether a value of the event would become a part of a script among the arguments, and says so in `why`. */
bool es_command_would_run_values(const struct es_commands *s, const struct es_worker *w, const struct es_delivery *d,
                                 char why[ES_REASON_MAX]);
/* Starts the command with arguments and environment for the worker's events, and with `fds` as descriptors 0, 1 (-1:
 * ours) and 2. Returns 0 or an errno. */
int es_command_spawn(struct es_commands *s, struct es_worker *w, const int fds[3]);
/* Ends the child's span. Call it while the worker still has its events. */
void es_command_exited(const struct es_commands *s, struct es_worker *w, int wait_status);

#endif
