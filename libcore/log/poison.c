#include "libcore/log/poison.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "libcore/log/shared_head.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"

int es_poison(esdb *db, const char *what, int code, struct esdb_error *err) {
    char text[512];
    struct stat st;
    if (db->head) /* first, so that the error is recorded even if this process dies */
        es_word_set(&db->head->poisoned, 1);
    int len = snprintf(text, sizeof text, "%s: %s (at %llu us since 1970)\n", what, es_strerror(-code),
                       (unsigned long long)es_clock_us());
    if (es_fstatat(db->dir, "poison", &st) == -ENOENT)
        (void)es_create_file(db, db->dir, "poison", text, (size_t)len); /* on a failing disk even this may fail */
    es_head_wake(db);
    return es_fail(err, ESDB_EPOISONED, "%s: I/O error: %s: %s; appends are refused until esdb-verify --repair",
                   db->path, what, es_strerror(-code));
}

int es_write_failed(esdb *db, const char *what, int code, struct esdb_error *err) {
    static const int harmless[] = {
        ENOSPC, EDQUOT, EFBIG,  EMFILE,  ENFILE, ENOMEM, /* a resource is used up */
        EACCES, EPERM,  EROFS,                           /* writing is not allowed */
        EAGAIN, EBUSY,  ENOLCK,                          /* a file is in use, or cannot be locked */
        ENOENT, EEXIST, EISDIR, ENOTDIR, ELOOP,  EXDEV,  /* a name cannot be used */
    };
    bool lost = code > ESDB_EUSAGE; /* only a system call can leave something on disk other than what was written */
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        lost = lost && code != -harmless[i];
    if (!lost)
        return es_fail_at(err, code, "log", 0, "%s: %s; this frame was not written", db->path, what);
    return es_poison(db, what, code, err);
}

int es_check_poison(esdb *db, struct esdb_error *err) {
    int fd = es_openat(db->dir, "poison", O_RDONLY, 0);
    if (fd == -ENOENT && es_head_valid(db) && es_head_poisoned(db)) /* not even the poison file could be written */
        return es_fail(err, ESDB_EPOISONED,
                       "%s: poisoned by an I/O error; appends are refused until esdb-verify --repair", db->path);
    if (fd == -ENOENT)
        return 0;
    char text[256] = "unreadable";
    if (fd >= 0) {
        ssize_t n = es_pread(fd, text, sizeof text - 1, 0);
        text[n > 0 ? n : 0] = '\0';
        text[strcspn(text, "\n")] = '\0';
        es_close(&fd);
    }
    return es_fail_at(err, ESDB_EPOISONED, "poison", 0,
                      "%s: poisoned by an I/O error: %s; appends are refused until esdb-verify --repair", db->path,
                      text);
}
