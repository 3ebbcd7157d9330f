#include "libcore/os/pressure_files.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "libcore/os/control_group.h"
#include "libcore/os/descriptors.h"

#define UNLIMITED (UINT64_C(1) << 62) /* version 1 writes "no limit" as a number above this */

/* The files of a control group. */
struct version {
    const char *source, *mount, *usage, *limit, *inactive, *anonymous, *shared, *swap_limit;
    const char *high; /* the limit above which the kernel throttles the group; NULL: there is no such file */
};
static const struct version v2 = {.source = "cgroup2",
                                  .mount = "/sys/fs/cgroup",
                                  .usage = "memory.current",
                                  .limit = "memory.max",
                                  .inactive = "inactive_file ",
                                  .anonymous = "anon ",
                                  .shared = "shmem ",
                                  .swap_limit = "memory.swap.max",
                                  .high = "memory.high"};
static const struct version v1 = {.source = "cgroup1",
                                  .mount = "/sys/fs/cgroup/memory",
                                  .usage = "memory.usage_in_bytes",
                                  .limit = "memory.limit_in_bytes",
                                  .inactive = "total_inactive_file ",
                                  .anonymous = "total_rss ",
                                  .shared = "total_shmem ",
                                  .swap_limit = "memory.memsw.limit_in_bytes"};

static const struct version *const versions[] = {[ES_CGROUP_V1] = &v1, [ES_CGROUP_V2] = &v2};

/* Returns the rest of the first line that begins with `key`; NULL: there is none. */
static const char *after(const char *text, const char *key) {
    for (size_t len = strlen(key); text; text = strchr(text, '\n'), text += text != NULL)
        if (strncmp(text, key, len) == 0)
            return text + len;
    return NULL;
}

/* 0 if there is no such number, as for "max". */
static uint64_t number_after(const char *text, const char *key) {
    const char *at = after(text, key);
    return at ? strtoull(at, NULL, 10) : 0;
}

/* "12.34" is 1234. */
static unsigned hundredths_after(const char *text, const char *key) {
    const char *at = after(text, key);
    char *end;
    if (!at)
        return 0;
    unsigned long whole = strtoul(at, &end, 10);
    return (unsigned)(whole * 100 + (*end == '.' ? strtoul(end + 1, NULL, 10) : 0));
}

static bool read_stall(const char *directory, const char *name, struct esdb_memory *m) {
    char text[ES_KERNEL_TEXT_ROOM];
    if (!es_kernel_text(directory, name, text))
        return false;
    m->stall_some = hundredths_after(text, "some avg10=");
    m->stall_full = hundredths_after(text, "full avg10=");
    return true;
}

static void keep_fuller(struct esdb_memory *m, const char *source, uint64_t used, uint64_t limit) {
    if (limit == 0 || (m->limit > 0 && (double)used / (double)limit <= (double)m->used / (double)m->limit))
        return;
    m->source = source;
    m->used = used;
    m->limit = limit;
}

struct group {
    uint64_t limit, high; /* 0: none; without both, the rest is not set */
    uint64_t usage, inactive;
    uint64_t held; /* what the kernel cannot reclaim without swap */
};

/* Returns whether the directory is a memory control group of that version. */
static bool load_group(const char *directory, const struct version *v, struct group *g) {
    char text[ES_KERNEL_TEXT_ROOM];
    *g = (struct group){0};
    if (!es_kernel_text(directory, v->limit, text))
        return false;
    uint64_t limit = number_after(text, "");
    uint64_t high = v->high && es_kernel_text(directory, v->high, text) ? number_after(text, "") : 0;
    if (limit >= UNLIMITED || (limit == 0 && high == 0) || !es_kernel_text(directory, v->usage, text))
        return true;
    g->limit = limit;
    g->high = high;
    g->usage = number_after(text, "");
    if (es_kernel_text(directory, "memory.stat", text)) {
        g->inactive = number_after(text, v->inactive);
        g->held = number_after(text, v->anonymous) + number_after(text, v->shared);
    }
    return true;
}

static uint64_t minus(uint64_t a, uint64_t b) {
    return a > b ? a - b : 0;
}

static bool read_group(const char *directory, const struct version *v, struct esdb_memory *m) {
    struct group g;
    bool exists = load_group(directory, v, &g);
    keep_fuller(m, v->source, minus(g.usage, g.inactive), g.limit);
    keep_fuller(m, v->source, minus(g.usage, g.inactive), g.high);
    return exists;
}

struct fullest {
    struct esdb_memory *memory;
    bool has_stall; /* from the innermost group that has any */
};

static void find_fullest(void *context, const char *directory, enum es_cgroup_version version) {
    const struct version *v = versions[version];
    struct fullest *f = context;
    read_group(directory, v, f->memory);
    f->has_stall = f->has_stall || read_stall(directory, "memory.pressure", f->memory);
}

/* The machine's stalls include those of other groups at their own limits, so they count only if its memory is scarce. */
static void read_machine(const char *root, bool with_stall, struct esdb_memory *m) {
    char text[ES_KERNEL_TEXT_ROOM];
    if (!es_kernel_text(root, "proc/meminfo", text) || !after(text, "MemAvailable:"))
        return;
    uint64_t total = number_after(text, "MemTotal:") << 10, available = number_after(text, "MemAvailable:") << 10;
    keep_fuller(m, "system", minus(total, available), total);
    if (with_stall && available < total / 2)
        read_stall(root, "proc/pressure/memory", m);
}

/* Reads the group or, if it has no limit, the nearest one above it that has, like the slice of a service. Returns whether the
 * directory is a memory control group of that version. */
static bool read_named_group(const char *directory, const struct version *v, struct esdb_memory *m) {
    char above[PATH_MAX];
    if (!read_group(directory, v, m))
        return false;
    size_t len = (size_t)snprintf(above, sizeof above, "%s/..", directory);
    while (m->limit == 0 && len < sizeof above && read_group(above, v, m))
        len += (size_t)snprintf(above + len, sizeof above - len, "/..");
    return true;
}

bool es_pressure_read_below(const char *root, const char *cgroup, struct esdb_memory *out) {
    *out = (struct esdb_memory){.source = "none"};
    if (cgroup) {
        if (!read_named_group(cgroup, &v2, out) && !read_named_group(cgroup, &v1, out))
            return false;
        read_stall(cgroup, "memory.pressure", out);
        return true;
    }
    struct fullest f = {.memory = out};
    es_cgroup_each(root, "memory", find_fullest, &f);
    read_machine(root, !f.has_stall, out);
    return true;
}

bool es_pressure_read(const char *cgroup, struct esdb_memory *out) {
    return es_pressure_read_below("", cgroup, out);
}

/* The fourth field of a mount is its root, as seen from the namespace. Of several at one place, the last is on top. */
bool es_cgroup_is_hidden(const char *root) {
    char file[PATH_MAX];
    const struct version *v = versions[es_cgroup_version_of(root, "memory")];
    bool is_hidden = false;
    snprintf(file, sizeof file, "%s/proc/self/mountinfo", root);
    const int fd = v ? es_above_stdio(open(file, O_RDONLY | O_CLOEXEC)) : -1;
    if (fd < 0)
        return false;
    char *all = NULL;
    FILE *in = fdopen(fd, "r");
    for (size_t room = 0; in && getline(&all, &room, in) > 0;) {
        char *rest = all, *field[5] = {0};
        for (int i = 0; i < 5; i++)
            field[i] = strsep(&rest, " ");
        if (field[4] && strcmp(field[4], v->mount) == 0)
            is_hidden = strncmp(field[3], "/..", 3) == 0;
    }
    free(all);
    if (in)
        fclose(in);
    else
        close(fd);
    return is_hidden;
}

/* ---- room for an allocation ---- */

struct tightest {
    uint64_t limit, held; /* limit 0: none yet */
};

/* Returns how much the group may still move to swap. Version 1 limits the sum of memory and swap. */
static uint64_t swap_of(const char *directory, const struct version *v, uint64_t limit) {
    char text[ES_KERNEL_TEXT_ROOM];
    uint64_t most = UINT64_MAX;
    if (es_kernel_text(directory, v->swap_limit, text) && text[0] != 'm')
        most = minus(number_after(text, ""), v == &v1 ? limit : 0);
    uint64_t available =
        most > 0 && es_kernel_text("/proc", "meminfo", text) ? number_after(text, "SwapFree:") << 10 : 0;
    return available < most ? available : most;
}

static void find_tightest(void *context, const char *directory, enum es_cgroup_version version) {
    const struct version *v = versions[version];
    struct tightest *t = context;
    struct group g;
    if (!load_group(directory, v, &g) || g.limit == 0)
        return;
    struct tightest here = {g.limit + swap_of(directory, v, g.limit), g.held};
    if (t->limit == 0 || minus(here.limit, here.held) < minus(t->limit, t->held))
        *t = here;
}

bool es_cgroup_room(uint64_t *limit, uint64_t *held) {
    struct tightest t = {0};
    es_cgroup_each("", "memory", find_tightest, &t);
    if (t.limit == 0)
        return false;
    *limit = t.limit;
    *held = t.held;
    return true;
}
