/* run_access.c: see run_access.h.
 *
 * An option is refused unless its row says that it may be used by address (libcore/request/option.h). */
#include "serve/tools/run_access.h"

#include "libcore/request/tools.h"
#include "serve/auth/rules.h"

static bool refuse_option(struct http_request *r, const char *name) {
    static const struct {
        const char *name, *why;
    } reasons[] = {
        {"system", "system streams contain data of all streams and commands of the server's host, so no grant covers "
                   "them; use esdb-sub, esdb-snapshot and esdb-stream, or the directory"},
        {"with-archive", "WHERE would name a file or a command of the server's host; omit it to read the store's own "
                         "archives, or use the directory"},
        {"prometheus", "it cannot name a file; redirect the output"},
    };
    const char *why = "the server does not offer it";

    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (strcmp(name, reasons[i].name) == 0)
            why = reasons[i].why;
    return sv_invalid(r, "--%.100s cannot be used with an address: %s", name, why);
}

static bool allow_options(struct http_request *r, const char *tool) {
    const struct es_option_group *options = es_served_tool(tool);
    size_t names = 0, links = 0;

    if (!options)
        return sv_problem(r, 404, ES_EXIT_USAGE, "%s cannot be used with an address", tool);
    for (const struct http_pair *p = r->target.pairs; p < r->target.pairs + r->target.pair_count; p++) {
        if (!es_allows_by_address(options, p->name, p->value != NULL))
            return refuse_option(r, p->name);
        names += strcmp(p->name, "name") == 0;
        links += strcmp(p->name, "link") == 0;
    }
    /* The tool would take the last one, and the checks the first. */
    return (names < 2 && links < 2) || sv_invalid(r, "--%s is given twice", names > 1 ? "name" : "link");
}

bool sv_allow_run(struct http_request *r, const char *tool, size_t operands) {
    if (!allow_options(r, tool))
        return false;
    r->target.pair_count += operands;
    return sv_allow_tool(r, tool);
}
