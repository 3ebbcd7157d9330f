/* stopped_imports.c: see stopped_imports.h. A file has the status as three digits, a space and the name. */
#include "libcore/ops/stopped_imports.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/files/file_names.h"
#include "libcore/files/handle.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define NAME_AT 4
#define TEXT_SIZE 264 /* the name is part of a stream's name */

/* Returns 0 or -errno. */
static int read_note(const esdb *db, const char *file, char text[TEXT_SIZE]) {
    int fd = es_openat(db->tables, file, O_RDONLY, 0);
    const ssize_t len = fd < 0 ? fd : es_pread(fd, text, TEXT_SIZE - 1, 0);
    es_close(&fd);
    text[len > 0 ? len : 0] = '\0';
    return len < 0 ? (int)len : 0;
}

void es_import_note_status(const esdb *db, const char *name, int status) {
    char file[ES_NAME_SIZE], was[TEXT_SIZE], now[TEXT_SIZE];
    assert(status >= 0 && status <= 255);
    if (db->tables < 0)
        return;
    snprintf(file, sizeof file, ES_STOPPED_IMPORT_PREFIX "%016" PRIx64, fmt_checksum(name, strlen(name)));
    snprintf(now, sizeof now, "%03d %s", status, name);
    const int rc = read_note(db, file, was);
    if (status == 0 && rc != -ENOENT)
        (void)es_unlinkat(db->tables, file);
    else if (status != 0 && strcmp(was, now) != 0)
        (void)es_create_file(db, db->tables, file, now, strlen(now));
}

struct listing {
    const esdb *db;
    es_on_stopped_import fn;
    void *context;
};

static int visit(void *context, const char *file) {
    const struct listing *l = context;
    char text[TEXT_SIZE];
    struct stat st;
    if (!fmt_begins(file, ES_STOPPED_IMPORT_PREFIX) || !es_is_store_file("tables", file))
        return 0;
    int rc = read_note(l->db, file, text);
    if (rc == 0)
        rc = es_fstatat_with_times(l->db->tables, file, &st);
    if (rc == 0 && strlen(text) > NAME_AT)
        l->fn(l->context, &(struct es_stopped_import){text + NAME_AT, file, (int)strtol(text, NULL, 10),
                                                      (uint64_t)st.st_mtime * 1000000});
    return rc == -ENOENT ? 0 : rc; /* its import has just succeeded */
}

int es_each_stopped_import(const esdb *db, es_on_stopped_import fn, void *context, struct esdb_error *err) {
    const int rc = db->tables < 0 ? 0 : es_list_dir(db->dir, "tables", visit, &(struct listing){db, fn, context});
    return rc < 0 ? es_fail(err, rc, "%s/tables", db->path) : 0;
}
