/* stream_policy.c: esdb-stream set. A policy, a size limit and an archive policy are separate records, but are shown together. */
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

/* The columns for archives and sizes appear only in a store that needs them. */
enum first_column { ARCHIVE_COLUMN, SIZE_COLUMN, AGE_COLUMN };

/* All that is set for one pattern. */
struct pattern_limits {
    struct esdb_policy policy;
    uint64_t max_size;
    bool archives;
    const char *directory; /* NULL: the store's own */
};

/* What the store has, and is left to be listed. All lists are in byte order of their patterns. */
struct stored_limits {
    const struct esdb_policy *policies;
    const struct esdb_size_limit *sizes;
    const struct es_archive_policy *archives;
    size_t policy_count, size_count, archive_count;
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
    static const struct cmd_table_column columns[] = {{.title = "archived in"},
                                                      {.title = "max size", .is_number = true},
                                                      {.title = "max age", .is_number = true},
                                                      {.title = "max count", .is_number = true},
                                                      {.title = "pattern"}};
    const struct esdb_policy *p = &l->policy;
    char size[CMD_SIZE_ROOM], age[AGE_ROOM], count[20];
    const struct esdb_text row[] = {
        fmt_text(l->archives ? name_location(l) : "-"),
        fmt_text(l->max_size ? cmd_size_as_option(l->max_size, size) : "-"),
        fmt_text(p->max_age_us ? name_age(p->max_age_us, age) : "-"),
        p->max_count ? (struct esdb_text){count, cmd_put_number(count, p->max_count)} : fmt_text("-"), p->pattern};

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
    cmd_out_text(out, "\n");
}

/* Returns the limit that is not given: with --update, the old one; otherwise none, after a message if there was one. */
static uint64_t other_limit(const struct cmd_stream_request *r, const char *option, const char *pattern, uint64_t old) {
    if (old && !r->update)
        cmd_message("%s: %s no longer applies (--update keeps it)", pattern, option);
    return r->update ? old : 0;
}

static void warn_if_covers(struct esdb_text broader, const char *pattern, const char *removal, const char *kind) {
    const struct esdb_text own = fmt_text(pattern);
    if (!fmt_text_equal(broader, own) && fmt_is_system(broader) == fmt_is_system(own) &&
        esdb_pattern_match(broader, own))
        es_warn(ES_WARN_IGNORED_OPTION, "%s: %s; the %s of %.*s still applies to it", pattern, removal, kind,
                (int)broader.len, broader.at);
}

/* A limit of 0 looks like an exemption from broader patterns, but is none. */
static void warn_of_broader_limits(const struct cmd_stream_request *r, const char *pattern,
                                   const struct esdb_policy *now, const struct stored_limits *s) {
    const char *by_zero = "0 only removes its own limit";
    const bool removes_policy = (r->has_max_age || r->has_max_count) && !now->max_age_us && !now->max_count;
    for (size_t i = 0; removes_policy && i < s->policy_count; i++)
        warn_if_covers(s->policies[i].pattern, pattern, by_zero, "policy");
    for (size_t i = 0; r->has_max_size && r->max_size == 0 && i < s->size_count; i++)
        warn_if_covers(s->sizes[i].pattern, pattern, by_zero, "size limit");
    for (size_t i = 0; r->no_archive && i < s->archive_count; i++)
        warn_if_covers(s->archives[i].pattern, pattern, "--no-archive only takes back its own --archive",
                       "archive policy");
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

/* `l` has the old limits. The archive comes first, so that no scavenge finds a new limit without it. The size comes next, because
 * fewer patterns can have one: then a refusal changes nothing. */
static int set(esdb *db, const struct cmd_stream_request *r, const char *pattern, struct pattern_limits l,
               const struct stored_limits *all) {
    struct esdb_error err = {0};
    struct esdb_policy *p = &l.policy;
    int rc = 0;
    p->pattern = fmt_text(pattern);
    if (r->archive || r->no_archive) {
        l.archives = r->archive;
        l.directory = r->directory;
    }
    if (r->archive)
        rc = es_archive_policy_set(db, p->pattern, r->directory, &err);
    if (rc == 0 && r->has_max_size) {
        l.max_size = r->max_size;
        rc = esdb_size_limit_set(db, &(struct esdb_size_limit){p->pattern, l.max_size}, &err);
    }
    if (rc == 0 && (r->has_max_age || r->has_max_count)) {
        p->max_age_us = r->has_max_age ? r->max_age_us : other_limit(r, "--max-age", pattern, p->max_age_us);
        p->max_count = r->has_max_count ? r->max_count : other_limit(r, "--max-count", pattern, p->max_count);
        rc = esdb_policy_set(db, p, &err);
    }
    if (rc == 0 && r->no_archive) /* last, so that no scavenge finds an old limit without its archive */
        rc = es_archive_policy_withdraw(db, p->pattern, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    warn_of_broader_limits(r, pattern, p, all);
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
    return l;
}

static int list_or_set(esdb *db, const struct cmd_stream_request *r, const char *pattern, struct stored_limits s) {
    static const char *const fields[] = {[ARCHIVE_COLUMN] =
                                             "pattern,max_age_us,max_count,max_size,archive,archive_directory",
                                         [SIZE_COLUMN] = "pattern,max_age_us,max_count,max_size",
                                         [AGE_COLUMN] = "pattern,max_age_us,max_count"};
    const struct stored_limits all = s;
    struct pattern_limits old = {0};
    enum first_column first = s.size_count > 0 ? SIZE_COLUMN : AGE_COLUMN;
    if (s.archive_count > 0)
        first = ARCHIVE_COLUMN;
    cmd_records_begin(fields[first]);
    while (s.policy_count > 0 || s.size_count > 0 || s.archive_count > 0) {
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

/* Only a removal needs to know the other patterns, of which there may be one for each stream. */
static bool needs_others(const struct cmd_stream_request *r) {
    return r->no_archive || (r->has_max_size && r->max_size == 0) || (r->has_max_age && r->max_age_us == 0) ||
           (r->has_max_count && r->max_count == 0);
}

static int set_alone(esdb *db, const struct cmd_stream_request *r, const char *pattern) {
    const struct esdb_text own = fmt_text(pattern);
    struct esdb_error err = {0};
    struct es_archive_policies archives = {0};
    struct pattern_limits old = {0};
    int rc = es_policy_read(db, own, &old.policy, &err);
    if (rc == 0)
        rc = es_size_limit_read(db, own, &old.max_size, &err);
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
    if (is_valid && !needs_others(r))
        return set_alone(db, r, pattern);

    struct esdb_policy *policies = NULL;
    struct esdb_size_limit *sizes = NULL;
    struct es_archive_policies archives = {0};
    size_t policy_count = 0, size_count = 0;
    rc = esdb_policies(db, &policies, &policy_count, &err);
    if (rc == 0)
        rc = esdb_size_limits(db, &sizes, &size_count, &err);
    if (rc == 0)
        rc = es_archive_policies_load(db, &archives, &err);
    const struct stored_limits stored = {.policies = policies,
                                         .sizes = sizes,
                                         .archives = (const void *)archives.in_force.at,
                                         .policy_count = policy_count,
                                         .size_count = size_count,
                                         .archive_count = archives.in_force.len / sizeof *stored.archives};
    const int status = rc < 0 ? cmd_report(rc, &err) : list_or_set(db, r, pattern, stored);
    es_archive_policies_release(&archives);
    free(sizes);
    free(policies);
    return status;
}
