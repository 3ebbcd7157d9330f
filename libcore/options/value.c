/* value.c: see value.h. */
#include "libcore/options/value.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <strings.h>

#include "format/text/compare.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/base/timespec.h"
#include "libcore/os/clock.h"

#define DIGITS "0123456789"

static int refuse(const char *text, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "'%.200s' %s", text, why);
}

static int refuse_other_than(const char *text, const char *choices, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "invalid value '%.200s'; use %s", text, choices);
}

static struct esdb_text text_before(const char *text, const char *end) {
    return (struct esdb_text){text, (size_t)(end - text)};
}

/* ---- numbers ---- */

int es_parse_number(const char *text, uint64_t *out, struct esdb_error *err) {
    return es_digits_parse(fmt_text(text), out) ? 0 : refuse(text, "is not a number", err);
}

int es_parse_number_in(const char *text, uint64_t least, uint64_t most, uint64_t *out, struct esdb_error *err) {
    uint64_t n;
    int rc = es_parse_number(text, &n, err);

    if (rc != 0)
        return rc;
    if (n < least || n > most)
        return es_fail(err, ESDB_EUSAGE, "'%.200s' is out of range (%" PRIu64 " .. %" PRIu64 ")", text, least, most);
    *out = n;
    return 0;
}

int es_parse_position(const char *text, uint64_t *out, struct esdb_error *err) {
    const char *digits = fmt_begins(text, "pos:") ? text + FMT_LEN("pos:") : text;

    return es_digits_parse(fmt_text(digits), out) ? 0 : refuse(text, "is not a number", err);
}

bool es_scaled_parse(const char *text, const struct es_unit *units, bool ignores_case, uint64_t *out) {
    const char *name = text + strspn(text, DIGITS);
    uint64_t n;

    while (units->name && (ignores_case ? strcasecmp : strcmp)(name, units->name) != 0)
        units++;
    if (!units->name || !es_digits_parse(text_before(text, name), &n) || ckd_mul(&n, n, units->factor))
        return false;
    *out = n;
    return true;
}

int es_parse_size(const char *text, uint64_t *bytes, struct esdb_error *err) {
    static const struct es_unit units[] = {{"", 1},
                                           {"k", 1u << 10},
                                           {"kib", 1u << 10},
                                           {"m", 1u << 20},
                                           {"mib", 1u << 20},
                                           {"g", 1u << 30},
                                           {"gib", 1u << 30},
                                           {"t", UINT64_C(1) << 40},
                                           {"tib", UINT64_C(1) << 40},
                                           {0}};

    return es_scaled_parse(text, units, true, bytes) ? 0 : refuse(text, "is not a size (as 65536, 64K, 128M, 1G)", err);
}

/* ---- times ---- */

int es_parse_duration(const char *text, uint64_t *ms, struct esdb_error *err) {
    static const struct es_unit units[] = {{"", 1}, {"ms", 1}, {"s", 1000}, {"min", 60000}, {"h", 3600000}, {0}};
    uint64_t n;

    if (!es_scaled_parse(text, units, true, &n) || n > INT32_MAX)
        return refuse(text, "is not a time (as 250, 250ms, 2s)", err);
    *ms = n;
    return 0;
}

/* The age "90d" is the time "-90d". */
int es_parse_age(const char *text, uint64_t *us, struct esdb_error *err) {
    const uint64_t now = UINT64_C(1) << 60;
    uint64_t then = now;
    char time[64];

    snprintf(time, sizeof time, "-%s", text);
    if (strcmp(text, "0") != 0 &&
        (!fmt_is_digit(text[0]) || esdb_time_parse(fmt_text(time), now, &then, NULL) != 0 || then >= now))
        return es_fail(err, ESDB_EUSAGE, "invalid age '%.200s'; use e.g. 90d or 12h", text);
    *us = now - then;
    return 0;
}

int es_parse_time(const char *text, uint64_t *epoch_us, struct esdb_error *err) {
    struct esdb_error why = {0};

    if (esdb_time_parse(fmt_text(text), es_clock_us(), epoch_us, &why) != 0)
        return es_fail(err, ESDB_EUSAGE, "'%.200s': %s", text, why.text);
    return 0;
}

/* Beside hours or seconds, as in "1h30m", an "m" cannot be taken for months. */
static bool may_mean_months(const char *text) {
    const char *m = strchr(text, 'm');

    return m && m > text && strchr(DIGITS " \t", m[-1]) && strchr(DIGITS " \t", m[1]) && !strpbrk(text, "hs");
}

/* `time` is the text as a relative time, and `sign` what the user writes before an age. */
static int check_unit(const char *text, const char *time, const char *sign, struct esdb_error *err) {
    if (es_time_lacks_unit(time))
        return es_fail(err, ESDB_EUSAGE, "'%.200s' has no unit; write %s365d for days, or %s365s for seconds", text,
                       sign, sign);
    return may_mean_months(time) ? refuse(text, "may mean minutes or months; write min or month", err) : 0;
}

int es_parse_removal_age(const char *text, uint64_t *us, struct esdb_error *err) {
    char time[64];
    const int rc = es_parse_age(text, us, err);

    snprintf(time, sizeof time, "-%s", text);
    return rc == 0 && *us > 0 ? check_unit(text, time, "", err) : rc;
}

int es_parse_cutoff(const char *text, uint64_t *epoch_us, struct esdb_error *err) {
    const int rc = es_parse_time(text, epoch_us, err);

    if (rc == 0 && text[strspn(text, " \t\r\n")] == '+')
        return refuse(text, "is in the future, so even the newest events would go; an age begins with -, as in -30d",
                      err);
    return rc == 0 ? check_unit(text, text, "-", err) : rc;
}

int es_parse_position_or_time(const char *text, bool *is_position, uint64_t *out, struct esdb_error *err) {
    size_t len = strspn(text, DIGITS);
    bool is_number = len > strspn(text, "0") && len < 15 && text[len] == '\0'; /* otherwise epoch_us */

    *is_position = is_number || fmt_begins(text, "pos:");
    if (!*is_position)
        return es_parse_time(text, out, err);
    if (is_number && (len == 4 || len == 8) && (fmt_begins(text, "19") || fmt_begins(text, "20")))
        return es_fail(err, ESDB_EUSAGE, "'%s' may be a time or a position; write %.4s-%s or pos:%s", text, text,
                       len == 4 ? "01-01" : "MM-DD", text);
    return es_parse_position(text, out, NULL) == 0 ? 0 : refuse_other_than(text, "TIME, pos:POSITION", err);
}

/* ---- others ---- */

int es_parse_text(const char *text, struct esdb_error *err) {
    if (*text == '\0')
        return es_fail(err, ESDB_EUSAGE, "is empty");
    return fmt_utf8_valid(text, strlen(text), NULL) ? 0 : refuse(text, "is not valid UTF-8", err);
}

int es_parse_choice(const char *text, const char *choices, int *index, struct esdb_error *err) {
    int i = 0;

    for (const char *at = choices; *at; at += strspn(at, ", "), i++) {
        const char *end = strchrnul(at, ',');

        if (fmt_text_is(text_before(at, end), text)) {
            *index = i;
            return 0;
        }
        at = end;
    }
    return refuse_other_than(text, choices, err);
}

int es_parse_versions(const char *text, struct esdb_query *q, struct esdb_error *err) {
    const char *dots = strstr(text, "..");
    struct esdb_text first = dots ? text_before(text, dots) : fmt_text(text), last = dots ? fmt_text(dots + 2) : first;
    uint64_t from = 0, to = q->to_version;

    if ((first.len == 0 && last.len == 0) || (first.len > 0 && !es_digits_parse(first, &from)) ||
        (last.len > 0 && !es_digits_parse(last, &to)))
        return refuse(text, "is not a range of versions (as 3..7, 3.., ..7, 3)", err);
    if (from > to)
        return es_fail(err, ESDB_EUSAGE, "%.200s is backwards", text);
    q->from_version = from;
    q->to_version = to;
    return 0;
}

int es_parse_partition(const char *text, struct esdb_query *q, struct esdb_error *err) {
    const char *slash = strchr(text, '/');
    uint64_t k, n;

    if (!slash || !es_digits_parse(text_before(text, slash), &k) || !es_digits_parse(fmt_text(slash + 1), &n) ||
        k < 1 || k > n || n > UINT32_MAX)
        return refuse(text, "must be K/N with K of 1 .. N", err);
    q->partition = (uint32_t)k;
    q->partitions = (uint32_t)n;
    return 0;
}

int es_parse_expected(const char *text, int64_t *out, struct esdb_error *err) {
    uint64_t n = 0;

    if (strcmp(text, "any") == 0 || strcmp(text, "-2") == 0)
        *out = ESDB_ANY;
    else if (strcmp(text, "no-stream") == 0 || strcmp(text, "-1") == 0)
        *out = ESDB_NO_STREAM;
    else if (strcmp(text, "exists") == 0)
        *out = ESDB_EXISTS;
    else if (es_parse_number_in(text, 0, INT64_MAX, &n, NULL) == 0)
        *out = (int64_t)n;
    else
        return refuse_other_than(text, "any (-2), no-stream (-1), exists, a version", err);
    return 0;
}

int es_parse_expectation(const char *text, struct esdb_import_expectation *out, struct esdb_error *err) {
    const char *equals = strrchr(text, '=');

    if (equals == text)
        return es_fail(err, ESDB_EUSAGE, "'%.200s': the stream's name is empty", text);
    out->stream_id = equals ? text_before(text, equals) : fmt_text(NULL);
    return es_parse_expected(equals ? equals + 1 : text, &out->expected, err);
}

/* "-1" is an invalid position, not a second ago. */
static bool is_integer(const char *text) {
    const char *digits = text + (*text == '+' || *text == '-');

    return digits[strspn(digits, DIGITS)] == '\0';
}

int es_parse_bound(const char *text, uint64_t *position, uint64_t *epoch_us, struct esdb_error *err) {
    if (is_integer(text) || fmt_begins(text, "pos:"))
        return es_parse_position(text, position, err);
    if (es_parse_time(text, epoch_us, NULL) == 0)
        return 0;
    return refuse(
        text, "is not a number or a time; give a position like 0, or a time like 2025-11-23T15:04, -2h or now", err);
}

int es_parse_from(const char *text, struct es_from *out, struct esdb_error *err) {
    uint64_t n;

    if (strcmp(text, "start") == 0)
        *out = (struct es_from){0};
    else if (strcmp(text, "end") == 0)
        *out = (struct es_from){.position = ESDB_FROM_END};
    else if (es_parse_position(text, &n, NULL) == 0 && n <= INT64_MAX)
        *out = (struct es_from){.position = n, .is_position = true};
    else if (!is_integer(text) && es_parse_time(text, &n, NULL) == 0)
        *out = (struct es_from){.epoch_us = n};
    else
        return refuse_other_than(text, "start, end, POSITION, TIME", err);
    return 0;
}

int es_parse_pair(const char *text, struct esdb_text *key, struct esdb_text *value, struct esdb_error *err) {
    const char *equals = strchr(text, '=');

    if (!equals || equals == text)
        return refuse(text, "must be KEY=VALUE", err);
    *key = text_before(text, equals);
    *value = fmt_text(equals + 1);
    return 0;
}
