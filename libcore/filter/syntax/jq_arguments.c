/* jq_arguments.c: see jq_arguments.h. */
#include "libcore/filter/syntax/jq_arguments.h"

#include <assert.h>
#include <errno.h>
#include <float.h>
#include <stdio.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/syntax/lexer.h"

#define NAME_SHOWN_MAX 60      /* bytes of a name in a message */
#define ARGUMENTS_MAX 256      /* bounds the time that the server spends on looking them up */
#define LITERAL_PARTS_MAX 4000 /* see compiles_as_literal() */

static int shown_length(struct esdb_text name) {
    return name.len < NAME_SHOWN_MAX ? (int)name.len : NAME_SHOWN_MAX;
}

static struct esdb_text object_of(const struct es_buffer *arguments) {
    return arguments->len > 0 ? es_buffer_text(arguments) : FMT_TEXT("{}");
}

/* ---- collecting arguments ---- */

static int check_name(struct esdb_text others, struct esdb_text name, struct esdb_error *err) {
    struct esdb_text value;
    int len = shown_length(name);

    if (name.len == 0 || es_jq_name_length(name) != name.len)
        return es_fail(err, ESDB_EUSAGE,
                       "'%.*s' is not a name; use letters, digits and _, and do not begin with a digit", len, name.at);
    if (fmt_text_is(name, "ARGS") || fmt_text_is(name, "ENV") || fmt_text_begins(name, "__"))
        return es_fail(err, ESDB_EUSAGE, "the name %.*s is reserved", len, name.at);
    if (fmt_json_member(others, name, &value))
        return es_fail(err, ESDB_EUSAGE, "$%.*s is given twice", len, name.at);
    if (fmt_json_count(others) == ARGUMENTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "there are more than %d arguments", ARGUMENTS_MAX);
    return 0;
}

static int check_json(struct esdb_text name, struct esdb_text value, struct fmt_json_value *out,
                      struct esdb_error *err) {
    struct es_jq_words w = {.rest = value};
    struct fmt_json_error wrong;
    int len = shown_length(name);

    if (fmt_json_scan(value.at, value.len, out, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EUSAGE, "the value of $%.*s is not JSON: %s at byte %zu", len, name.at, wrong.what,
                       wrong.offset + 1);
    while (es_jq_words_next(&w))
        if (w.word.kind == ES_JQ_WORD_STRING && fmt_json_has_lone_surrogate(w.word.text))
            return es_fail(err, ESDB_EUSAGE, "the value of $%.*s contains half of a surrogate pair", len, name.at);
    return 0;
}

static void add_without_space(struct es_buffer *b, const struct fmt_json_value *json) {
    if (es_buffer_reserve(b, json->len) == 0)
        b->len += fmt_json_strip(json, b->chars + b->len);
}

int es_jq_argument_add(struct es_buffer *arguments, struct esdb_text name, struct esdb_text value, bool is_json,
                       struct esdb_error *err) {
    struct fmt_json_value json = {0};
    int rc = check_name(object_of(arguments), name, err);

    if (rc == 0 && !fmt_utf8_valid(value.at, value.len, NULL))
        rc = es_fail(err, ESDB_EUSAGE, "the value of $%.*s is not UTF-8", shown_length(name), name.at);
    if (rc == 0 && is_json)
        rc = check_json(name, value, &json, err);
    if (rc != 0)
        return rc;
    if (arguments->len == 0)
        es_put_object(arguments, NULL);
    else
        arguments->len--; /* the closing brace */
    es_put_key(arguments, name);
    if (is_json)
        add_without_space(arguments, &json);
    else
        es_put_text(arguments, NULL, value);
    es_put_end(arguments);
    return es_buffer_check(arguments) == 0 ? 0 : es_fail(err, -ENOMEM, "the arguments");
}

/* ---- writing the definitions ---- */

/* In a program, a minus sign is an operation. Its result is a double in jq 1.7, which keeps the digits of all other numbers. */
static bool survives_negation(struct esdb_text digits) {
    bool has_exponent = memchr(digits.at, 'e', digits.len) || memchr(digits.at, 'E', digits.len);
    bool has_trailing_zero = memchr(digits.at, '.', digits.len) && fmt_text_ends(digits, "0");
    bool is_near_zero = fmt_text_is(digits, "0") || fmt_text_begins(digits, "0.000");

    return digits.len <= DBL_DIG && !has_exponent && !has_trailing_zero && !is_near_zero;
}

static bool is_exact_as_literal(struct esdb_text json) {
    struct es_jq_words w = {.rest = json};

    while (es_jq_words_next(&w))
        if (es_jq_word_is(w.previous, "-") && !survives_negation(w.word.text))
            return false;
    return true;
}

/* jq's parser keeps the members of all open objects on a stack of limited size. A value with a minus sign is not a constant, so
 * each of its parts becomes an instruction, and their number is limited too. */
static bool compiles_as_literal(struct esdb_text json) {
    size_t members[FMT_JSON_DEPTH_MAX + 2] = {0}; /* so far, at each depth; $ARGS.named adds one level */
    struct es_jq_words w = {.rest = json};
    size_t depth = 0, words = 0;
    bool has_minus = false;

    for (; es_jq_words_next(&w); words++) {
        has_minus |= es_jq_word_is(w.word, "-");
        if (es_jq_word_is(w.word, "{")) {
            assert(depth <= FMT_JSON_DEPTH_MAX);
            members[depth + 1] = members[depth];
            depth++;
        } else if (es_jq_word_is(w.word, "}")) {
            assert(depth > 0);
            depth--;
        } else if (es_jq_word_is(w.word, ":") && ++members[depth] > LITERAL_PARTS_MAX) {
            return false;
        }
    }
    return !has_minus || words <= LITERAL_PARTS_MAX;
}

/* A literal is preferred, because fromjson parses its string again for each event. */
static void add_value(struct es_buffer *b, struct esdb_text json) {
    if (!is_exact_as_literal(json) || !compiles_as_literal(json)) {
        es_buffer_add_string(b, "(\"");
        if (es_buffer_reserve(b, FMT_LEN("\\u0000") * json.len) == 0)
            b->len += fmt_json_escape(json.at, json.len, b->chars + b->len);
        es_buffer_add_string(b, "\"|fromjson)");
    } else if (json.at[0] == '-') { /* before version 1.8, jq reads -1 as $x | f as -(1 as $x | f) */
        es_buffer_printf(b, "(%.*s)", (int)json.len, json.at);
    } else {
        es_buffer_add_text(b, json);
    }
}

static void define_mentioned(struct es_buffer *b, struct esdb_text program, struct esdb_text arguments) {
    struct {
        struct esdb_text key, value;
    } pending[ARGUMENTS_MAX];
    struct es_jq_words w = {.rest = program};
    struct fmt_json_walk walk;
    size_t count = 0;

    fmt_json_walk_init(&walk, arguments);
    while (count < ARGUMENTS_MAX && fmt_json_next_member(&walk, &pending[count].key, &pending[count].value))
        count++;
    while (count > 0 && es_jq_words_next(&w)) {
        for (size_t i = 0; i < count && w.word.kind == ES_JQ_WORD_VARIABLE; i++) {
            if (!fmt_json_string_equal(pending[i].key, w.word.text))
                continue;
            add_value(b, pending[i].value);
            es_buffer_printf(b, " as $%.*s | ", (int)w.word.text.len, w.word.text.at);
            pending[i] = pending[--count];
            break;
        }
    }
}

/* A program that has been given its arguments before, for example by a client, defines $ARGS itself. */
static bool needs_all_arguments(struct esdb_text program) {
    struct es_jq_words w = {.rest = program};

    while (es_jq_words_next(&w))
        if (w.word.kind == ES_JQ_WORD_VARIABLE && fmt_text_is(w.word.text, "ARGS"))
            return !es_jq_word_is(w.previous, "as");
    return false;
}

char *es_jq_bind(struct esdb_text program, const struct es_buffer *arguments) {
    struct es_buffer b = {0};

    define_mentioned(&b, program, object_of(arguments));
    if (needs_all_arguments(program)) {
        es_buffer_add_string(&b, "{\"positional\":[],\"named\":");
        add_value(&b, object_of(arguments));
        es_buffer_add_string(&b, "} as $ARGS | ");
    }
    if (b.len > 0)
        es_buffer_add_string(&b, " ");
    es_buffer_add_text(&b, program);
    return es_buffer_take(&b);
}

/* ---- messages ---- */

/* Returns whether add_value() can have written the word. */
static bool is_part_of_value(struct es_jq_word word) {
    if (word.kind == ES_JQ_WORD_SIGN)
        return strchr("[]{}(),:-|", word.text.at[0]) != NULL;
    return word.kind == ES_JQ_WORD_STRING || word.kind == ES_JQ_WORD_NUMBER || es_jq_word_is(word, "true") ||
           es_jq_word_is(word, "false") || es_jq_word_is(word, "null") || es_jq_word_is(word, "fromjson");
}

struct esdb_text es_jq_own_text(struct esdb_text program, struct es_buffer *variables) {
    static const char mark[] = " |  ";
    struct es_jq_words w = {.rest = program};

    while (es_jq_words_next(&w)) {
        if (is_part_of_value(w.word) || es_jq_word_is(w.word, "as"))
            continue;
        if (w.word.kind != ES_JQ_WORD_VARIABLE || !es_jq_word_is(w.previous, "as"))
            break;
        if (variables) {
            es_put_key(variables, w.word.text);
            es_put_null(variables, NULL);
        }
        if (fmt_text_begins(w.rest, mark))
            return (struct esdb_text){w.rest.at + strlen(mark), w.rest.len - strlen(mark)};
    }
    return program;
}

/* Returns the name in .NAME, ."NAME" or ["NAME"] after the current word, also after a pipe, or an empty text. */
static struct esdb_text member_after(struct es_jq_words w) {
    bool is_indexed = false;

    es_jq_words_next(&w);
    if (es_jq_word_is(w.word, "|") && es_jq_words_peek(&w).kind == ES_JQ_WORD_PATH)
        es_jq_words_next(&w);
    while (es_jq_word_is(w.word, ".") || es_jq_word_is(w.word, "["))
        is_indexed = es_jq_words_next(&w);
    if (w.word.kind == (is_indexed ? ES_JQ_WORD_STRING : ES_JQ_WORD_PATH)) {
        struct esdb_text name = {w.word.text.at + 1, w.word.text.len - 1};

        name.len = es_jq_name_length(name);
        if (name.len > 0)
            return name;
    }
    return fmt_text(is_indexed ? "NAME" : ""); /* the program computes the name */
}

void es_jq_warn_of_environment(struct esdb_text program, const char *option) {
    struct es_jq_words w = {.rest = program};

    while (es_jq_words_next(&w)) {
        bool is_variable = w.word.kind == ES_JQ_WORD_VARIABLE && fmt_text_is(w.word.text, "ENV");

        if (!is_variable && !es_jq_word_is(w.word, "env"))
            continue;
        if (es_jq_word_is(w.previous, "def") || es_jq_word_is(w.previous, "as"))
            return; /* the program gives the word a meaning of its own */

        struct esdb_text name = member_after(w);
        int len = shown_length(name);

        if (len == 0 || fmt_text_is(name, "TZ")) /* the time zone is the one variable that programs get */
            continue;
        es_failure(
            ES_WARN_DOUBTFUL_ARGUMENT,
            "%s%s%s.%.*s is null, because jq programs get no environment; write $%.*s and add --arg %s \"$%.*s\"",
            option ? option : "", option ? ": " : "", is_variable ? "$ENV" : "env", len, name.at, len, name.at,
            ES_SHELL_TEXT(((struct esdb_text){name.at, (size_t)len})), len, name.at);
        return;
    }
}

/* ---- the public function ---- */

static int add_members(struct es_buffer *arguments, struct esdb_text object, struct esdb_error *err) {
    struct es_buffer compact = {0};
    struct esdb_text key, value;
    struct fmt_json_value json;
    struct fmt_json_error wrong;
    struct fmt_json_walk walk;
    int rc = 0;

    if (fmt_json_scan(object.at, object.len, &json, &wrong) != FMT_JSON_OK || json.kind != '{')
        return es_fail(err, ESDB_EUSAGE, "the arguments are not a JSON object");
    add_without_space(&compact, &json);
    if (es_buffer_check(&compact) != 0)
        return es_fail(err, -ENOMEM, "the arguments");
    fmt_json_walk_init(&walk, es_buffer_text(&compact));
    while (rc == 0 && fmt_json_next_member(&walk, &key, &value))
        rc = es_jq_argument_add(arguments, fmt_json_body(key), value, true, err);
    es_buffer_release(&compact);
    return rc;
}

int esdb_jq_bind(struct esdb_text program, struct esdb_text arguments, char **out, struct esdb_error *err) {
    struct es_buffer checked = {0};

    if (program.len > 0 && memchr(program.at, '\0', program.len))
        return es_fail(err, ESDB_EUSAGE, "the program contains a NUL character");

    int rc = add_members(&checked, arguments, err);
    char *bound = rc == 0 ? es_jq_bind(program, &checked) : NULL;

    es_buffer_release(&checked);
    if (rc != 0)
        return rc;
    if (!bound)
        return es_fail(err, -ENOMEM, "the program");
    es_jq_warn_of_environment(program, NULL);
    *out = bound;
    return 0;
}
