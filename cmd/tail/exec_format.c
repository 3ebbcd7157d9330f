/* exec_format.c: --jq, --output, --fields and -0 with --exec. See tail.h.
 *
 * With --exec the tool itself prints nothing, so the usual printers are used, and their output is collected. Each event is
 * formatted when it is given to a command, in the process that runs the command. */
#include "cmd/output/transform.h"
#include "cmd/process/served.h"
#include "cmd/tail/tail.h"

static struct es_buffer header, printed, failure;

static void collect(const char *at, size_t len) {
    es_buffer_add(&printed, at, len);
}

static int keep_failure(void *context, const struct es_jq_failed_event *failed) {
    (void)context;
    es_buffer_add_text(&failure, failed->reason);
    return 0;
}

static int format(const struct esdb_event *e, struct es_formatted *out) {
    es_buffer_clear(&printed);
    es_buffer_clear(&failure);
    cmd_print_event(cmd_stdout(), e);

    int status = cmd_print_written();

    if (status != 0) /* jq has ended, as after its time limit */
        return status;
    cmd_transform_pass_failures(keep_failure, NULL);
    *out = (struct es_formatted){cmd_buffer_text(&header), cmd_buffer_text(&printed), cmd_buffer_text(&failure)};
    return 0;
}

void cmd_exec_format_begin(struct tail *t) {
    if (cmd_is_served())
        return;

    struct cmd_out *out = cmd_stdout();

    out->sink = collect;
    out->terminal = false;
    out->color = false;
    cmd_print_begin();
    if (cmd_store_is_remote())
        cmd_print_prepare_header();
    cmd_csv_print_header();
    cmd_out_flush(out);
    es_buffer_add_text(&header, cmd_buffer_text(&printed));
    cmd_transform_keep_failures();
    t->o.command.format = format;
    t->o.command.reshapes = !cmd_output_is_json();
}
