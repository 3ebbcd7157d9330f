/* doctor_report.c: prints findings. See doctor.h. */
#include <assert.h>

#include "cmd/doctor/doctor.h"

#define ADVICE_INDENT "    "
#define COMMAND_INDENT "        "

static const struct {
    const char *word;
    enum cmd_color color;
} states[] = {
    [DOCTOR_OK] = {"ok", CMD_GOOD},           [DOCTOR_NOTE] = {"note", CMD_DIM},
    [DOCTOR_UNKNOWN] = {"unknown", CMD_WARN}, [DOCTOR_WARNING] = {"warning", CMD_WARN},
    [DOCTOR_DAMAGED] = {"damaged", CMD_BAD},
};

/* Control characters are made visible in a file too, so that no name can pose as a line of advice. */
static void put_line(struct cmd_out *out, const char *indent, const char *text) {
    if (!text)
        return;
    const size_t len = strlen(text);
    cmd_out_text(out, indent);
    cmd_out_advance(out, cmd_make_visible(text, len, "", cmd_out_reserve(out, 4 * len)));
    cmd_out_text(out, "\n");
}

static void print_text(const char *check, const struct doctor_finding *f) {
    struct cmd_out *out = cmd_stdout();
    cmd_out_color(out, states[f->state].color);
    cmd_out_printf(out, "%-8s", states[f->state].word);
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_printf(out, " %-14s", check);
    put_line(out, " ", f->text);
    put_line(out, ADVICE_INDENT, f->advice);
    put_line(out, COMMAND_INDENT, f->command);
    put_line(out, ADVICE_INDENT "Last resort: ", f->loss);
    put_line(out, COMMAND_INDENT, f->last_resort);
    if (out->terminal)
        cmd_out_flush(out);
}

static void print_json(const char *check, const struct doctor_finding *f) {
    struct es_buffer *b = cmd_record();
    es_put_string(b, "check", check);
    es_put_string(b, "state", states[f->state].word);
    es_put_string(b, "text", f->text);
    es_put_string(b, "advice", f->advice);
    es_put_string(b, "command", f->command);
    es_put_string(b, "last_resort_advice", f->loss);
    es_put_string(b, "last_resort", f->last_resort);
    cmd_print_record(b);
}

void cmd_doctor_report(struct doctor *d, struct doctor_finding f) {
    assert(f.text && (f.advice || !f.command) && (f.loss || !f.last_resort));
    d->findings++;
    if (f.state > d->worst)
        d->worst = f.state;
    if (d->quiet && f.state <= DOCTOR_NOTE)
        return;
    if (d->json)
        print_json(d->check, &f);
    else
        print_text(d->check, &f);
}

void cmd_doctor_ok(struct doctor *d, const char *text) {
    if (d->findings == 0)
        cmd_doctor_report(d, (struct doctor_finding){DOCTOR_OK, .text = text});
}

void cmd_doctor_note(struct doctor *d, const char *text) {
    cmd_doctor_report(d, (struct doctor_finding){DOCTOR_NOTE, .text = text});
}

bool cmd_doctor_can_rely_on_log(struct doctor *d, bool must_be_current) {
    if (d->has_readable_log && (d->figures.is_up_to_date || !must_be_current))
        return true;
    const char *text = d->has_readable_log ? "not checked, because this node may be out of date"
                                           : "not checked, because of the problem with the log";
    if (!d->quiet || d->worst <= DOCTOR_NOTE) /* with -q, the cause is enough */
        cmd_doctor_report(d, (struct doctor_finding){DOCTOR_UNKNOWN, .text = text});
    return false;
}

void cmd_doctor_failed(struct doctor *d, int code, const struct esdb_error *err) {
    struct doctor_finding f = {DOCTOR_UNKNOWN, .text = err->text[0] ? err->text : esdb_strerror(code)};
    if (code == -EACCES || code == -EPERM)
        f.advice = "Run esdb-doctor as the owner of the store, or as root.";
    if (code == ESDB_ECORRUPT) {
        f.state = DOCTOR_DAMAGED;
        d->may_need_backup = true;
    }
    if (code == ESDB_ECORRUPT && !d->deep) {
        f.advice = "Find all of the damage, and what mends it:";
        f.command = cmd_doctor_text("esdb-doctor --deep %s", d->store);
    }
    cmd_doctor_report(d, f);
}
