/* logged_time.c: see logged_time.h. Unlike an import, a question about a log stores nothing, so a missing zone or year is
 * supplied. */
#include "libcore/base/logged_time.h"

#include "format/text/compare.h"
#include "format/text/digits.h"
#include "libcore/base/printed_time.h"
#include "libcore/base/time_scan.h"
#include "libcore/base/zone_names.h"

/* Takes a zone only if it cannot be the beginning of the message, as "INFO" or "-12 degrees" could. Notes a word
 * that may be an abbreviation. */
static void take_certain_zone(struct es_time_scan *s) {
    skip_blanks(s);
    bool is_attached = fmt_is_digit(s->at[-1]);
    struct esdb_text word = next_word(s);

    if (!s->zone.at && (word.at + word.len == s->end || is_delimiter(word.at[word.len]) || word.at[word.len] == ':'))
        s->zone = word;
    s->has_offset = take_word(s, "UTC") || take_word(s, "GMT") || (is_attached && take_word(s, "Z"));
    const char *sign = s->at;
    int64_t offset;

    if (!es_time_take_offset(s, &offset) || fmt_is_digit(next(s)))
        return;
    if (is_attached || s->has_offset || (size_t)(s->at - sign) >= FMT_LEN("+0100")) {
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
    s->has_clock = s->has_offset = s->is_local = false;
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

bool es_logged_time(struct esdb_text line, const char *order, uint64_t appended_us, struct es_offset_cache *offsets,
                    uint64_t *epoch_us) {
    struct es_time_scan s = {
        .text = line, .at = line.at, .end = line.at + line.len, .order = order, .is_in_line = true};

    if (!order && begins_with_unix_time(&s, epoch_us))
        return true;
    for (size_t i = 0; i < line.len && i < ES_LOGGED_TIME_REACH; i++) {
        const char *at = line.at + i;

        if ((i > 0 && !is_delimiter(at[-1])) || !(fmt_is_digit(*at) || is_letter(*at)))
            continue;
        if (take_last_date_and_clock(restart(&s, at)) || take_with_year(restart(&s, at)))
            return settle_logged(&s, offsets, epoch_us);
        if (take_without_year(restart(&s, at)))
            return choose_year(&s, appended_us) && settle_logged(&s, offsets, epoch_us);
    }
    return false;
}
