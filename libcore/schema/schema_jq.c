/* schema_jq.c: runs the steps and the check of a schema in jq. All steps of a schema form one program, so an event is
 * parsed and printed once however old it is. */
#include <errno.h>
#include <stdio.h>

#include "libcore/base/json_put.h"
#include "libcore/filter/jq_child.h"
#include "libcore/schema/schema.h"

#define RUNNING_MAX 64u /* processes that are kept between batches; each takes two descriptors */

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

/* The empty line ends a comment at the end of the program, even one that ends with a backslash. */
static int put_function(struct es_buffer *b, const char *name, struct esdb_text program) {
    bool failed = es_buffer_add_string(b, "def ") || es_buffer_add_string(b, name) || es_buffer_add_string(b, ": ") ||
                  es_buffer_add(b, program.at, program.len) || es_buffer_add_string(b, "\n\n;");
    return failed ? -ENOMEM : 0;
}

static int put_steps(struct es_buffer *b, const struct esdb_schema *def) {
    char text[64];
    int rc = 0;
    for (uint32_t from = 1; rc == 0 && from < def->version; from++) {
        snprintf(text, sizeof text, "esdb_step_%u", from);
        rc = put_function(b, text, def->steps[from - 1]);
    }
    if (rc == 0)
        rc = es_buffer_add_string(b, steps_driver);
    for (uint32_t from = 1; rc == 0 && from < def->version; from++) {
        snprintf(text, sizeof text, " | esdb_step(%u; esdb_step_%u)", from, from);
        rc = es_buffer_add_string(b, text);
    }
    return rc;
}

static int put_check(struct es_buffer *b, const struct esdb_schema *def) {
    int rc = put_function(b, "esdb_check", def->check);
    return rc < 0 ? rc : es_buffer_add_string(b, check_driver);
}

static int open_program(const struct esdb_schema *def, const char *what, struct esdb_text program, struct es_jq **out,
                        struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_jq_open(program, &(struct es_jq_options){.transform = true, .helpers = 1}, out, &why);
    return rc < 0 ? es_fail_stream(err, rc, def->event_type, "%s: %s", what, why.text) : 0;
}

static int open_driver(const struct esdb_schema *def, enum es_program_kind kind, struct es_jq **out,
                       struct esdb_error *err) {
    struct es_buffer program = {0};
    int rc = kind == ES_STEPS ? put_steps(&program, def) : put_check(&program, def);
    if (rc == 0)
        rc = open_program(def, kind == ES_STEPS ? "steps" : "check", es_buffer_text(&program), out, err);
    es_buffer_release(&program);
    return rc;
}

static int compile(const struct esdb_schema *def, const char *what, struct esdb_text program, struct esdb_error *err) {
    struct es_jq *jq = NULL;
    int rc = open_program(def, what, program, &jq, err);
    es_jq_close(jq);
    return rc;
}

/* A program of nothing but comments or definitions compiles by itself, but not as the body of a function. */
static int compile_driver(const struct esdb_schema *def, enum es_program_kind kind, struct esdb_error *err) {
    struct es_jq *jq = NULL;
    int rc = open_driver(def, kind, &jq, err);
    es_jq_close(jq);
    return rc;
}

int es_schema_compile(const struct esdb_schema *def, struct esdb_error *err) {
    int rc = 0;
    for (uint32_t from = 1; rc == 0 && from < def->version; from++) {
        char what[32];
        snprintf(what, sizeof what, "step %u", from);
        rc = compile(def, what, def->steps[from - 1], err);
    }
    if (rc == 0 && def->version > 1)
        rc = compile_driver(def, ES_STEPS, err);
    if (rc == 0 && def->check.at && (rc = compile(def, "check", def->check, err)) == 0)
        rc = compile_driver(def, ES_CHECK, err);
    return rc;
}

/* ---- running ---- */

struct run {
    esdb_schemas *set;
    struct es_schema *schema;
    enum es_program_kind kind;
    struct es_buffer *answers;
};

static int start(const struct run *r, struct esdb_error *err) {
    if (r->schema->jq[r->kind])
        return 0;
    int rc = open_driver(&r->schema->def, r->kind, &r->schema->jq[r->kind], err);
    r->set->running += rc == 0;
    return rc;
}

static void stop(const struct run *r) {
    r->set->running -= r->schema->jq[r->kind] != NULL;
    es_jq_close(r->schema->jq[r->kind]);
    r->schema->jq[r->kind] = NULL;
}

static int put_failure(struct es_buffer *answers, struct esdb_text reason) {
    return es_splice_string(answers, reason) || es_buffer_add_string(answers, "\n") ? -ENOMEM : 0;
}

/* Returns ESDB_END, and the reason in *why, if the events made jq halt, crash, or exceed a limit. */
static int run_batch(const struct run *r, struct esdb_text lines, uint32_t count, struct esdb_error *why) {
    struct es_jq *jq = r->schema->jq[r->kind];
    struct es_buffer batch = {0};
    struct es_jq_results results;
    int rc = es_buffer_add(&batch, lines.at, lines.len);
    if (rc == 0)
        rc = es_jq_send(jq, &batch, count, why);
    es_buffer_release(&batch);
    if (rc == 0)
        rc = es_jq_receive(jq, &results, why);
    if (rc != 0) {
        stop(r);
        return rc == ESDB_EUSAGE || rc == ESDB_EDENIED || rc == ESDB_EINVALID ? ESDB_END : rc;
    }
    for (uint32_t i = 0; i < count; i++)
        if (results.verdict[i] == ES_JQ_FAILED || results.output_count[i] != 1) {
            es_fail(why, ESDB_EINVALID, "the jq program stopped: %.*s", (int)results.failure.len, results.failure.at);
            return ESDB_END;
        }
    return es_buffer_add(r->answers, results.output.at, results.output.len);
}

/* If the batch as a whole fails, each event is run by itself: only those that fail again are lost. */
static int run(const struct run *r, struct esdb_text lines, uint32_t count, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = start(r, err);
    if (rc == 0)
        rc = run_batch(r, lines, count, &why);
    es_pass_on(err, rc, &why);
    if (rc != ESDB_END)
        return rc;
    if (count == 1)
        return put_failure(r->answers, (struct esdb_text){why.text, strlen(why.text)});
    for (rc = 0; rc == 0 && lines.len > 0;) {
        struct esdb_text line = es_take_line(&lines);
        rc = run(r, (struct esdb_text){line.at, line.len + 1}, 1, err);
    }
    return rc;
}

int es_schema_run_jq(esdb_schemas *s, struct es_schema *schema, enum es_program_kind kind, struct esdb_text lines,
                     uint32_t count, struct es_buffer *answers, struct esdb_error *err) {
    struct run r = {s, schema, kind, answers};
    int rc = run(&r, lines, count, err);
    if (s->running > RUNNING_MAX)
        stop(&r);
    return rc;
}
