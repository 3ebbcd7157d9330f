#include "libcore/append/remote.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/append/append.h"
#include "libcore/append/append_wire.h"
#include "libcore/base/error.h"
#include "libcore/base/wait.h"
#include "libcore/log/moved.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"

#define RETRY_MS 20
#define BUSY_MS 320       /* longest pause before a daemon with too many clients is asked again */
#define ANSWER_FIRST 512u /* enough for the usual receipt with one call */
#define GRACE_MS 2000     /* the daemon's own time-out comes first, and reports the reason */
#define GIVE_UP_MS 250    /* without an answer, until the node is checked; also between checks */
#define SAY_MS 500        /* likewise: most elections are over by then */
#define AT_ONCE_MS 250    /* a refusal within this time is no time-out */
#define SLICE_MS 100      /* of a long wait */

/* One append or question, with all its attempts. */
struct call {
    struct es_wait wait;
    bool is_long; /* the time-out was extended: the deadline then applies only to sending */
    uint64_t deadline;
    bool asks;              /* a question */
    bool is_plain_question; /* the daemon may be working on it all the time, so only the deadline ends it */
    enum es_patience patience;
    uint64_t check_at;         /* when to check the node, unless it just waits */
    struct esdb_error trouble; /* why it has given up; code 0: it has not */
};

static void schedule_check(struct call *c) {
    c->check_at = es_monotonic_ms() + (c->patience == ES_GIVES_UP ? GIVE_UP_MS : SAY_MS);
}

static void begin_call(struct call *c, int timeout_ms, bool asks, enum es_patience patience) {
    c->wait = es_wait_begin((uint64_t)timeout_ms);
    c->wait.is_fixed |= patience == ES_GIVES_UP;
    c->is_plain_question = false;
    c->is_long = false;
    c->deadline = c->wait.began_ms + c->wait.limit_ms;
    c->asks = asks;
    c->patience = patience;
    c->trouble.code = 0;
    schedule_check(c);
}

static void say_why(const esdb *db, struct call *c, const char *why) {
    es_notice("%s: %s; waiting", db->path, why);
    c->patience = ES_WAITS;
}

/* ---- long waits ---- */

static bool goes_on(const esdb *db, const struct call *c) {
    return es_wait_goes_on(&c->wait, "%s: the cluster has not answered yet", db->path);
}

/* Returns whether to give up before the deadline. What happens after it is for extend() to decide. */
static bool is_cut_short(const esdb *db, const struct call *c) {
    if (c->is_plain_question || c->patience == ES_GIVES_UP || es_monotonic_ms() >= c->deadline)
        return false;
    return !goes_on(db, c) && es_monotonic_ms() < c->deadline;
}

/* Returns whether a call that has ended with rc gets another attempt. Nothing is sent until the node has its daemon and its leader,
 * so that a signal during an outage leaves no new doubt about the outcome. */
static bool extend(esdb *db, struct call *c, int rc) {
    /* A leader knows only a lower bound of the deadline. After a delay between the nodes, it gives up seconds too early. */
    bool has_timed_out = c->is_long || rc == ESDB_EUNKNOWN || es_monotonic_ms() >= c->wait.began_ms + AT_ONCE_MS;
    if ((rc != ESDB_EUNAVAILABLE && rc != ESDB_EUNKNOWN) || !has_timed_out || !es_wait_is_lengthened(&c->wait))
        return false;
    do {
        if (!goes_on(db, c) || es_check_directory(db, NULL) < 0)
            return false;
        es_sleep_ms(SLICE_MS);
    } while (es_check_node(db, ES_NODE_LONG_SILENCE_MS, NULL) < 0);
    c->is_long = true;
    c->patience = ES_WAITS;
    c->deadline = es_monotonic_ms() + c->wait.limit_ms;
    return true;
}

/* Returns the time-out for the daemon. In a long wait it gets all the remaining time, because a slow cluster might never finish an
 * attempt of the usual length. */
static uint32_t time_left_ms(const struct call *c, uint64_t now) {
    if (c->is_long)
        return (uint32_t)es_wait_left_ms(&c->wait);
    return (uint32_t)(c->deadline > now ? c->deadline - now : 0);
}

/* As es_receive_some(). Renews the deadline for the rest of the answer. */
static ssize_t receive_in_long_wait(const esdb *db, struct call *c, void *at, size_t room) {
    ssize_t n;
    do {
        n = es_receive_some(db->daemon, at, room, es_monotonic_ms() + SLICE_MS);
    } while (n == -ETIMEDOUT && goes_on(db, c));
    c->deadline = es_monotonic_ms() + (n > 0 ? c->wait.limit_ms : 0);
    return n;
}

/* ---- the connection ---- */

#define NOT_RUNNING "esdb-raftd is not running here"

/* Reports that the daemon is unavailable. Questions never write anything, so the text does not mention it for them. */
static int unavailable(esdb *db, int code, bool asks, struct esdb_error *err) {
    const char *nothing = asks ? "" : "; nothing was written";
    if (code == -EAGAIN) /* the socket's queue of clients is full */
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: esdb-raftd has too many clients%s", db->path, nothing);
    return es_fail(err, ESDB_EUNAVAILABLE, "%s/" ES_SOCKET ": %s: " NOT_RUNNING "%s", db->path, esdb_strerror(code),
                   nothing);
}

/* Connects to the daemon; waits for one that is just being started. */
static int connect_daemon(esdb *db, struct call *c, struct esdb_error *err) {
    while (db->daemon < 0) {
        int fd = es_connect_local(db->dir, ES_SOCKET);
        if (fd >= 0) {
            db->daemon = fd;
            return 0;
        }
        if (fd == -EACCES || fd == -EPERM)
            return es_fail(err, ESDB_EDENIED, "%s/" ES_SOCKET ": %s", db->path, esdb_strerror(fd));
        bool may_pass = fd == -ECONNREFUSED || fd == -ENOENT || fd == -EAGAIN;
        if (!may_pass || c->patience == ES_GIVES_UP || es_monotonic_ms() >= c->deadline || is_cut_short(db, c))
            return unavailable(db, fd, c->asks, err);
        if (c->patience == ES_WAITS_AND_SAYS && fd != -EAGAIN && es_monotonic_ms() >= c->check_at)
            say_why(db, c, NOT_RUNNING);
        int rc = es_check_directory(db, err); /* no daemon returns to one that --rejoin has set aside */
        if (rc < 0)
            return rc;
        es_sleep_ms(RETRY_MS);
    }
    return 0;
}

/* Sends a request. The daemon ignores incomplete requests, so after a failure here nothing was written. */
static int send_request(esdb *db, const struct es_buffer *request, struct call *c, struct esdb_error *err) {
    for (;;) {
        bool kept = db->daemon >= 0;
        int rc = connect_daemon(db, c, err);
        if (rc < 0)
            return rc;
        rc = es_send_all(db->daemon, request->at, request->len, c->deadline);
        if (rc == 0)
            return 0;
        es_close(&db->daemon);
        bool gone = rc == -EPIPE || rc == -ECONNRESET; /* the daemon has gone; another one may follow it */
        if (!gone || es_monotonic_ms() >= c->deadline)
            return unavailable(db, rc, c->asks, err);
        if (!kept)
            es_sleep_ms(RETRY_MS);
    }
}

/* Waits for the beginning of the answer, until `latest`, and checks the node meanwhile. As es_receive_some(). */
static ssize_t receive_first(esdb *db, struct call *c, void *at, size_t room, uint64_t latest) {
    if (c->is_long)
        return receive_in_long_wait(db, c, at, room);
    while (c->patience != ES_WAITS && c->check_at < c->deadline) {
        ssize_t n = es_receive_some(db->daemon, at, room, c->check_at);
        if (n != -ETIMEDOUT || is_cut_short(db, c))
            return n;
        struct esdb_error why = {0};
        int rc = es_check_node(db, c->patience == ES_GIVES_UP ? ES_NODE_SILENCE_MS : ES_NODE_LONG_SILENCE_MS, &why);
        if (rc < 0 && c->patience == ES_GIVES_UP) {
            c->trouble = why;
            return -ETIMEDOUT;
        }
        if (rc < 0)
            say_why(db, c, why.text);
        schedule_check(c);
    }
    for (uint64_t until; (until = es_monotonic_ms() + SLICE_MS) < c->deadline;) {
        ssize_t n = es_receive_some(db->daemon, at, room, until);
        if (n != -ETIMEDOUT || is_cut_short(db, c))
            return n;
    }
    return es_receive_some(db->daemon, at, room, latest);
}

/* ---- appends ---- */

static int lost(esdb *db, const struct call *c, int code, struct esdb_error *err) {
    const char *why = code == -EPIPE ? "it closed the connection" : esdb_strerror(code);
    es_close(&db->daemon);
    return es_fail(err, ESDB_EUNKNOWN,
                   "%s: the daemon did not answer (%s): whether the event was stored is unknown (a retry with the same "
                   "event_id and --idempotent is safe)",
                   db->path, c->trouble.code != 0 ? c->trouble.text : why);
}

static int receive_answer(esdb *db, uint64_t number, struct es_buffer *answer, struct call *c, struct esdb_error *err) {
    unsigned char first[ANSWER_FIRST];
    ssize_t n = receive_first(db, c, first, sizeof first, c->deadline + GRACE_MS);
    uint64_t deadline = c->deadline + GRACE_MS;
    size_t got = n > 0 ? (size_t)n : 0;
    int rc = n < 0 ? (int)n : 0;
    if (rc == 0 && got < ES_WIRE_HEAD) {
        rc = es_receive_all(db->daemon, first + got, ES_WIRE_HEAD - got, deadline);
        got = ES_WIRE_HEAD;
    }
    if (rc < 0)
        return lost(db, c, rc, err);
    size_t size = es_wire_size(first, ES_WIRE_ANSWER);
    if (size < got || fmt_get64(first + 8) != number || es_buffer_reserve(answer, size) < 0)
        return lost(db, c, -EPROTO, err);
    es_buffer_add(answer, first, got);
    rc = es_receive_all(db->daemon, answer->at + got, size - got, deadline);
    answer->len = size;
    return rc < 0 ? lost(db, c, rc, err) : 0;
}

/* Tries once. *lost: the daemon may have the request, but does not answer. */
static int try_once(esdb *db, struct es_append_request *r, esdb_batch *b, struct call *c, bool *lost,
                    struct esdb_receipt *out, struct esdb_error *err) {
    struct es_buffer request = {0}, answer = {0};
    r->number = ++db->daemon_requests;
    int rc = es_append_encode(r, b, &request);
    if (rc < 0)
        es_fail(err, rc, "%s", db->path);
    if (rc == 0)
        rc = send_request(db, &request, c, err);
    if (rc == 0) {
        rc = receive_answer(db, r->number, &answer, c, err);
        *lost = rc < 0;
    }
    if (rc == 0)
        rc = es_answer_decode(answer.at, answer.len, b, out, err);
    es_buffer_release(&request);
    es_buffer_release(&answer);
    return rc;
}

/* Pauses after the daemon had too many clients and did nothing. Returns whether there is time to ask again. */
static bool busy_again(esdb *db, uint64_t deadline, unsigned *pause_ms) {
    es_close(&db->daemon);
    if (es_monotonic_ms() + *pause_ms >= deadline)
        return false;
    es_sleep_ms((int)*pause_ms);
    *pause_ms = *pause_ms * 2 < BUSY_MS ? *pause_ms * 2 : BUSY_MS;
    return true;
}

/* Sends the batch to the daemon. Repeats the request if the daemon goes away before it answers, and in a long wait:
 * because of their ids, events are written only once. */
int es_append_remote(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    const unsigned by_id = ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE;
    struct es_append_request r = {.flags = flags & (by_id | ESDB_USE_RESERVE), .ends_segment = flags & ES_ENDS_SEGMENT};
    struct call c;
    begin_call(&c, db->lock_timeout_ms, false, db->patience);
    struct esdb_error unknown = {0};
    unsigned pause_ms = RETRY_MS;
    for (uint64_t now = c.wait.began_ms;; now = es_monotonic_ms()) {
        struct esdb_error why = {0};
        bool gone = false, repeated = unknown.code != 0;
        r.timeout_ms = time_left_ms(&c, now);
        int rc = try_once(db, &r, b, &c, &gone, out, &why);
        if (rc == ES_WIRE_BUSY && busy_again(db, c.deadline, &pause_ms))
            continue;
        if (rc == ES_WIRE_BUSY)
            rc = why.code = ESDB_EUNAVAILABLE;
        if ((gone && es_monotonic_ms() < c.deadline && c.patience != ES_GIVES_UP && !is_cut_short(db, &c)) ||
            extend(db, &c, rc)) {
            if (rc == ESDB_EUNKNOWN && !repeated) {
                unknown = why;
                r.flags |= flags & by_id ? 0 : ESDB_IDEMPOTENT;
            }
            es_sleep_ms(RETRY_MS);
            continue;
        }
        /* Ids from the input need not be unique, so the repetition may be refused for them alone. */
        bool is_refusal_in_doubt = rc < 0 && c.is_long && b->keeps && !(flags & by_id);
        if (repeated && (rc == ESDB_EUNAVAILABLE || is_refusal_in_doubt)) { /* an earlier attempt may have written it */
            rc = ESDB_EUNKNOWN;
            why = unknown;
        }
        if (rc == 0 && repeated && !(flags & by_id))
            out->existed = false; /* an earlier attempt of this call has written it */
        return es_pass_on(err, rc, &why);
    }
}

/* ---- questions ---- */

static int ask_once(esdb *db, const char *question, struct call *c, uint64_t grace, char **answer,
                    struct esdb_error *err) {
    unsigned char head[ES_WIRE_HEAD] = {0}, code[4];
    size_t len = strlen(question);
    struct es_buffer request = {0};
    fmt_put16(head, ES_WIRE_QUESTION);
    fmt_put32(head + 4, (uint32_t)(sizeof head + len));
    es_buffer_add(&request, head, sizeof head);
    es_buffer_add(&request, question, len);
    int rc = request.failed ? -ENOMEM : send_request(db, &request, c, err);
    es_buffer_release(&request);
    if (rc < 0)
        return rc;
    ssize_t got = receive_first(db, c, head, sizeof head, c->deadline + grace);
    uint64_t deadline = c->deadline + grace;
    rc = got < 0 ? (int)got : es_receive_all(db->daemon, head + got, sizeof head - (size_t)got, deadline);
    size_t size = rc == 0 ? es_wire_size(head, ES_WIRE_TEXT) : 0;
    char *text = size >= sizeof head + 4 ? malloc(size - sizeof head - 4 + 1) : NULL;
    if (text)
        rc = es_receive_all(db->daemon, code, sizeof code, deadline);
    if (text && rc == 0)
        rc = es_receive_all(db->daemon, text, size - sizeof head - 4, deadline);
    if (!text || rc < 0) {
        free(text);
        es_close(&db->daemon);
        if (c->trouble.code != 0)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s", db->path, c->trouble.text);
        return es_fail(err, ESDB_EUNAVAILABLE, "%s/" ES_SOCKET ": the daemon did not answer", db->path);
    }
    text[size - sizeof head - 4] = '\0';
    rc = (int)(int32_t)fmt_get32(code);
    if (rc < 0) {
        es_fail(err, rc, "%s", text);
        free(text);
        return rc;
    }
    *answer = text;
    return 0;
}

/* grace: how much longer to wait than the time-out that the daemon itself was given. */
static int ask(esdb *db, const char *question, struct call *c, uint64_t grace, char **answer, struct esdb_error *err) {
    unsigned pause_ms = RETRY_MS;
    struct esdb_error why;
    int rc;
    if (!db->settings.replicated)
        return es_fail(err, ESDB_EUSAGE, "%s: is not a replicated store", db->path);
    if (strlen(question) > ES_WIRE_QUESTION_MAX)
        return es_fail(err, ESDB_EUSAGE, "the request is too long");
    do {
        why = (struct esdb_error){0};
        rc = ask_once(db, question, c, grace, answer, &why);
    } while (rc == ES_WIRE_BUSY && busy_again(db, c->deadline, &pause_ms));
    if (rc == ES_WIRE_BUSY)
        rc = why.code = ESDB_EUNAVAILABLE;
    return es_pass_on(err, rc, &why);
}

int esdb_cluster_ask(esdb *db, const char *question, char **answer, struct esdb_error *err) {
    struct call c;
    begin_call(&c, db->lock_timeout_ms, true, ES_WAITS);
    c.is_plain_question = true;
    return ask(db, question, &c, 0, answer, err);
}

int esdb_confirm(esdb *db, int timeout_ms, struct esdb_error *err) {
    char question[40], *answer;
    struct call c;
    if (!db->settings.replicated) {
        int rc = es_check_stands_alone(db, err);
        return rc < 0 ? rc : es_horizon_settle(db, timeout_ms, err);
    }
    begin_call(&c, timeout_ms, true, db->patience);
    for (;; timeout_ms = (int)es_wait_left_ms(&c.wait)) {
        struct esdb_error why = {0};
        snprintf(question, sizeof question, "confirm %d", timeout_ms);
        int rc = ask(db, question, &c, GRACE_MS, &answer, &why);
        if (rc == 0)
            free(answer);
        if (!extend(db, &c, rc))
            return es_pass_on(err, rc, &why);
    }
}

/* ---- a node without its daemon or its leader ---- */

enum es_patience es_set_patience(esdb *db, enum es_patience patience) {
    enum es_patience before = db->patience;
    db->patience = patience;
    return before;
}

/* Only what shows that the node is of no use is an error: not a daemon with too many clients, nor a socket that is denied. */
static int ask_for_leader(esdb *db, struct call *c, struct esdb_error *err) {
    struct esdb_error why = {0};
    char *answer = NULL;
    int rc = connect_daemon(db, c, NULL);
    if (rc < 0)
        return rc == ESDB_EUNAVAILABLE ? es_fail(err, rc, NOT_RUNNING) : 0;
    rc = ask_once(db, ES_WIRE_IN_TOUCH, c, 0, &answer, &why);
    free(answer);
    if (rc != ESDB_EUNAVAILABLE)
        return 0;
    return es_fail(err, rc, "%s", db->daemon < 0 ? "esdb-raftd does not answer" : why.text);
}

/* Through a connection of its own: the handle's may be waiting for an answer, and followers must not use up the daemon's. */
int es_check_node(esdb *db, int silence_ms, struct esdb_error *err) {
    struct call c;
    int kept = db->daemon;
    if (!db->settings.replicated)
        return 0;
    begin_call(&c, silence_ms, true, ES_GIVES_UP);
    c.check_at = UINT64_MAX;
    db->daemon = -1;
    int rc = ask_for_leader(db, &c, err);
    es_close(&db->daemon);
    db->daemon = kept;
    return rc;
}

/* Through a connection of its own, for the same reasons. */
int es_check_up_to_date(esdb *db, int timeout_ms, struct esdb_error *err) {
    char question[40], *answer = NULL;
    struct call c;
    int kept = db->daemon;
    if (!db->settings.replicated)
        return 0;
    snprintf(question, sizeof question, "confirm %d", timeout_ms);
    begin_call(&c, timeout_ms, true, ES_GIVES_UP);
    c.check_at = UINT64_MAX; /* an election may be over in time */
    db->daemon = -1;
    int rc = ask(db, question, &c, ES_NODE_SILENCE_MS, &answer, err);
    free(answer);
    es_close(&db->daemon);
    db->daemon = kept;
    return rc;
}
