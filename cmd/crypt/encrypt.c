/* encrypt.c: finds the fields of a line and their subjects, and replaces the fields by ciphertext.
 *
 * Destroying a key erases nothing that was stored as plaintext. So a line is refused whenever a field could be missed:
 * if it is absent without --optional, if a value would stay plaintext under nearly its path, or if its path leads through
 * a duplicate key or a value of another type. For the same reason, messages never quote the input, except for a name
 * that is nearly in a path. All paths are looked up in the unchanged line, so a field can also serve as a subject. */
#include <ctype.h>
#include <unistd.h>

#include "cmd/crypt/crypt.h"
#include "cmd/select/evidence.h"
#include "format/text/json_path.h"
#include "libcore/filter/native/path.h"

#define SHORT_WORD_MAX 4 /* bytes; one letter makes another word of such a name, as id of ip, or cart of card */

struct field {
    const char *path, *subject_path;
    bool is_optional;
    bool was_present, was_absent;    /* in any line so far */
    struct esdb_text value, subject; /* in the current line */
};

static struct field *fields;
static size_t field_count;

static void check_path(const struct cmd_given *g) {
    struct esdb_text rest = fmt_text(g->value);
    do {
        struct es_path_step step;
        if (!es_path_next(&rest, ES_PATH_JQ, &step))
            cmd_usage_error("%s: '%s' is not a path such as .data.user, .cards[0] or .\"e-mail\"", g->option, g->value);
    } while (rest.len > 0);
}

static void add_field(const char *path, const char *subject_path, bool is_optional) {
    fields = cmd_grow(fields, (field_count + 1) * sizeof *fields);
    fields[field_count] = (struct field){.path = path, .subject_path = subject_path, .is_optional = is_optional};
    field_count++;
}

/* Returns whether every subject is followed by a field, and every field follows a subject. */
static bool read_field_options(void) {
    const char *subject = NULL;
    bool has_field = false; /* of that subject */
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        const char *option = g->row->name;
        if (!es_has_word("subject field optional", option))
            continue;
        check_path(g);
        if (strcmp(option, "subject") == 0) {
            if (subject && !has_field)
                return false;
            subject = g->value;
            has_field = false;
        } else {
            if (!subject)
                return false;
            add_field(g->value, subject, strcmp(option, "optional") == 0);
            has_field = true;
        }
    }
    return has_field;
}

void cmd_crypt_take_fields(void) {
    if (!read_field_options())
        cmd_usage_error("encrypt: give each --subject PATH, followed by its fields: --field PATH");
}

void cmd_crypt_warn_of_unmatched(void) {
    for (size_t i = 0; i < field_count; i++)
        if (fields[i].was_absent && !fields[i].was_present)
            es_warn(ES_WARN_ENCRYPTION, "--optional %s matched no line, and encrypted nothing", fields[i].path);
}

static bool is_null(struct esdb_text value) {
    return *value.at == 'n';
}

/* Sets *out to the value of a member, or to no text if it is absent. Returns false if the name occurs twice. */
static bool find_only_member(struct esdb_text object, struct esdb_text name, struct esdb_text *out) {
    struct fmt_json_walk walk;
    struct esdb_text key, value;
    *out = (struct esdb_text){0};
    fmt_json_walk_init(&walk, object);
    while (fmt_json_next_member(&walk, &key, &value)) {
        if (!fmt_json_string_equal(key, name))
            continue;
        if (out->at)
            return false;
        *out = value;
    }
    return true;
}

/* Sets *out to the value at a path, or to no text if it is absent. Refuses what could hide plaintext from the path. */
static int find(struct esdb_text line, const char *path, struct esdb_text *out, struct esdb_error *err) {
    struct esdb_text value = line;
    struct esdb_text rest = fmt_text(path);
    struct es_path_step step;
    while (value.at && es_path_next(&rest, ES_PATH_JQ, &step)) {
        const struct esdb_text parent = value;
        const bool wants_member = step.name.at != NULL;
        const char bracket = wants_member ? '{' : '[';
        if (!is_null(parent) && *parent.at != bracket)
            return es_fail(err, ESDB_EINVALID, "%s leads through a value of another type", path);
        if (wants_member) {
            if (!find_only_member(parent, step.name, &value))
                return es_fail(err, ESDB_EINVALID, "%s leads through a duplicate key", path);
        } else if (!es_array_element(parent, step.index, &value)) {
            value = (struct esdb_text){0};
        }
    }
    *out = value;
    return 0;
}

/* Sets the value and the subject that a field has in this line. */
static int locate_field(struct field *f, struct esdb_text line, struct esdb_error *err) {
    int rc = find(line, f->path, &f->value, err);
    if (rc == 0)
        rc = find(line, f->subject_path, &f->subject, err);
    if (rc < 0)
        return rc;
    if (!f->subject.at && !f->is_optional)
        return es_fail(err, ESDB_EINVALID, "no subject at %s", f->subject_path);
    if (!f->value.at && !f->is_optional)
        return es_fail(err, ESDB_EINVALID, "no field at %s (if only some lines have it, use --optional)", f->path);
    if (f->value.at)
        f->was_present = true;
    else
        f->was_absent = true;
    return 0;
}

/* Tells a swap of letters, which keeps this sum, from the other edits. */
static unsigned sum_of_letters(struct esdb_text name) {
    unsigned sum = 0;
    for (size_t i = 0; i < name.len; i++)
        sum += (unsigned)tolower((unsigned char)name.at[i]);
    return sum;
}

/* A path that has matched a line has no slip, so a name must then agree with it in all but case. */
static bool may_mean(const struct field *f, struct esdb_text given, struct esdb_text name) {
    struct es_nearest_name similar = {.given = given};
    cmd_offer_similar_name(&similar, name);
    if (!similar.name[0] || similar.distance > (f->was_present ? 0 : 1))
        return false;
    return MAX(given.len, name.len) > SHORT_WORD_MAX || sum_of_letters(given) == sum_of_letters(name);
}

/* Returns whether a value holds nothing, gets encrypted, or is a subject. */
static bool is_accounted_for(struct esdb_text value) {
    for (const struct field *f = fields; f < fields + field_count; f++) {
        const bool is_inside = f->value.at && value.at >= f->value.at && value.at < f->value.at + f->value.len;
        if (is_inside || value.at == f->subject.at)
            return true;
    }
    return is_null(value);
}

/* Returns whether the rest of a field's path nearly leads to plaintext in a value. Sets *slip to the first name that differs. */
static bool find_missed(const struct field *f, struct esdb_text value, struct esdb_text rest, struct esdb_text *slip) {
    struct es_path_step step;
    struct fmt_json_walk walk;
    struct esdb_text key, inner;
    if (!es_path_next(&rest, ES_PATH_JQ, &step))
        return !is_accounted_for(value);
    if (*value.at != (step.name.at ? '{' : '['))
        return false;
    if (!step.name.at)
        return es_array_element(value, step.index, &inner) && find_missed(f, inner, rest, slip);

    fmt_json_walk_init(&walk, value);
    while (fmt_json_next_member(&walk, &key, &inner)) {
        const bool is_same = fmt_json_string_equal(key, step.name);
        if ((is_same || may_mean(f, step.name, fmt_json_body(key))) && find_missed(f, inner, rest, slip)) {
            if (!is_same)
                *slip = key;
            return true;
        }
    }
    return false;
}

static int refuse_missed(const struct field *f, const char *prefix, struct esdb_text missed, struct esdb_error *err) {
    return es_fail(err, ESDB_EINCOMPLETE,
                   "--optional %s does not match %s%.*s, which would stay plaintext; correct the path or, if that is "
                   "another field, add --no-warn encryption",
                   f->path, prefix, (int)missed.len, missed.at);
}

/* All fields must have been located in the line. */
static int check_absent_fields(struct esdb_text line, struct esdb_error *err) {
    for (const struct field *f = fields; f < fields + field_count; f++) {
        const struct esdb_text path = fmt_text(f->path);
        struct esdb_text slip = {0}, data;
        if (f->value.at || es_is_accepted(ES_WARN_ENCRYPTION))
            continue;
        if (find_missed(f, line, path, &slip))
            return refuse_missed(f, "", slip, err);
        if (!f->was_present && fmt_json_find(line, "data", &data) && find_missed(f, data, path, &slip))
            return refuse_missed(f, ".data", path, err);
    }
    return 0;
}

/* Returns the one spelling of a string or an integer; an empty text for any other value. */
static struct esdb_text name_in(struct esdb_text value, char room[CRYPT_SUBJECT_MAX]) {
    if (!value.at)
        return FMT_TEXT("");
    const bool is_string = *value.at == '"' && !fmt_json_has_lone_surrogate(value);
    const bool is_integer = strspn(value.at, "-0123456789") >= value.len;
    if (!is_string && !is_integer)
        return FMT_TEXT("");

    struct esdb_text name = value;
    if (is_string) {
        name.at = room;
        name.len = fmt_json_decode(value, room, CRYPT_SUBJECT_MAX);
    }
    if (name.len > CRYPT_SUBJECT_MAX || memchr(name.at, '\0', name.len))
        return FMT_TEXT("");
    return name;
}

/* Adds the ciphertext of a field. A null stays as it is if it has no subject, or if its key was destroyed. */
static int encrypt_field(const struct field *f, struct esdb_text line, struct es_buffer *out, struct esdb_error *err) {
    const bool has_subject = f->subject.at && !is_null(f->subject);
    if (is_null(f->value) && !has_subject) {
        es_buffer_add_text(out, f->value);
        return 0;
    }
    char subject_room[CRYPT_SUBJECT_MAX];
    const struct esdb_text subject = name_in(f->subject, subject_room);
    if (!cmd_crypt_is_subject(subject))
        return es_fail(err, ESDB_EINVALID, "no subject at %s: it must be an integer, or text of " CRYPT_SUBJECT_RULE,
                       f->subject_path);

    unsigned char hash[CRYPT_HASH_SIZE];
    struct crypt_key key;
    cmd_crypt_hash(subject, hash);
    int rc = cmd_crypt_key(hash, subject, &key, err);
    if (rc == CRYPT_DESTROYED) {
        err->code = 0; /* drops the message that names the key */
        if (!is_null(f->value))
            return es_fail(err, rc, "the key of the subject at %s was destroyed", f->subject_path);
        es_buffer_add_text(out, f->value);
        return 0;
    }
    if (rc < 0)
        return rc;

    char id_room[CRYPT_SUBJECT_MAX];
    const struct esdb_text event_id = name_in(fmt_json_get(line, "event_id"), id_room);
    cmd_crypt_seal(&key, f->path, event_id, f->value, out);
    return 0;
}

#define HIDDEN_MEMBER "esdb cannot act on %s inside the ciphertext of %s; encrypt the other fields one by one"

/* Without its schema_version, an event is upcast wrongly. The other members only cannot be searched for, which a script may intend. */
static void warn_of_hidden_members(const struct field *f, struct esdb_text line) {
    static const char *const names[] = {"schema_version", "tags", "causation_id", "correlation_id"};
    static bool has_met[sizeof names / sizeof *names];
    for (size_t i = 0; i < sizeof names / sizeof *names && *f->value.at == '{'; i++) {
        if (has_met[i] || !fmt_json_get(f->value, names[i]).at || fmt_json_get(line, "metadata").at != f->value.at)
            continue;
        has_met[i] = true;
        if (i == 0)
            es_warn(ES_WARN_ENCRYPTION, HIDDEN_MEMBER, names[i], f->path);
        else
            es_hint(HIDDEN_MEMBER, names[i], f->path);
    }
}

static int line_order(const void *a, const void *b) {
    const struct field *x = a, *y = b;
    const uintptr_t left = (uintptr_t)x->value.at;
    const uintptr_t right = (uintptr_t)y->value.at;
    return (left > right) - (left < right);
}

int cmd_crypt_encrypt(struct esdb_text line, struct es_buffer *out, struct esdb_error *err) {
    assert(field_count > 0); /* otherwise every line would pass as plaintext */
    for (struct field *f = fields; f < fields + field_count; f++) {
        int rc = locate_field(f, line, err);
        if (rc < 0)
            return rc;
    }
    if (check_absent_fields(line, err) < 0)
        return err->code;
    qsort(fields, field_count, sizeof *fields, line_order);

    const char *done = line.at; /* the input before this is in `out` */
    for (const struct field *f = fields; f < fields + field_count; f++) {
        if (!f->value.at)
            continue;
        if (f->value.at < done)
            return es_fail(err, ESDB_EUSAGE, "%s overlaps another field", f->path);
        es_buffer_add(out, done, (size_t)(f->value.at - done));
        int rc = encrypt_field(f, line, out, err);
        if (rc < 0)
            return rc;
        warn_of_hidden_members(f, line);
        done = f->value.at + f->value.len;
    }
    es_buffer_add(out, done, (size_t)(line.at + line.len - done));
    return 0;
}
