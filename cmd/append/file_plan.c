/* file_plan.c: see file_plan.h. */
#include "cmd/append/file_plan.h"

#include <inttypes.h>

#include "cmd/append/file_refusals.h"
#include "cmd/common/cmd.h"
#include "libcore/import/log_files/log_names.h"

struct step {
    const char *path, *log, *action;
    const char *original; /* NULL: none */
    bool has_byte;
    uint64_t byte;
    struct es_buffer reason;
};

static void print_step(struct step *step) {
    struct cmd_out *out = cmd_stdout();

    cmd_need_memory(!step->reason.failed);
    if (out->terminal) {
        cmd_out_printf(out, "%-10s  ", step->action);
        cmd_out_plain(out, fmt_text(step->path));
        cmd_out_text(out, ": ");
        cmd_out_plain(out, es_buffer_text(&step->reason));
        cmd_out_text(out, "\n");
    } else {
        struct es_buffer *record = cmd_record();

        es_put_string(record, "path", step->path);
        es_put_string(record, "action", step->action);
        es_put_number_or_null(record, "byte", step->has_byte, step->byte);
        es_put_string(record, "copy_of", step->original);
        es_put_string(record, "log", step->log);
        es_put_text(record, "reason", es_buffer_text(&step->reason));
        cmd_print_record(record);
    }
    es_buffer_release(&step->reason);
}

static void plan_new(struct step *step, const struct es_file *f) {
    step->action = "new";
    step->has_byte = true;
    es_buffer_add_string(&step->reason, "is new");
    if (strcmp(f->log, f->path) != 0)
        es_buffer_printf(&step->reason, ", and is named as a rotation of %s", f->log);
    if (f->doubt == ES_DOUBT_SEPARATE)
        es_buffer_printf(&step->reason, "; it begins like %s, but nothing shows it to be a copy", f->other_path);
    if (f->doubt == ES_DOUBT_REPEATS)
        es_buffer_printf(&step->reason, "; it may repeat lines that were imported from %s", f->other_path);
}

static void plan_continuation(struct step *step, const struct es_file *f, const struct es_file_record *r) {
    bool is_unchanged = es_file_is_unchanged(&f->status, &r->status) && f->status.reserved == r->status.reserved;

    step->action = "continue";
    step->has_byte = true;
    step->byte = r->text.bytes;
    bool has_no_more = f->start.is_whole
                           ? f->start.text.bytes == r->text.bytes
                           : f->status.size - f->status.reserved == r->text.bytes && !es_name_is_compressed(f->path);

    if (has_no_more || (is_unchanged && r->state == ES_FILE_FINISHED)) {
        step->action = "done";
        es_buffer_printf(&step->reason, "has nothing after byte %" PRIu64, step->byte);
    } else if (is_unchanged && r->state == ES_FILE_WAITING && f->last_line == ES_LAST_LINE_WAITS) {
        step->action = "wait";
        es_buffer_printf(&step->reason, "waits at byte %" PRIu64 " for the end of its last line", step->byte);
    } else {
        es_buffer_printf(&step->reason, "continues at byte %" PRIu64, step->byte);
    }
    if (!f->is_own)
        es_buffer_printf(&step->reason, ", since it begins with the text imported from %s",
                         *r->path ? r->path : "standard input");
    else if (strcmp(f->path, r->path) != 0)
        es_buffer_printf(&step->reason, "; it was renamed from %s", r->path);
}

/* NULL: it has been forgotten. */
static const char *find_original(const struct es_look *look, const struct es_file *f) {
    if (f->other)
        return f->other->path;
    size_t k = es_look_find_record(look, look->records->at[f->record].original);

    if (k == ES_NO_RECORD)
        return NULL;
    return look->views[k].holder ? look->views[k].holder->path : look->records->at[k].path;
}

static void plan_file(const struct es_look *look, const struct es_file *f) {
    struct step step = {.path = f->path, .log = f->log, .action = "wait"};
    struct es_buffer *reason = &step.reason;

    if (f->verdict == ES_FILE_IS_COPY) {
        step.action = "copy";
        step.original = find_original(look, f);
        es_buffer_printf(reason, "is a copy of %s", step.original ? step.original : "a file that is gone");
    } else if (f->condition != ES_FILE_IS_READABLE && f->condition != ES_FILE_HAS_MOVED) {
        step.action = "unreadable";
        es_buffer_add_string(reason, cmd_log_trouble((const struct cmd_log *)f));
    } else if (f->verdict == ES_FILE_IS_CHANGED) {
        step.action = "changed";
        es_buffer_printf(reason, "no longer begins with the %" PRIu64 " bytes that were imported, and is refused",
                         look->records->at[f->record].text.bytes);
    } else if (f->verdict == ES_FILE_MAY_BE_COPY) {
        es_buffer_printf(reason, "begins like %s, of which it may be a copy that is being made", f->other->path);
    } else if (f->verdict == ES_FILE_MAY_BE_START) {
        es_buffer_printf(reason, "is shorter than what was imported from %s, and may be a fetch that has not ended",
                         look->records->at[f->record].path);
    } else if (f->verdict == ES_FILE_IS_EMPTY) {
        step.action = "done";
        es_buffer_add_string(reason, "is empty");
    } else if (f->is_held) {
        es_buffer_printf(reason, "waits a few seconds, since %s has just been rotated or replaced", f->log);
    } else if (cmd_file_is_refused(look, f)) {
        step.action = "refused";
        es_buffer_printf(reason, "seems to repeat text that was imported%s%s", f->other_path ? " from " : "",
                         f->other_path ? f->other_path : "");
    } else if (f->verdict == ES_FILE_IS_NEW || look->records->at[f->record].flags & ES_FILE_IS_REFUSED) {
        plan_new(&step, f);
    } else {
        plan_continuation(&step, f, &look->records->at[f->record]);
    }
    print_step(&step);
}

static void plan_loss(const struct es_file_record *r, enum es_record_fate fate) {
    struct step step = {.path = r->path, .log = r->log, .action = "lost", .has_byte = true, .byte = r->text.bytes};

    es_buffer_printf(&step.reason, "%s; %" PRIu64 " bytes of it were imported",
                     fate == ES_RECORD_IS_REPLACED ? "was replaced, and the old file is not among --files"
                                                   : "disappeared before it was finished",
                     step.byte);
    print_step(&step);
}

void cmd_print_file_plan(const struct es_look *look) {
    for (size_t k = 0; k < look->records->count; k++) {
        enum es_record_fate fate = look->views[k].fate;

        if ((fate == ES_RECORD_IS_UNFINISHED || fate == ES_RECORD_IS_REPLACED) && *look->records->at[k].path)
            plan_loss(&look->records->at[k], fate);
    }
    for (size_t i = 0; i < look->count; i++)
        plan_file(look, look->files[i]);
}
