/* fold_reduce.c: computes states with a jq program. Events are collected in a window; then each state is sent to the
 * helper with its pruned events, as one line (see jq_wire.h), and returned. The helper keeps no state. If the
 * program fails for such a line, its events are sent again in smaller groups, to find the one that causes the failure.
 * The next window is filled while the helper works, and is sent once the states have come back. Sending a state costs as much
 * as its size, so a window grows with its states.
 *
 * Starting libjq takes longer than all the rest of a short fold, so the native evaluator gets the first events, and all of them if
 * the states stay small. At its first doubt, or after NATIVE_INPUT_MAX bytes, libjq continues from the unchanged state and gets all
 * later events. So only libjq reports failures. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/text/encoding.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/filter/libjq/jq_numbers.h"
#include "libcore/filter/libjq/jq_wire.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/prune/pruner.h"
#include "libcore/fold/fold.h"
#include "libcore/os/tiny_sizes.h"

#define WINDOW_SIZE (1u << 20)                             /* of whole events, at least */
#define WINDOW_PER_STATE 4u                                /* so many times as large as its states */
#define WINDOW_MEMORY_MAX (32u << 20)                      /* however large its states are */
#define LINE_SIZE_MAX (ES_JQ_BATCH_MAX - ES_JQ_BATCH_SIZE) /* a batch that is not full has room for such a line */
#define RETRIED_ALONE_MAX (4u << 10) /* a state that costs about as much to send as the wait for an answer */

/* The native evaluator reads the whole state again for each event. Up to this size, it is faster than libjq all the same. */
#define SMALL_STATE_MAX ES_SIZE(256u, ES_TINY_JQ_BATCHES, 16)

/* Of larger states and their events, it reads this much in less time than libjq takes to start. */
#define NATIVE_INPUT_MAX ES_SIZE(1u << 20, ES_TINY_JQ_BATCHES, 200)

/* ---- numbers ---- */

struct esdb_text es_fold_inexact(struct esdb_text json, bool beyond) {
    for (struct esdb_text n; es_json_next_number(&json, &n);)
        if (!es_number_is_short(n) && (!es_number_survives_double(n) || (beyond && es_number_is_beyond_doubles(n))))
            return n;
    return (struct esdb_text){NULL, 0};
}

/* ---- depth ---- */

/* The limit of libjq 1.6, which counts an object as two levels, minus an object around the state. It prints deeper
 * values, and corrupts them from another depth on. */
#define LEVELS_MAX 254u

static bool is_too_deep(struct esdb_text json) {
    unsigned levels = 0;
    for (const char *p = json.at, *end = json.at + json.len; p < end; p++) {
        if (*p == '"') {
            for (p++; p < end && *p != '"'; p++)
                p += *p == '\\';
        } else if (*p == '[' || *p == '{') {
            levels += *p == '{' ? 2 : 1;
            if (levels > LEVELS_MAX)
                return true;
        } else if (*p == ']' || *p == '}') {
            levels -= *p == '}' ? 2 : 1;
        }
    }
    return false;
}

/* ---- the program ---- */

/* `beginning` is jq code that defines $event and outputs the state. */
static int wrap(const char *beginning, struct esdb_text program, struct es_buffer *out) {
    es_buffer_add_string(out, beginning);
    if (fmt_text_find(program, FMT_TEXT("$state"))) /* a second name for the state makes jq copy it */
        es_buffer_add_string(out, ". as $state | ");
    es_buffer_add_string(out, "(\n");
    es_buffer_add_text(out, program);
    es_buffer_add_string(out, "\n"); /* jq 1.8 continues a comment that ends with a backslash on the next line */
    es_buffer_add_string(out, "\n)");
    return es_buffer_check(out);
}

/* Checks that the user's text is a program by itself, so that messages refer to it and it cannot escape from the
 * parentheses. */
static int compile_alone(const esdb_fold *f, struct esdb_error *err) {
    static const char names[] = "{\"event\":null,\"state\":null}";
    struct es_jq_options o = {.stays_compiled = true,
                              .timeout_ms = f->jq.options.timeout_ms,
                              .arguments = {names, sizeof names - 1},
                              .helpers = 1};
    struct es_jq *alone;
    int rc = es_jq_open(f->program, &o, &alone, err);
    if (rc == 0)
        es_jq_close(alone);
    return rc;
}

/* Checks for unbalanced closing parentheses. Strings and comments are not parsed, since false positives are harmless. */
static bool may_reach_out(struct esdb_text program) {
    int64_t open = 0, lowest = 0;
    for (size_t i = 0; i < program.len; i++) {
        open += (program.at[i] == '(') - (program.at[i] == ')');
        lowest = open < lowest ? open : lowest;
    }
    return lowest < 0;
}

static void compile_natively(esdb_fold *f) {
    struct es_buffer text = {0};
    if (wrap(".data.event as $event | .data.state | ", f->program, &text) == 0)
        es_jq_native_init(&f->native.reducer, es_buffer_text(&text), ES_DEFERS_LONG_INTEGERS);
    es_buffer_release(&text);
}

static void release_native(struct es_fold_native *n) {
    es_jq_native_release(&n->reducer);
    es_buffer_release(&n->input);
}

int es_fold_reduce_open(esdb_fold *f, struct esdb_error *err) {
    struct esdb_error why = {0};
    if (fmt_space(f->program.at, f->program.len) == f->program.len)
        return es_fail(err, ESDB_EUSAGE, "the program is empty");
    int rc = may_reach_out(f->program) ? compile_alone(f, err) : 0;
    if (rc < 0)
        return rc;
    es_warn_of_mistakes_in_reducer(f->program);
    f->pruner = es_pruner_open(f->program, ES_JQ_REDUCES);
    rc = f->pruner ? wrap("input as $event | ", f->program, &f->wrapped) : -ENOMEM;
    f->jq.program = es_buffer_text(&f->wrapped);
    f->jq.options.transform = true;
    f->jq.options.reduces = true;
    if (rc < 0)
        return es_fail(err, rc, "fold");
    compile_natively(f);
    rc = f->native.reducer.program ? 0 : es_jq_queue_start(&f->jq, &why);
    if (rc == ESDB_EUSAGE)
        compile_alone(f, err);
    return es_pass_on(err, rc, &why);
}

void es_fold_reduce_release(esdb_fold *f) {
    release_native(&f->native);
    es_pruner_close(f->pruner);
    es_buffer_release(&f->wrapped);
    es_buffer_release(&f->filling.items);
    es_buffer_release(&f->filling.json);
    es_buffer_release(&f->sent.items);
    es_buffer_release(&f->sent.json);
}

/* ---- without libjq ---- */

static bool is_large(const struct es_fold_state *s) {
    return s->json.len > SMALL_STATE_MAX;
}

/* Returns the program's only output. Absent: libjq must do this event. */
static struct esdb_text evaluate_natively(esdb_fold *f, const struct es_fold_state *s, struct esdb_text event) {
    struct es_fold_native *n = &f->native;
    if (is_large(s))
        n->input_size += s->json.len + event.len;
    if (n->input_size > NATIVE_INPUT_MAX)
        return fmt_text(NULL);
    es_buffer_clear(&n->input);
    es_put_object(&n->input, NULL);
    es_fold_put(&n->input, "state", f, s, false);
    es_put_json(&n->input, "event", event);
    es_put_end(&n->input);
    const struct esdb_event both = {.data = es_buffer_text(&n->input)};
    return n->input.failed ? fmt_text(NULL) : es_jq_native_value(&n->reducer, &both);
}

/* Returns false, with the state unchanged, if libjq must do this event. */
static bool reduce_natively(esdb_fold *f, struct es_fold_state *s, struct esdb_text event) {
    struct esdb_text next = evaluate_natively(f, s, event);
    if (!next.at || is_too_deep(next) || es_fold_inexact(next, true).at || es_buffer_reserve(&s->json, next.len) < 0)
        return false;
    es_buffer_clear(&s->json);
    es_buffer_add_text(&s->json, next);
    return true;
}

/* ---- the windows ---- */

/* An event in the window. */
struct item {
    uint32_t state;
    uint32_t len; /* of its JSON, at `at` */
    size_t at;
    uint64_t position, version;
    bool failed; /* its line did, together with other events perhaps */
};

/* Consecutive items of one state: a line, and its note. */
struct group {
    size_t first, count;
};

static struct item *items_of(const struct es_fold_window *w) {
    return (struct item *)(void *)w->items.at;
}

static size_t item_count(const struct es_fold_window *w) {
    return w->items.len / sizeof(struct item);
}

static void clear_window(struct es_fold_window *w) {
    w->items.len = w->json.len = w->whole_size = w->states_size = 0;
}

void es_fold_reduce_clear(esdb_fold *f) {
    clear_window(&f->filling);
    clear_window(&f->sent);
}

static int by_arrival(const void *a, const void *b) {
    const struct item *x = a, *y = b;
    return (x->at > y->at) - (x->at < y->at);
}

static int by_state(const void *a, const void *b) {
    const struct item *x = a, *y = b;
    if (x->state != y->state)
        return x->state < y->state ? -1 : 1;
    return by_arrival(a, b);
}

/* Returns whether an answer is a state that is exact, and that jq can read back. If not, `what` says why. */
static bool is_usable(const struct es_jq_reply *r, struct esdb_text state, char what[400]) {
    struct esdb_text inexact = es_fold_inexact(state, true);
    if (r->verdict != ES_JQ_YES || r->output_count != 1)
        snprintf(what, 400, "the program failed: %.*s", r->failure.len > 300 ? 300 : (int)r->failure.len,
                 r->failure.at ? r->failure.at : "");
    else if (is_too_deep(state))
        snprintf(what, 400, "the state would exceed the nesting limit of %u arrays or %u objects", LEVELS_MAX,
                 LEVELS_MAX / 2);
    else if (inexact.at)
        snprintf(what, 400, "the state would contain the number %.*s, which jq rounds (from 2^53 on)",
                 inexact.len > 60 ? 60 : (int)inexact.len, inexact.at);
    else
        return true;
    return false;
}

/* An event is invalid if it fails for the second time, by itself. */
static int take_state(void *context, const struct es_jq_reply *r, struct esdb_error *err) {
    esdb_fold *f = context;
    struct esdb_text state = {r->output.at, r->output.len > 0 ? r->output.len - 1 : 0};
    struct group g;
    char what[400];
    memcpy(&g, r->note.at, sizeof g);
    struct item *item = items_of(&f->sent) + g.first;
    struct es_fold_state *s = &f->state[item->state];
    if (is_usable(r, state, what)) {
        item->failed = false;
        es_buffer_clear(&s->json);
        return es_buffer_add_text(&s->json, state) < 0 ? es_fail(err, -ENOMEM, "fold") : 0;
    }
    if (item->failed && g.count == 1)
        return es_fold_invalid(f, es_fold_name(f, s), item->version, item->position, what, err);
    for (size_t i = 0; i < g.count; i++)
        item[i].failed = true;
    return 0;
}

/* `all`: as for es_jq_queue_run(). */
static int reduce(esdb_fold *f, struct group g, bool all, struct esdb_error *err) {
    const struct item *item = items_of(&f->sent) + g.first;
    struct es_buffer *line = &f->jq.open.lines;
    es_fold_put(line, NULL, f, &f->state[item->state], false);
    for (size_t i = 0; i < g.count; i++) {
        es_buffer_add(line, &(char){ES_JQ_SEPARATOR}, 1);
        es_buffer_add(line, f->sent.json.chars + item[i].at, item[i].len);
    }
    es_buffer_add_string(line, "\n");
    es_buffer_add(&f->jq.open.notes, &g, sizeof g);
    int rc = es_jq_queue_add(&f->jq, item->position, err);
    return rc < 0 ? rc : es_jq_queue_run(&f->jq, all, take_state, f, err);
}

/* Returns the items from `first` on that belong to one state and fit into a line, but no more than `most`. */
static struct group group_at(const esdb_fold *f, size_t first, size_t most) {
    const struct item *item = items_of(&f->sent) + first;
    const size_t left = MIN(most, item_count(&f->sent) - first);
    size_t count = 1, size = f->state[item->state].json.len + item->len + 2;
    while (count < left && item[count].state == item->state && size + item[count].len < LINE_SIZE_MAX)
        size += item[count++].len + 1;
    return (struct group){first, count};
}

/* Drops all but the events that must be tried again, and puts them back in their order, so that the first invalid one is found first. */
static void keep_failed(struct es_fold_window *w) {
    struct item *item = items_of(w);
    size_t kept = 0;
    for (size_t i = 0; i < item_count(w); i++)
        if (item[i].failed)
            item[kept++] = item[i];
    w->items.len = kept * sizeof *item;
    if (kept > 1)
        qsort(item, kept, sizeof *item, by_arrival);
}

/* A large state cannot be sent with each of many events. So its groups double while they succeed, and halve when they fail. */
static int retry_failed(esdb_fold *f, struct esdb_error *err) {
    int rc = 0;
    for (size_t first = 0, most = 1; rc == 0 && first < item_count(&f->sent);) {
        const struct item *item = items_of(&f->sent) + first;
        const struct group g = group_at(f, first, most);
        rc = reduce(f, g, true, err);
        if (item->failed && g.count > 1) {
            most = g.count / 2;
            continue;
        }
        first += g.count;
        most = f->state[item->state].json.len > RETRIED_ALONE_MAX && !item->failed ? 2 * g.count : 1;
    }
    return rc;
}

/* Waits for the states of the window that was sent, and empties it. */
static int finish_sent(esdb_fold *f, struct esdb_error *err) {
    struct es_fold_window *w = &f->sent;
    int rc = es_jq_queue_run(&f->jq, true, take_state, f, err);
    keep_failed(w);
    if (rc == 0)
        rc = retry_failed(f, err);
    clear_window(w);
    return rc;
}

/* Sends all items of a state. If they do not fit into one line, they are left to retry_failed(), which waits for each part. */
static int send_items(esdb_fold *f, struct group all, struct esdb_error *err) {
    struct item *item = items_of(&f->sent) + all.first;
    f->state[item->state].size_in_window = 0;
    if (group_at(f, all.first, all.count).count == all.count)
        return reduce(f, all, false, err);
    for (size_t i = 0; i < all.count; i++)
        item[i].failed = true;
    return 0;
}

static int send_filled(esdb_fold *f, struct esdb_error *err) {
    int rc = finish_sent(f, err);
    if (rc < 0 || item_count(&f->filling) == 0)
        return rc;
    struct es_fold_window empty = f->sent;
    f->sent = f->filling;
    f->filling = empty;
    size_t count = item_count(&f->sent);
    struct item *item = items_of(&f->sent);
    qsort(item, count, sizeof *item, by_state);
    for (size_t first = 0, end = 0; rc == 0 && first < count; first = end) {
        while (end < count && item[end].state == item[first].state)
            end++;
        rc = send_items(f, (struct group){first, end - first}, err);
    }
    return rc == 0 && es_jq_queue_has_room(&f->jq) ? es_jq_queue_send(&f->jq, err) : rc;
}

/* A failure in the window that was sent is older, and so is reported first. */
static int refuse_inexact(esdb_fold *f, const struct esdb_event *e, struct esdb_text number, struct esdb_error *err) {
    char what[200];
    int rc = finish_sent(f, err);
    snprintf(what, sizeof what, "jq would round the number %.*s", number.len > 60 ? 60 : (int)number.len, number.at);
    return rc < 0 ? rc : es_fold_invalid(f, e->stream_id, e->version, e->position, what, err);
}

/* Returns a number of the event that jq would round, if the program can read one. `pruned` is what jq gets of the event. It
 * is searched second, because its time is a long number that would be examined in vain for nearly every event. */
static struct esdb_text find_inexact(const struct esdb_event *e, struct esdb_text pruned) {
    bool has_one = (!e->binary && es_fold_inexact(e->data, false).at) || es_fold_inexact(e->metadata, false).at;
    return has_one ? es_fold_inexact(pruned, false) : fmt_text(NULL);
}

static void count_state(struct es_fold_window *w, struct es_fold_state *s) {
    w->states_size -= s->size_in_window;
    s->size_in_window = is_large(s) ? s->json.len : 0;
    w->states_size += s->size_in_window;
}

static bool is_full(const struct es_fold_window *w) {
    return w->whole_size >= WINDOW_SIZE &&
           w->json.len + w->items.len >= MIN(WINDOW_PER_STATE * w->states_size, WINDOW_MEMORY_MAX);
}

int es_fold_reduce_put(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err) {
    struct es_fold_window *w = &f->filling;
    struct item item = {.state = state, .at = w->json.len, .position = e->position, .version = e->version};
    if (es_pruner_put(f->pruner, e, ES_JQ_SEPARATOR, &w->json) < 0)
        return es_fail(err, -ENOMEM, "fold");
    item.len = (uint32_t)(w->json.len - item.at - 1); /* without the newline */
    struct esdb_text pruned = {w->json.chars + item.at, item.len}, inexact = find_inexact(e, pruned);
    if (inexact.at) {
        w->json.len = item.at;
        return refuse_inexact(f, e, inexact, err);
    }
    if (f->native.reducer.program) {
        assert(item.at == 0); /* no earlier event waits for libjq */
        if (reduce_natively(f, &f->state[state], pruned)) {
            w->json.len = 0;
            return 0;
        }
        release_native(&f->native);
    }
    if (es_buffer_add(&w->items, &item, sizeof item) < 0)
        return es_fail(err, -ENOMEM, "fold");
    w->whole_size += es_jq_whole_size(e);
    count_state(w, &f->state[state]);
    if (!is_full(w))
        return 0;
    const int rc = finish_sent(f, err);
    count_state(w, &f->state[state]); /* it may have grown in the window that was sent */
    return rc == 0 && is_full(w) ? send_filled(f, err) : rc;
}

int es_fold_reduce_flush(esdb_fold *f, struct esdb_error *err) {
    int rc = send_filled(f, err);
    return rc < 0 ? rc : finish_sent(f, err);
}
