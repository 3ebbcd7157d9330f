/* logged_time.c: see logged_time.h. Unlike an import, a question about a log stores nothing, so a missing zone or year is
 * supplied. */
#include "libcore/filter/logged_time.h"

#include <sys/param.h>
#include <time.h>

#include "format/text/compare.h"
#include "format/text/digits.h"
#include "libcore/base/printed_time.h"
#include "libcore/base/time_scan.h"
#include "libcore/filter/zone_names.h"

/* Returns whether the text goes on as the prefix of a line does, with a bracket, a comma or a level like "LOG:". */
static bool is_before_next_field(struct es_time_scan s) {
    skip_blanks(&s);
    s.at += next_word(&s).len;
    return next(&s) == ':' || (is_delimiter(next(&s)) && !is_letter(s.at[-1]));
}

/* Returns whether whole hours, as PostgreSQL prints them, are a word of their own and the offset of an inhabited place.
 * Without a leading zero they may also begin the message, as in "+12 users". */
static bool are_hours_of_zone(const struct es_time_scan *s, int64_t offset) {
    return is_delimiter(next(s)) && offset >= -11 * 3600 && offset <= 14 * 3600 &&
           (s->at[-2] == '0' || is_before_next_field(*s));
}

/* Takes UTC or an offset in numbers. Any other word may be the beginning of the message, as "INFO" is, so it is only noted
 * as a possible abbreviation. */
static void take_certain_zone(struct es_time_scan *s) {
    skip_blanks(s);
    bool is_attached = fmt_is_digit(s->at[-1]);
    struct esdb_text word = next_word(s);

    if (!s->zone.at && (word.at + word.len == s->end || is_delimiter(word.at[word.len]) || word.at[word.len] == ':'))
        s->zone = word;
    s->has_offset = take_word(s, "UTC") || take_word(s, "GMT") || (is_attached && take_word(s, "Z"));
    const char *sign = s->at;
    int64_t offset;

    if ((s->has_offset && take_short_offset(s)) || !es_time_take_offset(s, &offset) || fmt_is_digit(next(s)))
        return;
    if (is_attached || s->has_offset || (size_t)(s->at - sign) >= FMT_LEN("+0100") || are_hours_of_zone(s, offset)) {
        s->has_offset = true;
        s->offset = offset;
    }
}

/* The date that this thread read last, with its text up to the clock. The lines of a log mostly have the same. */
static _Thread_local struct {
    char text[40];
    size_t len; /* 0: none yet */
    struct es_date_field date[3];
    char separator;
} last;

static void remember_date(const char *begin, const struct es_time_scan *s) {
    if (!s->clock_at || (size_t)(s->clock_at - begin) > sizeof last.text)
        return;
    last.len = (size_t)(s->clock_at - begin);
    memcpy(last.text, begin, last.len);
    memcpy(last.date, s->date, sizeof last.date);
    last.separator = s->separator;
}

/* Does what es_time_take_date_and_clock() would do. That reads from left to right, and before the clock it only looks
 * ahead to see that a digit begins it, so the same text before a digit always gives the same date. */
static bool take_last_date_and_clock(struct es_time_scan *s) {
    const char *begin = s->at;

    if (last.len == 0 || (size_t)(s->end - begin) <= last.len || *begin != *last.text ||
        !fmt_is_digit(begin[last.len]) || memcmp(begin, last.text, last.len) != 0)
        return false;
    memcpy(s->date, last.date, sizeof s->date);
    s->separator = last.separator;
    s->at += last.len;
    return es_time_take_clock(s);
}

/* Takes a date with its clock, or a date that is the whole text. */
static bool take_with_year(struct es_time_scan *s) {
    const char *begin = s->at;

    if (!es_time_take_compact(s) && !es_time_take_date_and_clock(s))
        return false;
    if (!s->has_clock && !(begin == s->text.at && is_at_end(s)))
        return false;
    remember_date(begin, s);
    return true;
}

/* Takes "Mar  4 12:00:00", as syslog prints it. */
static bool take_without_year(struct es_time_scan *s) {
    s->separator = ' ';
    return is_letter(next(s)) && es_time_take_date_field(s, &s->date[0]) && skip_blanks(s) &&
           es_time_take_date_field(s, &s->date[1]) && skip_blanks(s) && es_time_take_clock(s);
}

/* Chooses the last year in which the date had come when the line was appended, in any time zone. */
static bool choose_year(struct es_time_scan *s, uint64_t appended_us) {
    const unsigned years_tried = 10; /* enough to reach a February 29 */
    int64_t last_day = (int64_t)(appended_us / SECOND / DAY_SECONDS) + 1, days;
    unsigned last_year = 1970 + (unsigned)(last_day / 365);

    for (unsigned back = 0; back < years_tried; back++) {
        s->date[2] = (struct es_date_field){last_year - back, 4};
        if (es_time_count_days(s, "MDY", &days) && days <= last_day)
            return true;
    }
    return false;
}

static bool recall_local_offset(struct es_time_scan *s, int64_t shown, struct es_offset_cache *offsets) {
    uint64_t minute = (uint64_t)shown / 60 + 1; /* 0 is an empty slot */
    _Atomic uint64_t *slot = &offsets->slots[minute % ES_OFFSET_SLOTS];
    uint64_t known = *slot;

    if (known >> 32 == minute) {
        s->offset = (int32_t)(uint32_t)known;
        return true;
    }
    if (!es_time_find_local_offset(s, shown)) {
        offsets->lacks_local_zone = s->lacks_local_zone;
        return false;
    }
    *slot = minute << 32 | (uint32_t)s->offset;
    return true;
}

bool es_is_near_range(const struct es_offset_cache *offsets, uint64_t epoch_us) {
    const uint64_t day_us = (uint64_t)DAY_SECONDS * SECOND;
    const bool has_end = offsets->until_us > 0;

    return epoch_us + day_us >= offsets->since_us &&
           (!has_end || epoch_us <= day_us || epoch_us - day_us <= offsets->until_us);
}

/* The time is local whatever its abbreviation, which only decides between the two occurrences when the clocks go back. */
static bool find_logged_offset(struct es_time_scan *s, int64_t shown, struct es_offset_cache *offsets) {
    const struct esdb_text word = s->zone;

    s->zone = (struct esdb_text){NULL, 0};
    if (!recall_local_offset(s, shown, offsets))
        return false;
    const char *foreign =
        s->is_zone_declared ? es_zone_unconfirmed(word, s->offset) : es_zone_contradicting(word, s->offset);

    s->zone = word;
    if (foreign && !es_time_find_local_offset(s, shown) && !offsets->foreign_zone &&
        es_is_near_range(offsets, (uint64_t)shown * SECOND))
        offsets->foreign_zone = foreign;
    return true;
}

static struct tm local_time(uint64_t epoch_us, int days_later) {
    struct tm local = {0};

    localtime_r(&(time_t){(time_t)(epoch_us / SECOND) + days_later * DAY_SECONDS}, &local);
    return local;
}

static uint64_t repeat_near(uint64_t bound_us) {
    if (bound_us == 0 || bound_us == UINT64_MAX)
        return 0;
    const long seconds = local_time(bound_us, -1).tm_gmtoff - local_time(bound_us, 1).tm_gmtoff;

    return seconds > 0 ? (uint64_t)seconds * SECOND : 0;
}

void es_offset_cache_watch_range(struct es_offset_cache *offsets, uint64_t since_us, uint64_t until_us) {
    const uint64_t at_start_us = repeat_near(since_us);

    offsets->since_us = since_us;
    offsets->until_us = until_us;
    offsets->repeat_us = at_start_us > 0 ? at_start_us : repeat_near(until_us);
}

static bool is_in_range(const struct es_offset_cache *offsets, uint64_t epoch_us) {
    return epoch_us >= offsets->since_us && epoch_us <= offsets->until_us;
}

/* A local time is taken for its first occurrence, unless its abbreviation decides. */
static void note_if_ambiguous(const struct es_time_scan *s, struct es_offset_cache *offsets, uint64_t first_us) {
    const uint64_t second_us = first_us + offsets->repeat_us;

    if (offsets->has_ambiguous_time || is_in_range(offsets, first_us) == is_in_range(offsets, second_us))
        return;
    if (local_time(second_us, 0).tm_gmtoff < s->offset && !fmt_text_is(s->zone, local_time(first_us, 0).tm_zone))
        offsets->has_ambiguous_time = true;
}

static bool settle_logged(struct es_time_scan *s, struct es_offset_cache *offsets, uint64_t *epoch_us) {
    const char *order = es_time_order(s);
    int64_t days;

    if (!s->has_clock && !offsets->has_date_alone)
        offsets->has_date_alone = true;
    if (!s->has_offset)
        take_certain_zone(s);
    if (!s->has_offset && !offsets->has_local_time)
        offsets->has_local_time = true;
    if (!order || !es_time_count_days(s, order, &days) || days < 0)
        return false;
    int64_t shown_us = days * DAY_SECONDS * SECOND + s->clock_us;

    if (!s->has_offset && !offsets->foreign_zone &&
        es_begins_with_other_place((struct esdb_text){s->at, (size_t)(s->end - s->at)}) &&
        es_is_near_range(offsets, (uint64_t)shown_us))
        offsets->foreign_zone = "a named zone";
    if (!s->has_offset && !find_logged_offset(s, shown_us / SECOND, offsets))
        return false;
    if (offsets->repeat_us > 0 && !s->has_offset)
        note_if_ambiguous(s, offsets, (uint64_t)(shown_us - s->offset * SECOND));
    return es_time_settle(s, shown_us, epoch_us);
}

/* Forgets what a failed attempt has taken. */
static struct es_time_scan *restart(struct es_time_scan *s, const char *at) {
    s->at = at;
    s->separator = '\0';
    s->clock_at = NULL;
    s->clock_us = s->offset = 0;
    s->has_clock = s->has_offset = s->is_local = s->has_am = s->has_doubtful_pm = false;
    s->zone = (struct esdb_text){NULL, 0};
    return s;
}

/* Spares most lines the search for a Unix time: those that begin with a word, or like 2024-03-05. A slash begins .NET's form. */
static inline bool may_begin_with_number(struct esdb_text line) {
    return line.len > 0 && (fmt_is_digit(*line.at) || *line.at == '/') && (line.len <= 4 || line.at[4] != '-');
}

/* Returns whether the first word is a Unix time. */
static bool begins_with_unix_time(struct es_time_scan *s, uint64_t *epoch_us) {
    const char *end = s->end, *blank = memchr(s->at, ' ', s->text.len);
    bool is_valid = false;

    if (blank)
        s->end = blank;
    bool is_number = es_time_take_number(s, epoch_us, &is_valid);

    s->end = end;
    return is_number && is_valid && (!blank || !es_event_time_is_ahead(*epoch_us));
}

/* Returns the length of the code for a colour at `i`, such as ESC [ 1 ; 3 1 m, or 0. */
static size_t colour_len(struct esdb_text line, size_t i) {
    size_t end = i + 2;

    if (line.at[i] != '\033' || end >= line.len || line.at[i + 1] != '[')
        return 0;
    while (end < line.len && (fmt_is_digit(line.at[end]) || line.at[end] == ';'))
        end++;
    return end < line.len && line.at[end] == 'm' ? end + 1 - i : 0;
}

/* Returns the next place after `i` at which a time may begin. */
static size_t next_place(struct esdb_text line, size_t i) {
    while (i < line.len && !is_delimiter(line.at[i]) && line.at[i] != ':')
        i++;
    size_t colour = i < line.len ? colour_len(line, i) : 0;

    return i + (colour > 0 ? colour : 1);
}

/* Returns whether the line begins like "Caused by: ", "java.io.IOException: " or "ValueError: ". */
static bool names_exception(struct esdb_text line) {
    struct esdb_text name = {line.at, 0};

    while (name.len < line.len && line.at[name.len] != ':' && line.at[name.len] != ' ')
        name.len++;
    if (name.len == line.len || line.at[name.len] != ':')
        return fmt_text_begins(line, "Caused by:");
    return fmt_text_ends(name, "Exception") || (fmt_text_ends(name, "Error") && name.len > FMT_LEN("Error"));
}

/* A row of a table also begins with a tab if its first field is empty, but it has further tabs between its fields. */
static bool is_indented_by_tabs(struct esdb_text line) {
    size_t tabs = 0;

    while (tabs < line.len && line.at[tabs] == '\t')
        tabs++;
    return tabs > 0 && !memchr(line.at + tabs, '\t', line.len - tabs);
}

/* Returns the offset before which the time of a line must begin. A stack trace continues the line before it, so a date in its
 * message is not the time at which it was logged. Blanks are no sign of a trace, for loggers pad their first field with them. */
static size_t find_reach(struct esdb_text line) {
    if (is_indented_by_tabs(line))
        return MIN(line.len, FMT_LEN("\t[") + 1);
    return line.len > 0 && is_letter(*line.at) && names_exception(line) ? 0 : MIN(line.len, ES_LOGGED_TIME_REACH);
}

static enum es_logged found_if(bool is_readable) {
    return is_readable ? ES_LOGGED_FOUND : ES_LOGGED_UNREADABLE;
}

static enum es_logged found_with_half_day(const struct es_time_scan *s, bool is_readable) {
    if (is_readable && s->has_am)
        return ES_LOGGED_AM;
    return is_readable && s->has_doubtful_pm ? ES_LOGGED_DOUBTFUL_PM : found_if(is_readable);
}

enum es_logged es_logged_time(struct esdb_text line, const char *order, uint64_t appended_us,
                              struct es_offset_cache *offsets, uint64_t *epoch_us) {
    struct es_time_scan s = {
        .text = line, .at = line.at, .end = line.at + line.len, .order = order, .is_in_line = true};

    if (!order && may_begin_with_number(line) && begins_with_unix_time(&s, epoch_us))
        return ES_LOGGED_NUMBER;
    for (size_t i = 0, reach = find_reach(line); i < reach; i = next_place(line, i)) {
        const char *at = line.at + i;

        if (!fmt_is_digit(*at) && !is_letter(*at))
            continue;
        if (take_last_date_and_clock(restart(&s, at)) || take_with_year(restart(&s, at)))
            return found_with_half_day(&s, settle_logged(&s, offsets, epoch_us));
        if (take_without_year(restart(&s, at)))
            return found_with_half_day(&s, choose_year(&s, appended_us) && settle_logged(&s, offsets, epoch_us));
    }
    return ES_LOGGED_NONE;
}

bool es_unix_time_in_first_field(struct esdb_text line, uint64_t *epoch_us) {
    const size_t digits_min = 9;
    size_t len = 0;

    if (!may_begin_with_number(line))
        return false;
    while (len < line.len && (fmt_is_digit(line.at[len]) || (len >= digits_min && line.at[len] == '.')))
        len++;
    if (len < digits_min || len == line.len || (line.at[len] != '\t' && line.at[len] != ':' && line.at[len] != ','))
        return false;
    struct es_time_scan s = {.text = line, .at = line.at, .end = line.at + len, .is_in_line = true};
    bool is_valid = false;

    return es_time_take_number(&s, epoch_us, &is_valid) && is_valid && !es_event_time_is_ahead(*epoch_us);
}

static bool is_indented(struct esdb_text line) {
    return line.len > 0 && (*line.at == ' ' || *line.at == '\t');
}

enum es_logged es_formatted_time(struct esdb_text line, const struct es_time_format *format, bool must_begin_line,
                                 uint64_t appended_us, struct es_offset_cache *offsets, uint64_t *epoch_us) {
    struct es_time_scan s = {.text = line, .end = line.at + line.len, .order = "MDY", .is_in_line = true};

    if (must_begin_line && is_indented(line) && !format->may_begin_with_blank) /* strptime() would skip the blanks */
        return ES_LOGGED_NONE;
    for (size_t i = 0, reach = must_begin_line ? 1 : find_reach(line); i < reach; i = next_place(line, i))
        if (es_time_format_take(format, restart(&s, line.at + i)))
            return found_with_half_day(&s, (s.date[2].digits > 0 || choose_year(&s, appended_us)) &&
                                               settle_logged(&s, offsets, epoch_us));
    return ES_LOGGED_NONE;
}

/* ---- times that were not read ---- */

/* Returns '\0' outside the text. */
static char byte_at(struct esdb_text text, ptrdiff_t i) {
    return i >= 0 && (size_t)i < text.len ? text.at[i] : '\0';
}

/* Returns whether a colon is at `i`, and then a number from 00 to 59. */
static bool is_part_of_clock(struct esdb_text text, ptrdiff_t i) {
    return byte_at(text, i) == ':' && fmt_is_digit(byte_at(text, i + 1)) && text.at[i + 1] <= '5' &&
           fmt_is_digit(byte_at(text, i + 2)) && !fmt_is_digit(byte_at(text, i + 3));
}

/* Returns its first colon, or NULL. */
static const char *find_clock(struct esdb_text text) {
    for (const char *at = text.at; (at = memchr(at, ':', text.len - (size_t)(at - text.at))); at++) {
        ptrdiff_t i = at - text.at;

        if (!fmt_is_digit(byte_at(text, i - 1)) || !is_part_of_clock(text, i) || !is_part_of_clock(text, i + 3))
            continue;
        bool is_in_mac_address = (byte_at(text, i + 6) == ':' && byte_at(text, i + 9) == ':') ||
                                 (byte_at(text, i - 3) == ':' && byte_at(text, i - 6) == ':');

        if (!is_in_mac_address)
            return at;
    }
    return NULL;
}

bool es_shows_clock(struct esdb_text text) {
    return find_clock(text) != NULL;
}

unsigned es_words_before_clock(struct esdb_text text) {
    const char *clock = find_clock(text);
    unsigned words = 0;

    for (const char *at = text.at; clock && at < clock; at++)
        words += at[0] != ' ' && at[1] == ' ';
    return words;
}

bool es_may_be_trace(struct esdb_text line) {
    return is_indented(line) || names_exception(line);
}
