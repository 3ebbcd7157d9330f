/* mapping.c: see mapping.h. */
#include "libcore/import/mapping.h"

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

/* Finds the member that a path leads to, from its key to the end of its value. null counts as absent. */
static bool find(struct esdb_text object, struct esdb_text path, struct esdb_text *value, struct esdb_text *member) {
    struct es_path_step step;
    struct esdb_text key, v;
    bool found = false;

    while (es_path_next(&path, ES_PATH_NAMES, &step)) {
        struct fmt_json_walk w;

        found = false;
        if (*object.at != '{')
            return false;
        fmt_json_walk_init(&w, object);
        while (fmt_json_next_member(&w, &key, &v))
            if (fmt_json_string_equal(key, step.name)) {
                found = true;
                *value = v;
                *member = (struct esdb_text){key.at, (size_t)(v.at + v.len - key.at)};
            }
        if (!found)
            return false;
        object = *value;
    }
    return found && *value->at != 'n';
}

bool es_mapping_is_path(struct esdb_text text) {
    return text.len > 0 && *text.at == '.' && path_is_valid(text);
}

struct esdb_text es_mapping_find(struct esdb_text json, struct esdb_text path) {
    struct esdb_text value, member;

    return find(json, path, &value, &member) ? value : fmt_text(NULL);
}

/* Returns whether the path ends at a null, and not at a member that is missing. */
static bool leads_to_null(struct esdb_text object, struct esdb_text path) {
    struct esdb_text value = object, member;

    find(object, path, &value, &member);
    return fmt_text_is(value, "null");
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

size_t es_mapping_room(const struct esdb_import_options *o, const struct es_file_names *file, size_t len) {
    size_t room = len + 16, piece = len + (file ? 2 * (file->path.len + file->folder.len) : 0);

    for (size_t i = 0; i < o->map_count; i++) {
        const struct esdb_text *from = &o->maps[i].from;

        room += len + 6 * (o->maps[i].key.len + from->len) + 16;
        for (size_t k = 0; k < from->len; k++)
            room += from->at[k] == '{' ? piece : 0;
    }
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

/* Evaluates a map: gives a JSON string or, for a path to data or metadata, the unchanged value. at == NULL: the path leads
 * nowhere. */
static bool take_value(const struct esdb_import_map *map, const struct es_file_names *file, struct esdb_text object,
                       char **room, struct es_converted *out, struct esdb_text *value) {
    struct esdb_text text = map->from, piece, found, member;
    char *start = *room, *p = start;
    enum piece_kind kind;

    *value = (struct esdb_text){NULL, 0};
    if (is_moved(map) && !find(object, text, &found, &member))
        return true;
    if (is_moved(map) && (*found.at == '"' || is_metadata(map) || target_of(map) == FMT_KEY_DATA)) {
        *value = found;
        return true;
    }
    *p++ = '"';
    if (is_moved(map) && !put_scalar(&p, found))
        return refuse_path(out, map, text, "is not a string or a number");
    while (!is_moved(map) && next_piece(&text, &piece, &kind)) {
        if (kind == FILE_NAME && !file)
            return refuse_path(out, map, piece, "is known only with --files");
        if (kind == FILE_NAME)
            piece = *find_file_name(file, piece);
        if (kind != PATH)
            p += fmt_json_escape(piece.at, piece.len, p);
        else if (!find(object, piece, &found, &member))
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

/* Removes the member that a path leads to. */
static void cut(struct esdb_text *object, struct esdb_text path) {
    struct esdb_text value, member;
    char *from, *to, *end = (char *)object->at + object->len;

    if (!find(*object, path, &value, &member))
        return;
    from = (char *)member.at;
    to = from + member.len;
    if (*to == ',')
        to++;
    else if (from[-1] == ',')
        from--;
    memmove(from, to, (size_t)(end - to));
    object->len -= (size_t)(to - from);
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
                        struct esdb_text object) {
    enum fmt_envelope_key key = target_of(map);

    if (key == FMT_KEY_DATA) /* a mistyped path would drop all data; that of a column was checked with the header */
        return es_reads_json(o) && !leads_to_null(object, map->from);
    if (key == FMT_KEY_EVENT_ID) /* with a random id, each repeat would write the event again */
        return o->idempotent;
    return key == FMT_KEY_EPOCH_US || key == FMT_KEY_STREAM_ID || (key == FMT_KEY_EVENT_TYPE && !o->event_type.at);
}

bool es_mapping_take(const struct esdb_import_options *o, const struct es_file_names *file, struct esdb_text object,
                     char *room, struct es_converted *out) {
    struct esdb_text data, values[ES_MAPS_MAX];
    bool maps_data = false;

    *out = (struct es_converted){.epoch_us = 0};
    for (size_t i = 0; i < o->map_count; i++) {
        enum fmt_envelope_key key = target_of(&o->maps[i]);

        if (!take_value(&o->maps[i], file, object, &room, out, &values[i]))
            return false;
        if (!values[i].at && is_required(o, &o->maps[i], object))
            return es_wrong(out, "%.*s is missing, which %s needs%s", (int)o->maps[i].from.len, o->maps[i].from.at,
                            fmt_envelope_key_name(key), key == FMT_KEY_EVENT_TYPE ? "; -t TYPE gives a default" : "");
        if (values[i].at)
            out->used |= (uint64_t)1 << i;
        if (key == FMT_KEY_EPOCH_US && !take_time(&o->maps[i], values[i], room, out))
            return false;
        if (key != FMT_KEY_METADATA && key != FMT_KEY_EPOCH_US && values[i].at)
            es_converted_set(out, key, values[i]);
        maps_data |= key == FMT_KEY_DATA;
    }
    room = take_metadata(o, values, room, out);
    if (maps_data)
        return true;
    data = (struct esdb_text){room, (size_t)(put(room, object) - room)};
    for (size_t i = 0; i < o->map_count; i++)
        if (is_moved(&o->maps[i]))
            cut(&data, o->maps[i].from);
    es_converted_set(out, FMT_KEY_DATA, data);
    return true;
}
