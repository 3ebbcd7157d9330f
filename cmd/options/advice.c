/* advice.c: see advice.h. */
#include "cmd/options/advice.h"

#include "cmd/options/aliases.h"
#include "cmd/process/process.h"
#include "libcore/base/nearest_name.h"
#include "libcore/options/tools.h"

#define REMEDIES_MAX 2
#define SHARED_WORD_MIN 3 /* letters; "by", "no" and "to" say nothing about what an option does */

/* Returns how well an option fits a word. 0: not at all. */
typedef size_t rating(const struct es_option *o, const char *word);

static bool is_long(const char *word) {
    return word[1] == '-';
}

static bool is_named(const struct es_option *o, const char *word) {
    return is_long(word) ? o->name && strcmp(o->name, word + 2) == 0 : o->short_name == word[1];
}

static size_t rate_other_names(const struct es_option *o, const char *word) {
    return es_has_word(o->other_names, word);
}

static size_t rate_beginning(const struct es_option *o, const char *word) {
    return is_long(word) && word[2] && o->name && fmt_begins(o->name, word + 2);
}

static size_t rate_spelling(const struct es_option *o, const char *word) {
    struct es_nearest_name nearest = {.given = fmt_text(word + 2)};

    if (o->name)
        es_nearest_name_offer(&nearest, fmt_text(o->name));
    return nearest.name[0] ? ES_NEAREST_NAME_MAX - nearest.distance : 0;
}

static const char *next_part(const char *name) {
    name += strcspn(name, "-_");
    return name + strspn(name, "-_");
}

/* Counts the letters of the words that both names have. */
static size_t rate_shared_words(const struct es_option *o, const char *word) {
    size_t letters = 0;

    for (const char *typed = next_part(word); o->name && *typed; typed = next_part(typed)) {
        const size_t len = strcspn(typed, "-_");

        for (const char *part = o->name; *part; part = next_part(part))
            if (len >= SHARED_WORD_MIN && strcspn(part, "-") == len && memcmp(part, typed, len) == 0)
                letters += len;
    }
    return letters;
}

static void add_name(struct es_buffer *b, const struct es_option *o) {
    if (o->name)
        es_buffer_printf(b, "--%s", o->name);
    else
        es_buffer_printf(b, "-%c", o->short_name);
}

/* Follows a name, so that the reader can judge the advice and use it without --help. */
static void add_description(struct es_buffer *b, const struct es_option *o) {
    if (o->argument && o->argument[0] != '[')
        es_buffer_printf(b, " %s", o->argument);
    if (o->actions)
        es_buffer_printf(b, " (with %s)", o->actions);
    es_buffer_printf(b, ": %s", o->help);
}

struct remedies {
    const struct es_option *option[REMEDIES_MAX];
    size_t count;
};

/* Returns the first options with the highest rating. The word itself is no remedy. */
static struct remedies find_best(const struct es_option *const *options, const char *word, rating *rate) {
    struct remedies best = {0};
    size_t highest = 1;

    for (; *options; options++) {
        const size_t fit = is_named(*options, word) ? 0 : rate(*options, word);

        if (fit > highest) {
            highest = fit;
            best.count = 0;
        }
        if (fit == highest && best.count < REMEDIES_MAX)
            best.option[best.count++] = *options;
    }
    return best;
}

static void add_remedies(struct es_buffer *b, const char *introduction, const struct remedies *r) {
    for (size_t i = 0; i < r->count; i++) {
        es_buffer_add_string(b, i == 0 ? introduction : " or ");
        add_name(b, r->option[i]);
    }
}

/* Where one tool does a job that people expect of another. The same name alone proves nothing: --csv is about input in
 * esdb-append, but whoever gives it to esdb-read means the output. */
static const struct referral {
    const char *from, *to;
    const char *options; /* of `to`; NULL: all */
    bool has_letters;    /* a letter means something else in each tool, except in the two that are easily confused */
} referrals[] = {
    {"esdb-tail", "esdb-read", NULL, true},
    {"esdb-read", "esdb-tail", "follow cursor-file name group ack exec exec-loop", true},
    {"esdb-read esdb-tail esdb-snapshot", "esdb-fold", "reduce reduce-file init per-stream save-snapshot", false},
    {"esdb-fold", "esdb-read", "count-by min max mean distinct percentile top top-by", false},
    {"esdb-stat esdb-stream", "esdb-read", "count count-by top", false},
    {"esdb-append", "esdb-read", "parse", false},
    {"esdb-sub", "esdb-tail", "type select once exec exec-loop workers retries backoff park", false},
    {"esdb-scavenge esdb-init", "esdb-stream", "max-age max-count max-size", false},
    {"esdb-stream", "esdb-scavenge", "erase erase-selected compress", false},
};

static const struct es_option *find_referred(const struct referral *r, const char *word) {
    if (!es_has_word(r->from, cmd_tool_name()) || !(is_long(word) || r->has_letters))
        return NULL;
    for (const struct es_option_group *g = es_served_tool(r->to); g->title; g++)
        for (const struct es_option *o = g->options; o->help; o++) {
            const bool does_job = !r->options || (o->name && es_has_word(r->options, o->name));

            if (does_job && (is_named(o, word) || (is_long(word) && rate_other_names(o, word))))
                return o;
        }
    return NULL;
}

static void add_other_tool(struct es_buffer *b, const char *separator, const char *word) {
    for (size_t i = 0; i < sizeof referrals / sizeof *referrals; i++) {
        const char *usual = is_long(word) ? cmd_usual_name(referrals[i].to, CMD_ALIAS_OPTION, word) : NULL;
        const struct es_option *o = find_referred(&referrals[i], usual ? usual : word);

        if (o) {
            es_buffer_printf(b, "%s%s has ", separator, referrals[i].to);
            add_name(b, o);
            add_description(b, o);
            return;
        }
    }
}

/* For what other programs do with an option, and esdb in another way, so that no row can list the word. */
static bool add_other_way(struct es_buffer *b, const char *word) {
    static const struct {
        const char *words, *tools, *advice;
    } ways[] = {
        {"--stream --stream-id --stream-name --topic --category --prefix -s",
         "esdb-append esdb-read esdb-tail esdb-fold esdb-stream esdb-sub esdb-snapshot esdb-scavenge",
         "give the STREAM as an argument, without an option"},
        {"--list --streams --list-streams -L", "esdb-read", "use esdb-stream list"},
        {"--tail", "esdb-read",
         "for the last N events, use esdb-tail -n N --until-end STREAM, or --reverse -n N to get the newest first"},
        {"--format --input-format --log-format", "esdb-append",
         "use --json for JSON, --csv for a table with a header, or --lines for a log of text; esdb-read --parse "
         "combined later splits the lines of nginx or Apache into fields"},
        {"--list --status --lag", "esdb-tail", "use esdb-sub list or esdb-sub lag"},
        {"--name --subscription", "esdb-sub esdb-link", "give the NAME as an argument, after the action"},
        {"--to --position --to-earliest --to-latest", "esdb-sub", "use seek NAME start|end|pos:N|TIME"},
        {"--data --state --file -d", "esdb-snapshot", "save reads the state from standard input"},
        {"--json --pretty", "esdb-fold", "the state is JSON already, and can be piped to jq"},
        {"--store -S", "esdb", "options follow the tool, as in: esdb read -S STORE"},
    };

    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
        if (es_has_word(ways[i].words, word) && es_has_word(ways[i].tools, cmd_tool_name())) {
            es_buffer_printf(b, "; %s", ways[i].advice);
            return true;
        }
    return false;
}

static bool add_equivalent(struct es_buffer *b, const struct es_option *const *options, const char *word) {
    const struct remedies r = find_best(options, word, rate_other_names);

    add_remedies(b, "; use ", &r);
    if (r.count == 1)
        add_description(b, r.option[0]);
    return r.count > 0 || add_other_way(b, word);
}

/* Names the options that begin with the word, except those that are its equivalents. */
static bool add_completions(struct es_buffer *b, const struct es_option *const *options, const char *word,
                            const char *introduction) {
    size_t count = 0;

    for (; *options; options++)
        if (rate_beginning(*options, word) && !is_named(*options, word) && !rate_other_names(*options, word))
            es_buffer_printf(b, "%s--%s", count++ == 0 ? introduction : " or ", (*options)->name);
    if (count > 0)
        es_buffer_add_string(b, "?");
    return count > 0;
}

static bool add_nearest(struct es_buffer *b, const struct es_option *const *options, const char *word) {
    struct remedies near = find_best(options, word, rate_spelling);

    if (near.count == 0)
        near = find_best(options, word, rate_shared_words);
    add_remedies(b, "; did you mean ", &near);
    if (near.count > 0)
        es_buffer_add_string(b, "?");
    return near.count > 0;
}

static void add_advice(struct es_buffer *b, const struct es_option *const *options, const char *word) {
    if (add_equivalent(b, options, word)) {
        add_completions(b, options, word, ". Or did you mean ");
        return;
    }
    const bool has_guess = add_completions(b, options, word, "; did you mean ") || add_nearest(b, options, word);

    add_other_tool(b, has_guess ? " Otherwise, " : "; ", word);
}

void cmd_refuse_option(const struct es_option *const *options, const char *word) {
    struct es_buffer b = {0};

    es_buffer_printf(&b, "unknown option %s", word);
    add_advice(&b, options, word);
    cmd_usage_error("%.*s", (int)b.len, cmd_buffer_text(&b).at);
}

void cmd_refuse_version_number(const struct es_option *const *options) {
    struct es_buffer b = {0};

    es_buffer_add_string(&b, "--version prints the version of esdb, and takes no number");
    add_advice(&b, options, "--version");
    cmd_usage_error("%.*s", (int)b.len, cmd_buffer_text(&b).at);
}
