#include "cmd/options/abbreviations.h"

#include <string.h>
#include <unistd.h>

#include "cmd/options/parser.h"
#include "cmd/process/served.h"
#include "libcore/options/value.h"

/* Where a mistaken value is not rejected anyway, as it is after "esdb-read --wait" or "esdb-fold --jq". */
static const struct namesake {
    const char *option;       /* what it is here */
    const char *word, *owner; /* what it is elsewhere */
    enum {
        TIME_BECOMES_STREAM,     /* that is read, and so should exist */
        TIME_BECOMES_NEW_STREAM, /* that may be created */
        SAME_KIND_OF_VALUE,      /* nothing shows what was meant */
    } kind;
} namesakes[] = {
    {"until-end", "until", "esdb-read", TIME_BECOMES_STREAM},
    {"atomic", "at", "esdb-stream", TIME_BECOMES_NEW_STREAM},
    {"max-queue", "max", "esdb-trace", SAME_KIND_OF_VALUE},
    {"cursor-file", "cursor", "esdb-append", SAME_KIND_OF_VALUE},
};

static const struct namesake *namesake_of(const struct cmd_given *g) {
    for (const struct namesake *n = namesakes; n < namesakes + sizeof namesakes / sizeof *namesakes; n++)
        if (g->typed.len > 0 && g->typed.len <= strlen(n->word) && strcmp(g->row->name, n->option) == 0)
            return n;
    return NULL;
}

bool cmd_has_namesake(void) {
    const struct cmd_given *g = cmd_command_line()->given;

    while (g && !namesake_of(g))
        g = g->next;
    return g != NULL;
}

static int check_time(esdb *db, const struct cmd_given *g, const struct namesake *n) {
    const char *word = g->operand_after;
    struct esdb_stream_info info;
    uint64_t epoch_us;

    if (!word || es_parse_time(word, &epoch_us, NULL) != 0)
        return 0;
    const int rc = db ? esdb_stream_info(db, fmt_text(word), &info, NULL) : ESDB_EUNAVAILABLE;
    if (rc == 0) /* a stream for each day, for example */
        return 0;
    const bool is_mistake = rc == ESDB_ENOTFOUND && n->kind == TIME_BECOMES_STREAM;
    char text[ES_WARNING_ROOM];

    snprintf(text, sizeof text,
             "--%s TIME is an option of %s; here --%.*s means --%s, and '%s' a stream%s. If you mean that, write "
             "--%s",
             n->word, n->owner, (int)g->typed.len, g->typed.at, n->option, word,
             rc == ESDB_ENOTFOUND ? " that does not exist" : "", n->option);
    if (is_mistake)
        cmd_message("%s", text);
    else
        es_warn(ES_WARN_DOUBTFUL_ARGUMENT, "%s", text);
    return is_mistake ? ES_EXIT_USAGE : 0;
}

static int check(esdb *db, const struct cmd_given *g, const struct namesake *n) {
    if (n->kind != SAME_KIND_OF_VALUE)
        return check_time(db, g, n);
    if (g->typed.len == strlen(n->word) && isatty(STDERR_FILENO)) /* a script is probably right, and stays silent */
        es_warn(ES_WARN_DOUBTFUL_ARGUMENT, "here --%s means --%s, unlike in %s", n->word, n->option, n->owner);
    return 0;
}

const char *cmd_time_as_stream(void) {
    uint64_t epoch_us;

    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (namesake_of(g) && namesake_of(g)->kind == TIME_BECOMES_STREAM && g->operand_after &&
            es_parse_time(g->operand_after, &epoch_us, NULL) == 0)
            return g->operand_after;
    return NULL;
}

/* A served tool gets whole option names, so its client points the operand out, and has explained the doubt already. Only an
 * operand is looked up, since the client's grants were checked for those. */
static int check_client(esdb *db) {
    const struct cmd_args *args = cmd_command_line()->args;
    const char *word = cmd_client_variable("MAYBE_TIME");
    struct esdb_stream_info info;

    for (int i = 0; word && i < args->count; i++) {
        if (strcmp(args->operands[i], word) != 0 || esdb_stream_info(db, fmt_text(word), &info, NULL) != ESDB_ENOTFOUND)
            continue;
        cmd_message("'%s' is a time, and no stream has that name", word);
        return ES_EXIT_USAGE;
    }
    return 0;
}

int cmd_check_abbreviations(esdb *db) {
    int status = 0;

    for (const struct cmd_given *g = cmd_command_line()->given; g && status == 0; g = g->next)
        if (namesake_of(g))
            status = check(db, g, namesake_of(g));
    return status == 0 && db && cmd_is_served() ? check_client(db) : status;
}
