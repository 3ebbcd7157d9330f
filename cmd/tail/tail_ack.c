/* tail_ack.c: a named subscription that reads from standard input which events were processed (--ack=stdin), or how
 * many are wanted (--pull).
 *
 *   ack POSITION|EVENT_ID             the event was processed ("ack" may be omitted)
 *   nack POSITION|EVENT_ID [REASON]   it cannot be processed, and is parked
 *   demand N                          with --pull: N more events */
#include <errno.h>
#include <poll.h>
#include <stdckdint.h>
#include <unistd.h>

#include "cmd/tail/tail.h"

#define LINE_MAX_LEN 4096 /* for an id and a reason; longer lines are skipped */

#define CLIENT 1

struct acked {
    struct tail *t;
    struct es_follower *f;
    char line[LINE_MAX_LEN];
    size_t line_len;
    bool skips, ended;
};

/* Settles an event for which --jq has printed nothing, without failing: it cannot be acknowledged, and does not count
 * towards the demand. */
static void settle_unprinted(void *context, uint64_t position) {
    struct acked *a = context;

    if (es_follower_answer(a->f, CLIENT, position, ESDB_HANDLED, NULL) && a->t->pull && a->t->demand < UINT64_MAX)
        a->t->demand++;
}

static bool wants_more(const struct acked *a) {
    return !a->t->pull || a->t->demand > 0;
}

static void print_more(struct acked *a) {
    struct es_taken_event taken;

    while (!cmd_stopped && wants_more(a) && es_follower_take(a->f, CLIENT, false, &taken)) {
        a->t->demand -= a->t->pull;
        cmd_tail_print_event(cmd_stdout(), &taken.event);
        es_follower_note_printed(a->f, taken.event.position);
    }
    es_follower_write_out(a->f, !a->t->acks_by_stdin);
}

/* ---- lines from stdin ---- */

/* Returns the position of the unacknowledged event that the word names; UINT64_MAX: none. The command that parks a failing event
 * names it before it is printed, and any number of events may wait before it. */
static uint64_t find(struct acked *a, struct esdb_text word) {
    char digits[32] = "";
    uint64_t position;

    memcpy(digits, word.at, word.len < sizeof digits ? word.len : 0);
    if (!cmd_parse_position(digits, &position))
        return es_follower_find(a->f, UINT64_MAX, word);

    const uint64_t found = es_follower_find(a->f, position, word);

    if (found != UINT64_MAX || !es_follower_is_failing(a->f, position))
        return found;
    while (!cmd_stopped && wants_more(a) && es_follower_approach(a->f, position))
        print_more(a);
    return es_follower_find(a->f, position, word);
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

static void take_demand(struct acked *a, struct esdb_text rest) {
    struct esdb_text word = next_word(&rest);
    uint64_t n;

    if (!es_digits_parse(word, &n))
        cmd_message("standard input: 'demand %.*s' is not a number", (int)word.len, word.at);
    else if (ckd_add(&a->t->demand, a->t->demand, n))
        a->t->demand = UINT64_MAX;
}

static void take_line(struct acked *a, struct esdb_text line) {
    struct esdb_text rest, word;
    bool nack;

    if (line.len > 0 && line.at[line.len - 1] == '\r')
        line.len--;
    rest = line;
    word = next_word(&rest);
    if (word.len == 0)
        return;
    if (a->t->pull && fmt_text_is(word, "demand")) {
        take_demand(a, rest);
        return;
    }
    nack = fmt_text_is(word, "nack");
    if (nack || fmt_text_is(word, "ack"))
        word = next_word(&rest);

    struct es_failure why = {.reason = rest.len > 0 ? rest : FMT_TEXT("nack"), .exit_status = -1};

    if (!a->t->acks_by_stdin || word.len == 0 ||
        !es_follower_answer(a->f, CLIENT, find(a, word), nack ? ESDB_REFUSED : ESDB_HANDLED, &why))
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

static bool has_failed(const struct acked *a) {
    return es_follower_state(a->f).failure != 0;
}

static bool must_stop(const struct acked *a) {
    return cmd_stopped || a->ended || es_follower_state(a->f).has_stopped;
}

/* Waits for input on stdin and, if more events are wanted, for new ones in the store. */
static void wait_for_more(struct acked *a) {
    int timeout_ms = ES_CONSUMER_SLICE_MS;
    int fd = es_follower_prepare_wait(a->f, wants_more(a), &timeout_ms);
    struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {fd, POLLIN, 0}};

    if (!has_failed(a) && poll(fds, 2, timeout_ms) > 0 && fds[0].revents)
        take_input(a);
}

bool cmd_tail_read_answers(struct tail *t, struct es_follower *f) {
    struct acked a = {.t = t, .f = f};

    cmd_print_on_nothing(settle_unprinted, &a);
    for (print_more(&a); !must_stop(&a) && !es_follower_is_finished(f) && !has_failed(&a); print_more(&a))
        wait_for_more(&a);
    while (!has_failed(&a) && !a.ended && poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, 0) > 0)
        take_input(&a); /* what was acknowledged before the signal counts */
    es_follower_await_reader(f);
    cmd_print_on_nothing(NULL, NULL);
    return a.ended;
}
