/* bad_pages.c: reading a mapped page raises SIGBUS if its sector is bad, or if the file was cut short. Only in a sealed
 * segment may such a page become zeros: in the active one, zeros would be taken for the end of the log. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "libcore/files/segment.h"
#include "libcore/os/calls.h"
#include "replicate/fetch/healer.h"

#define LINE_SIZE (RD_PATH_SIZE + 256u)

static _Atomic uint64_t limit;
static struct sigaction earlier;
static uintptr_t page_size;

/* strtoull is not safe in a signal handler. */
static uint64_t take_hex(const char **at) {
    static const char digits[] = "0123456789abcdef";
    uint64_t n = 0;
    for (const char *digit; **at && (digit = strchr(digits, **at)); ++*at)
        n = n << 4 | (uint64_t)(digit - digits);
    return n;
}

/* Returns the segment that a line of /proc/self/maps has at this address; 0: none. */
static uint64_t segment_in(const char *line, uintptr_t address) {
    const char *at = strrchr(line, '/');
    uint64_t from = take_hex(&line);
    if (*line++ != '-' || address < from || address >= take_hex(&line) || !at++)
        return 0;
    uint64_t name = take_hex(&at);
    return strcmp(at, ".log") == 0 || strcmp(at, ".log (deleted)") == 0 ? name : 0;
}

static uint64_t segment_at(uintptr_t address) {
    char block[1024], line[LINE_SIZE];
    uint64_t name = 0;
    size_t len = 0;
    ssize_t n;
    int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    while (name == 0 && (n = read(fd, block, sizeof block)) > 0)
        for (ssize_t i = 0; name == 0 && i < n; i++) {
            if (block[i] == '\n') {
                line[len] = '\0';
                name = segment_in(line, address);
                len = 0;
            } else if (len + 1 < sizeof line) {
                line[len++] = block[i];
            }
        }
    close(fd);
    return name;
}

static void on_bus(int number, siginfo_t *info, void *unused) {
    int saved = errno;
    uintptr_t address = (uintptr_t)info->si_addr;
    uint64_t name = info->si_code == BUS_ADRERR ? segment_at(address) : 0;
    void *page = (void *)(address - address % page_size);
    (void)unused;
    if (name == 0 || name >= limit ||
        mmap(page, page_size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == MAP_FAILED) {
        sigaction(number, &earlier, NULL);
        raise(number);
    }
    errno = saved;
}

static int note_newest(void *newest, const char *file) {
    uint64_t name;
    if (es_index_parse(file, &name) && strcmp(file + 16, ".log") == 0 && name > *(uint64_t *)newest)
        *(uint64_t *)newest = name;
    return 0;
}

void rd_survive_bad_pages(const char *store) {
    const struct sigaction action = {.sa_sigaction = on_bus, .sa_flags = SA_SIGINFO};
    uint64_t newest = 0;
    int dir = es_open_directory(store);
    if (dir >= 0)
        (void)es_list_dir(dir, "log", note_newest, &newest); /* on failure, no segment is known to be sealed */
    es_close(&dir);
    limit = newest;
    if (page_size != 0)
        return;
    page_size = (uintptr_t)sysconf(_SC_PAGESIZE);
    sigaction(SIGBUS, &action, &earlier);
}

void rd_survive_bad_pages_before(uint64_t sealed_before) {
    limit = sealed_before;
}
