/* discovered.c: raft/discovered, the members that the join secret admitted and that the roster does not have yet.
 *
 * The roster is first written when the cluster is formed, but nodes vote before that. Without this file a node that
 * restarts would need the votes of members whose keys and addresses it has forgotten. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "replicate/node/daemon_internal.h"

#define FILE_NAME "discovered"

static bool is_only_in_memory(const struct rd_daemon *d, const char *name) {
    const struct rd_record *record = rd_roster_find(&d->roster, name);
    return !rd_is_configured(d, name) && (!record || !record->has_key);
}

int rd_discovered_save(const struct rd_daemon *d, struct esdb_error *err) {
    const struct rep_server *s;
    char path[4096];
    if (!d->config->join_secret_file[0] || !d->driver || rep_members(d->driver, &s) == 0)
        return 0;
    struct rd_roster members = {.incarnation = d->roster.incarnation};
    for (size_t i = 0; i < d->book.count; i++) {
        const struct rd_record record = rd_contacts_record(d, i);
        if (i != d->book.self && rd_member_named(d, record.name) && is_only_in_memory(d, record.name))
            rd_roster_set(&members, &record);
    }
    if (members.count > 0)
        return rd_roster_save(d->options->store, FILE_NAME, &members, err);
    snprintf(path, sizeof path, "%s/raft/" FILE_NAME, d->options->store);
    if (unlink(path) != 0 && errno != ENOENT)
        return es_fail(err, -errno, "%s", path);
    return 0;
}

/* If the file cannot be read, the members may still announce themselves. */
void rd_discovered_load(struct rd_daemon *d) {
    struct esdb_error err = {0};
    struct rd_roster members;
    if (!d->config->join_secret_file[0])
        return;
    int rc = rd_roster_load(d->options->store, FILE_NAME, &members, &err);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        rd_say(d, "%s; ignoring it", err.text);
    if (rc < 0 || members.incarnation != d->roster.incarnation)
        return;
    for (size_t i = 0; i < members.count; i++)
        if (rd_book_find(&d->book, members.records[i].name) == d->book.count)
            rd_contacts_admit_record(d, &members.records[i]);
}
