#include "libcore/archive/archive_catalog.h"

#include <stdlib.h>

#include "libcore/base/each.h"
#include "libcore/filter/stream_filter.h"

struct listing {
    struct es_stream_filter *streams; /* NULL: all */
    struct esdb_text *given;          /* the streams, if all are given by name; owned */
    size_t given_count;
    struct es_pool *names;
    struct es_buffer archives;
    struct es_listed_archive latest;
};

static int add_key(void *context, const char *key) {
    struct listing *l = context;
    char name[FMT_STREAM_NAME_MAX];
    struct esdb_text stream = {name, 0};
    if (!fmt_archive_key_parse(fmt_text(key), name, &stream.len, &l->latest.from, &l->latest.to) ||
        (l->streams && !es_stream_filter_wants(l->streams, stream)))
        return 0;
    if (!fmt_text_equal(stream, l->latest.stream)) {
        if (es_pool_keep(l->names, &stream) < 0)
            return -ENOMEM;
        l->latest.stream = stream;
    }
    return es_buffer_add(&l->archives, &l->latest, sizeof l->latest);
}

static int by_stream_and_version(const void *a, const void *b) {
    const struct es_listed_archive *x = a, *y = b;
    int order = fmt_text_compare(x->stream, y->stream);
    if (order == 0)
        order = (x->from > y->from) - (x->from < y->from);
    return order ? order : (x->to > y->to) - (x->to < y->to);
}

static int list_member(void *context, esdb_archive *member, struct esdb_error *err) {
    struct listing *l = context;
    l->latest.location = member;
    return l->given ? es_archive_keys_of(member, l->given, l->given_count, add_key, l, err)
                    : es_archive_keys(member, add_key, l, err);
}

int es_archive_catalog_load(esdb_archive *a, enum es_location_kind last, struct es_stream_filter *streams,
                            struct es_archive_catalog *out, struct esdb_error *err) {
    *out = (struct es_archive_catalog){0};
    struct listing l = {.streams = streams, .names = &out->names};
    if (streams && es_stream_filter_names(streams, &l.given, &l.given_count) < 0)
        return es_fail(err, -ENOMEM, "archives");
    const int rc = es_archive_each_member(a, last, list_member, &l, err);
    free(l.given);
    out->archives = (struct es_listed_archive *)(void *)l.archives.at;
    out->count = l.archives.len / sizeof *out->archives;
    if (out->count > 0)
        qsort(out->archives, out->count, sizeof *out->archives, by_stream_and_version);
    return rc;
}

int es_archive_catalog_add(struct es_archive_catalog *c, const struct es_buffer *archives, struct esdb_error *err) {
    struct es_listed_archive *all =
        archives->failed ? NULL : realloc(c->archives, (c->count + 1) * sizeof *all + archives->len);
    if (!all)
        return es_fail(err, -ENOMEM, "archives");
    c->archives = all;
    for (ES_EACH(es_listed_archive, added, *archives)) {
        struct es_listed_archive copy = *added;
        if (c->count > 0 && fmt_text_equal(copy.stream, all[c->count - 1].stream))
            copy.stream = all[c->count - 1].stream;
        else if (es_pool_keep(&c->names, &copy.stream) < 0)
            return es_fail(err, -ENOMEM, "archives");
        all[c->count++] = copy;
    }
    qsort(all, c->count, sizeof *all, by_stream_and_version);
    return 0;
}

void es_archive_catalog_release(struct es_archive_catalog *c) {
    free(c->archives);
    es_pool_release(&c->names);
    *c = (struct es_archive_catalog){0};
}

size_t es_archive_catalog_find(const struct es_archive_catalog *c, struct esdb_text stream) {
    size_t low = 0, high = c->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (fmt_text_compare(c->archives[middle].stream, stream) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const char *es_listed_archive_key(const struct es_listed_archive *a, char key[FMT_ARCHIVE_KEY_ROOM]) {
    fmt_archive_key(a->stream, a->from, a->to, key);
    return key;
}
