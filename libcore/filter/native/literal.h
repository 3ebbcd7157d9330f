/* literal.h: rules out events without parsing them, because a text that the filter needs does not occur in them. */
#ifndef ES_FILTER_NATIVE_LITERAL_H
#define ES_FILTER_NATIVE_LITERAL_H

#include "format/event.h"
#include "libcore/filter/native/predicate.h"

#define ES_LITERAL_MAX 32u      /* of a longer text, only the end is searched for */
#define ES_LITERAL_PADDING 128u /* bytes that must be readable on both sides of the data and the metadata */
#define ES_LITERALS_MAX 8u
#define ES_LITERAL_PROBES 3u

/* A text that the data (or metadata) of an event must contain, unless it has escapes. */
struct es_literal {
    bool in_metadata;
    bool takes_strings; /* it also rules out data that is one string; otherwise only objects */
    bool is_wide;       /* the processor has the instructions */
    char text[ES_LITERAL_MAX];
    size_t len;
    size_t probe[ES_LITERAL_PROBES]; /* its rarest bytes, which are compared first */
    /* --select fails if a member has the wrong type, and failures are reported. So the absence of the text only counts
     * if each `"name":` is followed by a brace, or the object's own member of that name by a quote: `opener`. */
    char key[ES_LITERAL_MAX];
    size_t key_len; /* 0: none */
    char opener;
    /* A character of the text or the key has an escape such as \n. Otherwise only \u can hide them. */
    bool has_short_escape;
    size_t steps; /* of the last search; so each thread needs its own copy */
};

struct es_literals {
    struct es_literal at[ES_LITERALS_MAX];
    size_t count;
};

/* Adds the literals of a compiled --match or --select. */
void es_predicate_literals(const struct es_predicate *p, struct es_literals *out);

/* Chooses the literal that is rarest in a sample of the log. False: there is none. */
bool es_literals_choose(struct es_literals *all, struct esdb_text sample, struct es_literal *out);

/* For the next function, with the JSON that the literal is about. */
bool es_literal_excludes_json(struct es_literal *l, struct esdb_text json);

/* Returns true only if the event does not pass the filter, and the filter does not fail on it. */
static inline bool es_literal_excludes(struct es_literal *l, const struct fmt_event *e) {
    if (l->in_metadata)
        return es_literal_excludes_json(l, e->metadata);
    return !(e->flags & FMT_EVENT_BINARY) && es_literal_excludes_json(l, e->data);
}

/* Adds the text with so many quotes: 0, 1 (before it) or 2. NULL: it is left out. */
struct es_literal *es_literals_add(struct es_literals *all, bool in_metadata, struct esdb_text text, unsigned quotes);

struct es_match;
void es_match_literals(const struct es_match *root, struct es_literals *out);

#endif
