/* event_doubt.c: see event_doubt.h. */
#include "libcore/base/event_doubt.h"

#include <stdio.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"

struct catcher {
    struct es_audience own, *user;
    char *doubt;
    bool has_caught;
};

bool es_doubts_fail_events(bool follows) {
    const struct es_audience *a = es_audience();
    return (follows || a->follows) && !a->is_strict;
}

/* The advice comes first, since summaries and records keep only the beginning. */
static void describe(char doubt[ES_DOUBT_ROOM], enum es_warning w, struct esdb_text text) {
    char advice[ES_ADVICE_ROOM];
    snprintf(advice, sizeof advice, "--no-warn %s", es_warning_name(w));
    snprintf(doubt, ES_DOUBT_ROOM, "in doubt (%s accepts it): %.*s", ES_ADVICE(advice), (int)text.len, text.at);
}

static void hear(void *catcher, enum es_warning w, const char *warning) {
    struct catcher *c = catcher;
    bool is_hint;
    const struct esdb_text text = es_warning_message(w, warning, &is_hint);
    es_audience_swap(c->user);
    if (is_hint) {
        es_hint("%.*s", (int)text.len, text.at);
    } else if (c->own.failed & ES_WARNING_BIT(w) && c->doubt && !c->has_caught && !es_is_accepted(w)) {
        describe(c->doubt, w, text);
        c->has_caught = true;
    } else {
        es_warn(w, "%.*s", (int)text.len, text.at);
    }
    es_audience_swap(&c->own);
}

bool es_catch_failure(void (*warn)(void *context), void *context, char doubt[ES_DOUBT_ROOM]) {
    const struct es_audience *user = es_audience();
    struct catcher c = {.own = {.show = hear,
                                .context = &c,
                                .silenced = user->silenced,
                                .is_watched = user->is_watched,
                                .follows = true},
                        .doubt = doubt};
    c.user = es_audience_swap(&c.own);
    warn(context);
    es_audience_swap(c.user);
    return c.has_caught;
}
