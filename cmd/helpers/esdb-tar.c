/* esdb-tar: writes and reads archive files, tar with zstd or lz4, for its only client, libcore/archive/archive_child.c
 * (protocol: archive_wire.h). It is the only program that links libarchive. An archive may come from anywhere, so the
 * process is sandboxed (sandbox.c) before it reads the first byte. It opens no files: contents go to the parent.
 *
 * It accepts only what ARCHIVE.md allows: a sequence of regular files with plain names. */
#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "cmd/helpers/sandbox.h"
#include "cmd/helpers/socket.h"
#include "libcore/archive/archive_wire.h"

#define LZ4_LEVEL_MAX 9u       /* that libarchive accepts */
#define KEPT_MEMORY (16 << 20) /* for the next archive; asking the kernel again costs more than a small archive does */

static struct es_tar_start start;
static char bytes[ES_TAR_DATA_MAX]; /* of the latest message */
static bool input_ended;

static void on_timer(int signal_number) {
    (void)signal_number;
    _exit(ES_TAR_EXIT_TIMEOUT);
}

/* ---- the socket ---- */

static struct es_tar_message get_message(void) {
    struct es_tar_message m;
    socket_get(&m, sizeof m);
    if (m.len > sizeof bytes)
        _exit(ES_TAR_EXIT_PROTOCOL);
    socket_get(bytes, m.len);
    return m;
}

static void put_message(uint32_t kind, const void *at, size_t len) {
    struct es_tar_message m = {kind, (uint32_t)len};
    socket_put(&m, sizeof m);
    socket_put(at, len);
}

static void put_data(const char *at, size_t len) {
    for (size_t n; len > 0; at += n, len -= n) {
        n = len < ES_TAR_DATA_MAX ? len : ES_TAR_DATA_MAX;
        put_message(ES_TAR_DATA, at, n);
    }
}

/* Reports the error and exits. Drains the input first, so that a parent that is still sending gets to read the reply. */
static void __attribute__((noreturn, format(printf, 1, 2))) fail(const char *format, ...) {
    char text[ES_TAR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    put_message(ES_TAR_FAILED, text, len < 0 ? 0 : (size_t)len < sizeof text ? (size_t)len : sizeof text - 1);
    _exit(0);
}

static const char *why(struct archive *a) {
    const char *text = archive_error_string(a);
    return text ? text : "it cannot be read";
}

/* ---- packing ---- */

static ssize_t on_packed(struct archive *a, void *context, const void *at, size_t len) {
    (void)a;
    (void)context;
    put_data(at, len);
    return (ssize_t)len;
}

static void begin_member(struct archive *a, struct archive_entry *entry) {
    struct es_tar_member m;
    memcpy(&m, bytes, sizeof m);
    if (memchr(m.name, '\0', sizeof m.name) == NULL || memchr(m.group, '\0', sizeof m.group) == NULL)
        _exit(ES_TAR_EXIT_PROTOCOL);
    archive_entry_clear(entry);
    archive_entry_set_pathname(entry, m.name);
    archive_entry_set_gname(entry, m.group);
    archive_entry_set_filetype(entry, AE_IFREG);
    archive_entry_set_perm(entry, 0444);
    archive_entry_set_size(entry, (la_int64_t)m.size);
    archive_entry_set_mtime(entry, (time_t)m.seconds, 0);
    if (archive_write_header(a, entry) != ARCHIVE_OK)
        fail("it cannot be packed: %s", why(a));
}

static bool add_filter(struct archive *a) {
    char level[16];
    snprintf(level, sizeof level, "%u", start.lz4 && start.level > LZ4_LEVEL_MAX ? LZ4_LEVEL_MAX : start.level);
    return (start.lz4 ? archive_write_add_filter_lz4(a) : archive_write_add_filter_zstd(a)) == ARCHIVE_OK &&
           (start.level == 0 || archive_write_set_filter_option(a, NULL, "compression-level", level) == ARCHIVE_OK);
}

static void pack(void) {
    struct archive *a = archive_write_new();
    struct archive_entry *entry = archive_entry_new();
    if (!a || !entry)
        fail("no memory");
    if (archive_write_set_format_ustar(a) != ARCHIVE_OK || !add_filter(a) ||
        archive_write_set_bytes_in_last_block(a, 1) != ARCHIVE_OK ||
        archive_write_open2(a, NULL, NULL, on_packed, NULL, NULL) != ARCHIVE_OK)
        fail("it cannot be packed: %s", why(a));
    for (;;) {
        struct es_tar_message m = get_message();
        if (m.kind == ES_TAR_MEMBER && m.len == sizeof(struct es_tar_member))
            begin_member(a, entry);
        else if (m.kind == ES_TAR_DATA) {
            if (archive_write_data(a, bytes, m.len) != (la_ssize_t)m.len)
                fail("it cannot be packed: %s", why(a));
        } else if (m.kind == ES_TAR_END) {
            break;
        } else {
            _exit(ES_TAR_EXIT_PROTOCOL);
        }
    }
    if (archive_write_close(a) != ARCHIVE_OK)
        fail("it cannot be packed: %s", why(a));
    put_message(ES_TAR_END, NULL, 0);
    archive_entry_free(entry);
    archive_write_free(a);
}

/* ---- unpacking ---- */

static ssize_t on_wanted(struct archive *a, void *context, const void **out) {
    (void)a;
    (void)context;
    if (input_ended)
        return 0;
    struct es_tar_message m = get_message();
    if (m.kind == ES_TAR_END)
        input_ended = true;
    else if (m.kind != ES_TAR_DATA)
        _exit(ES_TAR_EXIT_PROTOCOL);
    *out = bytes;
    return m.kind == ES_TAR_END ? 0 : (ssize_t)m.len;
}

static const char *kind_of(struct archive_entry *entry) {
    if (archive_entry_hardlink(entry))
        return "a hard link";
    switch (archive_entry_filetype(entry)) {
    case AE_IFREG:
        return NULL;
    case AE_IFLNK:
        return "a symbolic link";
    case AE_IFDIR:
        return "a directory";
    case AE_IFCHR:
    case AE_IFBLK:
        return "a device";
    case AE_IFIFO:
        return "a pipe";
    default:
        return "of an unknown kind";
    }
}

/* Rejects unsafe members. The parent checks their names. */
static void check(struct archive_entry *entry, struct es_tar_member *m) {
    const char *name = archive_entry_pathname(entry), *group = archive_entry_gname(entry), *kind = kind_of(entry);
    if (!name || strlen(name) >= sizeof m->name)
        fail("a member's name is missing or too long");
    if (kind)
        fail("its member '%s' is %s", name, kind);
    if (strchr(name, '/') || strcmp(name, "..") == 0 || strcmp(name, ".") == 0 || name[0] == '\0')
        fail("its member '%s' is a path", name);
    if (archive_entry_perm(entry) & 07000)
        fail("its member '%s' is setuid, setgid or sticky", name);
    if (archive_entry_sparse_count(entry) > 0)
        fail("its member '%s' is sparse", name);
    if (!archive_entry_size_is_set(entry) || archive_entry_size(entry) < 0)
        fail("its member '%s' has no size", name);
    memcpy(m->name, name, strlen(name) + 1);
    if (group && strlen(group) < sizeof m->group)
        memcpy(m->group, group, strlen(group) + 1);
    m->size = (uint64_t)archive_entry_size(entry);
    m->seconds = archive_entry_mtime(entry) > 0 ? (uint64_t)archive_entry_mtime(entry) : 0;
}

static void put_member(struct archive *a, struct archive_entry *entry) {
    struct es_tar_member m = {0};
    check(entry, &m);
    put_message(ES_TAR_MEMBER, &m, sizeof m);
    for (uint64_t left = m.size; left > 0;) {
        const void *data = NULL;
        size_t len = 0;
        la_int64_t offset = 0;
        const int rc = archive_read_data_block(a, &data, &len, &offset);
        if (rc != ARCHIVE_OK && rc != ARCHIVE_EOF)
            fail("it cannot be unpacked: %s", why(a));
        if (rc == ARCHIVE_EOF || len > left || (uint64_t)offset != m.size - left)
            fail("its member '%s' is cut short", m.name);
        put_data(data, len);
        left -= len;
    }
}

static void unpack(void) {
    struct archive *a = archive_read_new();
    struct archive_entry *entry;
    int rc;
    if (!a)
        fail("no memory");
    input_ended = false;
    /* Read to the very end, to detect trailing data. */
    if (archive_read_support_filter_zstd(a) != ARCHIVE_OK || archive_read_support_filter_lz4(a) != ARCHIVE_OK ||
        archive_read_support_format_tar(a) != ARCHIVE_OK ||
        archive_read_set_options(a, "read_concatenated_archives") != ARCHIVE_OK ||
        archive_read_open(a, NULL, NULL, on_wanted, NULL) != ARCHIVE_OK)
        fail("it is not a tar compressed by zstd or lz4: %s", why(a));
    while ((rc = archive_read_next_header(a, &entry)) == ARCHIVE_OK) {
        int filter = archive_filter_code(a, 0);
        if ((filter != ARCHIVE_FILTER_ZSTD && filter != ARCHIVE_FILTER_LZ4) || archive_filter_count(a) != 2)
            fail("it is not a tar compressed by zstd or lz4");
        put_member(a, entry);
        if (start.task == ES_TAR_UNPACK_FIRST)
            break;
    }
    if (rc != ARCHIVE_OK && rc != ARCHIVE_EOF)
        fail("it cannot be unpacked: %s", why(a));
    if (rc == ARCHIVE_EOF && !input_ended && get_message().kind != ES_TAR_END)
        fail("there is something behind its end");
    input_ended |= rc == ARCHIVE_EOF;
    put_message(ES_TAR_END, NULL, 0);
    while (!input_ended)
        input_ended = get_message().kind == ES_TAR_END;
    archive_read_free(a);
}

/* ---- starting ---- */

/* Exits if the parent has closed the socket. */
static void get_start(void) {
    socket_get(&start, sizeof start);
    if (start.magic != ES_TAR_MAGIC || start.version != ES_TAR_VERSION || start.task > ES_TAR_UNPACK_FIRST)
        _exit(ES_TAR_EXIT_PROTOCOL);
}

int main(void) {
    struct itimerval limit = {.it_value = {.tv_sec = ES_TAR_SECONDS}};
    struct sigaction timer = {.sa_handler = on_timer};

    socket_check("esdb-tar");
    if (!sandbox_begin())
        return ES_TAR_EXIT_PROTOCOL;
    get_start();
    if (!sandbox_parent_lives(start.parent))
        return 0;
#ifdef M_MMAP_THRESHOLD
    mallopt(M_MMAP_THRESHOLD, KEPT_MEMORY);
    mallopt(M_TRIM_THRESHOLD, KEPT_MEMORY);
#endif
    sigaction(SIGPROF, &timer, NULL);
    const char *what = sandbox_enter(ES_TAR_MEMORY);
    if (what)
        fail("cannot sandbox the archive reader on this kernel: %s: %s", what, strerror(errno));
    for (;;) {
        setitimer(ITIMER_PROF, &limit, NULL);
        put_message(ES_TAR_READY, NULL, 0);
        if (start.task == ES_TAR_PACK)
            pack();
        else
            unpack();
        get_start();
    }
}
