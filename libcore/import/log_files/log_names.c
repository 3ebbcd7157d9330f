/* log_names.c: see log_names.h. */
#include "libcore/import/log_files/log_names.h"

#include <limits.h>
#include <stdio.h>

#include "format/checksum.h"
#include "libcore/base/number.h"
#include "libcore/os/c_locale.h"

#define GENERATION_DIGITS 3
#define TAI64N_DIGITS 24
#define SEPARATORS ".-_"
#define COUNT(array) (sizeof(array) / sizeof *(array))

const char *es_path_name(const char *path) {
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

struct esdb_text es_path_folder(const char *path) {
    return (struct esdb_text){path, (size_t)(es_path_name(path) - path)};
}

struct esdb_text es_name_without_compression(const char *name) {
    static const char *const suffixes[] = {".gz",  ".zst",  ".xz", ".bz2", ".lz4", ".lz",
                                           ".lzo", ".lzma", ".br", ".Z",   ".zip"};
    const char *dot = strrchr(name, '.');

    for (size_t i = 0; dot && i < COUNT(suffixes); i++)
        if (dot[1] == suffixes[i][1] && strcmp(dot, suffixes[i]) == 0)
            return (struct esdb_text){name, (size_t)(dot - name)};
    return fmt_text(name);
}

bool es_name_is_compressed(const char *name) {
    return es_name_without_compression(name).len < strlen(name);
}

bool es_paths_share_name(const char *a, const char *b) {
    return fmt_text_equal(es_name_without_compression(es_path_name(a)), es_name_without_compression(es_path_name(b)));
}

static bool is_listed(struct esdb_text word, const char *const *words, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (word.len == strlen(words[i]) && es_strncasecmp(word.at, words[i], word.len) == 0)
            return true;
    return false;
}

bool es_folder_is_archive(struct esdb_text name) {
    static const char *const marks[] = {"old",      "oldlogs", "arch",   "archive", "archives",
                                        "archived", "rotated", "backup", "backups", "history"};
    static const char *const neutral[] = {"", "log", "logs"};
    bool has_mark = false;

    for (size_t begin = 0, end; begin < name.len; begin = end + 1) {
        for (end = begin; end < name.len && !strchr(SEPARATORS, name.at[end]);)
            end++;
        struct esdb_text word = {name.at + begin, end - begin};

        if (is_listed(word, marks, COUNT(marks)))
            has_mark = true;
        else if (!is_listed(word, neutral, COUNT(neutral)))
            return false;
    }
    return has_mark;
}

bool es_path_is_in_archive(const char *path) {
    struct esdb_text folder = es_path_folder(path);
    const char *slash = folder.len > 1 ? memrchr(folder.at, '/', folder.len - 1) : NULL,
               *name = slash ? slash + 1 : path;

    return folder.len > 1 && es_folder_is_archive((struct esdb_text){name, (size_t)(path + folder.len - 1 - name)});
}

/* ---- dates ---- */

static size_t count_digits(const char *at) {
    return strspn(at, "0123456789");
}

static bool is_one_of(char c, const char *set) {
    return c != '\0' && strchr(set, c);
}

static bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_year(const char *at) {
    return count_digits(at) >= 4 && (fmt_begins(at, "19") || fmt_begins(at, "20"));
}

static bool has_two_digits_up_to(const char *at, int most) {
    int value = count_digits(at) >= 2 ? (at[0] - '0') * 10 + at[1] - '0' : 0;

    return value >= 1 && value <= most;
}

/* As in 20240305, 2024-03 and the seconds since 1970. */
static bool begins_with_sortable_date(const char *at) {
    size_t digits = count_digits(at);

    if (digits == 4)
        return is_year(at) && is_one_of(at[4], SEPARATORS) && has_two_digits_up_to(at + 5, 12);
    if (is_year(at) && digits % 2 == 0 && has_two_digits_up_to(at + 4, 12))
        return true;
    return (digits == 10 || digits == 13) && at[0] == '1' && at[1] >= '4';
}

/* As in 05-03-2024 and 05032024. */
static bool begins_with_day(const char *at) {
    size_t step = count_digits(at) == 2 ? 3 : 2;

    if (step == 3 && !(is_one_of(at[2], SEPARATORS) && count_digits(at + 3) == 2 && at[5] == at[2]))
        return false;
    return has_two_digits_up_to(at, 31) && has_two_digits_up_to(at + step, 31) && is_year(at + 2 * step);
}

static size_t weekday_length(const char *at) {
    static const char *const days[] = {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"};
    size_t len = 0;

    while (is_letter(at[len]))
        len++;
    for (size_t i = 0; i < COUNT(days); i++)
        if ((len == 3 || len == strlen(days[i])) && strncmp(at, days[i], len) == 0)
            return len;
    return 0;
}

/* A time of day has groups of two digits or more, so a single digit after it counts something else. */
static size_t date_length(const char *at) {
    size_t len = count_digits(at);

    while (is_one_of(at[len], SEPARATORS "T: ") && count_digits(at + len + 1) >= 2)
        len += 1 + count_digits(at + len + 1);
    return len;
}

struct esdb_text es_name_date(const char *name) {
    for (const char *at = name; *at; at++) {
        bool begins_number = fmt_is_digit(*at) && (at == name || !fmt_is_digit(at[-1]));

        if (begins_number && (begins_with_sortable_date(at) || begins_with_day(at)))
            return (struct esdb_text){at, date_length(at)};
        if ((at == name || !is_letter(at[-1])) && weekday_length(at) > 0)
            return (struct esdb_text){at, weekday_length(at)};
    }
    return fmt_text(NULL);
}

/* Compares two dates that end with the year, by their months, which begin at this offset, and then by their days. */
static int compare_within_year(const char *a, const char *b, size_t month, size_t day) {
    int order = memcmp(a + month, b + month, 2);

    return order != 0 ? order : memcmp(a + day, b + day, 2);
}

/* 01-03 may be March or January, so the order counts only if it is the same for each reading that both dates allow. */
static int compare_days(struct esdb_text a, struct esdb_text b) {
    size_t step = count_digits(a.at) == 2 ? 3 : 2;
    bool may_begin_with_month = has_two_digits_up_to(a.at, 12) && has_two_digits_up_to(b.at, 12);
    bool may_begin_with_day = has_two_digits_up_to(a.at + step, 12) && has_two_digits_up_to(b.at + step, 12);
    int by_year = memcmp(a.at + 2 * step, b.at + 2 * step, 4);
    int month_first = compare_within_year(a.at, b.at, 0, step), day_first = compare_within_year(a.at, b.at, step, 0);

    if (by_year != 0 || month_first == 0)
        return by_year != 0 ? by_year : fmt_text_compare(a, b);
    if (may_begin_with_month != may_begin_with_day)
        return may_begin_with_day ? day_first : month_first;
    return (month_first < 0) == (day_first < 0) ? day_first : 0;
}

int es_names_compare_dates(const char *a, const char *b) {
    struct esdb_text x = es_name_date(a), y = es_name_date(b);

    if (!x.at || !y.at || x.len != y.len)
        return 0;
    if (begins_with_sortable_date(x.at) && begins_with_sortable_date(y.at))
        return fmt_text_compare(x, y);
    return begins_with_day(x.at) && begins_with_day(y.at) ? compare_days(x, y) : 0;
}

bool es_names_differ_in_date(const char *a, const char *b) {
    struct esdb_text x = es_name_date(a), y = es_name_date(b);

    return x.at && y.at && !fmt_text_equal(x, y);
}

/* Returns the last date in the path without its punctuation, in `room`. The folders 2024/03/05 are a date too. */
static struct esdb_text find_last_date(const char *path, char room[PATH_MAX]) {
    struct esdb_text date = es_name_date(es_path_name(path));
    size_t len = 0;

    if (!date.at) {
        snprintf(room, PATH_MAX, "%s", path);
        for (char *slash = room; (slash = strchr(slash, '/'));)
            *slash = '-';
        for (struct esdb_text next = es_name_date(room); next.at; next = es_name_date(next.at + next.len))
            date = next;
    }
    for (size_t i = 0; i < date.len; i++)
        if (!is_one_of(date.at[i], SEPARATORS ": "))
            room[len++] = date.at[i];
    return (struct esdb_text){room, len};
}

bool es_paths_differ_in_date(const char *a, const char *b) {
    char a_room[PATH_MAX], b_room[PATH_MAX];
    struct esdb_text x = find_last_date(a, a_room), y = find_last_date(b, b_room);

    return memcmp(x.at, y.at, x.len < y.len ? x.len : y.len) != 0;
}

uint64_t es_path_series(const char *path) {
    struct esdb_text date = es_name_date(es_path_name(path));
    const char *end = path + strlen(path), *begin = date.at ? date.at : end, *rest = date.at ? date.at + date.len : end;
    XXH64_state_t hash;

    if (date.at && begin > path && is_one_of(begin[-1], SEPARATORS))
        begin--;
    XXH64_reset(&hash, 0);
    XXH64_update(&hash, path, (size_t)(begin - path));
    XXH64_update(&hash, rest, (size_t)(end - rest));
    return XXH64_digest(&hash);
}

/* ---- what rotation adds ---- */

bool es_name_generation(const char *name, uint64_t *out) {
    struct esdb_text bare = es_name_without_compression(name);
    const char *dot = memrchr(bare.at, '.', bare.len);
    struct esdb_text digits = dot ? (struct esdb_text){dot + 1, (size_t)(bare.at + bare.len - dot - 1)} : bare;

    return dot && digits.len <= GENERATION_DIGITS && es_digits_parse(digits, out);
}

bool es_name_has_extension(struct esdb_text name) {
    const char *dot = memrchr(name.at, '.', name.len);

    return dot && dot + 1 < name.at + name.len && !fmt_is_digit(dot[1]);
}

/* Returns whether the text has only numbers, separators, and the words with which unfinished files and backups are marked. */
static bool has_no_name(struct esdb_text text) {
    static const char *const words[] = {"tmp", "temp", "part", "old", "backup", "bak", "orig", "gz", "zst", "T", "Z"};

    while (text.len > 0) {
        size_t i = 0;

        if (fmt_is_digit(*text.at) || is_one_of(*text.at, SEPARATORS ":+ ")) {
            text = (struct esdb_text){text.at + 1, text.len - 1};
            continue;
        }
        while (i < COUNT(words) && !fmt_text_skip(&text, words[i]))
            i++;
        if (i == COUNT(words))
            return false;
    }
    return true;
}

/* Returns whether a date begins here without a separator. After a digit, as in web120240305.log, it must have a day. */
static bool is_joined_date(const char *name, const char *at) {
    if (!fmt_is_digit(*at) || !(begins_with_sortable_date(at) || begins_with_day(at)))
        return false;
    if (is_letter(at[-1]))
        return es_name_date(name).at == at;
    return fmt_is_digit(at[-1]) && !es_name_date(name).at && date_length(at) >= FMT_LEN("20240305");
}

/* `added` is the part of the name from a separator or a date on. Without an extension, host-1 is a name of its own. */
static bool classify_addition(const char *name, struct esdb_text added, bool is_inner, enum es_name_addition *out) {
    const char *at = added.at + 1;
    size_t digits = count_digits(at);

    if (added.len < 2)
        return false;
    *out = ES_ADDS_DATE;
    if (!is_one_of(*added.at, SEPARATORS))
        return is_joined_date(name, added.at) && has_no_name(added);
    if (es_name_date(at).at == at)
        return weekday_length(at) == added.len - 1 || has_no_name(added);
    if (is_inner) {
        *out = ES_ADDS_INNER_NUMBER;
        return digits == added.len - 1 && digits <= GENERATION_DIGITS;
    }
    *out = digits <= GENERATION_DIGITS ? ES_ADDS_NUMBER : ES_ADDS_LARGE_NUMBER;
    return (*added.at == '.' || es_name_has_extension((struct esdb_text){name, (size_t)(added.at - name)})) &&
           has_no_name(added);
}

/* The steps go through the name twice: for additions at its end, and for those before its extension. */
bool es_name_next_earlier(const char *name, struct es_earlier_name *e) {
    struct esdb_text bare = es_name_without_compression(name);
    const char *end = bare.at + bare.len, *dot = memrchr(bare.at, '.', bare.len);

    while (++e->step < 2 * bare.len) {
        bool is_inner = e->step >= bare.len;
        const char *begin = name + e->step % bare.len, *stop = is_inner ? dot : end;

        if (begin == name || !stop || begin >= stop ||
            !classify_addition(name, (struct esdb_text){begin, (size_t)(stop - begin)}, is_inner, &e->addition))
            continue;
        e->stem = (struct esdb_text){name, (size_t)(begin - name)};
        e->extension = (struct esdb_text){stop, (size_t)(end - stop)};
        return true;
    }
    return false;
}

bool es_name_is_of_svlogd(const char *name) {
    return name[0] == '@' && strspn(name + 1, "0123456789abcdef") == TAI64N_DIGITS;
}

bool es_name_may_be_rotation(const char *path, const char *log, enum es_name_addition *addition) {
    struct esdb_text wanted = fmt_text(es_path_name(log));
    struct es_earlier_name e = {0};

    while (es_name_next_earlier(es_path_name(path), &e)) {
        if (wanted.len != e.stem.len + e.extension.len || memcmp(wanted.at, e.stem.at, e.stem.len) != 0 ||
            memcmp(wanted.at + e.stem.len, e.extension.at, e.extension.len) != 0)
            continue;
        if (addition)
            *addition = e.addition;
        return true;
    }
    return false;
}

uint64_t es_name_rotation_number(const char *path, const char *log) {
    const char *name = es_path_name(path), *log_name = es_path_name(log);
    enum es_name_addition addition;
    uint64_t number = 0;

    if (!es_name_may_be_rotation(path, log, &addition))
        return 0;
    if (addition != ES_ADDS_INNER_NUMBER)
        return addition == ES_ADDS_NUMBER && es_name_generation(name, &number) ? number : 0;
    const char *digits = name + (strrchr(log_name, '.') - log_name) + 1;

    return es_digits_parse((struct esdb_text){digits, count_digits(digits)}, &number) ? number : 0;
}

bool es_path_is_backup_of(const char *path, const char *original) {
    return fmt_begins(path, original) && strcmp(path + strlen(original), "~") == 0;
}

bool es_path_is_named_as_copy(const char *path, const char *original) {
    if (fmt_begins(path, original))
        return is_one_of(path[strlen(original)], SEPARATORS " ");
    const char *extension = strrchr(es_path_name(original), '.');

    return extension && strncmp(path, original, (size_t)(extension - original)) == 0 &&
           path[extension - original] == ' ';
}
