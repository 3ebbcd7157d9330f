/* backup_erasures.c: what a restore says about the erasures and revocations that came after the backup. */
#include <inttypes.h>
#include <stdlib.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/config/addresses.h"
#include "cmd/config/config_file.h"

static int is_trusted_issuer(void *context, const struct esdb_access_entry *e) {
    (void)context;
    return !e->revoked;
}

/* Warns if the restored store accepts tokens, since it cannot know what was revoked after the backup. */
static int check_revocations(const char *target) {
    struct esdb_error err = {0};
    esdb_access *access = NULL;
    esdb *db = NULL;
    int rc = esdb_open(target, ESDB_READ, &db, &err);
    if (rc == 0)
        rc = esdb_access_open(db, &access, &err);
    if (rc == 0)
        rc = esdb_access_list(access, is_trusted_issuer, NULL, &err);
    esdb_access_close(access);
    esdb_close(db);
    if (rc == 1)
        es_warn(ES_WARN_UNNAMED,
                "tokens and keys that were revoked after the backup are valid again in %s; "
                "repeat those revocations, or restore with --erasures STORE",
                target);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

static void tell_repeated(const struct es_repeated *r) {
    cmd_message("repeated %" PRIu64 " later erasure%s and %" PRIu64
                " later revocation%s; to undo them instead, restore with --no-erasures",
                r->erasures, r->erasures == 1 ? "" : "s", r->revocations, r->revocations == 1 ? "" : "s");
}

static bool is_configured_by_address(void) {
    const struct cmd_config_entry *entry = cmd_store_entry(NULL);
    const char *store = entry ? entry->value : getenv("ESDB_STORE");
    return store && cmd_is_address(store) && !cmd_store_directory_if_any();
}

int cmd_backup_tell_erasures(const char *target, const struct es_repeated *repeated, bool is_from_store) {
    if (repeated->erasures > 0 || repeated->revocations > 0)
        tell_repeated(repeated);
    if (repeated->knows_original || is_from_store)
        return 0;
    if (is_configured_by_address())
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "the configured store is at an address, so its erasures were not repeated; if it is the backup's "
                "original, restore with --erasures and its directory");
    else if (!cmd_has("quiet") && !cmd_has("json"))
        cmd_out_text(cmd_stdout(),
                     "if anything was erased after the backup, it is back; --erasures STORE prevents that\n");
    return cmd_has("salvage") ? 0 : check_revocations(target);
}
