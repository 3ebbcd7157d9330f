/* run_access.c: see run_access.h.
 *
 * Whatever is not in the table is refused, so a new option cannot be used by address until it is entered here.
 * No option names a file or a command. */
#include "serve/tools/run_access.h"

#include "serve/auth/rules.h"

/* "name" has no value, "name?" may have one, and "name=" needs one: otherwise the tool would take the next word for it. */
#define SELECTION                                                                                              \
    "all link= literal regex partition= type= where= tag= all-tags id= match= select= select-timeout= upcast " \
    "invert-match "
#define TIME "since= until= as-of= "
#define OUTPUT "output= json fields= jq= jq-timeout= raw-output null "
#define FRESH "consistent wait-for= timeout= "

static const struct {
    const char *tool, *options;
} tools[] = {
    {"esdb-read", SELECTION TIME OUTPUT FRESH
     "color= from= to= versions= limit= first reverse count count-by= sum= any exit-status explain? with-archive"},
    {"esdb-tail",
     SELECTION OUTPUT "color= lines= from= since= until-end heartbeat? name= change group wait if-free "
                      "lease= once exit-status ack= max-queue= overflow= warn-at= pull ack-every= batch= "
                      "window= workers= order= retries= backoff= backoff-max= timeout= stop-timeout= park="},
    {"esdb-fold", SELECTION TIME "color= right init= deep no-finalize skip-invalid per-stream absent= exit-status "
                                 "reduce= sum= count= stats jq-timeout= name= change upto= save-snapshot? no-snapshot "
                                 "with-archive"},
    {"esdb-stream",
     FRESH "color= literal count exit-status json link= at= expect= hard confirm= before= max-age= max-count= update"},
    {"esdb-snapshot", "color= version= metadata= raw history= at= upto= json keep= quiet as-of="},
    {"esdb-sub", SELECTION "color= from= group exit-status max= warn= nagios force every json"},
    {"esdb-trace", OUTPUT "color= all by= max= limit= reverse exit-status"},
    {"esdb-stat", "color= json watch? limit= prometheus"},
};

/* Returns whether a list, separated by spaces, has the word; as above for an option. */
static bool has_word(const char *list, const char *word, bool has_value) {
    size_t len = strlen(word);

    if (strpbrk(word, "?= "))
        return false;
    for (const char *at = list; *at; at += strspn(at, " ")) {
        size_t entry = strcspn(at, " ");

        if (strncmp(at, word, len) == 0 &&
            (entry == len ? !has_value : entry == len + 1 && (at[len] == '?' || (at[len] == '=' && has_value))))
            return true;
        at += entry;
    }
    return false;
}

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
    const char *options = NULL;
    size_t names = 0, links = 0;

    for (size_t i = 0; i < sizeof tools / sizeof *tools; i++)
        if (strcmp(tools[i].tool, tool) == 0)
            options = tools[i].options;
    if (!options)
        return sv_problem(r, 404, ES_EXIT_USAGE, "%s cannot be used with an address", tool);
    for (const struct http_pair *p = r->target.pairs; p < r->target.pairs + r->target.pair_count; p++) {
        if (!has_word(options, p->name, p->value != NULL))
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
