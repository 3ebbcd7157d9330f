/* public_audience.c: the audiences of warning.h, for programs that have only esdb.h. */
#include <assert.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/base/warning.h"

/* What a struct esdb_audience holds. */
struct public_audience {
    struct es_audience audience; /* first, so that both have one address */
    void (*tell)(void *context, const char *text);
    void *context;
};

static_assert(sizeof(struct public_audience) <= sizeof(struct esdb_audience), "a public structure cannot grow");
static_assert(_Alignof(struct public_audience) <= _Alignof(struct esdb_audience), "nor can its alignment");

static void show(void *context, enum es_warning w, const char *text) {
    const struct public_audience *p = context;
    (void)w;
    if (p->tell)
        p->tell(p->context, text);
}

int esdb_audience_init(struct esdb_audience *a, const char *no_warn, bool is_strict,
                       void (*tell)(void *context, const char *text), void *context, struct esdb_error *err) {
    struct public_audience *p = (void *)a;
    uint64_t silenced = es_warning_set_of_environment();
    const int rc = es_warning_set_parse(fmt_text(no_warn), &silenced, err);
    if (rc != 0)
        return rc;
    *p = (struct public_audience){
        .audience = {.show = show, .context = p, .silenced = silenced, .is_strict = is_strict, .follows = is_strict},
        .tell = tell,
        .context = context};
    return 0;
}

struct esdb_audience *esdb_audience_swap(struct esdb_audience *a) {
    return (void *)es_audience_swap((void *)a);
}

int esdb_audience_check(struct esdb_error *err) {
    return es_audience_check(es_audience(), err);
}

static int find_warning(const char *name, enum es_warning *w, struct esdb_error *err) {
    for (*w = ES_WARN_UNNAMED + 1; *w < ES_WARNINGS; ++*w)
        if (fmt_text_is(fmt_text(name), es_warning_name(*w)))
            return 0;
    return es_fail(err, ESDB_EUSAGE, "no warning is named '%s'", name);
}

int esdb_warn(const char *name, const char *text, struct esdb_error *err) {
    enum es_warning w;
    const int rc = find_warning(name, &w, err);
    if (rc == 0)
        es_warn(w, "%s", text);
    return rc;
}

int esdb_warn_of_failure(const char *name, const char *text, struct esdb_error *err) {
    enum es_warning w;
    const int rc = find_warning(name, &w, err);
    if (rc != 0 || es_failure(w, "%s", text) == 0)
        return rc;
    return es_audience_check(&(struct es_audience){.failed = ES_WARNING_BIT(w)}, err);
}
