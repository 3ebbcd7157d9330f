/* findings.c: this node's findings. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/observe/spans.h"
#include "replicate/host/host.h"

const char *rd_severity_word(enum rd_severity s) {
    static const char *const words[] = {"notice", "degraded", "cannot_serve", "split_brain"};
    return words[s];
}

bool rd_is_finding_word(const char *word) {
    size_t len = strspn(word, "abcdefghijklmnopqrstuvwxyz_");
    return len > 0 && len < RD_FINDING_WORD_SIZE && !word[len];
}

const struct rd_finding *rd_findings_gravest(const struct rd_findings *all, enum rd_severity at_least) {
    return all->count > 0 && all->at[0].severity >= at_least ? &all->at[0] : NULL;
}

const struct rd_finding *rd_findings_obstacle(const struct rd_findings *all) {
    for (const struct rd_finding *f = all->at; f < all->at + all->count; f++)
        if (f->severity == RD_CANNOT_SERVE)
            return f;
    return NULL;
}

static struct rd_finding *find(struct rd_findings *all, const char *word) {
    for (struct rd_finding *f = all->at; f < all->at + all->count; f++)
        if (strcmp(f->word, word) == 0)
            return f;
    return NULL;
}

static void take_out(struct rd_findings *all, struct rd_finding *f) {
    all->count--;
    memmove(f, f + 1, (size_t)(all->at + all->count - f) * sizeof *f);
}

static void insert(struct rd_findings *all, const struct rd_finding *f) {
    size_t at = 0;
    assert(all->count < RD_FINDINGS_MAX);
    while (at < all->count && all->at[at].severity >= f->severity)
        at++;
    memmove(&all->at[at + 1], &all->at[at], (all->count - at) * sizeof *f);
    all->at[at] = *f;
    all->count++;
}

static void put_advice(const char *advice, const char *node, char out[RD_FINDING_TEXT_SIZE]) {
    const char *mark;
    size_t len = 0;
    for (; len < RD_FINDING_TEXT_SIZE && (mark = strstr(advice, "NODE")) != NULL; advice = mark + 4)
        len += (size_t)snprintf(out + len, RD_FINDING_TEXT_SIZE - len, "%.*s%s", (int)(mark - advice), advice, node);
    if (len < RD_FINDING_TEXT_SIZE)
        snprintf(out + len, RD_FINDING_TEXT_SIZE - len, "%s", advice);
}

/* The texts are left out, since they may contain error messages. */
static void trace(const struct rd_host *host, const struct rd_finding *f, const char *state) {
    const struct esdb_span about = {.op = "finding", .store = host->store, .name = fmt_text(host->config->node)};
    esdb_telemetry_note(&about,
                        ESDB_FIELDS(ES_WORD("kind", f->word), ES_WORD("severity", rd_severity_word(f->severity)),
                                    ES_WORD("state", state)));
}

void rd_finding_set(struct rd_host *host, const char *word, enum rd_severity severity, const char *advice,
                    const char *problem_format, ...) {
    struct rd_finding now = {.severity = severity}, *was = find(&host->findings, word);
    va_list args;
    assert(rd_is_finding_word(word));
    snprintf(now.word, sizeof now.word, "%s", word);
    put_advice(advice, host->config->node, now.advice);
    va_start(args, problem_format);
    vsnprintf(now.problem, sizeof now.problem, problem_format, args);
    va_end(args);
    if (was && was->severity == severity) {
        *was = now;
        return;
    }
    if (was)
        take_out(&host->findings, was);
    insert(&host->findings, &now);
    rd_say(host, "%s: this node %s; %s", word, now.problem, now.advice);
    trace(host, &now, "begin");
}

void rd_finding_clear(struct rd_host *host, const char *word) {
    struct rd_finding *f = find(&host->findings, word);
    if (!f)
        return;
    rd_say(host, "%s: resolved", word);
    trace(host, f, "end");
    take_out(&host->findings, f);
}
