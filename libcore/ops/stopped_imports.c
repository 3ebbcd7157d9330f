/* stopped_imports.c: see stopped_imports.h. A file has the status as three digits, a space and the name. A NUL and
 * the refusals may follow. */
#include "libcore/ops/stopped_imports.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/base/buffer.h"
#include "libcore/files/file_names.h"
#include "libcore/files/handle.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define NAME_AT 4
#define NOTE_MAX (64u << 20)

/* Leaves a NUL after the text. Returns 0 or -errno. */
static int read_note(const esdb *db, const char *file, struct es_buffer *text) {
    int fd = es_openat(db->tables, file, O_RDONLY, 0);
    const int rc = fd < 0 ? fd : es_read_all(fd, NOTE_MAX, text);
    es_close(&fd);
    if (rc == 0)
        text->chars[text->len] = '\0';
    return rc;
}

void es_import_note_status(const esdb *db, const char *name, int status, struct esdb_text refusals) {
    char file[ES_NAME_SIZE];
    struct es_buffer was = {0}, now = {0};
    assert(status >= 0 && status <= 255);
    if (db->tables < 0)
        return;
    snprintf(file, sizeof file, ES_STOPPED_IMPORT_PREFIX "%016" PRIx64, fmt_checksum(name, strlen(name)));
    es_buffer_printf(&now, "%03d %s", status, name);
    if (refusals.len > 0) {
        es_buffer_add(&now, "", 1);
        es_buffer_add_text(&now, refusals);
    }
    const int rc = read_note(db, file, &was);
    if (status == 0 && rc != -ENOENT)
        (void)es_unlinkat(db->tables, file);
    else if (status != 0 && !now.failed && (rc != 0 || !fmt_text_equal(es_buffer_text(&was), es_buffer_text(&now))))
        (void)es_create_file(db, db->tables, file, now.chars, now.len);
    es_buffer_release(&was);
    es_buffer_release(&now);
}

struct listing {
    const esdb *db;
    es_on_stopped_import fn;
    void *context;
};

static int visit(void *context, const char *file) {
    const struct listing *l = context;
    struct es_buffer text = {0};
    struct stat st;
    if (!fmt_begins(file, ES_STOPPED_IMPORT_PREFIX) || !es_is_store_file("tables", file))
        return 0;
    int rc = read_note(l->db, file, &text);
    if (rc == 0)
        rc = es_fstatat_with_times(l->db->tables, file, &st);
    if (rc == 0 && strlen(text.chars) > NAME_AT) {
        const size_t len = strlen(text.chars), rest_at = len + (len < text.len);
        l->fn(l->context, &(struct es_stopped_import){text.chars + NAME_AT,
                                                      file,
                                                      (int)strtol(text.chars, NULL, 10),
                                                      (uint64_t)st.st_mtime * 1000000,
                                                      {text.chars + rest_at, text.len - rest_at}});
    }
    es_buffer_release(&text);
    return rc == -ENOENT ? 0 : rc; /* its import has just succeeded */
}

int es_each_stopped_import(const esdb *db, es_on_stopped_import fn, void *context, struct esdb_error *err) {
    const int rc = db->tables < 0 ? 0 : es_list_dir(db->dir, "tables", visit, &(struct listing){db, fn, context});
    return rc < 0 ? es_fail(err, rc, "%s/tables", db->path) : 0;
}
