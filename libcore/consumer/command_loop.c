/* command_loop.c: line protocol of a long-running child (ES_COMMAND_LOOP).
 *
 *   to the child      {"event_id":...}\n          an event line, as printed by esdb-read
 *   from the child    ok\n   fail\n   fail REASON\n    one answer per event, in the same order
 *
 * Both pipes are read and written without blocking, so that the two processes cannot deadlock. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "libcore/consumer/command_worker.h"
#include "libcore/os/calls.h"

bool es_loop_can_take(const struct es_commands *s, const struct es_worker *w, uint64_t now) {
    if (w->count >= s->o->window || w->end != ES_END_NOT || w->input.len - w->sent >= ES_INPUT_BYTES)
        return false;
    return w->pid != 0 || w->start_ms <= now;
}

void es_loop_send(struct es_commands *s, struct es_worker *w) {
    es_commands_check_erasures(s);
    while (w->sent < w->input.len && w->to >= 0) {
        ssize_t n = write(w->to, w->input.at + w->sent, w->input.len - w->sent);

        if (n > 0) {
            w->sent += (size_t)n;
            w->written += (size_t)n;
        } else if (errno == EAGAIN) {
            break;
        } else if (errno != EINTR) {
            /* The child no longer reads. Read its remaining answers, then let it end. */
            es_child_end(s, w, ES_END_INPUT, NULL);
        }
    }
    if (w->sent > w->input.len / 2) {
        w->input.len -= w->sent;
        memmove(w->input.at, w->input.at + w->sent, w->input.len);
        w->sent = 0;
    }
}

/* Returns whether the child has received its first event completely. */
static bool is_read(const struct es_worker *w) {
    return w->given[w->first].end <= w->written;
}

static void protocol_error(struct es_commands *s, struct es_worker *w, const char *at, size_t len) {
    const char *what = "neither ok nor fail";
    char why[sizeof w->why];

    if (w->count == 0)
        what = "without an event";
    else if (!is_read(w))
        what = "before the event was read";
    snprintf(why, sizeof why, "answered %s: '%.*s'", what, (int)(len < 40 ? len : 40), at);
    es_command_say(s, "%s: %s", s->o->argv[0], why);
    es_child_end(s, w, ES_END_TERM, why);
}

/* Handles one answer, without its newline. */
static void answer(struct es_commands *s, struct es_worker *w, const char *at, size_t len) {
    char reason[ES_REASON_MAX];
    struct esdb_text line = {at, len};
    bool ok = fmt_text_is(line, "ok"), fail = fmt_text_is(line, "fail") || fmt_text_begins(line, "fail ");

    if (w->count == 0 || !is_read(w) || !(ok || fail)) {
        protocol_error(s, w, at, len);
        return;
    }
    w->answered = true;
    w->deaths = 0;
    w->began_ms = es_monotonic_ms();
    if (ok) {
        es_worker_succeed(s, w);
        return;
    }
    snprintf(reason, sizeof reason, "%.*s", len > 5 ? (int)(len - 5) : 4, len > 5 ? at + 5 : "fail");
    es_worker_fail(s, w, reason, -1);
    w->tail_len = 0;
}

static void answers(struct es_commands *s, struct es_worker *w) {
    char *at = w->reply, *end = w->reply + w->reply_len, *newline;

    while (w->from >= 0 && at < end && (newline = memchr(at, '\n', (size_t)(end - at)))) {
        answer(s, w, at, (size_t)(newline - at));
        at = newline + 1;
    }
    if (w->from >= 0 && end - at == ES_REPLY_MAX)
        protocol_error(s, w, at, ES_REPLY_MAX);
    w->reply_len = (size_t)(end - at);
    if (w->reply_len > 0)
        memmove(w->reply, at, w->reply_len);
}

void es_loop_read(struct es_commands *s, struct es_worker *w) {
    while (w->from >= 0) {
        size_t room = ES_REPLY_MAX - w->reply_len;
        ssize_t n = read(w->from, w->reply + w->reply_len, room);

        if (n > 0) {
            w->reply_len += (size_t)n;
            answers(s, w);
            if ((size_t)n < room)
                return;
        } else if (n == 0) {
            es_loop_disconnect(w);
            if (w->end == ES_END_NOT)
                es_child_end(s, w, ES_END_INPUT, NULL);
        } else if (errno != EINTR) {
            return;
        }
    }
}

void es_loop_ended(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status) {
    bool told = w->end >= ES_END_TERM;

    w->written = 0;
    w->input.len = w->sent = 0;
    if (!w->answered && !told)
        w->start_ms = es_pull_back_off(s->t, ++w->deaths);
    /* If the child has answered at least once and exits with status 0, unanswered events did not fail. Otherwise, the
     * first one did. */
    if (w->count > 0 && !(exit_status == 0 && w->answered && !told))
        es_worker_fail(s, w, reason, exit_status);
    es_worker_give_back(s, w, 0);
    w->end = ES_END_NOT;
    w->only_position = ES_NO_EVENT;
}
