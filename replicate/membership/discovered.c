/* discovered.c: raft/discovered, the members that the join secret admitted and that the roster does not have yet.
 *
 * The roster is first written when the cluster is formed, but nodes vote before that. Without this file a node that
 * restarts would need the votes of members whose keys and addresses it has forgotten. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "replicate/membership/members.h"

#define FILE_NAME "discovered"

static bool is_only_in_memory(const struct rd_members *m, const char *name) {
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    return !rd_is_configured(m, name) && (!record || !record->has_key);
}

int rd_discovered_save(const struct rd_members *m, struct esdb_error *err) {
    const struct rep_server *s;
    char path[4096];
    if (!m->config->join_secret_file[0] || !m->host->driver || rep_members(m->host->driver, &s) == 0)
        return 0;
    struct rd_roster members = {.incarnation = m->roster.incarnation};
    for (size_t i = 0; i < m->book.count; i++) {
        const struct rd_record record = rd_contacts_record(m, i);
        if (i != m->book.self && rd_member_named(m, record.name) && is_only_in_memory(m, record.name))
            rd_roster_set(&members, &record);
    }
    if (members.count > 0)
        return rd_roster_save(m->host->store, FILE_NAME, &members, err);
    snprintf(path, sizeof path, "%s/raft/" FILE_NAME, m->host->store);
    if (unlink(path) != 0 && errno != ENOENT)
        return es_fail(err, -errno, "%s", path);
    return 0;
}

/* If the file cannot be read, the members may still announce themselves. */
void rd_discovered_load(struct rd_members *m) {
    struct esdb_error err = {0};
    struct rd_roster members;
    if (!m->config->join_secret_file[0])
        return;
    int rc = rd_roster_load(m->host->store, FILE_NAME, &members, &err);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        rd_say(m->host, "%s; ignoring it", err.text);
    if (rc < 0 || members.incarnation != m->roster.incarnation)
        return;
    for (const struct rd_record *r = members.records; r < members.records + members.count; r++)
        if (rd_book_find(&m->book, r->name) == m->book.count)
            rd_contacts_admit(m, r->name, r->public_key, &r->address);
}
