/* mapping.c: see mapping.h. */
#include "libcore/import/mapping.h"

#include <assert.h>

#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/field_names.h"
#include "libcore/filter/native/path.h"
#include "libcore/import/event_time.h"

#define METADATA "metadata."
#define METADATA_LEN (sizeof METADATA - 1)

/* Keys that a map can set, in addition to members of the metadata. */
static const enum fmt_envelope_key targets[] = {FMT_KEY_EVENT_TYPE, FMT_KEY_STREAM_ID, FMT_KEY_EVENT_ID,
                                                FMT_KEY_EPOCH_US, FMT_KEY_DATA};
#define TARGETS (sizeof targets / sizeof *targets)

static bool is_metadata(const struct esdb_import_map *map) {
    return map->key.len > METADATA_LEN && memcmp(map->key.at, METADATA, METADATA_LEN) == 0;
}

static struct esdb_text full_key(const struct esdb_import_map *map) {
    const char *field = es_field_for_short_name(map->key);

    return field ? fmt_text(field) : map->key;
}

static enum fmt_envelope_key target_of(const struct esdb_import_map *map) {
    struct esdb_text key = full_key(map);

    for (size_t i = 0; i < TARGETS; i++)
        if (fmt_text_is(key, fmt_envelope_key_name(targets[i])))
            return targets[i];
    return is_metadata(map) ? FMT_KEY_METADATA : FMT_ENVELOPE_KEYS;
}

/* ---- paths: .name.name; a name with other characters can be quoted ---- */

/* Returns whether an unquoted name looks like part of a jq expression. */
static bool is_jq(struct esdb_text name) {
    return memchr(name.at, '|', name.len) || memchr(name.at, '[', name.len) || memmem(name.at, name.len, "//", 2);
}

static bool path_is_valid(struct esdb_text path) {
    struct es_path_step step;

    while (path.len > 0)
        if (!es_path_next(&path, ES_PATH_NAMES, &step) || (step.name.at[-1] != '"' && is_jq(step.name)))
            return false;
    return true;
}

/* Returns the value that a path leads to, or a null that is on its way; at == NULL: a member is missing. Of repeated keys,
 * the last one counts. */
static struct esdb_text follow(struct esdb_text json, struct esdb_text path) {
    struct es_path_step step;

    while (path.len > 0 && *json.at != 'n')
        if (!es_path_next(&path, ES_PATH_NAMES, &step) || !fmt_json_member(json, step.name, &json))
            return fmt_text(NULL);
    return json;
}

bool es_mapping_is_path(struct esdb_text text) {
    return text.len > 0 && *text.at == '.' && path_is_valid(text);
}

struct esdb_text es_mapping_find(struct esdb_text json, struct esdb_text path) {
    struct esdb_text value = follow(json, path);

    return value.at && *value.at != 'n' ? value : fmt_text(NULL);
}

/* ---- text with paths ---- */

enum piece_kind { LITERAL, PATH, FILE_NAME };

static enum piece_kind kind_at(const char *at, const char *end) {
    struct esdb_text rest = {at, (size_t)(end - at)};

    if (*at != '{')
        return LITERAL;
    return fmt_text_begins(rest, "{.") ? PATH : fmt_text_begins(rest, "{file.") ? FILE_NAME : LITERAL;
}

/* Returns the next piece of "{file.folder}-{.host}", without its braces. False at the end. */
static bool next_piece(struct esdb_text *text, struct esdb_text *piece, enum piece_kind *kind) {
    const char *end = text->at + text->len, *stop;

    if (text->len == 0)
        return false;
    *kind = kind_at(text->at, end);
    if (*kind != LITERAL) {
        stop = memchr(text->at, '}', text->len);
        *piece = (struct esdb_text){text->at + 1, stop ? (size_t)(stop - text->at - 1) : 0};
        stop = stop ? stop + 1 : end;
    } else {
        for (stop = text->at + 1; stop < end && kind_at(stop, end) == LITERAL;)
            stop++;
        *piece = (struct esdb_text){text->at, (size_t)(stop - text->at)};
    }
    *text = (struct esdb_text){stop, (size_t)(end - stop)};
    return true;
}

static bool is_moved(const struct esdb_import_map *map) {
    return map->from.len > 0 && map->from.at[0] == '.';
}

/* NULL: the piece names nothing. */
static const struct esdb_text *find_file_name(const struct es_file_names *file, struct esdb_text piece) {
    if (fmt_text_is(piece, "file.path"))
        return &file->path;
    if (fmt_text_is(piece, "file.name"))
        return &file->name;
    return fmt_text_is(piece, "file.folder") ? &file->folder : NULL;
}

static bool has_piece(const struct esdb_import_map *map, enum piece_kind wanted) {
    struct esdb_text text = map->from, piece;
    enum piece_kind kind;

    while (!is_moved(map) && next_piece(&text, &piece, &kind))
        if (kind == wanted)
            return true;
    return is_moved(map) && wanted == PATH;
}

bool es_mapping_names_file(const struct esdb_import_options *o) {
    for (size_t i = 0; i < o->map_count; i++)
        if (has_piece(&o->maps[i], FILE_NAME))
            return true;
    return false;
}

bool es_mapping_needs_only_file(const struct esdb_import_options *o) {
    for (size_t i = 0; i < o->map_count; i++) {
        enum fmt_envelope_key key = target_of(&o->maps[i]);

        if (has_piece(&o->maps[i], PATH) || key == FMT_KEY_DATA || key == FMT_KEY_EVENT_ID || key == FMT_KEY_EPOCH_US)
            return false;
    }
    return es_mapping_names_file(o);
}

struct esdb_text es_mapping_of(const struct esdb_import_options *o, enum fmt_envelope_key key) {
    for (size_t i = 0; i < o->map_count; i++)
        if (target_of(&o->maps[i]) == key)
            return o->maps[i].from;
    return (struct esdb_text){NULL, 0};
}

bool es_mapping_gives(const struct esdb_import_options *o, enum fmt_envelope_key key) {
    return es_mapping_of(o, key).at != NULL;
}

int es_mapping_check(const struct esdb_import_options *o, struct esdb_error *err) {
    if (o->map_count > ES_MAPS_MAX)
        return es_fail(err, ESDB_EUSAGE, "--map is given more than %u times", ES_MAPS_MAX);
    for (size_t i = 0; i < o->map_count; i++) {
        const struct esdb_import_map *map = &o->maps[i];
        struct esdb_text text = map->from, piece;
        enum piece_kind kind;
        bool ok = is_moved(map) ? path_is_valid(text) : has_piece(map, PATH) || has_piece(map, FILE_NAME);

        if (target_of(map) == FMT_ENVELOPE_KEYS)
            return es_fail(err, ESDB_EUSAGE,
                           "--map: '%.*s' is not one of event_type, stream_id, event_id, epoch_us, data, metadata.NAME",
                           (int)map->key.len, map->key.at);
        while (ok && !is_moved(map) && next_piece(&text, &piece, &kind)) {
            if (kind == FILE_NAME && !find_file_name(&(struct es_file_names){0}, piece))
                return es_fail(err, ESDB_EUSAGE, "--map: '%.*s': a file has {file.path}, {file.name} and {file.folder}",
                               (int)map->from.len, map->from.at);
            ok = kind != PATH || (piece.len > 0 && path_is_valid(piece));
        }
        if (target_of(map) == FMT_KEY_DATA && fmt_text_is(map->from, "."))
            return es_fail(err, ESDB_EUSAGE,
                           "--map: to store each JSON value whole, use --json instead of --map data=.");
        if (!ok)
            return es_fail(err, ESDB_EUSAGE,
                           "--map: '%.*s' must be a path like .kind or .\"a name\", or a template like host-{.host}",
                           (int)map->from.len, map->from.at);
        for (size_t k = 0; k < i; k++)
            if (fmt_text_equal(full_key(&o->maps[k]), full_key(map)))
                return es_fail(err, ESDB_EUSAGE, "--map: %.*s is given twice", (int)map->key.len, map->key.at);
    }
    return 0;
}

/* Returns the next path of a map, and advances *from. False: none is left. */
static bool next_path(const struct esdb_import_map *map, struct esdb_text *from, struct esdb_text *path) {
    enum piece_kind kind = LITERAL;

    if (is_moved(map)) {
        *path = *from;
        from->len = 0;
        return path->len > 0;
    }
    while (kind != PATH && next_piece(from, path, &kind))
        continue;
    return kind == PATH;
}

struct esdb_text es_mapping_unknown_column(const struct esdb_import_map *map,
                                           bool (*is_column)(void *context, struct esdb_text name), void *context) {
    struct esdb_text from = map->from, path;

    while (next_path(map, &from, &path)) {
        struct esdb_text rest = path;
        struct es_path_step step;

        if (!es_path_next(&rest, ES_PATH_NAMES, &step) || rest.len > 0 || !is_column(context, step.name))
            return path;
    }
    return (struct esdb_text){NULL, 0};
}

void es_mapping_init(struct es_mapping *m, const struct esdb_import_options *o) {
    assert(o->map_count <= ES_MAPS_MAX);
    *m = (struct es_mapping){.o = o};
    for (size_t i = 0; i < o->map_count; i++) {
        const struct esdb_import_map *map = &o->maps[i];

        m->targets[i] = target_of(map);
        m->text_len += map->key.len + map->from.len;
        for (size_t k = 0; k < map->from.len; k++)
            m->braces += map->from.at[k] == '{';
    }
}

size_t es_mapping_room(const struct es_mapping *m, const struct es_file_names *file, size_t len) {
    size_t piece = len + (file ? 2 * (file->path.len + file->folder.len) : 0);
    size_t room = (m->o->map_count + 1) * (len + 16) + 6 * m->text_len + m->braces * piece;

    return 2 * room; /* a time is also converted to text */
}

/* ---- an event ---- */

static char *put(char *p, struct esdb_text text) {
    return mempcpy(p, text.at, text.len);
}

/* Appends a string without its quotes; a number, true and false as written. False: an object or array. */
static bool put_scalar(char **p, struct esdb_text value) {
    if (*value.at == '{' || *value.at == '[')
        return false;
    *p = put(*p, *value.at == '"' ? (struct esdb_text){value.at + 1, value.len - 2} : value);
    return true;
}

static bool refuse_path(struct es_converted *out, const struct esdb_import_map *map, struct esdb_text path,
                        const char *what) {
    return es_wrong(out, "%.*s %s, which %.*s needs", (int)path.len, path.at, what, (int)map->key.len, map->key.at);
}

/* Turns the value at a map's path into a JSON string. */
static bool make_string(const struct esdb_import_map *map, char **room, struct es_converted *out,
                        struct esdb_text *value) {
    char *start = *room;

    if (*value->at == '"')
        return true;
    *(*room)++ = '"';
    if (!put_scalar(room, *value))
        return refuse_path(out, map, map->from, "is not a string or a number");
    *(*room)++ = '"';
    *value = (struct esdb_text){start, (size_t)(*room - start)};
    return true;
}

/* Makes a JSON string from a map's template. */
static bool fill_template(const struct esdb_import_map *map, const struct es_file_names *file, struct esdb_text object,
                          char **room, struct es_converted *out, struct esdb_text *value) {
    struct esdb_text text = map->from, piece, found;
    char *start = *room, *p = start;
    enum piece_kind kind;

    *p++ = '"';
    while (next_piece(&text, &piece, &kind)) {
        if (kind == FILE_NAME && !file)
            return refuse_path(out, map, piece, "is known only with --files");
        if (kind == FILE_NAME)
            piece = *find_file_name(file, piece);
        if (kind != PATH)
            p += fmt_json_escape(piece.at, piece.len, p);
        else if (!(found = es_mapping_find(object, piece)).at)
            return refuse_path(out, map, piece, "is missing");
        else if (fmt_text_is(found, "\"\"") && target_of(map) == FMT_KEY_EPOCH_US && (p == start + 1 || p[-1] == ' '))
            return refuse_path(out, map, piece, "is empty"); /* a date without its clock would be midnight */
        else if (!put_scalar(&p, found))
            return refuse_path(out, map, piece, "is not a string or a number");
    }
    *p++ = '"';
    *value = (struct esdb_text){start, (size_t)(p - start)};
    *room = p;
    return true;
}

static bool take_time(const struct esdb_import_map *map, struct esdb_text value, char *room, struct es_converted *out) {
    struct esdb_text text = {room, fmt_json_decode(value, room, value.len)};

    return es_printed_time(text, map->from, &out->epoch_us, out->wrong, sizeof out->wrong);
}

/* Removes the member that has this value, and one comma. Returns where the removed bytes were. */
static struct esdb_text cut(struct esdb_text *object, struct esdb_text value) {
    char *from = (char *)value.at - FMT_LEN("\"\":"), *to = (char *)value.at + value.len;

    while (*from != '"' || from[-1] == '\\') /* a quote within the key is escaped */
        from--;
    if (*to == ',')
        to++;
    else if (from[-1] == ',')
        from--;
    memmove(from, to, (size_t)(object->at + object->len - to));
    object->len -= (size_t)(to - from);
    return (struct esdb_text){from, (size_t)(to - from)};
}

/* Returns where a value is after a cut; at == NULL: the cut has changed or removed it. */
static struct esdb_text after_cut(struct esdb_text value, struct esdb_text removed) {
    if (!value.at || value.at + value.len <= removed.at)
        return value;
    return value.at >= removed.at + removed.len ? (struct esdb_text){value.at - removed.len, value.len}
                                                : fmt_text(NULL);
}

/* Removes the members that the maps move, one after another. found[N] is the value of map N in `data`, where that is known.
 * The others are looked up again, because a cut can uncover an earlier member with the same key. */
static void cut_moved(const struct esdb_import_options *o, struct esdb_text *data, struct esdb_text *found) {
    for (size_t i = 0; i < o->map_count; i++) {
        if (!found[i].at && is_moved(&o->maps[i]))
            found[i] = es_mapping_find(*data, o->maps[i].from);
        if (!found[i].at)
            continue;
        struct esdb_text removed = cut(data, found[i]);

        for (size_t k = i + 1; k < o->map_count; k++)
            found[k] = after_cut(found[k], removed);
    }
}

/* Returns the object without the members that the maps move; a copy in `room`, if there are any. */
static struct esdb_text take_rest(const struct esdb_import_options *o, struct esdb_text object, struct esdb_text *found,
                                  char *room) {
    struct esdb_text data = object;

    for (size_t i = 0; i < o->map_count; i++) {
        if (found[i].at) {
            found[i].at = room + (found[i].at - object.at);
            data.at = room;
        }
    }
    if (data.at == room) {
        put(room, object);
        cut_moved(o, &data, found);
    }
    return data;
}

/* Writes the metadata object. */
static char *take_metadata(const struct esdb_import_options *o, struct esdb_text *values, char *room,
                           struct es_converted *out) {
    char *p = room;

    for (size_t i = 0; i < o->map_count; i++) {
        struct esdb_text key = o->maps[i].key;

        if (!is_metadata(&o->maps[i]) || !values[i].at)
            continue;
        *p = p == room ? '{' : ',';
        *++p = '"';
        p++;
        p += fmt_json_escape(key.at + METADATA_LEN, key.len - METADATA_LEN, p);
        *p++ = '"';
        *p++ = ':';
        p = put(p, values[i]);
    }
    if (p > room) {
        *p++ = '}';
        es_converted_set(out, FMT_KEY_METADATA, (struct esdb_text){room, (size_t)(p - room)});
    }
    return p;
}

static bool is_required(const struct esdb_import_options *o, const struct esdb_import_map *map,
                        enum fmt_envelope_key key, struct esdb_text object) {
    if (key == FMT_KEY_DATA) /* a mistyped path would drop all data; that of a column was checked with the header */
        return es_reads_json(o) && !follow(object, map->from).at;
    if (key == FMT_KEY_EVENT_ID) /* with a random id, each repeat would write the event again */
        return o->idempotent;
    return key == FMT_KEY_EPOCH_US || key == FMT_KEY_STREAM_ID || (key == FMT_KEY_EVENT_TYPE && !o->event_type.at);
}

bool es_mapping_take(const struct es_mapping *m, const struct es_file_names *file, struct esdb_text object, char *room,
                     struct es_converted *out) {
    const struct esdb_import_options *o = m->o;
    struct esdb_text found[ES_MAPS_MAX], values[ES_MAPS_MAX];
    bool maps_data = false;

    *out = (struct es_converted){.epoch_us = 0};
    for (size_t i = 0; i < o->map_count; i++) {
        const struct esdb_import_map *map = &o->maps[i];
        enum fmt_envelope_key key = m->targets[i];

        values[i] = found[i] = is_moved(map) ? es_mapping_find(object, map->from) : fmt_text(NULL);
        if (!is_moved(map) && !fill_template(map, file, object, &room, out, &values[i]))
            return false;
        if (found[i].at && key != FMT_KEY_DATA && key != FMT_KEY_METADATA && !make_string(map, &room, out, &values[i]))
            return false;
        if (!values[i].at && is_required(o, map, key, object))
            return es_wrong(out, "%.*s is missing, which %s needs%s", (int)map->from.len, map->from.at,
                            fmt_envelope_key_name(key), key == FMT_KEY_EVENT_TYPE ? "; -t TYPE gives a default" : "");
        if (values[i].at)
            out->used |= (uint64_t)1 << i;
        if (key == FMT_KEY_EPOCH_US && !take_time(map, values[i], room, out))
            return false;
        if (key != FMT_KEY_METADATA && key != FMT_KEY_EPOCH_US && values[i].at)
            es_converted_set(out, key, values[i]);
        maps_data |= key == FMT_KEY_DATA;
    }
    room = take_metadata(o, values, room, out);
    if (!maps_data)
        es_converted_set(out, FMT_KEY_DATA, take_rest(o, object, found, room));
    return true;
}
