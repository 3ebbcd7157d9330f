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

int rd_roster_load(const char *store, const char *name, struct rd_roster *out, struct esdb_error *err) {
    char path[4096], inside[32], text[RD_ROSTER_TEXT_MAX], room[RD_ROSTER_TEXT_MAX];
    snprintf(inside, sizeof inside, "raft/%s", name);
    snprintf(path, sizeof path, "%s/%s", store, inside);
    int dir = es_open_directory(store), fd = dir < 0 ? dir : es_openat(dir, inside, O_RDONLY, 0);
    es_close(&dir);
    if (fd == -ENOENT || fd == -ENOTDIR)
        return ESDB_ENOTFOUND;
    ssize_t n = fd < 0 ? fd : es_pread(fd, text, sizeof text, 0);
    es_close(&fd);
    if (n < 0)
        return es_fail(err, (int)n, "%s", path);
    if (!rd_roster_parse(rd_json_object((struct esdb_text){text, (size_t)n}, room), out))
        return es_fail(err, ESDB_EINVALID, "%s: invalid address book", path);
    return 0;
}

static int fill(void *context, int fd) {
    const struct es_buffer *text = context;
    return es_pwrite(fd, text->at, text->len, 0);
}

/* The store may not exist yet, so the handle only knows its directory. */
int rd_roster_save(const char *store, const char *name, const struct rd_roster *r, struct esdb_error *err) {
    struct es_buffer text = {0};
    int folder = -1;
    esdb *db = es_new_handle(store, ESDB_APPEND);
    es_put_object(&text, NULL);
    rd_roster_put(r, &text);
    es_buffer_add_string(&text, "\n");
    int rc = db && es_buffer_check(&text) == 0 ? es_open_store_directory(db, err) : -ENOMEM;
    if (rc == 0)
        rc = es_learn_owner(db, err);
    if (rc == 0)
        rc = es_make_folder(db, "raft", &folder);
    if (rc == 0)
        rc = es_create_durably(db, folder, name, fill, &text);
    es_close(&folder);
    esdb_close(db);
    es_buffer_release(&text);
    return rc < 0 ? es_fail(err, rc, "%s/raft/%s", store, name) : 0;
}
