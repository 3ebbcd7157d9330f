/* sub_show.c: esdb-sub list, info, lag, check and exists. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/output/text_table.h"
#include "cmd/process/served.h"
#include "cmd/select/consistency.h"
#include "cmd/sub/sub.h"
#include "format/system_streams.h"
#include "libcore/subscription/failing.h"
#include "libcore/subscription/lost_selector.h"
#include "libcore/subscription/park_mode.h"

#define HOLDER_ROOM 300 /* for a process id and a host name */

/* A subscription to print. */
struct shown {
    esdb_subscription *sub; /* owned; NULL: it could not be opened */
    struct esdb_subscription_info info;
    struct esdb_subscription_lag lag;
    uint64_t parked;        /* number of events parked now */
    bool is_parked_unknown; /* in the table of list, which still shows the subscription */
    struct es_failing failing;
    struct es_buffer park_command; /* for that event */
};

/* What check has found so far. */
struct verdict {
    uint64_t count, over, warned, parked, failing, worst;
    char worst_name[256];
    bool is_stale; /* the store is a node that is not up to date, so the lags may be greater */
};

static uint64_t seconds_behind(const struct esdb_subscription_lag *lag) {
    uint64_t now = es_clock_us();

    return lag->epoch_us > 0 && now > lag->epoch_us ? (now - lag->epoch_us) / 1000000 : 0;
}

/* ---- one subscription ---- */

static void put_holding(struct es_buffer *b, const struct esdb_subscription_info *i) {
    es_put_bool(b, "held", i->held);
    if (i->host.len == 0) {
        es_put_null(b, "holder");
    } else {
        es_put_object(b, "holder");
        es_put_text(b, "host", i->host);
        es_put_number(b, "pid", i->pid);
        es_put_number(b, "since_us", i->since_us);
        es_put_end(b);
    }
    es_put_number(b, "epoch", i->epoch);
    if (i->node) {
        es_put_formatted(b, "node", "%016llx", (unsigned long long)i->node);
        es_put_number(b, "lease_ms", i->lease_ms);
        es_put_number(b, "lease_left_ms", i->lease_left_ms);
    }
    es_put_number(b, "created_us", i->created_us);
    es_put_number(b, "saved_us", i->saved_us);
}

/* A token may allow reading a subscription, but not its events, which a reason may quote. */
static bool may_show_events(void) {
    return !cmd_client_variable("TOKEN") || cmd_client_variable("reads_all");
}

static void put_failing(struct es_buffer *b, const struct shown *s) {
    const struct esdb_parked *p = &s->failing.event;

    es_put_object(b, "failing");
    es_put_number(b, "position", p->position);
    es_put_number(b, "attempts", p->attempts);
    if (may_show_events()) {
        es_put_text(b, "stream_id", p->stream_id);
        es_put_number(b, "version", p->version);
        es_put_text(b, "reason", p->reason);
        if (p->stderr_tail.len > 0)
            es_put_text(b, "stderr", p->stderr_tail);
    }
    es_put_text(b, "park_command", cmd_buffer_text(&s->park_command));
    es_put_end(b);
}

static void print_json(const struct shown *s, enum sub_action action) {
    const struct esdb_subscription_info *i = &s->info;
    struct es_buffer *b = cmd_record();

    es_put_text(b, "name", i->name);
    es_put_number(b, "checkpoint", i->position);
    if (action != LIST) {
        es_put_number(b, "head", s->lag.end_position);
        es_put_number(b, "lag", s->lag.events);
        es_put_number(b, "lag_seconds", seconds_behind(&s->lag));
        es_put_number(b, "parked", s->parked);
    }
    if (s->failing.texts)
        put_failing(b, s);
    if (action == LIST || action == INFO)
        put_holding(b, i);
    if (action == INFO && i->parts > 0) {
        es_put_number(b, "parts", i->parts);
        es_put_number(b, "parts_held", i->parts_held);
        es_put_bool(b, "group", i->group);
        if (i->group)
            es_put_number(b, "members", i->members);
    }
    if (action == INFO) {
        es_put_number(b, "start", i->start);
        es_put_number(b, "delivered", i->counts.delivered);
        es_put_number(b, "retried", i->counts.retried);
        es_put_number(b, "parked_ever", i->counts.parked);
        es_put_number(b, "dropped", i->counts.dropped);
        es_put_number(b, "warned", i->counts.warned);
    }
    if (action == INFO && es_sub_park_mode(s->sub) != ES_PARK_EVENT)
        es_put_string(b, "park", es_park_mode_name(es_sub_park_mode(s->sub)));
    if (action == LIST || action == INFO)
        es_put_json(b, "selector", i->selector);
    cmd_print_record(b);
}

static void put_time(struct cmd_out *out, uint64_t epoch_us) {
    char text[CMD_TIME_ROOM];

    cmd_out_add(out, text, cmd_put_time(text, epoch_us));
}

static struct esdb_text name_holder(const struct esdb_subscription_info *i, char room[HOLDER_ROOM]) {
    if (i->host.len == 0)
        return fmt_text(i->held ? "yes" : "-");
    snprintf(room, HOLDER_ROOM, "%s%llu@%.*s%s", i->held ? "" : "(", (unsigned long long)i->pid, (int)i->host.len,
             i->host.at, i->held ? "" : ")");
    return fmt_text(room);
}

static void put_failing_lines(struct cmd_out *out, const struct shown *s) {
    const struct esdb_parked *p = &s->failing.event;

    cmd_out_printf(out, "%-12s position %llu, at least %u attempts", "failing", (unsigned long long)p->position,
                   p->attempts);
    if (may_show_events()) {
        cmd_out_text(out, ", in ");
        cmd_out_plain(out, p->stream_id);
        cmd_out_text(out, ": ");
        cmd_out_plain(out, p->reason);
    }
    cmd_out_printf(out, "\n%-12s stop the consumer, and run: ", "to park it");
    cmd_out_plain(out, cmd_buffer_text(&s->park_command));
    cmd_out_text(out, "\n");
}

static void put_page(struct cmd_out *out, const struct shown *s) {
    const struct esdb_subscription_info *i = &s->info;
    char holder[HOLDER_ROOM];

    cmd_out_printf(out, "%-12s ", "subscription");
    cmd_out_plain(out, i->name);
    cmd_out_printf(out, "\n%-12s ", "selector");
    cmd_out_plain(out, i->selector);
    if (es_sub_park_mode(s->sub) != ES_PARK_EVENT)
        cmd_out_printf(out, "\n%-12s %s", "park", es_park_mode_name(es_sub_park_mode(s->sub)));
    cmd_out_printf(out, "\n%-12s %llu of %llu\n%-12s %llu events, %llu s\n%-12s ", "checkpoint",
                   (unsigned long long)i->position, (unsigned long long)s->lag.end_position, "lag",
                   (unsigned long long)s->lag.events, (unsigned long long)seconds_behind(&s->lag), "holder");
    cmd_out_plain(out, name_holder(i, holder));
    if (i->group)
        cmd_out_printf(out, "\n%-12s %u, %u of them held by %u processes", "parts", i->parts, i->parts_held,
                       i->members);
    else if (i->parts > 0)
        cmd_out_printf(out, "\n%-12s %u, %u of them held", "parts", i->parts, i->parts_held);
    if (i->since_us) {
        cmd_out_text(out, i->held ? " since " : " (gone), since ");
        put_time(out, i->since_us);
    }
    if (i->node && i->lease_ms)
        cmd_out_printf(out, "\n%-12s %.1f s of %.1f s left, on node %016llx", "lease", (double)i->lease_left_ms / 1000,
                       (double)i->lease_ms / 1000, (unsigned long long)i->node);
    cmd_out_printf(out, "\n%-12s %llu delivered, %llu retried, %llu parked (%llu now), %llu dropped\n%-12s ", "events",
                   (unsigned long long)i->counts.delivered, (unsigned long long)i->counts.retried,
                   (unsigned long long)i->counts.parked, (unsigned long long)s->parked,
                   (unsigned long long)i->counts.dropped, "created");
    put_time(out, i->created_us);
    cmd_out_printf(out, ", from position %llu\n%-12s ", (unsigned long long)i->start, "saved");
    put_time(out, i->saved_us);
    cmd_out_text(out, "\n");
    if (s->failing.texts)
        put_failing_lines(out, s);
}

static void put_list_row(struct cmd_out *out, const struct shown *s) {
    static const struct cmd_table_column columns[] = {{.title = "checkpoint", .is_number = true},
                                                      {.title = "lag", .is_number = true},
                                                      {.title = "parked", .is_number = true},
                                                      {.title = "name", .most = FMT_NAME_ROOM},
                                                      {.title = "holder"}};
    const struct esdb_subscription_info *i = &s->info;
    char position[20], lag[20], parked[20], holder[HOLDER_ROOM];
    const struct esdb_text row[] = {
        {position, cmd_put_number(position, i->position)},
        s->lag.damage.code != 0 ? fmt_text("stuck") : (struct esdb_text){lag, cmd_put_number(lag, s->lag.events)},
        s->is_parked_unknown ? fmt_text("?") : (struct esdb_text){parked, cmd_put_number(parked, s->parked)},
        i->name,
        i->held ? name_holder(i, holder) : fmt_text("-"),
    };

    cmd_table_row(out, columns, sizeof row / sizeof *row, row, '\n');
}

static void put_lag_row(struct cmd_out *out, const struct shown *s) {
    cmd_out_printf(out, "%12llu %8llu %8llu  ", (unsigned long long)s->lag.events,
                   (unsigned long long)seconds_behind(&s->lag), (unsigned long long)s->parked);
    cmd_out_plain(out, s->info.name);
    cmd_out_text(out, "\n");
}

/* ---- all requested subscriptions ---- */

/* Counting may read much of the log, so the list for programs goes without. */
static bool shows_lag(const struct sub_request *r) {
    return r->action != LIST || !r->json;
}

static int find_failing(esdb *db, struct shown *s, struct esdb_error *err) {
    const char *store = cmd_client_variable("ROUTE") ? "STORE" : cmd_store_label(db);
    int rc = s->lag.events > 0 ? es_failing_find(s->sub, &s->failing, err) : 0;

    if (s->failing.texts)
        es_failing_add_command(&s->park_command, store, s->sub, &s->failing.event);
    return rc;
}

static int look(esdb *db, const struct sub_request *r, struct shown *s, struct esdb_error *err) {
    struct esdb_parked_entry *list;
    size_t count;
    int rc = esdb_subscription_info(s->sub, &s->info, err);

    if (rc != 0 || !shows_lag(r))
        return rc;
    if ((rc = esdb_parked_list(db, s->info.name, &list, &count, err)) != 0) {
        s->is_parked_unknown = true;
        return r->action == LIST ? 0 : rc;
    }
    free(list);
    s->parked = count;
    rc = find_failing(db, s, err);
    return r->action == LIST ? 0 : rc;
}

static void judge(const struct sub_request *r, const struct shown *s, struct verdict *v) {
    v->count++;
    v->over += r->has_max && s->lag.events > r->max;
    v->warned += r->has_warn && s->lag.events > r->warn;
    v->parked += s->parked;
    v->failing += s->failing.texts != NULL;
    if (s->lag.events > v->worst) {
        v->worst = s->lag.events;
        memcpy(v->worst_name, s->info.name.at, s->info.name.len);
        v->worst_name[s->info.name.len] = '\0';
    }
}

/* Says what stops a subscription. Returns an exit status; 0 for a route, where any other would void all the lags. */
static int report_stop(const struct shown *s) {
    const struct esdb_error *why = &s->lag.damage;

    if (why->code == 0)
        return 0;
    cmd_message("%.*s: is stuck: %s", (int)s->info.name.len, s->info.name.at, why->text);
    return cmd_client_variable("ROUTE") ? 0 : esdb_exit_status(why->code);
}

static int show_one(esdb *db, const struct sub_request *r, struct shown *s, struct verdict *v) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    int rc = look(db, r, s, &err);

    if (rc != 0)
        return cmd_report(rc, &err);
    judge(r, s, v);
    if (r->json && !r->nagios)
        print_json(s, r->action);
    else if (r->action == INFO)
        put_page(out, s);
    else if (r->action == LIST)
        put_list_row(out, s);
    else if (!r->nagios)
        put_lag_row(out, s);
    if (s->failing.texts && !r->json && !r->nagios && r->action != INFO)
        es_hint("%.*s is held up by position %llu, which keeps failing; esdb-sub info says why, and how to park it",
                (int)s->info.name.len, s->info.name.at, (unsigned long long)s->failing.event.position);
    return r->action == LIST ? 0 : report_stop(s); /* the status of list must not depend on the terminal */
}

/* Determines the lag of all open subscriptions together, so that events for the same selector are counted only once. */
static int find_lags(struct shown *shown, size_t n) {
    esdb_subscription **sub = cmd_alloc(n * sizeof(esdb_subscription *) + 1);
    struct esdb_subscription_lag *lag = cmd_alloc(n * sizeof *lag + 1);
    struct esdb_error err = {0};
    size_t count = 0;
    int rc;

    for (size_t i = 0; i < n; i++)
        if (shown[i].sub)
            sub[count++] = shown[i].sub;
    rc = esdb_subscription_lags(sub, count, lag, &err);
    while (rc == 0 && n-- > 0)
        if (shown[n].sub)
            shown[n].lag = lag[--count];
    free(sub);
    free(lag);
    return cmd_report(rc, &err);
}

static void put_lag_titles(const struct sub_request *r) {
    struct cmd_out *out = cmd_stdout();

    if (r->json || r->nagios || r->action == INFO || r->action == LIST)
        return;
    cmd_out_color(out, CMD_DIM);
    cmd_out_text(out, "         lag  seconds   parked  name\n");
    cmd_out_color(out, CMD_PLAIN);
}

/* Prints the line of a Nagios plugin, and returns its exit status. */
static int nagios(const struct sub_request *r, const struct verdict *v, int failed) {
    static const char *const words[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    int status = v->warned || v->parked || v->failing ? NAGIOS_WARNING : NAGIOS_OK;
    struct cmd_out *out = cmd_stdout();

    if (v->is_stale)
        status = NAGIOS_UNKNOWN;
    if (failed || v->over)
        status = failed ? NAGIOS_UNKNOWN : NAGIOS_CRITICAL;
    cmd_out_printf(out, "ESDB %s - %s", words[status], v->is_stale ? "this node may be out of date; " : "");
    cmd_out_printf(out, "%llu subscriptions, greatest lag %llu", (unsigned long long)v->count,
                   (unsigned long long)v->worst);
    if (v->worst > 0) {
        size_t len = strlen(v->worst_name);

        cmd_out_text(out, " (");
        cmd_out_advance(out, cmd_make_visible(v->worst_name, len, "", cmd_out_reserve(out, 4 * len)));
        cmd_out_text(out, ")");
    }
    if (v->failing > 0)
        cmd_out_printf(out, ", %llu held up by a failing event", (unsigned long long)v->failing);
    cmd_out_printf(out, ", %llu parked | lag=%llu;", (unsigned long long)v->parked, (unsigned long long)v->worst);
    if (r->has_warn)
        cmd_out_number(out, r->warn);
    cmd_out_text(out, ";");
    if (r->has_max)
        cmd_out_number(out, r->max);
    cmd_out_printf(out, " parked=%llu\n", (unsigned long long)v->parked);
    return status;
}

/* Opens the named subscriptions, or those that were listed, except for any that were removed since. Returns 0 or an
 * exit status. */
static int open_all(esdb *db, const struct sub_request *r, const struct esdb_text *all, char **names, size_t n,
                    struct shown *shown) {
    int status = 0;

    for (size_t i = 0; i < n && (status == 0 || !all); i++) {
        struct esdb_error err = {0};
        const struct esdb_text name = all ? all[i] : fmt_text(names[i]);
        int rc = r->action == LIST ? es_sub_open_even_without_selector(db, name, &shown[i].sub, &err)
                                   : esdb_subscription_open(db, name, 0, &shown[i].sub, &err);
        int failed = rc == 0 || (all && rc == ESDB_ENOTFOUND) ? 0 : cmd_report(rc, &err);

        if (rc != 0)
            shown[i].sub = NULL;
        status = status ? status : failed;
    }
    return status;
}

static void release(struct shown *s) {
    esdb_subscription_close(s->sub);
    free(s->failing.texts);
    es_buffer_release(&s->park_command);
}

int cmd_sub_show(esdb *db, const struct sub_request *r, char **names, int count) {
    struct verdict v = {0};
    struct esdb_text *all = NULL;
    struct shown *shown;
    size_t n = (size_t)count;
    struct esdb_error err = {0};
    int status = 0, failed = 0;

    v.is_stale = shows_lag(r) && cmd_warn_if_stale(db) == ESDB_EUNAVAILABLE;
    cmd_records_begin(r->action == LIST ? "name,checkpoint,held,holder,epoch"
                                        : "name,checkpoint,head,lag,lag_seconds,parked");
    if (count == 0)
        status = cmd_report(esdb_subscription_names(db, &all, &n, &err), &err);
    shown = cmd_alloc((n + 1) * sizeof *shown);
    if (status == 0) {
        put_lag_titles(r);
        status = open_all(db, r, all, names, n, shown);
    }
    if (shows_lag(r))
        failed = find_lags(shown, n);
    status = status ? status : failed;
    for (size_t i = 0; i < n && failed == 0; i++) {
        int one = shown[i].sub ? show_one(db, r, &shown[i], &v) : 0;

        if (i > 0 && r->action == INFO && !r->json)
            cmd_out_text(cmd_stdout(), "\n");
        status = status ? status : one;
    }
    for (size_t i = 0; i < n; i++)
        release(&shown[i]);
    free(shown);
    free(all);
    if (r->nagios)
        return nagios(r, &v, status);
    if (status == 0 && v.over > 0)
        return ES_EXIT_INCOMPLETE;
    if (status == 0 && v.is_stale && (r->action == CHECK || r->has_max))
        return ES_EXIT_UNAVAILABLE;
    return status == 0 && r->exit_status && n == 0 ? ES_EXIT_NOT_FOUND : status;
}

int cmd_sub_exists(esdb *db, const struct sub_request *r, char **names, int count) {
    int status = 0;

    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        esdb_subscription *s = NULL;
        int rc = esdb_subscription_open(db, fmt_text(names[i]), 0, &s, &err);

        esdb_subscription_close(s);
        if (rc == ESDB_ENOTFOUND)
            status = status ? status : ES_EXIT_NOT_FOUND;
        else if (rc != 0)
            status = cmd_report(rc, &err);
        if (r->json && (rc == 0 || rc == ESDB_ENOTFOUND)) {
            struct es_buffer *b = cmd_record();

            es_put_string(b, "name", names[i]);
            es_put_bool(b, "exists", rc == 0);
            cmd_print_record(b);
        }
    }
    return status;
}
