#include "libcore/files/backup_end.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/os/calls.h"

#define MANIFEST "backup.manifest"
#define END_KEY "\nend_index: "

const char es_unfinished_backup[] = "the backup is incomplete: " MANIFEST " is missing";

bool es_backup_is_unfinished(const esdb *db) {
    struct stat st;
    return db->settings.backup && es_fstatat(db->dir, MANIFEST, &st) == -ENOENT;
}

uint64_t es_backup_end(const esdb *db) {
    char text[1024]; /* the key precedes the list of segments */
    int fd = db->settings.backup ? es_openat(db->dir, MANIFEST, O_RDONLY, 0) : -1;
    ssize_t n = fd < 0 ? 0 : es_pread(fd, text, sizeof text - 1, 0);
    es_close(&fd);
    text[n > 0 ? n : 0] = '\0';
    const char *key = strstr(text, END_KEY);
    return key ? strtoull(key + strlen(END_KEY), NULL, 10) : 0;
}
