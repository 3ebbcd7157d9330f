/* cursor_options.c: see cursor_options.h. */
#include "cmd/append/cursor_options.h"

#include "cmd/config/addresses.h"
#include "cmd/select/consistency.h"

#define TIMEOUT_MS 5000
#define TIMEOUT_MAX_MS 3600000

struct es_cursor_options cmd_cursor_options(const struct esdb_import_options *import) {
    struct es_cursor_options o = {.name = import->resume,
                                  .path = cmd_text("cursor"),
                                  .partition = cmd_text("cursor-per"),
                                  .after = cmd_text("after")};
    struct esdb_error err = {0};

    if (!o.path && (o.partition || o.after))
        cmd_usage_error("%s requires --cursor", o.partition ? "--cursor-per" : "--after");
    if (o.path && es_source_cursor_check(&o, import, &err) != 0)
        cmd_usage_error("%s", err.text);
    return o;
}

/* Returns the name of the import. */
static const char *check_printing(const struct cmd_args *args) {
    struct esdb_import_options import;
    struct esdb_error err = {0};

    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (cmd_was_given(g->row->name) &&
            !es_has_word("print-cursor resume store timeout quiet strict no-warn", g->row->name))
            cmd_usage_error("%s cannot be used with --print-cursor; leave it out", g->option);
    esdb_import_options_init(&import);
    import.resume = cmd_text("resume");
    if (!import.resume || args->count > 0)
        cmd_usage_error("--print-cursor requires --resume NAME, and takes no STREAM");
    if (esdb_import_options_check(&import, &err) != 0)
        cmd_usage_error("%s", err.text);
    if (cmd_store_is_remote())
        cmd_usage_error("--print-cursor cannot be used with an address; import on the store's host");
    return import.resume;
}

int cmd_print_cursor(const struct cmd_args *args) {
    const char *name = check_printing(args);
    uint64_t timeout_ms = cmd_milliseconds_in("timeout", 0, TIMEOUT_MAX_MS, TIMEOUT_MS, "at most 1 hour");
    struct es_buffer lines = {0};
    struct esdb_error err = {0};
    esdb *db;

    cmd_set_needs_touch(false); /* it asks a majority, for as long as --timeout says */

    int status = cmd_open_store(0, &db);

    if (status != 0)
        return status;
    esdb_set_lock_timeout(db, (int)timeout_ms);
    int rc = es_source_cursor_print(db, name, &lines, &err);

    if (rc == 0 && lines.len > 0)
        cmd_out_add(cmd_stdout(), lines.chars, lines.len);
    es_buffer_release(&lines);
    cmd_leave_store(db);
    return cmd_report(rc, &err);
}
