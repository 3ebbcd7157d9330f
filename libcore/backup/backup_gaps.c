#include "libcore/backup/backup_gaps.h"

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/os/calls.h"

/* An audit reads only the manifests of verified archives. They show whether a key names versions of an abandoned history. */
static int audit_keys(esdb *backup, struct es_archive_audit *out, struct esdb_error *err) {
    esdb_archive *own;
    int rc = esdb_archive_open(backup, NULL, ESDB_READ, &own, err);
    if (rc < 0)
        return rc;
    rc = es_archive_audit(backup, &(struct es_audit_request){.depth = ES_AUDIT_KEYS, .verified = own}, out, err);
    esdb_archive_close(own);
    return rc;
}

/* A store that ends earlier than its backup may have the events in its log, or end before them. */
static bool is_needed_by(const struct es_archive_rules *restored, const char *key) {
    const struct es_coverage nothing = {0};
    struct es_archive_entry e;
    return es_archive_entry_parse(key, &e, NULL) < 0 || es_archive_is_needed(&nothing, restored, &e);
}

static int name_gaps(const esdb *backup, const struct es_archive_audit *audit, const struct es_archive_rules *restored,
                     struct esdb_error *err) {
    const char *first = NULL;
    size_t more = 0;
    for (size_t i = 0; i < audit->finding_count; i++) {
        const struct es_audit_finding *f = &audit->findings[i];
        if (f->kind != ES_AUDIT_UNSEEN || (restored && !is_needed_by(restored, f->key)))
            continue;
        if (first)
            more++;
        else
            first = f->key;
    }
    if (more > 0)
        return es_fail(err, ESDB_EINCOMPLETE, "%s: the backup lacks the archive %s, and %zu more", backup->path, first,
                       more);
    return first ? es_fail(err, ESDB_EINCOMPLETE, "%s: the backup lacks the archive %s", backup->path, first) : 0;
}

int es_backup_check_gaps(esdb *backup, esdb *restored, struct esdb_error *err) {
    struct es_archive_audit audit = {0};
    struct es_archive_rules rules = {0};
    struct esdb_error why = {0};
    int rc = audit_keys(backup, &audit, &why);
    if (rc == 0 && restored)
        rc = es_archive_rules_load(restored, &rules, &why);
    if (rc == 0) {
        rc = name_gaps(backup, &audit, restored ? &rules : NULL, &why);
    } else if (!es_is_shortage(rc)) {
        es_warn(ES_WARN_MISSING_ARCHIVES, "not checked: whether the backup has all archives: %s", why.text);
        rc = 0;
    }
    es_archive_rules_release(&rules);
    es_archive_audit_release(&audit);
    return es_pass_on(err, rc, &why);
}
