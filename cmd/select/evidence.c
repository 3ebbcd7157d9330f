/* evidence.c: see evidence.h. */
#include "cmd/select/evidence.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "format/text/json_path.h"

#define SHORT_NAME_MAX 3 /* bytes */
#define SHORT_KEY_MAX 6  /* two edits make another word of such a key, as errno of error */

/* ---- similar names ---- */

static void skip_digits(struct esdb_text *name) {
    while (name->len > 0 && fmt_is_digit(*name->at))
        *name = (struct esdb_text){name->at + 1, name->len - 1};
}

/* Like order-17 and order-1, or the statuses 500 and 200. */
static bool differ_only_in_digits(struct esdb_text a, struct esdb_text b) {
    for (;;) {
        skip_digits(&a);
        skip_digits(&b);
        if (a.len == 0 || b.len == 0 || *a.at != *b.at)
            return a.len == 0 && b.len == 0;
        a = (struct esdb_text){a.at + 1, a.len - 1};
        b = (struct esdb_text){b.at + 1, b.len - 1};
    }
}

/* Like ms and ts, or Locked and Unlocked. A slip seldom changes the first letter. */
static bool begin_as_other_words(struct esdb_text a, struct esdb_text b, unsigned distance) {
    return tolower((unsigned char)*a.at) != tolower((unsigned char)*b.at) && (distance > 1 || a.len <= SHORT_NAME_MAX);
}

void cmd_offer_similar_name(struct es_nearest_name *nearest, struct esdb_text candidate) {
    struct es_nearest_name tried = *nearest;

    es_nearest_name_offer(&tried, candidate);
    if (strcmp(tried.name, nearest->name) != 0 && !differ_only_in_digits(tried.given, candidate) &&
        !begin_as_other_words(tried.given, candidate, tried.distance))
        *nearest = tried;
}

/* ---- the three kinds of names; each function returns whether it is still missing ---- */

static bool examine_type(struct cmd_type_evidence *seen, struct esdb_text type, const struct esdb_event *e) {
    seen->exists |= fmt_text_equal(e->event_type, type);
    if (seen->exists)
        return false;
    seen->similar.given = type;
    cmd_offer_similar_name(&seen->similar, e->event_type);
    return true;
}

struct es_path cmd_path_in_other_part(const struct es_path *path) {
    struct es_path other = *path;

    other.field = path->field == ES_FIELD_DATA ? ES_FIELD_METADATA : ES_FIELD_DATA;
    return other;
}

static void offer_keys(struct es_nearest_name *similar, struct esdb_text object) {
    struct esdb_text key, value;
    struct fmt_json_walk walk;

    fmt_json_walk_init(&walk, object);
    while (fmt_json_next_member(&walk, &key, &value)) {
        const struct esdb_text name = fmt_json_body(key);

        if (!memchr(name.at, '\\', name.len) &&
            (name.len > SHORT_KEY_MAX || es_edit_distance(similar->given, name) <= 1))
            cmd_offer_similar_name(similar, name);
    }
}

static bool examine_field(struct cmd_field_evidence *seen, const struct es_path *path, const struct esdb_event *e) {
    struct es_value value;

    seen->exists = seen->exists || path->count == 0 || es_path_find(path, e, &value);
    if (seen->exists)
        return false;

    const struct es_path other = cmd_path_in_other_part(path);
    struct es_path parent = *path;

    seen->is_in_other_part |= es_path_find(&other, e, &value);
    for (parent.count--; !es_path_find(&parent, e, &value); parent.count--)
        if (parent.count == seen->steps_found)
            return true;
    if (parent.count > seen->steps_found)
        seen->similar = (struct es_nearest_name){0};
    seen->steps_found = parent.count;
    seen->similar.given = path->step[parent.count].name;
    if (value.kind == ES_OBJECT && seen->similar.given.at)
        offer_keys(&seen->similar, value.text);
    return true;
}

static bool contains_in_any_case(struct esdb_text text, struct esdb_text word) {
    for (size_t i = 0; i + word.len <= text.len; i++)
        if ((text.at[i] | ' ') == (*word.at | ' ') && strncasecmp(text.at + i, word.at, word.len) == 0)
            return true;
    return false;
}

static bool is_type_of(const struct cmd_sought_word *word, const struct esdb_event *e) {
    if (word->text.len != e->event_type.len || word->text.len > ES_NEAREST_NAME_MAX)
        return false;
    return word->ignores_case ? contains_in_any_case(e->event_type, word->text)
                              : fmt_text_equal(e->event_type, word->text);
}

static bool examine_word(struct cmd_word_evidence *seen, const struct cmd_sought_word *word, const struct es_path *path,
                         const struct esdb_event *e) {
    struct es_value value = {.text = e->data}; /* binary data has no value for jq, but --grep searches it */
    const bool is_all_data = path->field == ES_FIELD_DATA && path->count == 0;

    if (!seen->is_in_field && (is_all_data || es_path_find(path, e, &value)))
        seen->is_in_field = value.text.at && contains_in_any_case(value.text, word->text);
    if (!seen->type[0] && is_type_of(word, e))
        snprintf(seen->type, sizeof seen->type, "%.*s", (int)e->event_type.len, e->event_type.at);
    return !seen->is_in_field;
}

bool cmd_gather_evidence(struct cmd_evidence *evidence, const struct cmd_question *question,
                         const struct esdb_event *e) {
    bool is_any_missing = false;

    evidence->events++;
    for (size_t i = 0; i < question->type_count; i++)
        is_any_missing |= examine_type(&evidence->types[i], question->types[i], e);
    for (size_t i = 0; i < question->field_count; i++)
        is_any_missing |= examine_field(&evidence->fields[i], &question->fields[i].path, e);
    for (size_t i = 0; i < question->word_count; i++) {
        const struct cmd_sought_word *word = &question->words[i];

        is_any_missing |= examine_word(&evidence->words[i], word, &question->fields[word->field].path, e);
    }
    return is_any_missing;
}
