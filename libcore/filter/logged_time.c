/* logged_time.c: see logged_time.h. Unlike an import, a question about a log stores nothing, so a missing zone or year is
 * supplied. */
#include "libcore/filter/logged_time.h"

#include <limits.h>
#include <sys/param.h>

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

/* Takes an offset whose hour has one digit, as in GMT+2 or UTC+5:30. */
static bool take_short_offset(struct es_time_scan *s) {
    const char *at = s->at;
    ptrdiff_t left = s->end - at;

    if (left < 2 || (*at != '+' && *at != '-') || !fmt_is_digit(at[1]) || (left > 2 && fmt_is_digit(at[2])))
        return false;
    int minutes = (at[1] - '0') * 60;

    if (left >= 5 && at[2] == ':' && at[3] >= '0' && at[3] <= '5' && fmt_is_digit(at[4]))
        minutes += (at[3] - '0') * 10 + (at[4] - '0');
    s->offset = (*at == '-' ? -minutes : minutes) * 60;
    return true;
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
    if (!es_time_find_local_offset(s, shown))
        return false;
    *slot = minute << 32 | (uint32_t)s->offset;
    return true;
}

/* The time is local whatever its abbreviation, which only decides between the two occurrences when the clocks go back. */
static bool find_logged_offset(struct es_time_scan *s, int64_t shown, struct es_offset_cache *offsets) {
    const struct esdb_text word = s->zone;

    s->zone = (struct esdb_text){NULL, 0};
    if (!recall_local_offset(s, shown, offsets))
        return false;
    const char *foreign = es_zone_contradicting(word, s->offset);

    s->zone = word;
    if (foreign && !es_time_find_local_offset(s, shown) && !offsets->foreign_zone)
        offsets->foreign_zone = foreign;
    return true;
}

static bool settle_logged(struct es_time_scan *s, struct es_offset_cache *offsets, uint64_t *epoch_us) {
    const char *order = es_time_order(s);
    int64_t days;

    if (!s->has_offset)
        take_certain_zone(s);
    if (!s->has_offset && !offsets->foreign_zone &&
        es_begins_with_other_place((struct esdb_text){s->at, (size_t)(s->end - s->at)}))
        offsets->foreign_zone = "a named zone";
    if (!order || !es_time_count_days(s, order, &days) || days < 0)
        return false;
    int64_t shown_us = days * DAY_SECONDS * SECOND + s->clock_us;

    if (!s->has_offset && !find_logged_offset(s, shown_us / SECOND, offsets))
        return false;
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

    if (!order && begins_with_unix_time(&s, epoch_us))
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

/* ---- times in a given format ---- */

#define NO_YEAR (-10000)
static const struct tm unset = {.tm_year = NO_YEAR, .tm_mon = -1, .tm_gmtoff = LONG_MAX};

/* Only libc knows its conversions, so the format has to read a time that it has printed. */
static const char *try_format(const char *format) {
    const struct tm sample = {
        .tm_year = 124, .tm_mon = 10, .tm_mday = 23, .tm_hour = 11, .tm_wday = 6, .tm_yday = 327, .tm_zone = "UTC"};
    struct tm tm = unset;
    char text[ES_LOGGED_TIME_BEGINNING];

    if (es_strftime(text, sizeof text, format, &sample) == 0 || !es_strptime(text, format, &tm))
        return "strptime cannot read this format";
    return tm.tm_mon < 0 || tm.tm_mday == 0 ? "the format needs a month and a day, such as %m and %d" : NULL;
}

const char *es_time_format_compile(struct esdb_text text, struct es_time_format *out) {
    size_t len = 0;

    *out = (struct es_time_format){0};
    if (text.len == 0 || text.len > ES_TIME_FORMAT_MAX || memchr(text.at, '\0', text.len))
        return "the format must be a text of 1 to 80 bytes";
    for (size_t i = 0; i < text.len; i++) {
        bool is_conversion = text.at[i] == '%' && i + 1 < text.len;

        if (is_conversion && text.at[i + 1] == 'Z')
            return "strptime would ignore the zone of %Z; end the format before it, and the zone is read";
        if (is_conversion && text.at[i + 1] == 'f' && !out->has_fraction) {
            memcpy(out->before_fraction, out->whole, len);
            out->has_fraction = true;
            i++;
            continue;
        }
        if (is_conversion)
            out->whole[len++] = text.at[i++];
        out->whole[len++] = text.at[i];
    }
    return try_format(out->whole);
}

/* Removes the digits of %f from the text, since strptime() does not know them. Returns their number. */
static size_t cut_fraction(char *text, const struct es_time_format *format, int64_t *us) {
    struct tm ignored = unset;
    const char *begin = es_strptime(text, format->before_fraction, &ignored);
    size_t count = 0;

    for (int64_t weight = SECOND / 10; begin && fmt_is_digit(begin[count]); weight /= 10)
        *us += weight * (begin[count++] - '0');
    if (count > 0)
        memmove(text + (begin - text), begin + count, strlen(begin + count) + 1);
    return count;
}

/* Takes a fraction that the format does not mention, and gives back a final Z, so that the zone comes next. */
static void prepare_for_zone(struct es_time_scan *s, const struct es_time_format *format) {
    struct esdb_text whole = fmt_text(format->whole);

    if (fmt_text_ends(whole, "SZ") || fmt_text_ends(whole, "TZ") || fmt_text_ends(whole, ".Z")) {
        s->at--;
    } else if ((fmt_text_ends(whole, "%S") || fmt_text_ends(whole, "%T")) && !format->has_fraction &&
               s->end - s->at >= 2 && fmt_is_digit(s->at[1]) && (take(s, '.') || take(s, ','))) {
        for (int64_t weight = SECOND / 10; fmt_is_digit(next(s)); weight /= 10)
            s->clock_us += weight * (*s->at++ - '0');
    }
}

/* Leaves the year without digits if the format has none. */
static bool take_formatted(struct es_time_scan *s, const struct es_time_format *format) {
    char text[ES_LOGGED_TIME_BEGINNING + 1];
    size_t left = (size_t)(s->end - s->at), len = left < sizeof text ? left : sizeof text - 1, cut = 0;
    struct tm tm = unset;

    memcpy(text, s->at, len);
    text[len] = '\0';
    if (format->has_fraction && (cut = cut_fraction(text, format, &s->clock_us)) == 0)
        return false;
    const char *end = es_strptime(text, format->whole, &tm);

    if (!end || end == text || (fmt_is_digit(*end) && fmt_is_digit(end[-1])))
        return false;
    s->at += (size_t)(end - text) + cut;
    prepare_for_zone(s, format);
    s->date[0] = (struct es_date_field){(unsigned)(tm.tm_mon + 1), 2};
    s->date[1] = (struct es_date_field){(unsigned)tm.tm_mday, 2};
    s->date[2] = (struct es_date_field){(unsigned)(tm.tm_year + 1900), tm.tm_year == NO_YEAR ? 0 : 4};
    s->clock_us += (tm.tm_hour * 3600 + tm.tm_min * 60 + tm.tm_sec) * SECOND;
    s->has_offset = tm.tm_gmtoff != unset.tm_gmtoff;
    s->offset = s->has_offset ? tm.tm_gmtoff : 0;
    return true;
}

enum es_logged es_formatted_time(struct esdb_text line, const struct es_time_format *format, uint64_t appended_us,
                                 struct es_offset_cache *offsets, uint64_t *epoch_us) {
    struct es_time_scan s = {.text = line, .end = line.at + line.len, .order = "MDY", .is_in_line = true};

    for (size_t i = 0, reach = find_reach(line); i < reach; i = next_place(line, i))
        if (take_formatted(restart(&s, line.at + i), format))
            return found_if((s.date[2].digits > 0 || choose_year(&s, appended_us)) &&
                            settle_logged(&s, offsets, epoch_us));
    return ES_LOGGED_NONE;
}
