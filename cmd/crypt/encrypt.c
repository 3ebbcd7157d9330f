/* encrypt.c: finds the fields of a line and their subjects. Messages never quote the input. */
#include "cmd/crypt/crypt.h"
#include "libcore/filter/native/path.h"

struct field {
    const char *path, *subject_path;
    bool is_optional, was_present, was_absent;
    struct esdb_text value, subject; /* in the current line */
};

static struct field *fields;
static size_t field_count;

void cmd_crypt_take_fields(void) {
    const char *subject = NULL;
    bool has_field = false;
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        struct es_path_step step;
        if (!es_has_word("subject field optional", g->row->name))
            continue;
        for (struct esdb_text rest = fmt_text(g->value); rest.len > 0 || !*g->value;)
            if (!es_path_next(&rest, ES_PATH_JQ, &step))
                cmd_usage_error("%s: '%s' is not a path such as .data.user, .cards[0] or .\"e-mail\"", g->option,
                                g->value);
        bool is_field = strcmp(g->row->name, "subject") != 0;
        if (is_field ? !subject : subject && !has_field)
            break;
        has_field = is_field;
        if (is_field) {
            fields = cmd_grow(fields, ++field_count * sizeof *fields);
            fields[field_count - 1] =
                (struct field){g->value, subject, .is_optional = strcmp(g->row->name, "optional") == 0};
        } else {
            subject = g->value;
        }
    }
    if (!has_field)
        cmd_usage_error("encrypt: give each --subject PATH, followed by its fields: --field PATH");
}

void cmd_crypt_warn_of_unmatched(void) {
    for (size_t i = 0; i < field_count; i++)
        if (fields[i].was_absent && !fields[i].was_present)
            cmd_message("warning: --optional %s matched no line, and encrypted nothing", fields[i].path);
}

/* Replaces *value by its part, which may be absent. Refuses what could hide plaintext from the path. */
static int find(struct esdb_text *value, const char *path, struct esdb_error *err) {
    struct es_path_step step;
    for (struct esdb_text rest = fmt_text(path); value->at && es_path_next(&rest, ES_PATH_JQ, &step);) {
        struct esdb_text key, part, found = {0};
        struct fmt_json_walk walk;
        if (*value->at != 'n' && *value->at != (step.name.at ? '{' : '['))
            return es_fail(err, ESDB_EINVALID, "%s leads through a value of another type", path);
        if (!step.name.at && es_array_element(*value, step.index, &part))
            found = part;
        for (fmt_json_walk_init(&walk, *value); step.name.at && fmt_json_next_member(&walk, &key, &part);) {
            if (!fmt_json_string_equal(key, step.name))
                continue;
            if (found.at)
                return es_fail(err, ESDB_EINVALID, "%s leads through a duplicate key", path);
            found = part;
        }
        *value = found;
    }
    return 0;
}

/* Returns the one spelling of a string or an integer; an empty text for any other value. */
static struct esdb_text name_in(struct esdb_text value, char room[CRYPT_SUBJECT_MAX]) {
    if (value.at && *value.at == '"' && !fmt_json_has_lone_surrogate(value))
        value = (struct esdb_text){room, fmt_json_decode(value, room, CRYPT_SUBJECT_MAX)};
    else if (!value.at || strspn(value.at, "-0123456789") < value.len)
        return FMT_TEXT("");
    return value.len > CRYPT_SUBJECT_MAX || memchr(value.at, 0, value.len) ? FMT_TEXT("") : value;
}

/* Returns 1, an error, or 0 for a null that has no key and stays as it is. */
static int encrypt_field(const struct field *f, struct esdb_text line, struct es_buffer *out, struct esdb_error *err) {
    char room[CRYPT_SUBJECT_MAX];
    struct esdb_text subject = name_in(f->subject, room);
    unsigned char hash[CRYPT_HASH_SIZE];
    struct crypt_key key;
    bool is_null = *f->value.at == 'n';
    if (is_null && (!f->subject.at || *f->subject.at == 'n'))
        return 0;
    if (!cmd_crypt_is_subject(subject))
        return es_fail(err, ESDB_EINVALID, "no subject at %s: it must be an integer, or text of " CRYPT_SUBJECT_RULE,
                       f->subject_path);
    cmd_crypt_hash(subject, hash);
    int rc = cmd_crypt_key(hash, subject, &key, err);
    if (rc == CRYPT_DESTROYED) {
        err->code = 0;
        return is_null ? 0 : es_fail(err, rc, "the key of the subject at %s was destroyed", f->subject_path);
    }
    if (rc == 0)
        cmd_crypt_seal(&key, f->path, name_in(fmt_json_get(line, "event_id"), room), f->value, out);
    return rc < 0 ? rc : 1;
}

static int line_order(const void *a, const void *b) {
    const struct field *x = a, *y = b;
    return ((uintptr_t)x->value.at > (uintptr_t)y->value.at) - ((uintptr_t)x->value.at < (uintptr_t)y->value.at);
}

int cmd_crypt_encrypt(struct esdb_text line, struct es_buffer *out, struct esdb_error *err) {
    const char *done = line.at;
    for (struct field *f = fields; f < fields + field_count; f++) {
        f->value = f->subject = line;
        if (find(&f->value, f->path, err) < 0 || find(&f->subject, f->subject_path, err) < 0)
            return err->code;
        if (!f->subject.at && !f->is_optional)
            return es_fail(err, ESDB_EINVALID, "no subject at %s", f->subject_path);
        if (!f->value.at && !f->is_optional)
            return es_fail(err, ESDB_EINVALID, "no field at %s (if only some lines have it, use --optional)", f->path);
        f->was_present |= f->value.at != NULL;
        f->was_absent |= f->value.at == NULL;
    }
    qsort(fields, field_count, sizeof *fields, line_order);
    for (const struct field *f = fields; f < fields + field_count; f++) {
        if (!f->value.at)
            continue;
        if (f->value.at < done)
            return es_fail(err, ESDB_EUSAGE, "%s overlaps another field", f->path);
        es_buffer_add(out, done, (size_t)(f->value.at - done));
        int rc = encrypt_field(f, line, out, err);
        if (rc < 0)
            return rc;
        if (rc == 0)
            es_buffer_add(out, f->value.at, f->value.len);
        done = f->value.at + f->value.len;
    }
    es_buffer_add(out, done, (size_t)(line.at + line.len - done));
    return 0;
}
