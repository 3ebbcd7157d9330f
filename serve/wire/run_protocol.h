/* run_protocol.h: what a tool and esdb-httpd exchange under /tools/. See cmd/remote/README.md. Clients and servers of different versions
 * meet: packets of an unknown type are ignored, and records only grow at their end. */
#ifndef SV_WIRE_RUN_PROTOCOL_H
#define SV_WIRE_RUN_PROTOCOL_H

#include "serve/wire/packets.h"

/* The body of POST /tools/TOOL. */
enum sv_run_request {
    RUN_OPTION = 'o',   /* NAME or NAME=VALUE, with the long name */
    RUN_OPERAND = 'a',  /* the action comes first */
    RUN_VARIABLE = 'v', /* NAME=VALUE, for the tool's environment */
    RUN_INPUT = 'i',    /* all of standard input; without it, that is sent later */
};

/* Variables:
 *   ADDRESS      stands for the store's directory in messages
 *   WIDTH        standard output is a terminal, of this width      COLOR    it has colours
 *   PAGED        output of at least so many lines goes to a pager, and is not cut to that width
 *   WATCHED      a person reads the messages                       UTF8     the locale has that encoding
 *   ZONE, OFFSET the time zone as in $TZ, and its seconds east of UTC
 *   CONFIRM      the client has changed its address, so the node must prove that it is up to date
 *   AT_ONCE      the client would rather try another address than wait for this node's daemon or leader: RUN_DECLINED
 *   MAY_MOVE     likewise for esdb-tail, once it follows
 *   TIMEOUT      the client's configured time-out, which limits the waits of esdb-tail
 *   CLAIM        the last RUN_CLAIM: the client takes no more events from that run, so its lease need not expire first
 *   FILES        the operands that are files on the client, between line feeds
 *   HAS_HEADER   an earlier run has printed the header of --output csv or tsv
 *   SEEN         --seen was given
 *   CURSOR_FILE  the name of --cursor-file                         CURSOR   its content, or the last RUN_BOOKMARK
 *   COMMAND      "exec" or "exec-loop"
 *   STAY_STOPPED the client's $ESDB_STAY_STOPPED
 *   TO_PIPE      standard output is a pipe, and the client answers RUN_ASK_UNREAD
 *   NO_WARN      the client's $ESDB_NO_WARN
 *   WARNED       the names of the warnings that the client has printed itself, which count for --strict
 *   FAILED       those of them that were failures
 *   INPUT_SIZE   set by the server: the bytes of standard input. If fewer come, the server has died
 *   NO_SNAPSHOTS set by the server: a fold must not start from snapshots
 *   NO_ARCHIVES  set by the server: a read or fold that needs archives is denied
 *   PARKED_END   set by the server: esdb-sub shows the events that were parked when the store ended at this position
 *   ROUTE        set by the server: the output is the answer of a route, unless the exit status is not 0
 *   VERSION      set by the server: of the only stream, as in the ETag; later events are left out. -1: it did not exist
 *   EXPECT       set by the server: for esdb-stream undelete, a number as for esdb_batch_expect()
 *   TOKEN        set by the server: a version of "$tokens" at which the token was valid, and its ids (token/withdrawn.h)
 *   reads_all    set by the server: hints may name any stream. No version of the server takes a lower-case name from a client
 *   SERVED       set by the server: standard output takes packets */
#define RUN_VARIABLE_PREFIX "ESDB_CLIENT_"

/* Replaces an absolute path in a text, which has `room` bytes and may be cut. */
void sv_replace_path(char *text, size_t room, const char *path, const char *instead);

/* The response. */
enum sv_run_response {
    RUN_STARTED = 'h', /* the id of the run, for POST /tools/input */
    RUN_OUTPUT = 'o',
    RUN_OUTPUT_CONFIRMED = 'w', /* likewise; the tool waits for a packet on its control pipe when it was written */
    RUN_ASK_UNREAD = 'u', /* a record: the milliseconds to wait. The answer: the bytes that the reader has not taken */
    RUN_MESSAGE = 'e',    /* for standard error */
    RUN_SEEN = 's',       /* for the file of --seen */
    RUN_CURSOR = 'c',     /* for the file of --cursor-file */
    RUN_BOOKMARK = 'm',   /* a cursor that continues after the output so far. Empty: the command line does */
    RUN_LAST_BOOKMARK = 'l', /* likewise, but nothing can continue */
    RUN_CLAIM = 'k',         /* a text that identifies the tool's claim of a subscription, in a cluster */
    RUN_NOTIFY = 'n',        /* for the service manager */
    RUN_CALLS = 'g',         /* the tool answers calls from now on (tail_calls.h) */
    RUN_RESULT = 'R',        /* a record for the client's tool, which defines it */
    RUN_EVENT = 'E',
    RUN_STATE = 'S',
    RUN_DECLINED = 'd', /* why this node is of no use now. The tool has changed nothing, and ends */
    RUN_IDLE = '.',     /* shows that the server is alive */
    RUN_EXIT = 'x',     /* a record: the exit status */
    RUN_BROKEN = '\n',  /* not a packet: a problem document follows */
};

#define RUN_ID_SIZE 33
#define RUN_CONTROL_FD 3

/* POST /tools/input. */
#define RUN_INPUT_PIECE (256u << 10) /* the most that a request has for standard input */
#define RUN_STATUS_ENDED 410
#define RUN_STATUS_ELSEWHERE 421
#define RUN_ELSEWHERE                                                                                           \
    "requests do not reach the server that runs this tool; a load balancer must keep a client with one server " \
    "(ip_hash in nginx, balance source in HAProxy)"

/* The response to POST /tools/esdb-append/batch. */
enum sv_batch_response {
    BATCH_INVALID = 'i',  /* a record for each event that fails its schema: index, reason */
    BATCH_BOOKMARK = 'b', /* after the batch, as text */
    BATCH_WARNING = 'w',  /* the store's time is far ahead of the server's clock, as text */
    BATCH_ANSWER = 'a',   /* as in append_wire.h */
};

#endif
