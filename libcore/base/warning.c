/* warning.c: see warning.h. */
#include "libcore/base/warning.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/advice.h"
#include "libcore/base/error.h"

#define NAME_ROOM 32 /* with its brackets */

static_assert(ES_WARNINGS <= 64, "a set of warnings has 64 bits");

/* A released name stays. scripts/lint compares this table with esdb-warnings(7). */
static const struct {
    const char *name;
    bool doubts_result;                            /* as a note, so that a strict audience fails */
    const char *before_count, *noun, *after_count; /* for es_warn_of_events() */
} table[ES_WARNINGS] = {
    [ES_WARN_REMOVED_EVENTS] = {"removed-events", .doubts_result = true},
    [ES_WARN_LOST_EVENTS] = {"lost-events", .doubts_result = true},
    [ES_WARN_SKIPPED_EVENTS] = {"skipped-events", .doubts_result = true},
    [ES_WARN_SAVED_STATE] = {"saved-state", .doubts_result = true},
    [ES_WARN_STALE_NODE] = {"stale-node", .doubts_result = true},
    [ES_WARN_DOUBTFUL_ARGUMENT] = {"doubtful-argument", .doubts_result = true},
    [ES_WARN_UNPARSED_LINES] = {"unparsed-lines", .doubts_result = true, "--parse:", "line", "did not match"},
    [ES_WARN_WRONG_FORMAT] = {"wrong-format", .doubts_result = true},
    [ES_WARN_MISSING_TIME] = {"missing-time", .doubts_result = true, "--log-time: left out", "event",
                              "without a readable time"},
    [ES_WARN_UNREADABLE_TIMES] = {"unreadable-times", .doubts_result = true},
    [ES_WARN_APPEND_TIME] = {"append-time", .doubts_result = true},
    [ES_WARN_GUESSED_TIME] = {"guessed-time", .doubts_result = true},
    [ES_WARN_TIME_ZONE] = {"time-zone", .doubts_result = true},
    [ES_WARN_TEXT_ORDER] = {"text-order", .doubts_result = true},
    [ES_WARN_NO_VALUES] = {"no-values", .doubts_result = true},
    [ES_WARN_ROUNDED_NUMBER] = {"rounded-number", .doubts_result = true},
    [ES_WARN_INPUT_FORMAT] = {"input-format", .doubts_result = true},
    [ES_WARN_FILE_IDENTITY] = {"file-identity", .doubts_result = true},
    [ES_WARN_IDEMPOTENCY] = {"idempotency", .doubts_result = true},
    [ES_WARN_ENCRYPTION] = {"encryption", .doubts_result = true},
    [ES_WARN_MISSING_ARCHIVES] = {"missing-archives", .doubts_result = true},
    [ES_WARN_INCOMPLETE_BACKUP] = {"incomplete-backup", .doubts_result = true},
    [ES_WARN_INCOMPLETE_ERASURE] = {"incomplete-erasure", .doubts_result = true},
    [ES_WARN_AFFECTED_CONSUMERS] = {"affected-consumers", .doubts_result = false},
    [ES_WARN_REPLACED_BACKUP] = {"replaced-backup", .doubts_result = false},
    [ES_WARN_INCOMPLETE_LINE] = {"incomplete-line", .doubts_result = false},
    [ES_WARN_PARKED_EVENTS] = {"parked-events", .doubts_result = false},
    [ES_WARN_BACKLOG] = {"backlog", .doubts_result = false},
    [ES_WARN_CLOCK] = {"clock", .doubts_result = false},
    [ES_WARN_IGNORED_OPTION] = {"ignored-option", .doubts_result = false},
    [ES_WARN_VOLATILE_ARCHIVES] = {"volatile-archives", .doubts_result = false},
    [ES_WARN_TABLE_TITLE] = {"table-title", .doubts_result = false},
    [ES_WARN_REMAINING_COPIES] = {"remaining-copies", .doubts_result = false},
};

/* ---- names ---- */

const char *es_warning_name(enum es_warning w) {
    return table[w].name;
}

static int add_name(struct esdb_text name, uint64_t *set, struct esdb_error *err) {
    for (enum es_warning w = ES_WARN_UNNAMED + 1; w < ES_WARNINGS; w++)
        if (fmt_text_is(name, table[w].name)) {
            *set |= ES_WARNING_BIT(w);
            return 0;
        }
    return es_fail(err, ESDB_EUSAGE, "no warning is named '%.*s'; esdb-warnings(7) lists the names",
                   name.len < NAME_ROOM ? (int)name.len : NAME_ROOM, name.at);
}

int es_warning_set_parse(struct esdb_text names, uint64_t *set, struct esdb_error *err) {
    int rc = 0;
    for (size_t begin = 0, end = 0; end <= names.len; end++) {
        if (end < names.len && names.at[end] != ',' && names.at[end] != ' ')
            continue;
        if (end > begin && add_name((struct esdb_text){names.at + begin, end - begin}, set, err) != 0)
            rc = ESDB_EUSAGE;
        begin = end + 1;
    }
    return rc;
}

uint64_t es_warning_set_of_environment(void) {
    uint64_t set = 0;
    (void)es_warning_set_parse(fmt_text(getenv("ESDB_NO_WARN")), &set, NULL);
    return set;
}

/* ---- audiences ---- */

static void show_as_notice(void *unused, enum es_warning w, const char *text) {
    (void)unused;
    (void)w;
    es_notice("%s", text);
}

static struct es_audience of_process = {.show = show_as_notice};
static _Thread_local struct es_audience *of_thread;

/* Guards what audiences have summed up, since the threads of a tool share theirs. */
static pthread_mutex_t sums_mutex = PTHREAD_MUTEX_INITIALIZER;

struct es_audience *es_audience_swap(struct es_audience *a) {
    struct es_audience *previous = of_thread;
    of_thread = a;
    return previous;
}

struct es_audience *es_audience(void) {
    return of_thread ? of_thread : &of_process;
}

static bool is_silenced(const struct es_audience *a, enum es_warning w) {
    uint64_t silenced = a->silenced | (a == &of_process ? es_warning_set_of_environment() : 0);
    return silenced & ES_WARNING_BIT(w);
}

bool es_is_watched(void) {
    return es_audience()->is_watched;
}

bool es_is_accepted(enum es_warning w) {
    return is_silenced(es_audience(), w);
}

/* Returns false if the warning is silenced. */
static bool hear(struct es_audience *a, enum es_warning w) {
    if (is_silenced(a, w))
        return false;
    a->heard |= ES_WARNING_BIT(w);
    return true;
}

static int refuse_failures(uint64_t failed, struct esdb_error *err) {
    char advice[ES_ADVICE_ROOM] = "--no-warn ";
    for (enum es_warning w = ES_WARN_UNNAMED + 1; w < ES_WARNINGS; w++) {
        const size_t len = strlen(advice);
        if (failed & ES_WARNING_BIT(w))
            snprintf(advice + len, sizeof advice - len, "%s%s", table[w].name, failed >> w > 1 ? "," : "");
    }
    return es_fail(err, ESDB_EINCOMPLETE, "the result may be wrong; to accept it even so, add %s", ES_ADVICE(advice));
}

int es_audience_check(const struct es_audience *a, struct esdb_error *err) {
    const uint64_t failed = a->failed, heard = a->is_strict ? a->heard : 0;
    if (failed != 0)
        return refuse_failures(failed, err);
    for (enum es_warning w = ES_WARN_UNNAMED; heard != 0 && w < ES_WARNINGS; w++)
        if (heard & ES_WARNING_BIT(w) && table[w].doubts_result)
            return es_fail(err, ESDB_EINCOMPLETE, "strict mode does not accept the warning %s", table[w].name);
    return 0;
}

/* ---- texts ---- */

static void compose(char text[ES_WARNING_ROOM], enum es_warning w, const char *format, va_list args) {
    size_t len = (size_t)snprintf(text, ES_WARNING_ROOM, "warning: ");
    vsnprintf(text + len, ES_WARNING_ROOM - NAME_ROOM - len, format, args);
    if (table[w].name)
        snprintf(text + strlen(text), NAME_ROOM, " [%s]", table[w].name);
}

struct esdb_text es_warning_message(enum es_warning w, const char *shown, bool *is_hint) {
    struct esdb_text text = fmt_text(shown);
    *is_hint = fmt_text_skip(&text, "hint: ");
    fmt_text_skip(&text, "warning: ");
    if (table[w].name)
        text.len -= strlen(table[w].name) + FMT_LEN(" []");
    return text;
}

static void give(struct es_audience *a, enum es_warning w, const char *format, va_list args) {
    char text[ES_WARNING_ROOM];
    if (!hear(a, w) || !a->show)
        return;
    compose(text, w, format, args);
    a->show(a->context, w, text);
}

void es_warn(enum es_warning w, const char *format, ...) {
    va_list args;
    va_start(args, format);
    give(es_audience(), w, format, args);
    va_end(args);
}

/* Returns whether the audience has heard this format before. */
static bool remember(struct es_audience *a, const char *format) {
    size_t i = 0;
    pthread_mutex_lock(&sums_mutex);
    while (i < ES_ONCE_MAX - 1 && a->said_once[i] && a->said_once[i] != format)
        i++;
    const bool is_known = a->said_once[i] == format;
    a->said_once[i] = format;
    pthread_mutex_unlock(&sums_mutex);
    return is_known;
}

void es_warn_once(enum es_warning w, const char *format, ...) {
    struct es_audience *a = es_audience();
    va_list args;
    if (a->sums_up && remember(a, format))
        return;
    va_start(args, format);
    give(a, w, format, args);
    va_end(args);
}

static void give_hint(const struct es_audience *a, const char *format, va_list args) {
    char text[ES_WARNING_ROOM] = "hint: ";
    const size_t len = strlen(text);
    if (!a->is_watched || !a->show)
        return;
    vsnprintf(text + len, sizeof text - len, format, args);
    a->show(a->context, ES_WARN_UNNAMED, text);
}

void es_hint(const char *format, ...) {
    va_list args;
    va_start(args, format);
    give_hint(es_audience(), format, args);
    va_end(args);
}

void es_hint_once(const char *format, ...) {
    struct es_audience *a = es_audience();
    va_list args;
    if (!a->is_watched || (a->sums_up && remember(a, format)))
        return;
    va_start(args, format);
    give_hint(a, format, args);
    va_end(args);
}

/* Comes before the text is shown, so that whoever shows it can ask whether the work has failed. */
static int record_failure(struct es_audience *a, enum es_warning w) {
    assert(table[w].name);
    if (is_silenced(a, w))
        return 0;
    if (a != &of_process || a->sums_up)
        a->failed |= ES_WARNING_BIT(w);
    return ESDB_EINCOMPLETE;
}

int es_failure(enum es_warning w, const char *format, ...) {
    const int rc = record_failure(es_audience(), w);
    va_list args;
    va_start(args, format);
    give(es_audience(), w, format, args);
    va_end(args);
    return rc;
}

int es_failure_once(enum es_warning w, const char *format, ...) {
    struct es_audience *a = es_audience();
    const int rc = record_failure(a, w);
    va_list args;
    if (a->sums_up && remember(a, format))
        return rc;
    va_start(args, format);
    give(a, w, format, args);
    va_end(args);
    return rc;
}

void es_warn_to(void (*tell)(void *context, const char *text), void *context, enum es_warning w, const char *format,
                ...) {
    char text[ES_WARNING_ROOM];
    va_list args;
    va_start(args, format);
    if (!tell) {
        give(es_audience(), w, format, args);
    } else if (hear(es_audience(), w)) {
        compose(text, w, format, args);
        tell(context, text);
    }
    va_end(args);
}

/* ---- counts ---- */

void es_event_count_add(struct es_event_count *sum, struct es_event_count more) {
    if (more.count > 0 && (sum->count == 0 || more.first_position < sum->first_position))
        sum->first_position = more.first_position;
    sum->count += more.count;
}

static void show_count(enum es_warning w, struct es_event_count events) {
    es_warn(w, "%s %" PRIu64 " %s%s %s (first at position %" PRIu64 ")", table[w].before_count, events.count,
            table[w].noun, events.count == 1 ? "" : "s", table[w].after_count, events.first_position);
}

void es_warn_of_events(enum es_warning w, struct es_event_count events) {
    struct es_audience *a = es_audience();
    assert(table[w].noun);
    if (events.count == 0 || !hear(a, w))
        return;
    if (!a->sums_up || a->follows) {
        show_count(w, events);
        return;
    }
    pthread_mutex_lock(&sums_mutex);
    es_event_count_add(&a->events[w], events);
    pthread_mutex_unlock(&sums_mutex);
}

void es_audience_flush(struct es_audience *a) {
    struct es_audience *previous = es_audience_swap(a);
    for (enum es_warning w = ES_WARN_UNNAMED; w < ES_WARNINGS; w++) {
        if (a->events[w].count > 0)
            show_count(w, a->events[w]);
        a->events[w].count = 0;
    }
    es_audience_swap(previous);
}
