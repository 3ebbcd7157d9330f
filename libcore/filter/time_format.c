/* time_format.c: see time_format.h. */
#include "libcore/filter/time_format.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/text/compare.h"
#include "libcore/base/time_scan.h"
#include "libcore/filter/zone_names.h"

#define GAP_MARK '\1'   /* replaces a gap in both format and text, so that the numbers around it stay apart */
#define YEARS "YyFDxcs" /* the conversions that give a year */
#define HOURS "HkIlTRrXcs"
#define NO_YEAR (-10000)

static const struct tm unset = {.tm_year = NO_YEAR, .tm_mon = -1, .tm_gmtoff = LONG_MAX};

static bool is_one_of(char c, const char *set) {
    return c != '\0' && strchr(set, c);
}

/* ---- zones ---- */

/* Takes nothing unless it is the offset of an inhabited place, which the -2024 of a date is not. */
static bool take_offset(struct es_time_scan *s) {
    struct es_time_scan ahead = *s;

    if (!take_short_offset(&ahead) && !es_time_take_offset(&ahead, &ahead.offset))
        return false;
    if (llabs(ahead.offset) > 14 * 3600)
        return false;
    *s = ahead;
    return true;
}

/* Takes a word, or a name such as America/New_York. */
static struct esdb_text take_name(struct es_time_scan *s) {
    const char *begin = s->at;

    s->at += next_word(s).len;
    if (s->at > begin && s->end - s->at > 1 && *s->at == '/' && is_letter(s->at[1]))
        while (is_letter(next(s)) || is_one_of(next(s), "/_-"))
            s->at++;
    return (struct esdb_text){begin, (size_t)(s->at - begin)};
}

static bool take_utc(struct es_time_scan *s) {
    return take_word(s, "UTC") || take_word(s, "GMT");
}

/* ---- compiling ---- */

/* Takes a conversion with the flags, width and modifier that libc allows. Returns its letter; '\0': none comes next. */
static char take_conversion(struct es_time_scan *s) {
    if (s->end - s->at < 2 || !take(s, '%'))
        return '\0';
    while (s->end - s->at > 1 && is_one_of(*s->at, "_-^#0123456789EO"))
        s->at++;
    return *s->at++;
}

static unsigned count_conversions(struct esdb_text format, const char *letters) {
    struct es_time_scan s = {.at = format.at, .end = format.at + format.len};
    unsigned count = 0;

    while (s.at < s.end) {
        char conversion = take_conversion(&s);

        count += is_one_of(conversion, letters);
        if (!conversion)
            s.at++;
    }
    return count;
}

/* Such formats are not refused, because saved subscriptions and links may have them. */
static const char *find_flaw(struct esdb_text format) {
    static const char *const fields[] = {YEARS, "mbBhFDxcs", "deFDxcs", HOURS, "MTRrXcs", "STrXcs"};

    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (count_conversions(format, fields[i]) > 1)
            return "a part of the time occurs twice, and only the last one counts; %m is the month, and %M the minute";
    if (count_conversions(format, "Gg") > 0 && count_conversions(format, YEARS) == 0)
        return "years of weeks, such as %G, do not set the year; use %Y or %y";
    if (count_conversions(format, "Il") > 0 && count_conversions(format, "p") == 0)
        return "without %p, the hours of %I and %l are all before noon; add %p, or use %H";
    return NULL;
}

/* Takes a word, a number or another character of the format, and notes the zone or year that it stands for. */
static void take_written(struct es_time_scan *s, bool follows_clock, struct es_time_format *out) {
    struct esdb_text rest = {s->at, (size_t)(s->end - s->at)};
    uint64_t number;

    if (take_utc(s)) {
        out->ends_with_utc = s->at == s->end && !out->has_offset;
        out->has_offset = true;
        take_offset(s);
    } else if (follows_clock && (take_word(s, "Z") || take_offset(s))) {
        out->has_offset = true;
    } else if (is_letter(next(s))) {
        struct esdb_text name = take_name(s);

        if (!*out->zone && (es_zone_is_abbreviation(name) || es_begins_with_other_place(name)))
            memcpy(out->zone, name.at, name.len);
    } else if (fmt_digits_take(&rest, &number)) {
        if (number >= 1970 && number < 2100)
            out->year = (unsigned)number;
        s->at = rest.at;
    } else {
        s->at++;
    }
    out->offset = s->offset;
}

static void add_gap(struct es_time_format *f, char conversion) {
    assert(f->gap_count < ES_TIME_FORMAT_GAPS);
    struct es_format_gap *gap = &f->gaps[f->gap_count++];

    gap->conversion = conversion;
    memcpy(gap->before, f->whole, sizeof gap->before);
    f->whole[strlen(f->whole)] = GAP_MARK;
}

/* Only libc knows its conversions, so the format has to read a time that it has printed. */
static const char *try_format(const char *format) {
    const struct tm sample = {
        .tm_year = 124, .tm_mon = 10, .tm_mday = 23, .tm_hour = 11, .tm_wday = 6, .tm_yday = 327, .tm_zone = "UTC"};
    struct tm tm = unset;
    char text[ES_FORMATTED_TIME_MAX];

    if (es_strftime(text, sizeof text, format, &sample) == 0 || !es_strptime(text, format, &tm))
        return "strptime cannot read this format";
    return tm.tm_mon < 0 || tm.tm_mday == 0 ? "the format needs a month and a day, such as %m and %d" : NULL;
}

const char *es_time_format_compile(struct esdb_text text, struct es_time_format *out) {
    *out = (struct es_time_format){0};
    if (text.len == 0 || text.len > ES_TIME_FORMAT_MAX || memchr(text.at, '\0', text.len))
        return "the format must be a text of 1 to 80 bytes";
    if (count_conversions(text, "f") > 1 || count_conversions(text, "Z") > 1)
        return "the format may have only one fraction of a second, and one %Z";
    bool libc_ignores_half_day = count_conversions(text, "p") == 1 && count_conversions(text, "Ilr") == 0;
    struct es_time_scan s = {.at = text.at, .end = text.at + text.len};
    bool follows_clock = false;

    while (s.at < s.end) {
        const char *part = s.at;
        char conversion = take_conversion(&s);

        if (!conversion)
            take_written(&s, follows_clock, out);
        if (is_one_of(conversion, libc_ignores_half_day ? "fZp" : "fZ"))
            add_gap(out, conversion);
        else
            memcpy(out->whole + strlen(out->whole), part, (size_t)(s.at - part));
        if (part == text.at)
            out->may_begin_with_blank = is_one_of(*part, " \t") || is_one_of(conversion, "eklnt");
        if (conversion)
            follows_clock = is_one_of(conversion, "HMSTRXrcfp") || (follows_clock && conversion == 'Y');
        else if (!is_one_of(*part, " .,0[("))
            follows_clock = false;
        out->ends_with_seconds = is_one_of(conversion, "ST") && count_conversions(text, "f") == 0;
    }
    out->has_clock = count_conversions(text, HOURS) > 0;
    out->flaw = find_flaw(text);
    return try_format(out->whole);
}

/* ---- reading ---- */

static void take_fraction(struct es_time_scan *s) {
    for (int64_t weight = SECOND / 10; fmt_is_digit(next(s)); weight /= 10)
        s->clock_us += weight * (*s->at++ - '0');
}

static void take_zone(struct es_time_scan *s, bool leaves_offset) {
    s->has_offset = take_utc(s) || take_word(s, "Z");
    if (!leaves_offset && take_offset(s))
        s->has_offset = true;
    if (!s->has_offset)
        s->zone = take_name(s);
}

/* A copy of the text for strptime(). */
struct copy {
    char text[ES_FORMATTED_TIME_MAX + 1];
    size_t cut; /* by so many bytes it has become shorter */
    bool has_am, has_pm;
};

/* Reads a gap from the original text, in which `s` stays at the beginning, and replaces it in the copy. */
static bool cut_gap(const struct es_time_format *format, const struct es_format_gap *gap, struct es_time_scan *s,
                    struct copy *c) {
    struct tm ignored = unset;
    const char *begin = s->at, *found = es_strptime(c->text, gap->before, &ignored);

    if (!found)
        return false;
    size_t at = (size_t)(found - c->text), left = strlen(found);

    s->at += at + c->cut;
    if (gap->conversion == 'f') {
        take_fraction(s);
    } else if (gap->conversion == 'Z') {
        take_zone(s, fmt_text_begins(fmt_text(format->whole + strlen(gap->before) + 1), "%z"));
    } else {
        c->has_am = take_text(s, "AM");
        c->has_pm = !c->has_am && take_text(s, "PM");
    }
    size_t len = (size_t)(s->at - begin) - at - c->cut;

    s->at = begin;
    if (len == 0 || len > left)
        return false;
    c->text[at] = GAP_MARK;
    memmove(c->text + at + 1, found + len, left - len + 1);
    c->cut += len - 1;
    return true;
}

/* An offset in the text counts before one that is written in the format. */
static void choose_zone(const struct es_time_format *format, const struct tm *tm, struct es_time_scan *s) {
    if (tm->tm_gmtoff != unset.tm_gmtoff) {
        s->has_offset = true;
        s->offset = tm->tm_gmtoff;
    } else if (format->has_offset && !s->has_offset) {
        s->has_offset = true;
        s->offset = format->offset;
        bool is_apart = skip_blanks(s);
        const char *sign = s->at;

        if (format->ends_with_utc && take_offset(s) && is_apart && (size_t)(s->at - sign) < FMT_LEN("+0100"))
            s->offset = 0; /* it begins the message, as in "UTC +12 users" */
    } else if (*format->zone && !s->zone.at) {
        s->zone = fmt_text(format->zone);
    }
    s->is_zone_declared = s->zone.at != NULL;
}

/* With a colon, "PM" begins a message of the kernel. */
static bool is_before_pm(struct es_time_scan s) {
    skip_blanks(&s);
    return take_word(&s, "PM") && next(&s) != ':';
}

bool es_time_format_take(const struct es_time_format *format, struct es_time_scan *s) {
    size_t len = MIN((size_t)(s->end - s->at), ES_FORMATTED_TIME_MAX);
    struct tm tm = unset;
    struct copy c;

    memcpy(c.text, s->at, len);
    c.text[len] = '\0';
    c.cut = 0;
    c.has_am = c.has_pm = false;
    for (size_t i = 0; i < format->gap_count; i++)
        if (!cut_gap(format, &format->gaps[i], s, &c))
            return false;
    const char *end = es_strptime(c.text, format->whole, &tm);

    if (!end || end == c.text || (fmt_is_digit(*end) && fmt_is_digit(end[-1])))
        return false;
    s->at += (size_t)(end - c.text) + c.cut;
    if (format->ends_with_seconds && s->end - s->at >= 2 && fmt_is_digit(s->at[1]) && (take(s, '.') || take(s, ',')))
        take_fraction(s);
    if ((c.has_am || c.has_pm) && tm.tm_hour <= 12)
        tm.tm_hour = tm.tm_hour % 12 + (c.has_pm ? 12 : 0);
    s->has_clock = format->has_clock;
    s->has_doubtful_pm = tm.tm_hour >= 1 && tm.tm_hour < 12 && is_before_pm(*s);
    s->date[0] = (struct es_date_field){(unsigned)(tm.tm_mon + 1), 2};
    s->date[1] = (struct es_date_field){(unsigned)tm.tm_mday, 2};
    s->date[2] = (struct es_date_field){(unsigned)(tm.tm_year + 1900), 4};
    if (tm.tm_year == NO_YEAR)
        s->date[2] = (struct es_date_field){format->year, format->year > 0 ? 4 : 0};
    s->clock_us += (tm.tm_hour * 3600 + tm.tm_min * 60 + tm.tm_sec) * SECOND;
    choose_zone(format, &tm, s);
    return true;
}
