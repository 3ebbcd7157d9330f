/* tally.c: counts events by key (esdb_tally), in one pass, with a hash table of the groups. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "format/checksum.h"
#include "libcore/base/json_put.h"
#include "libcore/fold/fold.h"
#include "libcore/os/memory_budget.h"

#define KEYS_MAX 8u
#define SIZE_MAX_BYTES (256u << 20) /* memory for groups: about 3 million */
#define QUARTER_US 900000000u       /* zone offsets change only at multiples of 15 minutes */

/* One part of a key. */
struct part {
    enum { PATH, CATEGORY, TIME } kind;
    struct es_path path;
    const char *format; /* TIME: of strftime */
    char name[128];     /* in the result */
    uint64_t quarter;   /* TIME: the quarter hour for which the text is cached */
    char text[24];
    uint32_t text_len;
};

/* Events with the same key. */
struct group {
    uint64_t hash, count;
    size_t at; /* of its key in `keys`: for each part a u32 length, 's' (text) or 'j' (JSON), and so many bytes */
    uint32_t len;
    struct es_decimal sum;
};

struct esdb_tally {
    char *program; /* owned; paths lead into it */
    struct part part[KEYS_MAX];
    size_t parts;
    struct es_path sum;
    struct esdb_text sum_text;
    bool has_sum;
    struct es_buffer key, keys, line;
    struct group *group; /* owned */
    size_t count, room, next;
    uint32_t *slot; /* group + 1; 0: empty; owned */
    size_t slots;   /* a power of two, or 0 */
    struct esdb_text names[KEYS_MAX], values[KEYS_MAX];
};

/* ---- opening ---- */

static const char *time_format(struct esdb_text word) {
    static const char *const formats[][2] = {
        {"year", "%Y"}, {"month", "%Y-%m"}, {"day", "%Y-%m-%d"}, {"hour", "%Y-%m-%dT%H"}};
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (fmt_text_is(word, formats[i][0]))
            return formats[i][1];
    return NULL;
}

/* Names a path after its last member, or after the whole path if that name is taken. */
static void name_part(esdb_tally *t, struct part *p, struct esdb_text text) {
    struct esdb_text name = text;
    if (p->kind == PATH && *text.at == '.') {
        name = (struct esdb_text){text.at + 1, text.len - 1};
        struct esdb_text last = p->path.count > 0 ? p->path.step[p->path.count - 1].name : (struct esdb_text){NULL, 0};
        if (last.at)
            name = last;
    }
    bool taken = fmt_text_is(name, "count") || fmt_text_is(name, "sum");
    for (size_t i = 0; i < t->parts; i++)
        taken |= fmt_text_is(name, t->part[i].name);
    if (taken)
        name = text;
    snprintf(p->name, sizeof p->name, "%.*s", (int)name.len, name.at);
}

static int add_part(esdb_tally *t, struct esdb_text text, struct esdb_error *err) {
    static const char *const fields[][2] = {{"type", ".event_type"}, {"stream", ".stream_id"}};
    struct part p = {.kind = PATH, .quarter = UINT64_MAX, .format = time_format(text)};
    struct esdb_text path = text;
    if (t->parts == KEYS_MAX)
        return es_fail(err, ESDB_EUSAGE, "a key has at most %u parts", KEYS_MAX);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (fmt_text_is(text, fields[i][0]))
            path = (struct esdb_text){fields[i][1], strlen(fields[i][1])};
    if (p.format)
        p.kind = TIME;
    else if (fmt_text_is(text, "category"))
        p.kind = CATEGORY;
    else if (path.len == 0 || *path.at != '.')
        return es_fail(
            err, ESDB_EUSAGE,
            "'%.*s' is not a valid key; use type, stream, category, year, month, day, hour, or a path like .data.city",
            (int)text.len, text.at);
    int rc = p.kind == PATH ? es_path_parse(path, &p.path, err) : 0;
    if (rc < 0)
        return rc;
    name_part(t, &p, text);
    t->part[t->parts++] = p;
    return 0;
}

/* Splits the keys at commas that are not quoted. */
static int add_parts(esdb_tally *t, struct esdb_text keys, struct esdb_error *err) {
    bool quoted = false;
    int rc = 0;
    for (size_t i = 0, begin = 0; rc == 0 && i <= keys.len; i++) {
        if (i < keys.len && keys.at[i] == '"')
            quoted = !quoted;
        if (i < keys.len && (quoted || keys.at[i] != ','))
            continue;
        rc = add_part(t, (struct esdb_text){keys.at + begin, i - begin}, err);
        begin = i + 1;
    }
    return rc;
}

int esdb_tally_open(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err) {
    esdb_tally *t = calloc(1, sizeof *t);
    if (!t || !(t->program = es_malloc(keys.len + sum.len + 1))) {
        free(t);
        return es_fail(err, -ENOMEM, "tally");
    }
    memcpy(t->program, keys.at, keys.len);
    t->has_sum = sum.at != NULL;
    if (t->has_sum)
        memcpy(t->program + keys.len, sum.at, sum.len);
    int rc = add_parts(t, (struct esdb_text){t->program, keys.len}, err);
    t->sum_text = (struct esdb_text){t->program + keys.len, sum.len};
    if (rc == 0 && t->has_sum)
        rc = es_path_parse(t->sum_text, &t->sum, err);
    if (rc < 0) {
        esdb_tally_close(t);
        return rc;
    }
    *out = t;
    return 0;
}

void esdb_tally_close(esdb_tally *t) {
    if (!t)
        return;
    es_buffer_release(&t->key);
    es_buffer_release(&t->keys);
    es_buffer_release(&t->line);
    free(t->group);
    free(t->slot);
    free(t->program);
    free(t);
}

/* ---- counting ---- */

static int put_part(struct es_buffer *key, char kind, const char *at, size_t len) {
    uint32_t size = (uint32_t)len;
    if (es_buffer_reserve(key, len + 5) < 0)
        return -ENOMEM;
    memcpy(key->at + key->len, &size, 4);
    key->at[key->len + 4] = (unsigned char)kind;
    if (len > 0)
        memcpy(key->at + key->len + 5, at, len);
    key->len += len + 5;
    return 0;
}

/* Decodes escapes, so that equal strings share a group. */
static int put_escaped(struct es_buffer *key, struct esdb_text string) {
    char *text = es_malloc(string.len);
    if (!text)
        return -ENOMEM;
    int rc = put_part(key, 's', text, fmt_json_decode(string, text, string.len));
    free(text);
    return rc;
}

/* Normalizes a number, so that 1.50 and 1.5 share a group. */
static int put_number(struct es_buffer *key, const struct es_value *v) {
    char room[ES_NUMBER_ROOM], plain[ES_DECIMAL_ROOM];
    struct esdb_text text = es_value_number_text(v, room);
    struct es_decimal d;
    bool is_plain = true;
    for (size_t i = 0; i < text.len; i++)
        is_plain &= text.at[i] >= '0' && text.at[i] <= '9';
    if (!is_plain && es_decimal_parse(text, &d))
        text = (struct esdb_text){plain, es_decimal_print(&d, plain)};
    return put_part(key, 'j', text.at, text.len);
}

static int put_path(struct es_buffer *key, const struct es_path *path, const struct esdb_event *e) {
    struct es_value v;
    if (!es_path_find(path, e, &v) || v.kind == ES_NULL)
        return put_part(key, 'j', "null", 4);
    if (v.kind == ES_NUMBER)
        return put_number(key, &v);
    if (v.kind != ES_STRING || !v.text.at)
        return put_part(key, 'j', v.text.at, v.text.len);
    if (!v.stored)
        return put_part(key, 's', v.text.at, v.text.len);
    if (memchr(v.text.at, '\\', v.text.len))
        return put_escaped(key, v.text);
    return put_part(key, 's', v.text.at + 1, v.text.len - 2);
}

static int put_time(struct es_buffer *key, struct part *p, uint64_t epoch_us) {
    if (epoch_us / QUARTER_US != p->quarter) {
        time_t seconds = (time_t)(epoch_us / 1000000);
        struct tm tm;
        p->quarter = epoch_us / QUARTER_US;
        p->text_len = localtime_r(&seconds, &tm) ? (uint32_t)strftime(p->text, sizeof p->text, p->format, &tm) : 0;
    }
    return put_part(key, 's', p->text, p->text_len);
}

static int make_key(esdb_tally *t, const struct esdb_event *e) {
    int rc = 0;
    t->key.len = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        struct part *p = &t->part[i];
        const char *dash = p->kind == CATEGORY ? memchr(e->stream_id.at, '-', e->stream_id.len) : NULL;
        rc = p->kind == PATH ? put_path(&t->key, &p->path, e)
             : p->kind == TIME
                 ? put_time(&t->key, p, e->epoch_us)
                 : put_part(&t->key, 's', e->stream_id.at, dash ? (size_t)(dash - e->stream_id.at) : e->stream_id.len);
    }
    return rc;
}

/* Twice as many slots as there may be groups. */
static int grow(esdb_tally *t) {
    size_t room = t->room ? t->room * 2 : 512, slots = room * 2;
    struct group *group = es_realloc(t->group, room * sizeof *group);
    uint32_t *slot = es_calloc(slots, sizeof *slot);
    if (group)
        t->group = group;
    if (!group || !slot) {
        free(slot);
        return -ENOMEM;
    }
    free(t->slot);
    t->slot = slot;
    t->slots = slots;
    t->room = room;
    for (size_t i = 0; i < t->count; i++) {
        size_t s = group[i].hash & (slots - 1);
        while (slot[s])
            s = (s + 1) & (slots - 1);
        slot[s] = (uint32_t)i + 1;
    }
    return 0;
}

/* Finds or adds the group of the current key. NULL: see *rc. */
static struct group *find_group(esdb_tally *t, int *rc, struct esdb_error *err) {
    uint64_t hash = fmt_checksum(t->key.at, t->key.len);
    for (size_t s = hash; t->slots > 0; s++) {
        uint32_t n = t->slot[s & (t->slots - 1)];
        struct group *g = &t->group[n - 1];
        if (n == 0)
            break;
        if (g->hash == hash && g->len == t->key.len && memcmp(t->keys.at + g->at, t->key.at, g->len) == 0)
            return g;
    }
    if (t->keys.len + t->key.len + (t->count + 1) * sizeof(struct group) > SIZE_MAX_BYTES) {
        *rc = es_fail(err, ESDB_EUSAGE, "too many different keys: %zu take %u MiB; use a coarser key or fewer events",
                      t->count, SIZE_MAX_BYTES >> 20);
        return NULL;
    }
    if ((t->count == t->room && grow(t) < 0) || es_buffer_add(&t->keys, t->key.at, t->key.len) < 0) {
        *rc = es_fail(err, -ENOMEM, "tally");
        return NULL;
    }
    size_t s = hash & (t->slots - 1);
    while (t->slot[s])
        s = (s + 1) & (t->slots - 1);
    t->slot[s] = (uint32_t)t->count + 1;
    t->group[t->count] = (struct group){.hash = hash, .at = t->keys.len - t->key.len, .len = (uint32_t)t->key.len};
    return &t->group[t->count++];
}

/* An empty field of a CSV file becomes "", which a sum treats as absent. */
static bool is_empty_string(const struct es_path *p, const struct esdb_event *e) {
    struct es_value value;

    return es_path_find(p, e, &value) && value.kind == ES_STRING && fmt_text_is(value.text, "\"\"");
}

int esdb_tally_add(esdb_tally *t, const struct esdb_event *e, struct esdb_error *err) {
    struct es_tagged_why why;
    int rc = make_key(t, e);
    if (rc < 0)
        return es_fail(err, rc, "tally");
    struct group *g = find_group(t, &rc, err);
    if (!g)
        return rc;
    g->count++;
    if (t->has_sum && es_path_sum(&t->sum, t->sum_text, e, &g->sum, &why) < 0 && !is_empty_string(&t->sum, e))
        return es_fail_stream(err, ESDB_EINVALID, e->stream_id, "version %llu: %s", (unsigned long long)e->version,
                              why.text);
    return 0;
}

/* ---- results ---- */

/* The next part at *at. */
static struct esdb_text take_part(const unsigned char **at, char *kind) {
    uint32_t len;
    memcpy(&len, *at, 4);
    *kind = (char)(*at)[4];
    struct esdb_text text = {(const char *)*at + 5, len};
    *at += 5 + len;
    return text;
}

static double number(struct esdb_text json, char kind) {
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)(json.len < sizeof text ? json.len : sizeof text - 1), json.at);
    return kind == 'j' ? strtod(text, NULL) : 0;
}

/* Sorts numbers by value, and before strings, which sort bytewise. */
static int order(const void *a, const void *b, void *context) {
    const esdb_tally *t = context;
    const unsigned char *x = t->keys.at + ((const struct group *)a)->at,
                        *y = t->keys.at + ((const struct group *)b)->at;
    for (size_t i = 0; i < t->parts; i++) {
        char x_kind, y_kind;
        struct esdb_text p = take_part(&x, &x_kind), q = take_part(&y, &y_kind);
        if (x_kind != y_kind)
            return x_kind < y_kind ? -1 : 1;
        double m = number(p, x_kind), n = number(q, y_kind);
        if (m != n)
            return m < n ? -1 : 1;
        int bytes = fmt_text_compare(p, q);
        if (bytes != 0)
            return bytes;
    }
    return 0;
}

static int put_line(esdb_tally *t, const struct group *g) {
    const unsigned char *at = t->keys.at + g->at;
    char sum[ES_DECIMAL_ROOM], kind;
    int rc = 0;
    t->line.len = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        t->names[i] = (struct esdb_text){t->part[i].name, strlen(t->part[i].name)};
        t->values[i] = take_part(&at, &kind);
        rc = es_buffer_add_string(&t->line, i == 0 ? "{" : ",");
        if (rc == 0)
            rc = es_splice_string(&t->line, t->names[i]);
        if (rc == 0)
            rc = es_buffer_add_string(&t->line, ":");
        if (rc == 0)
            rc = kind == 's' ? es_splice_string(&t->line, t->values[i])
                             : es_buffer_add(&t->line, t->values[i].at, t->values[i].len);
    }
    if (rc == 0)
        rc = es_splice_member(&t->line, "count", g->count);
    if (rc == 0 && t->has_sum)
        rc = es_buffer_add_string(&t->line, ",\"sum\":");
    if (rc == 0 && t->has_sum)
        rc = es_buffer_add(&t->line, sum, es_decimal_print(&g->sum, sum));
    return rc == 0 ? es_buffer_add_string(&t->line, "}\n") : rc;
}

int esdb_tally_next(esdb_tally *t, struct esdb_tally_group *out, struct esdb_error *err) {
    if (t->next == 0 && t->count > 1) {
        if (!es_sort(t->group, t->count, sizeof *t->group, order, t))
            return es_fail(err, -ENOMEM, "sorting the groups");
        t->slots = 0; /* sorting invalidates the hash table */
    }
    if (t->next == t->count)
        return ESDB_END;
    const struct group *g = &t->group[t->next];
    if (put_line(t, g) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->next++;
    size_t end = t->line.len - 2, sum = end; /* before "}\n" */
    while (t->line.at[sum - 1] != ':')
        sum--;
    *out = (struct esdb_tally_group){.names = t->names,
                                     .values = t->values,
                                     .parts = t->parts,
                                     .count = g->count,
                                     .json = {(const char *)t->line.at, t->line.len}};
    if (t->has_sum)
        out->sum = (struct esdb_text){(const char *)t->line.at + sum, end - sum};
    return 0;
}
