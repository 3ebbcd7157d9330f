/* roster_file.c: raft/book, the newest roster that this node knows, with the addresses at which it last reached the
 * nodes. It may be ahead of the log. Like all of raft/, it is not part of a backup. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "libcore/base/error.h"
#include "libcore/files/handle.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"
#include "replicate/membership/roster.h"

int rd_roster_load_as(const char *store, const char *name, struct rd_roster *out, struct esdb_error *err) {
    char path[4096], inside[32];
    struct rd_document text, object;
    snprintf(inside, sizeof inside, "raft/%s", name);
    snprintf(path, sizeof path, "%s/%s", store, inside);
    int dir = es_open_directory(store), fd = dir < 0 ? dir : es_openat(dir, inside, O_RDONLY, 0);
    es_close(&dir);
    if (fd == -ENOENT || fd == -ENOTDIR)
        return ESDB_ENOTFOUND;
    ssize_t n = fd < 0 ? fd : es_pread(fd, text.at, sizeof text.at, 0);
    es_close(&fd);
    if (n < 0)
        return es_fail(err, (int)n, "%s", path);
    if (!rd_document_read((struct esdb_text){text.at, (size_t)n}, &object) ||
        !rd_roster_parse((struct esdb_text){object.at, object.len}, out))
        return es_fail(err, ESDB_EINVALID, "%s: invalid address book", path);
    return 0;
}

static int fill(void *context, int fd) {
    const struct rd_document *text = context;
    return es_pwrite(fd, text->at, text->len, 0);
}

/* The store may not exist yet, so the handle only knows its directory. */
int rd_roster_save_as(const char *store, const char *name, const struct rd_roster *r, struct esdb_error *err) {
    struct rd_document text = {0};
    int folder = -1;
    esdb *db = es_new_handle(store, ESDB_APPEND);
    rd_document_put(&text, "{");
    rd_roster_put(r, &text);
    rd_document_put(&text, "}\n");
    int rc = db ? es_open_store_directory(db, err) : -ENOMEM;
    if (rc == 0)
        rc = es_learn_owner(db, err);
    if (rc == 0)
        rc = es_make_folder(db, "raft", &folder);
    if (rc == 0)
        rc = es_create_durably(db, folder, name, fill, &text);
    es_close(&folder);
    esdb_close(db);
    return rc < 0 ? es_fail(err, rc, "%s/raft/%s", store, name) : 0;
}

int rd_roster_load(const char *store, struct rd_roster *out, struct esdb_error *err) {
    return rd_roster_load_as(store, "book", out, err);
}

int rd_roster_save(const char *store, const struct rd_roster *r, struct esdb_error *err) {
    return rd_roster_save_as(store, "book", r, err);
}
