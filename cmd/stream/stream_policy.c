/* stream_policy.c: esdb-stream set. */
#include <stdio.h>
#include <stdlib.h>

#include "cmd/output/text_table.h"
#include "cmd/stream/stream_actions.h"

#define AGE_ROOM 32

static void print_record(const struct esdb_policy *p) {
    struct es_buffer *b = cmd_record();
    es_put_text(b, "pattern", p->pattern);
    if (p->max_age_us)
        es_put_number(b, "max_age_us", p->max_age_us);
    if (p->max_count)
        es_put_number(b, "max_count", p->max_count);
    cmd_print_record(b);
}

/* Returns an age as the option accepts it, in the largest unit that divides it. */
static const char *name_age(uint64_t age_us, char room[AGE_ROOM]) {
    static const struct {
        const char *name;
        uint64_t us;
    } units[] = {{"d", UINT64_C(86400000000)}, {"h", UINT64_C(3600000000)}, {"min", 60000000}, {"s", 1000000}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (age_us % units[i].us == 0) {
            snprintf(room, AGE_ROOM, "%llu%s", (unsigned long long)(age_us / units[i].us), units[i].name);
            return room;
        }
    snprintf(room, AGE_ROOM, "%.6fs", (double)age_us / 1e6);
    return room;
}

static void print_row(const struct esdb_policy *p) {
    static const struct cmd_table_column columns[] = {
        {.title = "max age", .is_number = true}, {.title = "max count", .is_number = true}, {.title = "pattern"}};
    char age[AGE_ROOM], count[20];
    const struct esdb_text row[] = {
        fmt_text(p->max_age_us ? name_age(p->max_age_us, age) : "-"),
        p->max_count ? (struct esdb_text){count, cmd_put_number(count, p->max_count)} : fmt_text("-"), p->pattern};

    cmd_table_row(cmd_stdout(), columns, sizeof row / sizeof *row, row, '\n');
}

/* Prints the new policy for people. */
static void put_plain(struct cmd_out *out, const struct esdb_policy *p) {
    char age[AGE_ROOM];

    cmd_out_plain(out, p->pattern);
    cmd_out_text(out, p->max_age_us || p->max_count ? ": keeps" : ": no limit");
    if (p->max_count)
        cmd_out_printf(out, " the newest %llu events", (unsigned long long)p->max_count);
    if (p->max_age_us) {
        cmd_out_text(out, p->max_count ? " that are at most " : " events that are at most ");
        cmd_out_text(out, name_age(p->max_age_us, age));
        cmd_out_text(out, " old");
    }
    cmd_out_text(out, "\n");
}

/* Returns the limit that is not given: with --update, the old one; otherwise none, after a message if there was one. */
static uint64_t other_limit(const struct cmd_stream_request *r, const char *option, const char *pattern, uint64_t old) {
    if (old && !r->update)
        cmd_message("%s: %s no longer applies (--update keeps it)", pattern, option);
    return r->update ? old : 0;
}

static int set(esdb *db, const struct cmd_stream_request *r, const char *pattern, const struct esdb_policy *old) {
    struct esdb_error err = {0};
    struct esdb_policy p = {fmt_text(pattern), r->max_age_us, r->max_count};
    if (old && !r->has_max_age)
        p.max_age_us = other_limit(r, "--max-age", pattern, old->max_age_us);
    if (old && !r->has_max_count)
        p.max_count = other_limit(r, "--max-count", pattern, old->max_count);
    int rc = esdb_policy_set(db, &p, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    if (cmd_has("json"))
        print_record(&p);
    else if (cmd_stdout()->terminal)
        put_plain(cmd_stdout(), &p);
    return 0;
}

int cmd_stream_policy(esdb *db, const struct cmd_stream_request *r, const char *pattern) {
    struct esdb_error err = {0};
    struct esdb_policy *all;
    const struct esdb_policy *old = NULL;
    size_t count;
    int rc = esdb_policies(db, &all, &count, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    cmd_records_begin("pattern,max_age_us,max_count");
    for (size_t i = 0; i < count; i++)
        if (!pattern && r->json)
            print_record(&all[i]);
        else if (!pattern)
            print_row(&all[i]);
        else if (fmt_text_is(all[i].pattern, pattern))
            old = &all[i];
    int status = pattern ? set(db, r, pattern, old) : 0;
    free(all);
    return status;
}
