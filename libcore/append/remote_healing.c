#include "libcore/append/remote_healing.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "libcore/append/append_wire.h"
#include "libcore/append/remote.h"
#include "libcore/os/calls.h"

#define REPEAT_MS 1000u /* a reader may meet the same damage for each of many events */

static bool is_repeat(const esdb *db, uint64_t segment) {
    static _Thread_local struct {
        ino_t store;
        uint64_t segment, at;
    } last;
    uint64_t now = es_monotonic_ms();
    if (last.store == db->inode && last.segment == segment && now - last.at < REPEAT_MS)
        return true;
    last.store = db->inode;
    last.segment = segment;
    last.at = now;
    return false;
}

static bool tell(const esdb *db, const char *question, uint64_t number) {
    unsigned char message[ES_WIRE_HEAD + sizeof ES_ASK_EXAMINE_ARCHIVE + 16] = {0};
    int fd = es_connect_local(db->dir, ES_SOCKET);
    if (fd < 0)
        return false;
    size_t size = ES_WIRE_HEAD + (size_t)snprintf((char *)message + ES_WIRE_HEAD, sizeof message - ES_WIRE_HEAD,
                                                  "%s%016llx", question, (unsigned long long)number);
    assert(size < sizeof message);
    fmt_put16(message, ES_WIRE_QUESTION);
    fmt_put32(message + 4, (uint32_t)size);
    bool sent = es_send_all(fd, message, size, 0) >= 0;
    es_close(&fd);
    return sent;
}

void es_tell_daemon_of_damage(const esdb *db, uint64_t segment) {
    if (!is_repeat(db, segment))
        (void)tell(db, ES_ASK_EXAMINE, segment);
}

bool es_tell_daemon_of_damaged_archive(const esdb *db, const char *key) {
    return tell(db, ES_ASK_EXAMINE_ARCHIVE, fmt_checksum(key, strlen(key)));
}

int es_ask_daemon_to_heal(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    char *answer;
    int usual_ms = db->lock_timeout_ms;
    int fd = db->settings.replicated ? es_connect_local(db->dir, ES_SOCKET) : -1;
    if (fd < 0)
        return ESDB_END;
    es_close(&db->daemon);
    db->daemon = fd;
    db->lock_timeout_ms = INT_MAX; /* it reads the whole log */
    int rc = esdb_cluster_ask(db, ES_ASK_HEAL, &answer, &why);
    db->lock_timeout_ms = usual_ms;
    if (rc == ESDB_EUSAGE)
        return ESDB_END;
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    es_notice("%s: %s", db->path, answer);
    free(answer);
    return 0;
}
