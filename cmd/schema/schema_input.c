/* schema_input.c: see schema_input.h. */
#include "cmd/schema/schema_input.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/remote/remote_run.h"

enum { STEP = 's', NO_STEP = 'n', CHECK = 'c', EXAMPLE = 'x' };

int cmd_schema_send(const struct esdb_schema *def) {
    struct es_buffer input = {0};

    for (uint32_t i = 0; def->steps && i + 1 < def->version; i++) {
        if (def->steps[i].at)
            sv_packet_add(&input, STEP, def->steps[i]);
        else
            sv_packet_add(&input, NO_STEP, FMT_TEXT(""));
    }
    if (def->check.at)
        sv_packet_add(&input, CHECK, def->check);
    for (size_t i = 0; i < def->example_count; i++)
        sv_packet_add(&input, EXAMPLE, def->examples[i]);
    int status = cmd_run_with_input(true, cmd_buffer_text(&input), NULL);

    es_buffer_release(&input);
    return status;
}

struct esdb_text cmd_schema_input(void) {
    static struct sv_packets input;
    ssize_t n;

    while ((n = sv_packets_read(&input, STDIN_FILENO)) != 0) {
        if (n < 0 && errno != EINTR) {
            cmd_message("standard input: %s", strerror(errno));
            exit(cmd_finish(ES_EXIT_SYSTEM));
        }
    }
    int status = cmd_served_check_input(input.bytes.len);

    if (status != 0)
        exit(cmd_finish(status));
    return cmd_buffer_text(&input.bytes);
}

void cmd_schema_refuse_input(void) {
    cmd_usage_error("the input is not what esdb-schema sends");
}

void cmd_schema_receive(struct esdb_schema *def) {
    static struct esdb_text steps[ESDB_SCHEMA_VERSION_MAX], *examples;
    struct esdb_text rest = cmd_schema_input();
    uint32_t step_count = 0;
    struct sv_packet p;

    def->steps = steps;
    while (sv_packet_take(&rest, &p)) {
        if (p.type == STEP && step_count + 1 < def->version) {
            steps[step_count++] = p.text;
        } else if (p.type == NO_STEP && step_count + 1 < def->version) {
            step_count++;
        } else if (p.type == CHECK && !def->check.at) {
            def->check = p.text;
        } else if (p.type == EXAMPLE && def->example_count < CMD_SCHEMA_EXAMPLES_MAX) {
            def->examples = examples = cmd_grow(examples, (def->example_count + 1) * sizeof *examples);
            examples[def->example_count++] = p.text;
        } else {
            cmd_schema_refuse_input();
        }
    }
    if (rest.len > 0)
        cmd_schema_refuse_input();
}
