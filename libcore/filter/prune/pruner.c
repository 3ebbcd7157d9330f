#include "libcore/filter/prune/pruner.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/filter/native/input.h"
#include "libcore/filter/native/json_value.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/syntax/named_field.h"

/* What a program gets of each event. */
struct view {
    struct es_reads reads;
    bool is_whole;
    const struct es_jq_place *field[ES_FIELDS]; /* NULL: it is not reached by its name */
};

#define LOGGED_US_ROOM 40u

struct es_pruner {
    bool names_logged_us;
    struct view program, guard;
    size_t guard_len;
    char text[]; /* of the program */
};

/* ---- programs ---- */

static const struct es_syntax *parse(struct esdb_text program, struct es_pool *memory) {
    struct es_syntax_tree tree = es_syntax_parse(program, memory);
    return tree.is_complete ? tree.root : NULL;
}

static void make_view(const struct es_syntax *tree, enum es_jq_purpose purpose, struct view *v) {
    es_reads_find(tree, purpose, &v->reads);
    const struct es_jq_place *event = &v->reads.place[0];
    v->is_whole = event->reads_all || event->reads_keys || event->each;
    for (const struct es_jq_place *member = event->members; member; member = member->next) {
        enum es_field field = es_field_by_name(member->name);
        if (field < ES_FIELDS)
            v->field[field] = member;
    }
}

/* Returns the first `select` that is a stage of the outermost pipe, or NULL. All outputs of the program come through it. */
static const struct es_syntax *find_select(const struct es_syntax *node) {
    while (node) {
        if (node->kind == ES_SYNTAX_CALL && fmt_text_is(node->name, "select"))
            return node;
        if (node->kind == ES_SYNTAX_PIPE)
            node = node->first;
        else if (node->kind == ES_SYNTAX_BIND || node->kind == ES_SYNTAX_DEFINE)
            node = node->last;
        else
            node = node->next;
    }
    return NULL;
}

/* Grows with what is read. It only decides whether a guard is worth the effort. */
static unsigned extent(const struct es_reads *r) {
    unsigned sum = r->count;
    for (unsigned i = 0; i < r->count; i++)
        sum += r->place[i].reads_all + r->place[i].reads_keys;
    return sum;
}

static void find_guard(struct es_pruner *p, const struct es_syntax *tree, struct es_pool *memory) {
    const struct es_syntax *select = find_select(tree);
    if (!select)
        return;
    struct esdb_text guard = {p->text, (size_t)(select->text.at + select->text.len - p->text)};
    make_view(parse(guard, memory), ES_JQ_DECIDES, &p->guard);
    if (!p->guard.is_whole && extent(&p->guard.reads) < extent(&p->program.reads))
        p->guard_len = guard.len;
}

struct es_pruner *es_pruner_open(struct esdb_text program, enum es_jq_purpose purpose) {
    struct es_pool memory = {0};
    struct es_pruner *p = calloc(1, sizeof *p + program.len);
    if (!p)
        return NULL;
    if (program.len > 0)
        memcpy(p->text, program.at, program.len);
    const struct es_syntax *tree = parse((struct esdb_text){p->text, program.len}, &memory);
    p->names_logged_us = es_names_field(program, "logged_us");
    make_view(tree, purpose, &p->program);
    if (purpose == ES_JQ_PRINTS)
        find_guard(p, tree, &memory);
    es_pool_release(&memory);
    return p;
}

void es_pruner_close(struct es_pruner *p) {
    free(p);
}

bool es_pruner_is_pure(const struct es_pruner *p) {
    return p->program.reads.is_pure;
}

size_t es_pruner_guard_len(const struct es_pruner *p) {
    return p->guard_len;
}

/* ---- events ----
 *
 * Each function writes at `to` and returns the new end. None writes more than the whole value would take. */

static char *put_value(char *to, const struct es_jq_place *place, struct esdb_text json);

static char *put_text(char *to, struct esdb_text text) {
    return mempcpy(to, text.at, text.len);
}

static char *put_key(char *to, struct esdb_text without_quotes) {
    *to++ = '"';
    to = put_text(to, without_quotes);
    return put_text(to, FMT_TEXT("\":"));
}

/* Every member and element is written with a comma after it. The closer replaces the last one. */
static char *put_closer(char *to, char closer) {
    if (to[-1] == ',')
        to--;
    *to++ = closer;
    return to;
}

/* `named` is the place that the member has by its name, or NULL. */
static char *put_member(char *to, const struct es_jq_place *object, const struct es_jq_place *named,
                        struct esdb_text key, struct esdb_text json) {
    if (!named && !object->each && !object->reads_keys)
        return to;
    to = put_key(to, key);
    if (named && object->each) /* the whole value serves both places */
        to = put_text(to, json);
    else
        to = put_value(to, named ? named : object->each, json);
    *to++ = ',';
    return to;
}

static char *put_object(char *to, const struct es_jq_place *place, struct esdb_text json) {
    struct fmt_json_walk walk;
    fmt_json_walk_init(&walk, json);
    *to++ = '{';
    for (struct esdb_text key, value; fmt_json_next_member(&walk, &key, &value);) {
        const struct es_jq_place *named = place->members;
        while (named && !fmt_json_string_equal(key, named->name))
            named = named->next;
        to = put_member(to, place, named, fmt_json_body(key), value);
    }
    return put_closer(to, '}');
}

/* The same for an object whose members are already known. */
static char *put_known_object(char *to, const struct es_jq_place *place, const struct es_data_members *known) {
    *to++ = '{';
    for (const struct es_data_member *m = known->member; m < known->member + known->count; m++) {
        const struct es_jq_place *named = place->members;
        while (named && !fmt_text_equal(m->key, named->name))
            named = named->next;
        to = put_member(to, place, named, m->key, m->value);
    }
    return put_closer(to, '}');
}

static char *put_array(char *to, const struct es_jq_place *place, struct esdb_text json) {
    struct fmt_json_walk walk;
    if (!place->each && !place->reads_keys)
        return put_text(to, FMT_TEXT("[]"));
    fmt_json_walk_init(&walk, json);
    *to++ = '[';
    for (struct esdb_text element; fmt_json_element(&walk, &element);) {
        to = put_value(to, place->each, element);
        *to++ = ',';
    }
    return put_closer(to, ']');
}

/* A value without a place only has to exist. */
static char *put_value(char *to, const struct es_jq_place *place, struct esdb_text json) {
    if (!place)
        return put_text(to, FMT_TEXT("0"));
    if (!place->reads_all && *json.at == '{')
        return put_object(to, place, json);
    if (!place->reads_all && *json.at == '[')
        return put_array(to, place, json);
    return put_text(to, json);
}

static char *put_field(char *to, const struct es_jq_place *place, enum es_field field, const struct es_value *v,
                       const struct es_data_members *data) {
    char digits[ES_NUMBER_ROOM];
    if (field == ES_FIELD_DATA && data->object && !place->reads_all)
        return put_known_object(to, place, data);
    if (field == ES_FIELD_DATA || field == ES_FIELD_METADATA)
        return put_value(to, place, v->text);
    if (v->kind == ES_NUMBER)
        return put_text(to, es_value_number_text(v, digits));
    *to++ = '"';
    to += fmt_json_escape(v->text.at, v->text.len, to);
    *to++ = '"';
    return to;
}

static char *put_event(char *to, const struct view *view, const struct esdb_event *e,
                       const struct es_data_members *data) {
    *to++ = '{';
    for (enum es_field field = 0; field < ES_FIELDS; field++) {
        struct es_value value;
        if (!view->field[field] || !es_value_of_field(e, field, &value))
            continue;
        to = put_key(to, view->field[field]->name);
        to = put_field(to, view->field[field], field, &value, data);
        *to++ = ',';
    }
    return put_closer(to, '}');
}

static bool needs_whole(const struct view *view, const struct esdb_event *e) {
    return view->is_whole || (e->binary && view->field[ES_FIELD_DATA_BASE64]);
}

/* Adds a last member to the object that ends at `to`, unless the time is 0. */
static char *put_logged_us(char *to, uint64_t logged_us) {
    if (logged_us == 0)
        return to;
    to--;
    return to + snprintf(to, LOGGED_US_ROOM, "%s\"logged_us\":%llu}", to[-1] == '{' ? "" : ",",
                         (unsigned long long)logged_us);
}

int es_pruner_put(const struct es_pruner *p, const struct esdb_event *e, char separator, struct es_buffer *out) {
    bool has_guard = p->guard_len > 0;
    bool prunes_for_guard = has_guard && !needs_whole(&p->guard, e), prunes = !needs_whole(&p->program, e);
    struct es_data_members data;
    if ((prunes || prunes_for_guard) && !es_jq_can_read(e, &data)) /* libjq may refuse it for a part that is not read */
        prunes = prunes_for_guard = false;
    int rc = es_buffer_reserve(out, (esdb_event_json_room(e) + LOGGED_US_ROOM + 1) * (has_guard ? 2 : 1));
    if (rc < 0)
        return rc;
    char *to = out->chars + out->len;
    uint64_t logged_us = p->names_logged_us ? es_logged_us(e) : 0;
    if (prunes_for_guard)
        to = put_logged_us(put_event(to, &p->guard, e, &data), logged_us);
    if (has_guard)
        *to++ = separator;
    to = prunes ? put_event(to, &p->program, e, &data) : to + esdb_event_json(e, to);
    to = put_logged_us(to, logged_us);
    *to++ = '\n';
    out->len = (size_t)(to - out->chars);
    assert(out->len <= out->room);
    return 0;
}
