/* health.h: how nodes probe each other, and what they conclude.
 *
 *   prober.c       sends a probe and collects its answers
 *   report.c       the layout of an answer, which includes the node's findings (host/findings.h)
 *   node_report.c  answers probes: first from the event loop, then again after a thread has read the store
 *   health.c       probes every node periodically, and keeps its state
 *   survey.c       probes on behalf of esdb-cluster, which compares the reports
 *   status.c       answers its other questions
 *   observe.c      telemetry */
#ifndef RD_HEALTH_H
#define RD_HEALTH_H

#include "replicate/health/report.h"
#include "replicate/host/clients.h"
#include "replicate/membership/members.h"

/* ---- for the rest of the daemon ---- */

struct rd_health;

void rd_health_tick(struct rd_health *h);

/* Returns whether a message is a probe or answers one. A node without a store takes these, too. */
bool rd_health_is_message(const struct rd_message *in);
const char *rd_health_take(struct rd_health *h, const struct rd_message *in);

bool rd_survey_is_question(const char *question);
/* Handles a request of a local client. The answer is passed to rd_client_text unless the client is forgotten first. */
void rd_survey_add(struct rd_health *h, struct rd_client *client, const char *question);
void rd_survey_forget(struct rd_health *h, struct rd_client *client);

/* Returns whether this node lacks frames that another one had committed a second ago, or has not caught up with a
 * leader since it started. */
bool rd_health_is_behind(const struct rd_health *h);

/* False: appends are possible and every configured node takes part, as far as this node knows. */
bool rd_is_unhealthy(const struct rd_health *h, struct rd_diagnosis *out);
/* Returns how many more voters can be lost without losing the quorum, according to the latest probes. */
size_t rd_failure_tolerance(const struct rd_health *h);
/* Returns the findings of a node: this one's at present, another's as of the latest probe. */
const struct rd_findings *rd_findings_of(const struct rd_health *h, size_t peer);
/* Adds the answer, as text, to out. Returns 0, or a code with the reason in the text. */
int rd_status_answer(struct rd_health *h, const char *question, struct es_buffer *out);

void rd_observe_role(const struct rd_members *m); /* reports the node's role, after it has changed */
void rd_observe_tick(struct rd_health *h);        /* reports changes of its health, and shrinks its caches */

/* ---- reports ---- */

const char *rd_condition_word(enum rd_condition c); /* "no_store"; esdb-cluster knows these words */
const char *rd_condition_text(enum rd_condition c); /* "has no store yet" */

/* ---- prober.c ---- */

#define RD_PROBE_SIZE 24u

struct rd_probe {
    /* set by the owner */
    size_t peer;    /* may be this node */
    uint64_t index; /* of the frame to report; 0: the newest committed one */
    bool waits;     /* for a connection */
    void (*done)(struct rd_probe *p);
    void *context;
    /* the result */
    struct rd_report report;
    /* internal */
    struct rd_probe *next;
    uint64_t number, deadline, send_at; /* number 0: not in progress */
};

/* p->done is called later, from the event loop, unless the probe is cancelled first. */
void rd_probe_start(struct rd_health *h, struct rd_probe *p, uint64_t timeout_ms);
void rd_probe_cancel(struct rd_health *h, struct rd_probe *p); /* harmless if it is not in progress */
void rd_probes_tick(struct rd_health *h);
/* Sends this node's report to the node that asked for it, which may be this one. */
void rd_probe_answer(struct rd_health *h, size_t peer, uint64_t number, const struct rd_report *r);

/* ---- node_report.c ---- */

#define RD_REPORTS_MAX 64u /* that wait for a read of the store */

struct rd_reporter {
    struct {
        size_t peer;
        uint64_t number, index;
    } queue[RD_REPORTS_MAX];
    size_t first, count;
    bool working;
    uv_work_t work;
    /* of the thread */
    uint64_t index, checksum;
    int code;
    struct esdb_error err;
};

void rd_report_request(struct rd_health *h, size_t peer, uint64_t number, uint64_t index);
/* Returns this node's condition, as far as it is known without reading the store. */
enum rd_condition rd_own_condition(const struct rd_health *h);

/* ---- health.c ---- */

enum rd_state { RD_UNKNOWN, RD_HEALTHY, RD_SUSPECT, RD_FAILED, RD_STATES };
const char *rd_state_word(enum rd_state s);

struct rd_node_health {
    char name[RD_NAME_MAX + 1]; /* "": it is not probed */
    enum rd_state state;
    uint64_t failures; /* consecutive ones */
    bool has_failed;   /* and has not been healthy since */
    struct rd_report report;
    struct rd_probe probe;
    uint64_t probed_at; /* 0: never */
};

struct rd_survey;

/* The owner sets the first two; the rest starts zeroed. Surveys end with their clients, so there is nothing to release. */
struct rd_health {
    struct rd_host *host;
    struct rd_members *members;
    struct rd_node_health nodes[REP_SERVERS_MAX]; /* in the order of the address book */
    struct rd_probe *probes;                      /* in progress */
    uint64_t number;                              /* of the latest probe */
    struct rd_reporter reporter;
    struct rd_survey *surveys;
    uint64_t samples[2], sampled_at; /* of the committed index, older one first */
    uint64_t goal, goal_at;          /* what a leader has reported as committed, and when; goal 0: reached */
    bool caught_up;                  /* at least once */
    bool knows_health, was_healthy;  /* as last reported to telemetry */
    uint64_t memory_ms;              /* when the caches were last checked */
};

/* Reports that a node has failed, or else recovered. */
void rd_observe_node(struct rd_health *h, const struct rd_node_health *n);

/* Updates the state of a node with the result of a probe. */
void rd_health_note(struct rd_health *h, size_t peer, const struct rd_report *r);

/* Returns whether this node should get requests; otherwise *why completes "this node ...". */
bool rd_health_is_ready(const struct rd_health *h, const char **why);

#endif
