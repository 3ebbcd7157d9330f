#include "libcore/files/lost_settings.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/os/calls.h"

static int has_frames(void *context, const char *name) {
    const int *log = context;
    unsigned char block[4096];
    uint64_t index;
    if (!es_index_parse(name, &index) || strcmp(name + 16, ".log") != 0)
        return 0;
    if (index != 1)
        return 1;
    int fd = es_openat(*log, name, O_RDONLY, 0);
    ssize_t n = fd;
    for (uint64_t at = FMT_SEGMENT_HEADER_SIZE; n >= 0; at += sizeof block) {
        n = es_pread(fd, block, sizeof block, at);
        if (n <= 0 || !fmt_all_zero(block, (size_t)n))
            break;
    }
    es_close(&fd);
    return n > 0 ? 1 : (int)n;
}

int es_log_holds_frames(int dir) {
    int log = es_opendirat(dir, "log");
    if (log < 0)
        return log == -ENOENT ? 0 : log;
    int rc = es_list_dir(dir, "log", has_frames, &log);
    es_close(&log);
    return rc;
}

int es_fail_lost_settings(const char *path, struct esdb_error *err) {
    return es_fail_at(err, ESDB_ECORRUPT, "store.yaml", 0,
                      "%s: damaged store: log/ contains events, but store.yaml is missing or empty; restore it from a "
                      "copy, or run esdb-init --from-log",
                      path);
}
