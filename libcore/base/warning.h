/* warning.h: the one path of all warnings and hints.
 *
 * A warning goes to the audience of the thread that gives it, which is whoever waits for the result: a tool, a request, an SQL
 * statement or a call from Python. The audience decides whether it is shown, and whether it makes the work fail.
 *
 * Status 0 means that the result is right and whole. The place that sees a doubt knows what it means, and so chooses its kind:
 *
 *   es_failure()   there is evidence that this result is wrong      the work fails, unless the audience has accepted the name
 *   es_warn()      a note: something is odd, but the result holds   only a strict audience fails
 *   es_hint()      the result is true, but may not be what is meant only a person sees it
 *
 * Failures and notes follow from the command or from the events that were read. They never depend on a sample or on a terminal. */
#ifndef ES_BASE_WARNING_H
#define ES_BASE_WARNING_H

#include "libcore/esdb.h"

/* A name stands for all warnings that a user would answer in the same way. warning.c has the table, and esdb-warnings(7) says
 * what each one means. A warning needs a name if it doubts the result, or if a correct recurring job can meet it. */
enum es_warning {
    ES_WARN_UNNAMED,
    ES_WARN_REMOVED_EVENTS,
    ES_WARN_LOST_EVENTS,
    ES_WARN_SKIPPED_EVENTS,
    ES_WARN_SAVED_STATE,
    ES_WARN_STALE_NODE,
    ES_WARN_DOUBTFUL_ARGUMENT,
    ES_WARN_UNPARSED_LINES,
    ES_WARN_WRONG_FORMAT,
    ES_WARN_MISSING_TIME,
    ES_WARN_UNREADABLE_TIMES,
    ES_WARN_APPEND_TIME,
    ES_WARN_GUESSED_TIME,
    ES_WARN_TIME_ZONE,
    ES_WARN_TEXT_ORDER,
    ES_WARN_NO_VALUES,
    ES_WARN_ROUNDED_NUMBER,
    ES_WARN_INPUT_FORMAT,
    ES_WARN_FILE_IDENTITY,
    ES_WARN_IDEMPOTENCY,
    ES_WARN_ENCRYPTION,
    ES_WARN_MISSING_ARCHIVES,
    ES_WARN_INCOMPLETE_BACKUP,
    ES_WARN_INCOMPLETE_ERASURE,
    ES_WARN_AFFECTED_CONSUMERS,
    ES_WARN_REPLACED_BACKUP,
    ES_WARN_INCOMPLETE_LINE,
    ES_WARN_PARKED_EVENTS,
    ES_WARN_BACKLOG,
    ES_WARN_CLOCK,
    ES_WARN_IGNORED_OPTION,
    ES_WARN_VOLATILE_ARCHIVES,
    ES_WARN_TABLE_TITLE,
    ES_WARN_REMAINING_COPIES,
    ES_WARNINGS
};

#define ES_WARNING_BIT(warning) (UINT64_C(1) << (warning)) /* in a set of warnings */
#define ES_WARNING_ROOM 1000                               /* for a whole text; the name is never cut off */

const char *es_warning_name(enum es_warning w); /* NULL for ES_WARN_UNNAMED */

/* Returns what was given to es_warn() or es_hint(), for an audience that passes on the text which it is shown. */
struct esdb_text es_warning_message(enum es_warning w, const char *shown, bool *is_hint);

/* Adds the names of a list like "a,b" to a set. ESDB_EUSAGE: one is unknown; the others are added even so. */
int es_warning_set_parse(struct esdb_text names, uint64_t *set, struct esdb_error *err);

/* Returns the set in $ESDB_NO_WARN. An unknown name is no error there, since it may be meant for another version. */
uint64_t es_warning_set_of_environment(void);

/* ---- giving warnings ---- */

/* Gives a failure, which es_audience_check() then reports. Returns ESDB_EINCOMPLETE, or 0 if the audience has accepted the name.
 * A caller that is about to write, save or remove something must not go on after ESDB_EINCOMPLETE. */
int es_failure(enum es_warning w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The same for a doubt that each cursor of an answer may meet again. An audience that sums up is shown each format once. */
int es_failure_once(enum es_warning w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns whether the audience has accepted the name. Ask before any work that only looks for such a doubt. */
bool es_is_accepted(enum es_warning w);

/* Gives a note. Like that of a failure, its text becomes "warning: TEXT [name]". */
void es_warn(enum es_warning w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The same, once for each format, as in es_failure_once(). */
void es_warn_once(enum es_warning w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The same for the public functions whose options have a callback. Unless that is NULL, it shows the text for the audience. */
void es_warn_to(void (*tell)(void *context, const char *text), void *context, enum es_warning w, const char *format,
                ...) __attribute__((format(printf, 4, 5)));

/* Returns whether a person reads the messages as they appear: standard error is a terminal, here or at the client, or the
 * command was asked to explain itself, as the web page does. Ask before any work that only serves a hint. */
bool es_is_watched(void);

/* Shows "hint: TEXT" if a person is watching. A hint has no name, and never makes the work fail. */
void es_hint(const char *format, ...) __attribute__((format(printf, 1, 2)));
void es_hint_once(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The events that a warning is about. Zero: none. */
struct es_event_count {
    uint64_t count, first_position;
};

void es_event_count_add(struct es_event_count *sum, struct es_event_count more);

/* Gives one of the warnings whose text is in the table, unless the count is 0. An audience that sums up keeps it until
 * es_audience_flush(), unless it follows. */
void es_warn_of_events(enum es_warning w, struct es_event_count events);

/* ---- hearing them ---- */

#define ES_ONCE_MAX 16 /* formats that are shown once, and that an audience remembers */

/* All zero: an audience that shows nothing, for a sample or for events that are read a second time. */
struct es_audience {
    void (*show)(void *context, enum es_warning w, const char *text); /* the text is valid during the call */
    void *context;
    uint64_t silenced;
    bool is_strict;
    bool is_watched;
    bool sums_up; /* it waits for one answer, which may take many cursors */
    bool follows; /* it acts on each event, so it must hear of a doubt before it gets the next one */

    _Atomic uint64_t heard;  /* the set of warnings that were not silenced */
    _Atomic uint64_t failed; /* those of them that were failures */
    const char *said_once[ES_ONCE_MAX];
    struct es_event_count events[ES_WARNINGS];
};

/* Makes `a` the audience of this thread, and returns the previous one, which the caller must put back before `a` ends. NULL stands
 * for that of the process. */
struct es_audience *es_audience_swap(struct es_audience *a);

/* Returns the audience of this thread. That of the process obeys $ESDB_NO_WARN, and shows warnings through esdb_on_notice().
 * Unless it sums up, as in a tool, it serves any number of calls, and so remembers no failure. */
struct es_audience *es_audience(void);

/* Shows the counts that were summed up. No other thread may still be reading for this audience. */
void es_audience_flush(struct es_audience *a);

/* ESDB_EINCOMPLETE: the audience has heard a failure, or is strict and has heard a note that doubts the result. */
int es_audience_check(const struct es_audience *a, struct esdb_error *err);

#endif
