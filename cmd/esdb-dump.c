/* esdb-dump: explains the contents of a store's files, even if they are damaged. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/dump/dump.h"
#include "format/bytes.h"
#include "format/head.h"
#include "format/live_index.h"
#include "format/segment_format.h"
#include "format/table_format.h"
#include "format/zone.h"
#include "libcore/base/error.h"

static const struct es_option options[] = {
    {'v', "events", NULL, .help = "also print a line for each event, index entry or key"},
    {'b', "bytes", "A..B", .help = "explain the bytes from offset A to B field by field (0x for hexadecimal)",
     .other_names = "--hex -x"},
    {'a', "all", NULL, .help = "with a store: also print the file 'head', indexes and tables"},
    {0, "json", NULL, .help = "print JSON objects, one per line, with all details"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-dump",
    .synopsis = "[options] [FILE...]",
    .summary = "explain the contents of segments and derived files",
    .examples = "# every frame of the store\n"
                "esdb-dump -S shop\n"
                "# also the events, from a single file, which may be damaged\n"
                "esdb-dump --events shop/log/0000000000000001.log\n"
                "# the segment header and the first frame, byte for byte\n"
                "esdb-dump --bytes 0..239 shop/log/0000000000000001.log\n"
                "# find damage\n"
                "esdb-dump -S shop --json | jq -c 'select(.what == \"damage\")'",
    .notes =
        "Without FILE, all segments of the store are printed. A FILE that does not exist is looked up in the "
        "store.\n"
        "The store is never modified. After damage, output continues at the next intact frame; the exit status is 5.\n"
        "A torn record is an incomplete append: nothing proves that it was durable, and the next writer removes it.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(4) | CMD_STATUS(5) | CMD_STATUS(7),
};

static int worst; /* exit status so far, apart from damage */

static void note_failure(int status) {
    if (worst == 0)
        worst = status;
}

static void fail(const char *path, int error) {
    cmd_message("%s: %s", path, strerror(error));
    if (error == EACCES || error == EPERM)
        note_failure(ES_EXIT_DENIED);
    else
        note_failure(error == ENOENT ? ES_EXIT_NOT_FOUND : ES_EXIT_SYSTEM);
}

static void refuse(const char *path, const char *why) {
    cmd_message("%s: %s", path, why);
    note_failure(ES_EXIT_USAGE);
}

/* A whole file in memory, read-only; size 0: at is NULL. The descriptor is closed. */
struct bytes {
    unsigned char *at;
    size_t size;
};

/* Returns 0, -errno, or 1 if it is not a regular file. */
static int map_file(const char *path, struct bytes *out) {
    struct stat st = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return -errno;
    int rc = fstat(fd, &st) == 0 ? !S_ISREG(st.st_mode) : -errno;
    *out = (struct bytes){NULL, (size_t)st.st_size};
    if (rc == 0 && out->size > 0) {
        out->at = mmap(NULL, out->size, PROT_READ, MAP_SHARED, fd, 0);
        rc = out->at == MAP_FAILED ? -errno : 0;
    }
    close(fd);
    return rc;
}

static void unmap_file(struct bytes *b) {
    if (b->at)
        munmap(b->at, b->size);
}

static char *join(const char *a, size_t a_len, const char *b) {
    size_t room = a_len + strlen(b) + 2;
    char *path = cmd_alloc(room);
    snprintf(path, room, "%.*s%s%s", (int)a_len, a, a_len && a[a_len - 1] != '/' ? "/" : "", b);
    return path;
}

/* ---- type of a file ---- */

enum kind { SEGMENT, HEAD, LIVE, ZONES, TABLE, OTHER };
static const struct {
    const char *name;
    const char *magic; /* 8 bytes */
    size_t magic_at;
    const char *pattern; /* of the file's name */
} kinds[] = {
    [SEGMENT] = {"segment", FMT_SEGMENT_MAGIC, 0, "*.log"}, [HEAD] = {"head", FMT_HEAD_MAGIC, 0, "head"},
    [LIVE] = {"live index", FMT_LIVE_MAGIC, 0, "*.live"},   [ZONES] = {"zones", FMT_ZONE_MAGIC, 0, "*.zones"},
    [TABLE] = {"table", FMT_TABLE_MAGIC, 8, "*.idx"},       [OTHER] = {"unknown", NULL, 0, NULL},
};

static bool is_named_as(enum kind kind, const char *name) {
    return fnmatch(kinds[kind].pattern, name, 0) == 0;
}

static int is_segment(const struct dirent *e) {
    return strlen(e->d_name) == 20 && is_named_as(SEGMENT, e->d_name);
}

/* Determined by the magic number; if that is damaged, by the name; otherwise by finding a frame. */
static enum kind kind_of(const char *path, const struct bytes *b) {
    for (enum kind k = 0; k < OTHER; k++)
        if (b->size >= kinds[k].magic_at + 8 && memcmp(b->at + kinds[k].magic_at, kinds[k].magic, 8) == 0)
            return k;
    for (enum kind k = 0; k < OTHER; k++)
        if (is_named_as(k, basename(path)))
            return k;
    struct fmt_walk w = {.base = b->at, .size = b->size};
    struct fmt_frame f;
    return fmt_walk_resync(&w, 0, 0, &f) ? SEGMENT : OTHER;
}

/* ---- one file ---- */

/* Finds the newest segment of a directory, once for all of its segments. */
static void find_newest(struct dump *d, char *dir) {
    if (d->dir && strcmp(d->dir, dir) == 0) {
        free(dir);
        return;
    }
    free(d->dir);
    d->dir = dir;
    d->newest[0] = '\0';
    DIR *list = opendir(dir);
    if (!list && es_is_shortage(-errno))
        fail(dir, errno);
    for (struct dirent *e; list && (e = readdir(list)) != NULL;)
        if (is_segment(e) && strcmp(e->d_name, d->newest) > 0)
            memcpy(d->newest, e->d_name, 21);
    if (list)
        closedir(list);
}

/* Finds what distinguishes a torn tail from damage: whether there is a later segment, and what head proves. */
static void look_around(struct dump *d, const char *path) {
    const char *slash = strrchr(path, '/');
    size_t dir_len = slash ? (size_t)(slash - path) + 1 : 0;
    char *head = join(path, dir_len, "../head");
    const char *name = path + dir_len;
    find_newest(d, join(path, dir_len, "."));
    d->last = strcmp(d->newest, name) <= 0;
    struct bytes b = {0};
    d->proof_known = false;
    if (is_named_as(SEGMENT, name) && map_file(head, &b) == 0) {
        d->proof_known = cmd_dump_head_proof(b.at, b.size, &d->proof);
        unmap_file(&b);
    }
    free(head);
}

static void put_file(struct dump *d, enum kind kind) {
    if (d->json) {
        cmd_dump_begin(d, 0, d->size, "file");
        cmd_dump_word(d, "kind", kinds[kind].name);
        cmd_dump_end(d);
        return;
    }
    cmd_out_text(d->out, "==> ");
    cmd_out_plain(d->out, fmt_text(d->file));
    cmd_out_printf(d->out, " (%s, %zu bytes) <==\n", kinds[kind].name, d->size);
    if (!d->bytes)
        cmd_out_printf(d->out, "%10s %10s  what\n", "offset", "length");
}

static void dump_file(struct dump *d, const char *path, const char *shown) {
    struct bytes b = {0};
    int rc = map_file(path, &b);
    if (rc < 0)
        fail(path, -rc);
    else if (rc > 0)
        refuse(path, "not a regular file");
    if (rc != 0)
        return;
    enum kind kind = kind_of(path, &b);
    d->file = shown;
    d->base = b.at;
    d->size = b.size;
    put_file(d, kind);
    if (b.size == 0 && kind != ZONES) {
        cmd_dump_damage(d, 0, 0, "the file is empty");
    } else if (kind == SEGMENT) {
        look_around(d, path);
        cmd_dump_segment(d);
    } else if (kind == HEAD) {
        cmd_dump_head(d);
    } else if (kind == LIVE) {
        cmd_dump_live_index(d);
    } else if (kind == ZONES) {
        cmd_dump_zones(d);
    } else if (kind == TABLE) {
        cmd_dump_table(d);
    } else if (d->bytes) {
        cmd_dump_raw_fields(d, 0, d->size, "bytes", "not an esdb file");
    } else {
        refuse(path, "not a file of an esdb store");
    }
    unmap_file(&b);
}

/* ---- a store ---- */

static int by_name(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}
static int is_visible(const struct dirent *e) {
    return e->d_name[0] != '.';
}
static int is_index(const struct dirent *e) {
    return is_named_as(TABLE, e->d_name) || is_named_as(LIVE, e->d_name) || is_named_as(ZONES, e->d_name);
}

/* Dumps the matching files of a directory of the store. Returns their number; -1: see errno. */
static int dump_folder(struct dump *d, const char *store, const char *folder, int (*pass)(const struct dirent *)) {
    char *dir = join(store, strlen(store), folder);
    struct dirent **names;
    int count = scandir(dir, &names, pass, by_name);
    for (int i = 0; i < count; i++) {
        char *path = join(dir, strlen(dir), names[i]->d_name);
        char *shown = join(folder, strlen(folder), names[i]->d_name);
        dump_file(d, path, shown);
        free(path);
        free(shown);
        free(names[i]);
    }
    if (count >= 0)
        free(names);
    free(dir);
    return count;
}

static void dump_store(struct dump *d, const char *store) {
    d->chained = false;
    errno = 0;
    int count = dump_folder(d, store, "log", is_segment);
    if (count < 0) {
        if (errno == ENOENT || errno == ENOTDIR)
            refuse(store, "not a store: it has no directory 'log'");
        else
            fail(store, errno);
        return;
    }
    if (cmd_has("all")) {
        char *head = join(store, strlen(store), "head");
        if (access(head, F_OK) == 0)
            dump_file(d, head, "head");
        free(head);
        if (dump_folder(d, store, "log", is_index) < 0)
            fail(store, errno);
        if (dump_folder(d, store, "tables", is_visible) < 0 && errno != ENOENT && errno != ENOTDIR)
            fail(store, errno);
    }
}

/* ---- the command line ---- */

static bool parse_offset(const char *text, size_t len, uint64_t *out) {
    char copy[24], *end;
    if (len == 0 || len >= sizeof copy || !fmt_is_digit(text[0]))
        return false;
    memcpy(copy, text, len);
    copy[len] = '\0';
    errno = 0;
    *out = strtoull(copy, &end, copy[1] == 'x' || copy[1] == 'X' ? 16 : 10);
    return *end == '\0' && errno == 0;
}

static void parse_bytes(struct dump *d, const char *text) {
    const char *dots = strstr(text, "..");
    d->bytes = true;
    d->from = 0;
    d->to = UINT64_MAX;
    bool good = dots && (dots == text || parse_offset(text, (size_t)(dots - text), &d->from)) &&
                (dots[2] == '\0' || parse_offset(dots + 2, strlen(dots + 2), &d->to));
    if (!good)
        cmd_usage_error("--bytes: '%s' is not a range of offsets like 128..239", text);
    if (d->from > d->to)
        cmd_usage_error("--bytes: the range '%s' ends before it begins", text);
}

static void dump_operand(struct dump *d, const char *operand) {
    struct stat st;
    if (stat(operand, &st) == 0 && S_ISDIR(st.st_mode)) {
        dump_store(d, operand);
        return;
    }
    const char *store;
    d->chained = false;
    if (access(operand, F_OK) != 0 && errno == ENOENT && (cmd_store_given() || getenv("ESDB_STORE")) &&
        cmd_store_path(&store) == 0) {
        char *path = join(store, strlen(store), operand);
        bool there = access(path, F_OK) == 0;
        dump_file(d, there ? path : operand, operand);
        free(path);
        return;
    }
    dump_file(d, operand, operand);
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct dump d = {.to = UINT64_MAX};

    cmd_begin(&tool, &args, argc, argv);
    for (const struct cmd_given *g = cmd_first("bytes"); g; g = cmd_next(g))
        parse_bytes(&d, g->value);
    d.events = cmd_has("events");
    d.json = cmd_has("json");
    d.out = cmd_stdout();
    for (int i = 0; i < args.count; i++)
        dump_operand(&d, args.operands[i]);
    if (args.count == 0) {
        const char *store;
        int status = cmd_store_path(&store);
        if (status != 0)
            return cmd_finish(status);
        dump_store(&d, store);
    }
    free(d.dir);
    if (d.newer)
        note_failure(ES_EXIT_USAGE);
    return cmd_finish(d.damaged ? ES_EXIT_DAMAGED : worst);
}
