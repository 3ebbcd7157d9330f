/* schema_jq.c: runs the steps and the check of a schema in jq. All steps of a schema form one program, so an event is
 * parsed and printed once however old it is. */
#include <stdio.h>

#include "libcore/base/json_writer.h"
#include "libcore/filter/jq_native.h"
#include "libcore/filter/libjq/jq_queue.h"
#include "libcore/schema/schema.h"

/* jq 1.6 lets `try` catch the errors of what follows it, unless it is enclosed in an array. */
static const char steps_driver[] =
    "def esdb_step($from; f): if type == \"string\" or .metadata.schema_version != $from then . else"
    "  .event_id as $id | [try [f] catch \"failed: \\(.)\"][0]"
    "  | if type == \"string\" then \"step \\($from) \\(.)\""
    "    elif length != 1 then \"step \\($from) yields \\(length) results instead of one event\""
    "    else .[0] | if type != \"object\" or .event_id != $id then"
    "        \"step \\($from) must yield the whole event, with its event_id\""
    "      elif .metadata != null and (.metadata | type) != \"object\" then"
    "        \"step \\($from) yields metadata that is not an object\""
    "      else .metadata.schema_version = $from + 1 end end end;"
    ".[0] as $version | .[1] | .metadata.schema_version = $version";

static const char check_driver[] =
    "[try [esdb_check] catch \"the check failed: \\(.)\"][0]"
    "| if . == [true] then true elif type == \"string\" then . elif . == [] then \"the check yields nothing\""
    "  else map(select(. != true)) | if . == [] then true else .[0]"
    "    | if type == \"string\" then . else \"the check yields \\(tojson)\" end end end";

static const char *const kind_names[] = {[ES_STEPS] = "steps", [ES_CHECK] = "check"};

/* The empty line ends a comment at the end of the program, even one that ends with a backslash. */
static void put_body(struct es_buffer *b, struct esdb_text program) {
    es_buffer_add_text(b, program);
    es_buffer_add_string(b, "\n\n;");
}

static int put_driver(struct es_buffer *b, const struct esdb_schema *def, enum es_program_kind kind) {
    if (kind == ES_CHECK) {
        es_buffer_add_string(b, "def esdb_check: ");
        put_body(b, def->check);
        es_buffer_add_string(b, check_driver);
        return es_buffer_check(b);
    }
    for (uint32_t from = 1; from < def->version; from++) {
        es_buffer_printf(b, "def esdb_step_%u: ", from);
        put_body(b, es_schema_step(def, from));
    }
    es_buffer_add_string(b, steps_driver);
    for (uint32_t from = 1; from < def->version; from++)
        es_buffer_printf(b, " | esdb_step(%u; esdb_step_%u)", from, from);
    return es_buffer_check(b);
}

static int start(struct es_jq_queue *q, const struct esdb_schema *def, const char *what, struct esdb_text program,
                 bool stays_compiled, struct esdb_error *err) {
    struct esdb_error why = {0};
    *q = (struct es_jq_queue){.program = program,
                              .options = {.transform = true, .stays_compiled = stays_compiled, .helpers = 1},
                              .retry = ES_JQ_RETRY_CRASHES};
    int rc = es_jq_queue_start(q, &why);
    return rc < 0 ? es_fail_stream(err, rc, def->event_type, "%s: %s", what, why.text) : 0;
}

/* ---- compiling ---- */

static int compile(const struct esdb_schema *def, const char *what, struct esdb_text program, struct esdb_error *err) {
    struct es_jq_queue q;
    int rc = start(&q, def, what, program, false, err);
    es_jq_queue_release(&q);
    return rc;
}

/* A program of nothing but comments or definitions compiles by itself, but not as the body of a function. */
static int compile_driver(const struct esdb_schema *def, enum es_program_kind kind, struct esdb_error *err) {
    struct es_buffer text = {0};
    int rc = put_driver(&text, def, kind);
    if (rc == 0)
        rc = compile(def, kind_names[kind], es_buffer_text(&text), err);
    es_buffer_release(&text);
    return rc;
}

int es_schema_compile(const struct esdb_schema *def, struct esdb_error *err) {
    int rc = 0;
    for (uint32_t from = 1; rc == 0 && from < def->version; from++) {
        char what[32];
        snprintf(what, sizeof what, "step %u", from);
        if (es_schema_has_step(def, from))
            rc = compile(def, what, def->steps[from - 1], err);
    }
    if (rc == 0 && def->version > 1)
        rc = compile_driver(def, ES_STEPS, err);
    if (rc == 0 && def->check.at && (rc = compile(def, "check", def->check, err)) == 0)
        rc = compile_driver(def, ES_CHECK, err);
    return rc;
}

/* ---- without libjq: where the drivers would find fault with an event, these programs have no output or fail ---- */

static bool put_native_check(struct es_buffer *b, struct esdb_text check) {
    es_buffer_printf(b, "[%.*s] | unique == [true] | select(.)", (int)check.len, check.at);
    return !b->failed;
}

/* A later step could drop the surplus outputs of an earlier one, so only steps that cannot have several are joined. */
static bool put_native_steps(struct es_buffer *b, const struct esdb_schema *def, uint32_t from) {
    es_buffer_printf(b, ".event_id as $__id | .metadata.schema_version = %u", from);
    for (; from < def->version; from++) {
        const struct esdb_text step = es_schema_step(def, from);
        if (!es_jq_is_native_and_single(step))
            return false;
        es_buffer_printf(b, " | ((%.*s) | select(.event_id == $__id) | .metadata.schema_version = %u)", (int)step.len,
                         step.at, from + 1);
    }
    return !b->failed;
}

void es_schema_compile_natively(const struct esdb_schema *def, enum es_program_kind kind, uint32_t from,
                                struct es_jq_native *out) {
    struct es_buffer text = {0};
    *out = (struct es_jq_native){0};
    if (kind == ES_CHECK ? put_native_check(&text, def->check) : put_native_steps(&text, def, from))
        es_jq_native_init(out, es_buffer_text(&text), ES_DEFERS_LONG_INTEGERS);
    es_buffer_release(&text);
}

/* ---- running ---- */

/* The drivers catch all failures of an event, unless it makes jq halt, crash, or exceed a limit. */
static int put_answer(void *answers, const struct es_jq_reply *r, struct esdb_error *err) {
    (void)err;
    if (r->verdict != ES_JQ_FAILED && r->output_count == 1)
        return es_buffer_add_text(answers, r->output);
    es_put_formatted(answers, NULL, "%s%.*s", r->has_crashed ? "" : "the jq program stopped: ", (int)r->failure.len,
                     r->failure.at ? r->failure.at : "");
    es_buffer_add_string(answers, "\n");
    return es_buffer_check(answers);
}

static int run(struct es_jq_queue *q, struct esdb_text lines, struct es_buffer *answers, struct esdb_error *err) {
    int rc = 0;
    while (rc == 0 && lines.len > 0) {
        struct esdb_text line = es_take_line(&lines);
        es_buffer_add(&q->open.lines, line.at, line.len + 1);
        rc = es_jq_queue_add(q, 0, err);
    }
    return rc < 0 ? rc : es_jq_queue_run(q, true, put_answer, answers, err);
}

int es_schema_run_jq(const struct esdb_schema *def, enum es_program_kind kind, struct esdb_text lines,
                     struct es_buffer *answers, struct esdb_error *err) {
    struct es_buffer text = {0};
    struct es_jq_queue q = {0};
    int rc = put_driver(&text, def, kind);
    if (rc == 0)
        rc = start(&q, def, kind_names[kind], es_buffer_text(&text), true, err);
    if (rc == 0)
        rc = run(&q, lines, answers, err);
    es_jq_queue_release(&q);
    es_buffer_release(&text);
    return rc;
}
