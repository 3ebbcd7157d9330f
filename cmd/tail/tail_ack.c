/* tail_ack.c: a named subscription that reads from standard input which events were processed (--ack=stdin), or how
 * many are wanted (--pull). See tail_named.h.
 *
 *   ack POSITION|EVENT_ID             the event was processed ("ack" may be omitted)
 *   nack POSITION|EVENT_ID [REASON]   it cannot be processed, and is parked
 *   demand N                          with --pull: N more events */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/tail/tail_named.h"

#define LINE_MAX_LEN 4096 /* for an id and a reason; longer lines are skipped */

#define CLIENT 1

struct acked {
    struct named *n;
    struct esdb_consumer *p; /* of n */
    uint64_t demand;
    char line[LINE_MAX_LEN];
    size_t line_len;
    bool skips, ended;
    int status;
};

/* Records a failure: an exit status, or a code of the consumer. */
static void fail(struct acked *a, int status) {
    if (status < 0)
        status = cmd_named_status(a->n, status);
    if (a->status == 0)
        a->status = status;
}

static void settle(struct acked *a, struct es_delivery *d, bool ok, struct esdb_text reason) {
    struct es_failure why = {.reason = reason, .exit_status = -1};

    fail(a, es_pull_answer(a->p, d, ok ? ESDB_HANDLED : ESDB_REFUSED, &why));
}

/* Settles an event for which --jq has printed nothing: it cannot be acknowledged, and does not count towards the
 * demand. */
static void settle_unprinted(void *context, uint64_t position) {
    struct acked *a = context;
    struct es_delivery *d = es_in_flight_find(&a->p->flight, CLIENT, position);

    a->demand += d && a->n->t->pull && a->demand < UINT64_MAX;
    if (d)
        settle(a, d, true, (struct esdb_text){0});
}

/* Writes out everything that was printed. Without --ack stdin, this settles the events. */
static void write_out(struct acked *a) {
    struct es_delivery *newer;

    if (cmd_print_written() != 0) /* may settle some of them */
        fail(a, 1);
    for (struct es_delivery *d = a->p->flight.oldest; d && !a->n->t->acks_by_stdin && a->status == 0; d = newer) {
        newer = d->newer;
        if (d->client) /* otherwise it waits for demand */
            settle(a, d, true, (struct esdb_text){0});
    }
}

/* ---- lines from stdin ---- */

static struct es_delivery *find(const struct acked *a, struct esdb_text word) {
    char digits[32] = "";
    uint64_t position;
    bool number;

    memcpy(digits, word.at, word.len < sizeof digits ? word.len : 0);
    number = word.len < sizeof digits && cmd_parse_position(digits, &position);
    for (struct es_delivery *d = a->p->flight.oldest; d; d = d->newer)
        if (d->client && ((number && d->position == position) ||
                          (d->event_id.len == word.len && memcmp(d->event_id.at, word.at, word.len) == 0)))
            return d;
    return NULL;
}

static struct esdb_text next_word(struct esdb_text *line) {
    struct esdb_text word;

    while (line->len > 0 && *line->at == ' ')
        line->at++, line->len--;
    word = (struct esdb_text){line->at, 0};
    while (word.len < line->len && line->at[word.len] != ' ')
        word.len++;
    line->at += word.len;
    line->len -= word.len;
    while (line->len > 0 && *line->at == ' ')
        line->at++, line->len--;
    return word;
}

static bool is(struct esdb_text word, const char *text) {
    return word.len == strlen(text) && memcmp(word.at, text, word.len) == 0;
}

static void take_demand(struct acked *a, struct esdb_text rest) {
    struct esdb_text word = next_word(&rest);
    char digits[32] = "";
    uint64_t n;

    memcpy(digits, word.at, word.len < sizeof digits ? word.len : 0);
    if (!cmd_parse_number(digits, &n))
        cmd_message("standard input: 'demand %.*s' is not a number", (int)word.len, word.at);
    else if (__builtin_add_overflow(a->demand, n, &a->demand))
        a->demand = UINT64_MAX;
}

static void take_line(struct acked *a, struct esdb_text line) {
    struct esdb_text rest, word;
    struct es_delivery *d;
    bool nack;

    if (line.len > 0 && line.at[line.len - 1] == '\r')
        line.len--;
    rest = line;
    word = next_word(&rest);
    if (word.len == 0)
        return;
    if (a->n->t->pull && is(word, "demand")) {
        take_demand(a, rest);
        return;
    }
    nack = is(word, "nack");
    if (nack || is(word, "ack"))
        word = next_word(&rest);
    d = a->n->t->acks_by_stdin && word.len > 0 ? find(a, word) : NULL;
    if (d)
        settle(a, d, !nack, rest.len > 0 ? rest : (struct esdb_text){"nack", 4});
    else
        cmd_message("standard input: '%.*s' does not name an unacknowledged event", (int)line.len, line.at);
}

/* Reads the available input and handles its lines. */
static void take_input(struct acked *a) {
    ssize_t got = read(STDIN_FILENO, a->line + a->line_len, sizeof a->line - a->line_len);
    char *begin = a->line, *end;

    if (got <= 0) {
        a->ended = got == 0 || errno != EINTR;
        if (a->ended && a->line_len > 0 && !a->skips)
            take_line(a, (struct esdb_text){a->line, a->line_len});
        return;
    }
    a->line_len += (size_t)got;
    while ((end = memchr(begin, '\n', a->line_len)) != NULL) {
        if (!a->skips)
            take_line(a, (struct esdb_text){begin, (size_t)(end - begin)});
        a->skips = false;
        a->line_len -= (size_t)(end + 1 - begin);
        begin = end + 1;
    }
    memmove(a->line, begin, a->line_len);
    if (a->line_len == sizeof a->line) {
        cmd_message("standard input: a line of more than %d bytes was ignored", LINE_MAX_LEN);
        a->skips = true;
        a->line_len = 0;
    }
}

/* ---- following ---- */

/* Returns whether more events may be printed. Those that wait to be delivered again already have their place. */
static bool wants_more(const struct acked *a) {
    return (!a->n->t->pull || a->demand > 0) && (a->p->flight.waiting > 0 || !es_pull_is_full(a->p));
}

static void print_more(struct acked *a) {
    struct es_delivery *d;
    struct esdb_event e;
    int rc = 0;

    while (a->status == 0 && !cmd_stopped && wants_more(a) &&
           (rc = es_pull_take(a->p, CLIENT, UINT64_MAX, NULL, &d, &e)) == 0) {
        a->demand -= a->n->t->pull;
        cmd_print_event(cmd_stdout(), &e);
    }
    if (rc < 0)
        fail(a, cmd_named_cursor_failed(a->n, rc));
    write_out(a);
}

/* Waits for input on stdin and, if more events are wanted, for new ones in the store. */
static void wait_for_more(struct acked *a) {
    struct pollfd fds[2] = {{STDIN_FILENO, POLLIN, 0}, {es_waker_fd(a->p->waker), POLLIN, 0}};
    bool follows = wants_more(a) && a->p->at_end && !a->n->t->once;
    int timeout_ms = ES_CONSUMER_SLICE_MS;

    fail(a, es_pull_tend(a->p, &timeout_ms));
    if (follows)
        es_waker_arm(a->p->waker, esdb_cursor_position(es_consumer_cursor(&a->p->c)));
    else if (wants_more(a) && !a->p->at_end)
        timeout_ms = 0; /* a part of the log without matching events, or --jq has made room */
    if (a->status == 0 && poll(fds, follows ? 2 : 1, timeout_ms) > 0 && fds[0].revents)
        take_input(a);
}

static bool is_over(struct acked *a) {
    int rc = 0;

    if (a->status == 0 && !cmd_stopped && !a->ended && (rc = es_pull_finished(a->p)) == 0)
        return false;
    if (rc < 0)
        fail(a, rc);
    return true;
}

int cmd_named_acked(struct named *n) {
    struct acked a = {.n = n, .p = &n->p};
    uint64_t open;

    cmd_print_on_nothing(settle_unprinted, &a);
    if (!(n->p.waker = es_waker_start(n->p.c.db))) {
        cmd_message("cannot wait for events: %s", strerror(errno));
        return 1;
    }
    for (print_more(&a); !is_over(&a); print_more(&a))
        wait_for_more(&a);
    while (a.status == 0 && !a.ended && poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, 0) > 0)
        take_input(&a); /* what was acknowledged before the signal counts */
    a.status = cmd_named_save_last(n, a.status);
    open = n->p.flight.count - n->p.flight.waiting;
    if (a.ended && open > 0 && !cmd_stopped) {
        cmd_message("%s: standard input ended, %llu events are not acknowledged", n->t->name, (unsigned long long)open);
        a.status = a.status ? a.status : 9;
    }
    cmd_print_on_nothing(NULL, NULL);
    return a.status;
}
