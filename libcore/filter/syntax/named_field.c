/* named_field.c: see named_field.h. The words show whether the name occurs at all, even in a text that does not parse. The tree
 * then shows whether it is only applied to the event's data or metadata. */
#include "libcore/filter/syntax/named_field.h"

#include "libcore/filter/syntax/lexer.h"
#include "libcore/filter/syntax/tree.h"

#define DEPTH_MAX 200u /* a chain of steps nests without limit, but the stack has one */

/* What is known about a value. */
enum value { UNKNOWN, EVENT, CONTENT /* the data, the metadata, or a part of them */ };

struct search {
    const char *name;
    unsigned depth;
    bool is_found;
};

/* A name within a string counts too, since a program can split "position,logged_us" into keys. */
static bool contains_name(struct esdb_text text, const char *name) {
    for (size_t at = 0; at < text.len;) {
        size_t len = es_jq_name_length((struct esdb_text){text.at + at, text.len - at});

        if (fmt_text_is((struct esdb_text){text.at + at, len}, name))
            return true;
        at += len > 0 ? len : 1;
    }
    return false;
}

/* Of a path, only the first step counts. */
static bool has_word(struct esdb_text program, const char *name) {
    for (struct es_jq_words w = {.rest = program}; es_jq_words_next(&w);) {
        struct esdb_text text = w.word.text;

        if (w.word.kind == ES_JQ_WORD_PATH)
            text.len = 1 + es_jq_name_length((struct esdb_text){text.at + 1, text.len - 1});
        if (contains_name(text, name))
            return true;
    }
    return false;
}

static enum value search_node(struct search *s, const struct es_syntax *node, enum value input);

static void search_from(struct search *s, const struct es_syntax *part, enum value input) {
    for (; part; part = part->next)
        search_node(s, part, input);
}

static enum value search_step(struct search *s, const struct es_syntax *step, enum value input) {
    const enum value container = search_node(s, step->first, input);
    const struct es_syntax *key = step->first->next;
    const bool is_member = step->kind == ES_SYNTAX_INDEX && key->kind == ES_SYNTAX_STRING;

    /* A computed key is evaluated on the input, but a literal one only concerns the container. */
    search_from(s, key, is_member ? container : input);
    if (container == EVENT && is_member && (fmt_text_is(key->name, "data") || fmt_text_is(key->name, "metadata")))
        return CONTENT;
    return container == CONTENT ? CONTENT : UNKNOWN;
}

static enum value search_call(struct search *s, const struct es_syntax *call, enum value input) {
    const struct es_jq_word function = {.kind = ES_JQ_WORD_NAME, .text = call->name};

    if (es_jq_word_is(function, "select")) {
        search_from(s, call->first, input);
        return input;
    }
    /* These apply their argument to their input or to its elements. */
    const bool stays_inside =
        es_jq_word_is_among(function, "has map map_values sort_by group_by unique_by min_by max_by");

    search_from(s, call->first, input == CONTENT && stays_inside ? CONTENT : UNKNOWN);
    return UNKNOWN;
}

static enum value search_parts(struct search *s, const struct es_syntax *node, enum value input) {
    switch (node->kind) {
    case ES_SYNTAX_INPUT:
        return input;
    case ES_SYNTAX_VARIABLE:
        return fmt_text_is(node->name, "event") ? EVENT : UNKNOWN; /* of a fold */
    case ES_SYNTAX_INDEX:
    case ES_SYNTAX_SLICE:
    case ES_SYNTAX_ITERATE:
        return search_step(s, node, input);
    case ES_SYNTAX_CALL:
        return search_call(s, node, input);
    case ES_SYNTAX_GROUP:
    case ES_SYNTAX_PIPE:
        for (const struct es_syntax *part = node->first; part; part = part->next)
            input = search_node(s, part, input);
        return input;
    default:
        search_from(s, node->first, es_syntax_traits[node->kind].flow == ES_FLOW_SPECIAL ? UNKNOWN : input);
        return UNKNOWN;
    }
}

/* Looks for the name in the node and below it. Returns what the node outputs. */
static enum value search_node(struct search *s, const struct es_syntax *node, enum value input) {
    s->is_found |= s->depth == DEPTH_MAX || node->kind == ES_SYNTAX_UNCLEAR;
    s->is_found |= input != CONTENT && contains_name(node->name, s->name);
    if (s->is_found)
        return UNKNOWN;
    s->depth++;
    const enum value output = search_parts(s, node, input);
    s->depth--;
    return output;
}

bool es_names_field(struct esdb_text program, const char *name) {
    if (!has_word(program, name))
        return false;

    struct es_pool memory = {0};
    const struct es_syntax_tree tree = es_syntax_parse(program, &memory);
    struct search s = {.name = name, .is_found = !tree.is_complete};

    search_node(&s, tree.root, EVENT);
    es_pool_release(&memory);
    return s.is_found;
}
