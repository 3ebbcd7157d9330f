/* findings.h: the one way in which a part of the daemon reports what is wrong with this node.
 *
 * A finding is logged and traced when it begins and when it ends. While it lasts, it is part of the node's answer to
 * every probe, so esdb-cluster check, esdb-cluster health and the metrics show it on all nodes. It describes itself,
 * so neither the other nodes nor the tools need to know its kind. Nothing is stored, and consensus ignores it. */
#ifndef RD_FINDINGS_H
#define RD_FINDINGS_H

#include <stdbool.h>
#include <stddef.h>

struct rd_host;

/* The numbers are sent in reports, and never change. */
enum rd_severity {
    RD_NOTICE = 0,       /* it is shown, but the node and the cluster count as healthy */
    RD_DEGRADED = 1,     /* the node is suspect and the cluster degraded, but the node serves and votes */
    RD_CANNOT_SERVE = 2, /* it also is not ready, and does not count among the voters that are left */
    RD_SPLIT_BRAIN = 3,  /* it serves, but the verdict is split_brain */
};

#define RD_FINDINGS_MAX 8u /* of one node at a time */
#define RD_FINDING_WORD_SIZE 24u
#define RD_FINDING_TEXT_SIZE 320u /* longer texts are cut off */

struct rd_finding {
    enum rd_severity severity;
    char word[RD_FINDING_WORD_SIZE]; /* a-z and _ */
    char problem[RD_FINDING_TEXT_SIZE], advice[RD_FINDING_TEXT_SIZE];
};

struct rd_findings {
    struct rd_finding at[RD_FINDINGS_MAX]; /* the gravest first */
    size_t count;
};

/* Both are for the event loop only, and cheap enough to be called on every tick. */

/* Begins the finding `word`, or updates it, which is logged only if its severity changes. The problem follows the name
 * of the node: "has a disk that hangs". The advice is read on other nodes, too, so it names this one: "check the disk
 * of NODE", where NODE is replaced by the name. */
__attribute__((format(printf, 5, 6))) void rd_finding_set(struct rd_host *host, const char *word,
                                                          enum rd_severity severity, const char *advice,
                                                          const char *problem_format, ...);
/* Ends it; harmless if it has not begun. */
void rd_finding_clear(struct rd_host *host, const char *word);

/* Returns the gravest finding that has at least this severity; NULL: none. */
const struct rd_finding *rd_findings_gravest(const struct rd_findings *all, enum rd_severity at_least);
/* Returns a finding because of which the node cannot serve; NULL: none. */
const struct rd_finding *rd_findings_obstacle(const struct rd_findings *all);
bool rd_is_finding_word(const char *word);
const char *rd_severity_word(enum rd_severity s); /* "cannot_serve"; esdb-cluster knows these words */

#endif
