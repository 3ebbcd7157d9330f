/* stream_policy.c: esdb-stream set. A policy, a size limit, an archive policy and a declaration of logs are separate records,
 * but are shown together. */
#include <stdio.h>
#include <stdlib.h>

#include "cmd/output/text_table.h"
#include "cmd/process/sizes.h"
#include "cmd/stream/stream_actions.h"
#include "format/system_streams.h"
#include "libcore/append/second_look.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/size_limit.h"

#define AGE_ROOM 32

/* The columns for logs, archives and sizes appear only in a store that needs them. */
enum first_column { LOGS_COLUMN, ARCHIVE_COLUMN, SIZE_COLUMN, AGE_COLUMN };

/* All that is set for one pattern. */
struct pattern_limits {
    struct esdb_policy policy;
    uint64_t max_size;
    bool archives, has_logs;
    const char *directory; /* NULL: the store's own */
};

/* What the store has, and is left to be listed. All lists are in byte order of their patterns. */
struct stored_limits {
    const struct esdb_policy *policies;
    const struct esdb_size_limit *sizes;
    const struct es_archive_policy *archives;
    const struct esdb_text *logs;
    size_t policy_count, size_count, archive_count, log_count;
};

static void print_record(const struct pattern_limits *l) {
    struct es_buffer *b = cmd_record();
    es_put_text(b, "pattern", l->policy.pattern);
    if (l->policy.max_age_us)
        es_put_number(b, "max_age_us", l->policy.max_age_us);
    if (l->policy.max_count)
        es_put_number(b, "max_count", l->policy.max_count);
    if (l->max_size)
        es_put_number(b, "max_size", l->max_size);
    if (l->archives)
        es_put_bool(b, "archive", true);
    if (l->directory)
        es_put_string(b, "archive_directory", l->directory);
    if (l->has_logs)
        es_put_bool(b, "require_snapshot", false);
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

static const char *name_location(const struct pattern_limits *l) {
    return l->directory ? l->directory : "the store";
}

static void print_row(const struct pattern_limits *l, enum first_column first) {
    static const struct cmd_table_column columns[] = {{.title = "logs"},
                                                      {.title = "archived in"},
                                                      {.title = "max size", .is_number = true},
                                                      {.title = "max age", .is_number = true},
                                                      {.title = "max count", .is_number = true},
                                                      {.title = "pattern"}};
    const struct esdb_policy *p = &l->policy;
    char size[CMD_SIZE_ROOM], age[AGE_ROOM], count[20];
    const struct esdb_text row[] = {fmt_text(l->has_logs ? "yes" : "-"),
                                    fmt_text(l->archives ? name_location(l) : "-"),
                                    fmt_text(l->max_size ? cmd_size_as_option(l->max_size, size) : "-"),
                                    fmt_text(p->max_age_us ? name_age(p->max_age_us, age) : "-"),
                                    p->max_count ? (struct esdb_text){count, cmd_put_number(count, p->max_count)}
                                                 : fmt_text("-"),
                                    p->pattern};

    cmd_table_row(cmd_stdout(), columns + first, sizeof row / sizeof *row - first, row + first, '\n');
}

/* Prints the new limits for people. */
static void put_plain(struct cmd_out *out, const struct pattern_limits *l) {
    const struct esdb_policy *p = &l->policy;
    const bool has_policy = p->max_age_us || p->max_count;
    char age[AGE_ROOM], size[CMD_SIZE_ROOM];

    cmd_out_plain(out, p->pattern);
    cmd_out_text(out, has_policy || l->max_size ? ": keeps" : ": no limit of its own");
    if (p->max_count == 1)
        cmd_out_text(out, " the newest event");
    else if (p->max_count)
        cmd_out_printf(out, " the newest %llu events", (unsigned long long)p->max_count);
    if (p->max_age_us) {
        cmd_out_text(out, p->max_count ? "" : " events");
        cmd_out_text(out, p->max_count == 1 ? " if it is at most " : " that are at most ");
        cmd_out_text(out, name_age(p->max_age_us, age));
        cmd_out_text(out, " old");
    }
    if (l->max_size)
        cmd_out_printf(out, "%s as far as the whole store fits into %s", has_policy ? "," : " the newest events,",
                       cmd_size_as_option(l->max_size, size));
    if (l->archives) {
        cmd_out_text(out, "; removed events are archived in ");
        cmd_out_plain(out, fmt_text(name_location(l)));
    }
    cmd_out_text(out, l->has_logs ? "; streams without snapshots are logs\n" : "\n");
}

/* Returns a limit of the new policy. One that is not given is dropped, except with --update. */
static uint64_t new_limit(const struct cmd_stream_request *r, bool is_given, uint64_t given, uint64_t old) {
    return is_given ? given : r->update ? old : 0;
}

static void tell_if_dropped(const char *pattern, const char *option, bool is_given, uint64_t old, uint64_t now) {
    if (old && !now && !is_given)
        cmd_message("%s: %s no longer applies (--update keeps it)", pattern, option);
}

static void warn_of_broader_archiving(struct esdb_text own, const struct stored_limits *s) {
    for (size_t i = 0; i < s->archive_count; i++) {
        const struct esdb_text broader = s->archives[i].pattern;
        if (!fmt_text_equal(broader, own) && fmt_is_system(broader) == fmt_is_system(own) &&
            esdb_pattern_match(broader, own))
            es_warn(
                ES_WARN_IGNORED_OPTION,
                "%.*s: --no-archive only takes back its own --archive; the archive policy of %.*s still applies to it",
                (int)own.len, own.at, (int)broader.len, broader.at);
    }
}

static void print_new(struct pattern_limits l) {
    char *absolute = l.directory ? es_resolve_path(l.directory) : NULL;
    if (absolute)
        l.directory = absolute;
    if (cmd_has("json"))
        print_record(&l);
    else if (cmd_stdout()->terminal)
        put_plain(cmd_stdout(), &l);
    free(absolute);
}

static struct pattern_limits changed(const struct cmd_stream_request *r, struct pattern_limits l) {
    if (r->archive || r->no_archive) {
        l.archives = r->archive;
        l.directory = r->directory;
    }
    if (r->has_max_size || r->removes)
        l.max_size = r->max_size;
    if (r->has_max_age || r->has_max_count || r->removes) {
        l.policy.max_age_us = new_limit(r, r->has_max_age, r->max_age_us, l.policy.max_age_us);
        l.policy.max_count = new_limit(r, r->has_max_count, r->max_count, l.policy.max_count);
    }
    l.has_logs = r->declares_logs || (l.has_logs && !r->removes);
    return l;
}

/* A refusal changes nothing. Archiving begins first and ends last, so that no scavenge finds a limit without its archive. */
static int record(esdb *db, const struct cmd_stream_request *r, const struct pattern_limits *l,
                  struct esdb_error *err) {
    const struct esdb_text pattern = l->policy.pattern;
    const struct esdb_size_limit size = {pattern, l->max_size};
    const bool sets_policy = r->has_max_age || r->has_max_count;
    int rc = sets_policy ? es_policy_check(db, &l->policy, err) : 0;
    if (rc == 0 && r->has_max_size)
        rc = es_size_limit_check(db, &size, err);
    if (rc == 0 && r->archive)
        rc = es_archive_policy_set(db, pattern, r->directory, err);
    if (rc == 0 && r->removes)
        rc = esdb_policy_remove(db, pattern, err);
    if (rc == 0 && r->declares_logs)
        rc = esdb_policy_declare_logs(db, pattern, err);
    if (rc == 0 && r->has_max_size)
        rc = esdb_size_limit_set(db, &size, err);
    if (rc == 0 && sets_policy)
        rc = esdb_policy_set(db, &l->policy, err);
    return rc == 0 && r->no_archive ? es_archive_policy_withdraw(db, pattern, err) : rc;
}

static int set(esdb *db, const struct cmd_stream_request *r, const char *pattern, struct pattern_limits old,
               const struct stored_limits *all) {
    struct esdb_error err = {0};
    old.policy.pattern = fmt_text(pattern);
    const struct pattern_limits l = changed(r, old);
    const int rc = record(db, r, &l, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    tell_if_dropped(pattern, "--max-age", r->has_max_age || r->removes, old.policy.max_age_us, l.policy.max_age_us);
    tell_if_dropped(pattern, "--max-count", r->has_max_count || r->removes, old.policy.max_count, l.policy.max_count);
    if (r->no_archive)
        warn_of_broader_archiving(l.policy.pattern, all);
    print_new(l);
    return 0;
}

/* `a` may be absent. */
static struct esdb_text earlier(struct esdb_text a, struct esdb_text b) {
    return a.at && fmt_text_compare(a, b) <= 0 ? a : b;
}

/* Takes the limits of the next pattern from all lists. */
static struct pattern_limits take_next_pattern(struct stored_limits *s) {
    struct esdb_text next = {0};
    if (s->policy_count > 0)
        next = s->policies->pattern;
    if (s->size_count > 0)
        next = earlier(next, s->sizes->pattern);
    if (s->archive_count > 0)
        next = earlier(next, s->archives->pattern);
    if (s->log_count > 0)
        next = earlier(next, *s->logs);

    struct pattern_limits l = {.policy.pattern = next};
    if (s->policy_count > 0 && fmt_text_equal(s->policies->pattern, next)) {
        l.policy = *s->policies++;
        s->policy_count--;
    }
    if (s->size_count > 0 && fmt_text_equal(s->sizes->pattern, next)) {
        l.max_size = s->sizes++->max_size;
        s->size_count--;
    }
    if (s->archive_count > 0 && fmt_text_equal(s->archives->pattern, next)) {
        l.archives = true;
        l.directory = s->archives++->directory;
        s->archive_count--;
    }
    if (s->log_count > 0 && fmt_text_equal(*s->logs, next)) {
        l.has_logs = true;
        s->logs++;
        s->log_count--;
    }
    return l;
}

static int list_or_set(esdb *db, const struct cmd_stream_request *r, const char *pattern, struct stored_limits s) {
    static const char *const fields[] = {
        [LOGS_COLUMN] = "pattern,max_age_us,max_count,max_size,archive,archive_directory,require_snapshot",
        [ARCHIVE_COLUMN] = "pattern,max_age_us,max_count,max_size,archive,archive_directory",
        [SIZE_COLUMN] = "pattern,max_age_us,max_count,max_size",
        [AGE_COLUMN] = "pattern,max_age_us,max_count"};
    const struct stored_limits all = s;
    struct pattern_limits old = {0};
    enum first_column first = s.size_count > 0 ? SIZE_COLUMN : AGE_COLUMN;
    if (s.archive_count > 0)
        first = ARCHIVE_COLUMN;
    if (s.log_count > 0)
        first = LOGS_COLUMN;
    cmd_records_begin(fields[first]);
    while (s.policy_count > 0 || s.size_count > 0 || s.archive_count > 0 || s.log_count > 0) {
        const struct pattern_limits l = take_next_pattern(&s);
        if (!pattern && r->json)
            print_record(&l);
        else if (!pattern)
            print_row(&l, first);
        else if (fmt_text_is(l.policy.pattern, pattern))
            old = l;
    }
    return pattern ? set(db, r, pattern, old, &all) : 0;
}

/* Reads no other pattern, of which there may be one for each stream. */
static int set_alone(esdb *db, const struct cmd_stream_request *r, const char *pattern) {
    const struct esdb_text own = fmt_text(pattern);
    struct esdb_error err = {0};
    struct es_archive_policies archives = {0};
    struct pattern_limits old = {0};
    int rc = es_policy_read(db, own, &old.policy, &err);
    if (rc == 0)
        rc = es_size_limit_read(db, own, &old.max_size, &err);
    if (rc == 0)
        rc = es_log_declaration_read(db, own, &old.has_logs, &err);
    if (rc == 0)
        rc = es_archive_policies_load_one(db, own, &archives, &err);
    for (ES_EACH(es_archive_policy, p, archives.in_force)) {
        old.archives = true;
        old.directory = p->directory;
    }
    const int status = rc < 0 ? cmd_report(rc, &err) : set(db, r, pattern, old, &(struct stored_limits){0});
    es_archive_policies_release(&archives);
    return status;
}

int cmd_stream_policy(esdb *db, const struct cmd_stream_request *r, const char *pattern) {
    const bool is_valid = pattern && *pattern && strlen(pattern) <= FMT_STREAM_ID_MAX;
    struct esdb_error err = {0};
    int rc = r->update ? es_confirm_before_look(db, &err) : 0;
    if (rc < 0)
        return cmd_report(rc, &err);
    if (is_valid && !r->no_archive)
        return set_alone(db, r, pattern);

    struct esdb_policy *policies = NULL;
    struct esdb_size_limit *sizes = NULL;
    struct es_archive_policies archives = {0};
    struct es_log_declarations logs = {0};
    size_t policy_count = 0, size_count = 0;
    rc = esdb_policies(db, &policies, &policy_count, &err);
    if (rc == 0)
        rc = esdb_size_limits(db, &sizes, &size_count, &err);
    if (rc == 0)
        rc = es_archive_policies_load(db, &archives, &err);
    if (rc == 0)
        rc = es_log_declarations_load(db, &logs, &err);
    const struct stored_limits stored = {.policies = policies,
                                         .sizes = sizes,
                                         .archives = (const void *)archives.in_force.at,
                                         .logs = logs.all,
                                         .log_count = logs.count,
                                         .policy_count = policy_count,
                                         .size_count = size_count,
                                         .archive_count = archives.in_force.len / sizeof *stored.archives};
    const int status = rc < 0 ? cmd_report(rc, &err) : list_or_set(db, r, pattern, stored);
    es_archive_policies_release(&archives);
    es_log_declarations_release(&logs);
    free(sizes);
    free(policies);
    return status;
}
