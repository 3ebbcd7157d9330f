/* powerloss [-a EVENTS] [-p] [-s SECTOR] [-m STATES] [-o EVERY] [-r SEED] [-j JOBS] [-k KEEP -d DIR]
 *           [-c PROGRAM] BASE TRACE TRUTH WORK
 *
 * Enumerates the disk states that a power cut could leave at any point of a recorded run, and checks that the store
 * recovers from each. BASE: the root before the run, fully durable. TRACE: the output of powerrecord. TRUTH: the
 * root after the run; only its events may be recovered. EVENTS: the number of acknowledged events in BASE. -p: BASE
 * is poisoned, and the run clears that before its first output. EVERY: try one point in so many (1).
 *
 * The model is strict. Writes are split into sectors, and each sector independently holds any of its versions since
 * the last sync; the same applies to file sizes. A sync makes durable only the changes to that file made before it
 * began. Name changes (create, link, rename, unlink, mkdir) become durable only when their directory is synced; until
 * then, the directory holds a prefix of them. The shared page is never synced and may hold anything after a reboot:
 * it may be absent, zeros, random bytes, its contents at or before the cut, or a mixture.
 *
 * A state is good if everything acknowledged or shown by then (receipts and esdb-read output) is recovered, the log
 * holds only complete frames of TRUTH in order, the next append works, and the store verifies. Prints the counts,
 * and bad states on stderr. Exits 0 if no state was bad. With -k, KEEP states are saved in DIR/1, DIR/2, ... with
 * the number of acknowledged events in DIR/N/acks.
 *
 * With -c, a state is good if `PROGRAM check ROOT WHEN` succeeds instead. WHEN is `after` for a cut after the end of the
 * run, and otherwise `during`.
 */
#include "check.h"
#include "power_names.h"
#include "power_trace.h"

#include <spawn.h>
#include <sys/wait.h>

#define PENDING_MAX 4096
#define FILES 8192
#define HEADS 64 /* earlier pages that are remembered */

/* A change that may or may not have reached the disk. Changes in one chain reach it in order. */
struct atom {
    enum { DATA, SIZE, TRUNC, NAME } kind;
    uint32_t file;
    uint64_t at;               /* DATA: offset; SIZE, TRUNC: new size; NAME: the number of the directory */
    const unsigned char *data; /* DATA: len bytes. NAME: the record's paths; borrowed from the trace */
    size_t len;
    struct name_change change; /* NAME */
    uint64_t chain;
    bool done; /* by a sync that is under way */
    uint64_t sync;
};

/* The part of a file that is known to be durable. */
struct image {
    unsigned char *bytes; /* owned */
    size_t size, room;
};

struct disk {
    struct image *image; /* by file id */
    struct names names;
    uint64_t changes; /* that have become durable */
};

struct shared { /* of all workers */
    _Atomic uint64_t states, bad, points, kept;
    char at[256]; /* what a worker is doing, should it die */
};

static struct disk disk;
static struct names live; /* as the recorded processes saw them */
static uint32_t last_directory = ROOT_DIRECTORY;
static struct atom pending[PENDING_MAX];
static size_t pending_count;
static struct fmt_head heads[HEADS];
static size_t head_count;
static struct seen_log truth;
static uint64_t acked; /* events */
static bool created;   /* a tool has said so: the store must open */
static bool poisoned;  /* not yet reported as complete */
static bool ended;     /* the whole trace has been taken */
static unsigned sector = 512, states_max = 40, every = 1, seed = 1, jobs = 2, keep, job;
static const char *keep_dir, *work;
static char *checker;
static char root[CHECK_PATH], store[CHECK_PATH];
static struct shared *shared;

/* ---- the disk ---- */

static void image_resize(struct image *i, size_t size) {
    if (size > i->room) {
        i->room = size + 65536;
        i->bytes = realloc(i->bytes, i->room);
        if (!i->bytes)
            die("memory");
    }
    if (size > i->size)
        memset(i->bytes + i->size, 0, size - i->size);
    i->size = size;
}

/* Data beyond the end is invisible until the size covers it, and then reads as zeros because it was never synced. */
static void apply(struct image *i, const struct atom *a) {
    if (a->kind == SIZE && a->at > i->size)
        image_resize(i, a->at);
    else if (a->kind == TRUNC)
        image_resize(i, a->at);
    else if (a->kind == DATA && a->at < i->size)
        memcpy(i->bytes + a->at, a->data, a->at + a->len <= i->size ? a->len : i->size - a->at);
}

static uint32_t load_base(const char *dir, uint32_t directory, uint32_t next) {
    struct dirent **list;
    int n = scandir(dir, &list, NULL, alphasort);
    for (int i = 0; i < n; i++) {
        char path[CHECK_PATH];
        struct stat st;
        const struct place place = {directory, list[i]->d_name, strlen(list[i]->d_name)};
        if (strcmp(list[i]->d_name, ".") == 0 || strcmp(list[i]->d_name, "..") == 0)
            continue;
        join(path, dir, list[i]->d_name);
        if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
            set_entry(&disk.names, (struct entry){place, .directory = ++last_directory});
            next = load_base(path, last_directory, next);
            continue;
        }
        struct image *image = &disk.image[++next];
        image->bytes = slurp(path, &image->size);
        image->room = image->size;
        set_entry(&disk.names, (struct entry){place, .file = next});
    }
    return next;
}

/* ---- what is pending ---- */

static struct atom *add(struct atom a) {
    if (pending_count == PENDING_MAX)
        die("too much is pending");
    pending[pending_count] = a;
    return &pending[pending_count++];
}

static void add_name(const struct trace_record *r, const unsigned char *data) {
    const char *path = (const char *)data;
    struct name_change change = {.type = r->type, .entry = {place_of(&live, path), .file = r->file}};
    const uint32_t directory = change.entry.place.directory;
    if (directory == 0)
        die(path);
    if (r->type == TRACE_MKDIR)
        change.entry.directory = ++last_directory;
    if (r->type == TRACE_RENAME || r->type == TRACE_SWAP)
        change.to = place_of(&live, path + strlen(path) + 1);
    apply_name(&live, &change);
    add((struct atom){.kind = NAME, .data = data, .change = change, .at = directory, .chain = directory});
}

static void add_write(const struct trace_record *r, const unsigned char *data) {
    for (uint64_t at = r->a, end = r->a + r->len; at < end;) {
        uint64_t upto = (at / sector + 1) * sector < end ? (at / sector + 1) * sector : end;
        add((struct atom){.kind = DATA,
                          .file = r->file,
                          .at = at,
                          .data = data + (at - r->a),
                          .len = upto - at,
                          .chain = fmt_fold(r->file, at / sector)});
        at = upto;
    }
}

static void add_change(const struct trace_record *r, const unsigned char *data) {
    uint64_t sizes = fmt_fold(r->file, UINT64_MAX);
    switch (r->type) {
    case TRACE_CREATE:
    case TRACE_MKDIR:
    case TRACE_RENAME:
    case TRACE_SWAP:
    case TRACE_UNLINK:
        add_name(r, data);
        break;
    case TRACE_WRITE:
        add((struct atom){.kind = SIZE, .file = r->file, .at = r->a + r->len, .chain = sizes});
        add_write(r, data);
        break;
    case TRACE_SIZE:
        add((struct atom){.kind = SIZE, .file = r->file, .at = r->a, .chain = sizes});
        break;
    default:
        add((struct atom){.kind = TRUNC, .file = r->file, .at = r->a, .chain = sizes});
        break;
    }
}

/* The sync covers all changes made so far to the file, or to the directory's entries. */
static void sync_begins(const struct trace_record *r, const unsigned char *data) {
    uint64_t directory = r->file ? 0 : look_up(&live, (const char *)data).directory;
    for (size_t i = 0; i < pending_count; i++) {
        struct atom *a = &pending[i];
        if (r->file ? a->kind != NAME && a->file == r->file : a->kind == NAME && a->at == directory)
            if (!a->sync)
                a->sync = r->a;
    }
}

static void sync_ends(const struct trace_record *r) {
    size_t left = 0;
    for (size_t i = 0; i < pending_count; i++) {
        struct atom *a = &pending[i];
        bool ends = a->sync == r->a;
        disk.changes += ends && r->b;
        if (ends && r->b && a->kind == NAME)
            apply_name(&disk.names, &a->change);
        else if (ends && r->b)
            apply(&disk.image[a->file], a);
        else {
            if (ends)
                a->sync = 0;
            pending[left++] = *a;
        }
    }
    pending_count = left;
}

/* ---- one state ---- */

enum head_kind { ABSENT, ZEROS, CHANCE, NOW, EARLIER, MIXED, HEAD_KINDS };

/* Makes the page look as it would here after a reboot. Returns true if a reader can detect the reboot from it. */
static bool put_head(enum head_kind kind) {
    struct fmt_head h = {0};
    char path[CHECK_PATH];
    struct stat st;
    const struct fmt_head *now = &heads[(head_count + HEADS - 1) % HEADS];
    const struct fmt_head *earlier =
        &heads[head_count == 0 ? 0 : (size_t)random() % (head_count < HEADS ? head_count : HEADS)];
    if (kind == ABSENT || (head_count == 0 && kind != ZEROS && kind != CHANCE))
        return false;
    if (kind == CHANCE)
        for (size_t i = 0; i < sizeof h; i++)
            ((unsigned char *)&h)[i] = (unsigned char)random();
    else if (kind != ZEROS)
        memcpy(&h, kind == EARLIER ? earlier : now, sizeof h);
    for (size_t at = 0; kind == MIXED && at < sizeof h; at += 64)
        if (random() % 2)
            memcpy((char *)&h + at, (const char *)earlier + at, 64);
    join(path, store, "head");
    if (access(store, F_OK) < 0)
        return false;
    spill(path, &h, sizeof h, true);
    if (stat(path, &st) < 0 || kind == ZEROS || kind == CHANCE)
        return false;
    h.inode = (uint64_t)st.st_ino;
    h.device = (uint64_t)st.st_dev;
    memset(h.boot_id, 1 + (int)(random() % 200), sizeof h.boot_id); /* no boot that ever was */
    h.check = fmt_head_check(&h);
    spill(path, &h, sizeof h, false);
    return memcmp(h.magic, FMT_HEAD_MAGIC, sizeof h.magic) == 0;
}

static void put_file(const struct entry *e, const char *path, const bool *kept) {
    static struct image now;
    const struct image *base = &disk.image[e->file];
    bool changed = false;
    for (size_t i = 0; i < pending_count; i++)
        changed = changed || (kept[i] && pending[i].kind != NAME && pending[i].file == e->file);
    if (changed) {
        now.size = 0;
        image_resize(&now, base->size);
        if (base->size)
            memcpy(now.bytes, base->bytes, base->size);
        for (size_t i = 0; i < pending_count; i++)
            if (kept[i] && pending[i].kind != NAME && pending[i].file == e->file)
                apply(&now, &pending[i]);
        base = &now;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || (base->size && pwrite(fd, base->bytes, base->size, 0) != (ssize_t)base->size))
        die(path);
    close(fd);
}

/* head is not a file to the model: put_head makes it. */
static bool is_head(struct names *names, uint32_t file) {
    return file != 0 && look_up(names, "s/head").file == file;
}

static void put_directory(struct names *names, uint32_t directory, const char *path, const bool *kept) {
    mkdir(path, 0755);
    for (size_t i = 0; i < names->count; i++) {
        char inside[CHECK_PATH];
        const struct entry *e = &names->entry[i];
        if (e->place.directory != directory)
            continue;
        snprintf(inside, sizeof inside, "%s/%.*s", path, (int)e->place.len, e->place.name);
        if (e->directory)
            put_directory(names, e->directory, inside, kept);
        else if (!is_head(names, e->file))
            put_file(e, inside, kept);
    }
}

static bool put_state(const bool *kept, enum head_kind head) {
    static struct names names;
    names.count = disk.names.count;
    memcpy(names.entry, disk.names.entry, names.count * sizeof names.entry[0]);
    for (size_t i = 0; i < pending_count; i++)
        if (kept[i] && pending[i].kind == NAME)
            apply_name(&names, &pending[i].change);
    remove_tree(root);
    put_directory(&names, ROOT_DIRECTORY, root, kept);
    return put_head(head);
}

static int run_checker(void) {
    char *const arguments[] = {checker, "check", root, ended ? "after" : "during", NULL};
    pid_t pid;
    int status;
    errno = posix_spawn(&pid, checker, NULL, NULL, arguments, environ);
    if (errno != 0 || waitpid(pid, &status, 0) < 0)
        die(checker);
    return status == 0 ? 0 : check_fail("the check fails");
}

/* A store whose creation was never confirmed must either open or be creatable again. */
static int check_unborn(void) {
    struct esdb_settings s = {.segment_size = 65536};
    struct esdb_error err = {0};
    uint64_t position;
    int rc = esdb_create(store, &s, &err);
    if (rc < 0 && rc != -EEXIST)
        return check_fail("creating again: %s", err.text);
    return append_works(store, &position) < 0 || verify_clean(store) < 0 ? -1 : 0;
}

static int is_prefix(const struct seen_log *l, size_t n, const char *who) {
    if (n > truth.count)
        return check_fail("%s: %zu events of %zu", who, n, truth.count);
    for (size_t i = 0; i < n; i++)
        if (l->at[i].hash != truth.at[i].hash)
            return check_fail("%s: position %zu is not what was written", who, i);
    return n < acked ? check_fail("%s: %zu events of %" PRIu64 " that were acknowledged", who, n, acked) : 0;
}

static int check_state(bool rebooted, bool born) {
    struct seen_log l = {0};
    uint64_t position;
    int bad = 0;
    if (!born)
        return check_unborn();
    struct esdb_error err = {0};
    if (poisoned && esdb_repair(store, &err) < 0)
        return check_fail("repair: %s", err.text);
    if (random() % 4 == 0) { /* a reader comes first; one that may not write trusts the tail only after another boot */
        bool examine = random() % 2;
        bad = read_store(store, examine ? ESDB_EXAMINE : ESDB_READ, &l);
        if (!bad && (!examine || rebooted))
            bad = is_prefix(&l, l.count, examine ? "a first examiner" : "a first reader");
    }
    bad = bad || append_works(store, &position);
    bad = bad || read_store(store, ESDB_READ, &l);
    if (!bad && position + 1 != l.count)
        bad = check_fail("the next append got position %" PRIu64 " of %zu", position, l.count);
    bad = bad || is_prefix(&l, position, "after the next append");
    if (!bad && random() % 8 == 0)
        bad = check_streams(store, &l);
    bad = bad || verify_clean(store);
    seen_release(&l);
    return bad;
}

/* Moves the state, because a copy would be another state: its head page would show that the store was copied, and esdb
 * takes a gap in the log of a copy for damage, not for the result of a power cut. */
static void keep_state(void) {
    char to[CHECK_PATH], acks[CHECK_PATH], text[32];
    uint64_t n = ++shared->kept;
    if (n > keep)
        return;
    int len = snprintf(text, sizeof text, "%" PRIu64 "\n", acked);
    snprintf(to, sizeof to, "%.4000s/%" PRIu64, keep_dir, n);
    remove_tree(to); /* of a run before: two states in one would be none */
    mkdir(to, 0755);
    join(acks, to, "acks");
    spill(acks, text, (size_t)len, true);
    snprintf(to, sizeof to, "%.4000s/%" PRIu64 "/root", keep_dir, n);
    if (rename(root, to) < 0)
        die(to);
}

static void try_state(const bool *kept, size_t cut, const char *how) {
    enum head_kind head = (enum head_kind)(random() % HEAD_KINDS);
    bool rebooted = put_state(kept, head);
    shared->states++;
    char yaml[CHECK_PATH];
    join(yaml, store, "store.yaml");
    bool born = created || access(yaml, F_OK) == 0;
    size_t lost = 0;
    for (size_t i = 0; i < pending_count; i++)
        lost += !kept[i] && pending[i].kind == DATA;
    if (keep && born && (lost && head == NOW ? random() % 31 == 0 : random() % 311 == 0)) {
        keep_state();
        rebooted = put_state(kept, head);
    }
    snprintf(shared->at, sizeof shared->at, "cut %zu, %s, head %d", cut, how, (int)head);
    if ((checker ? run_checker() : check_state(rebooted, born)) == 0)
        return;
    if (++shared->bad <= 5)
        fprintf(stderr, "  sector %u, cut %zu (%zu pending, %s, head %d): %s\n", sector, cut, pending_count, how,
                (int)head, check_why);
}

/* ---- the states of one cut ---- */

static uint64_t *seen_states;
static size_t seen_slots, seen_used;

/* True when this state has been tried already. */
static bool seen_before(const bool *kept) {
    uint64_t h = fmt_fold(acked, disk.changes * 2 + ended);
    for (size_t i = 0; i < pending_count; i++)
        h = fmt_fold(h, (uint64_t)(uintptr_t)pending[i].data * 2 + kept[i] + pending[i].at);
    if (seen_used * 2 >= seen_slots) {
        size_t bigger = seen_slots ? seen_slots * 2 : 4096;
        uint64_t *now = calloc(bigger, sizeof *now);
        for (size_t i = 0; now && i < seen_slots; i++)
            for (size_t at = seen_states[i]; seen_states[i]; at++)
                if (now[at % bigger] == 0) {
                    now[at % bigger] = seen_states[i];
                    break;
                }
        free(seen_states);
        seen_states = now;
        seen_slots = bigger;
    }
    size_t at = h | 1;
    for (;; at++) {
        if (seen_states[at % seen_slots] == (h | 1))
            return true;
        if (seen_states[at % seen_slots] == 0)
            break;
    }
    seen_states[at % seen_slots] = h | 1;
    seen_used++;
    return false;
}

/* A change cannot reach the disk before its predecessor in the chain. */
static void close_chains(bool *kept) {
    for (size_t i = 0; i < pending_count; i++)
        for (size_t j = 0; kept[i] && j < i; j++)
            if (!kept[j] && pending[j].chain == pending[i].chain)
                kept[i] = false;
}

static void choose(bool *kept, unsigned way) {
    size_t n = pending_count;
    for (size_t i = 0; i < n; i++)
        kept[i] = way == 0;
    if (way <= 1)
        return;
    size_t k = (size_t)random() % n;
    unsigned odds = 1 + (unsigned)random() % 9;
    for (size_t i = 0; i < n; i++)
        switch (way % 5) {
        case 0: /* all up to one */
            kept[i] = i < k;
            break;
        case 1: /* all but one chain */
            kept[i] = pending[i].chain != pending[k].chain;
            break;
        case 2: /* one chain, and all names */
            kept[i] = pending[i].chain == pending[k].chain || pending[i].kind == NAME;
            break;
        case 3: /* all names and sizes, some data */
            kept[i] = pending[i].kind != DATA || random() % 2;
            break;
        default:
            kept[i] = (unsigned)random() % 10 < odds;
            break;
        }
}

static void try_cut(size_t cut) {
    static const char *const how[] = {"a prefix", "all but one", "one alone", "some data", "some"};
    bool kept[PENDING_MAX];
    shared->points++;
    srandom(seed * 1000003u + (unsigned)cut);
    unsigned tries = pending_count == 0 ? 1 : pending_count < 4 ? 1u << pending_count << 1 : states_max;
    for (unsigned way = 0; way < (tries < states_max ? tries : states_max); way++) {
        choose(kept, way);
        close_chains(kept);
        if (!seen_before(kept))
            try_state(kept, cut, way == 0 ? "all" : way == 1 ? "nothing" : how[way % 5]);
    }
}

/* ---- the trace ---- */

static void take_output(const unsigned char *data, size_t len) {
    struct ack_list acks = {0};
    char *text = strndup((const char *)data, len);
    acks_from(&acks, text);
    for (size_t i = 0; i < acks.count; i++)
        if (acks.at[i].last_position + 1 > acked)
            acked = acks.at[i].last_position + 1;
    for (const char *at = text; (at = strstr(at, "{\"position\":")) != NULL; at++) {
        uint64_t shown = strtoull(at + strlen("{\"position\":"), NULL, 10);
        if (shown + 1 > acked)
            acked = shown + 1;
    }
    created = true;
    poisoned = false;
    free(text);
    free(acks.at);
}

static bool concerns_head(const struct trace_record *r) {
    return r->type >= TRACE_WRITE && r->type <= TRACE_TRUNC && is_head(&live, r->file);
}

static void replay(const unsigned char *at, size_t len) {
    const unsigned char *end = at + len;
    for (size_t cut = 0; at < end; cut++) {
        struct trace_record r;
        memcpy(&r, at, sizeof r);
        const unsigned char *data = at + sizeof r;
        at = data + r.len;
        if (r.type == TRACE_HEAD)
            memcpy(&heads[head_count++ % HEADS], data, sizeof heads[0]);
        else if (r.type == TRACE_OUTPUT)
            take_output(data, r.len);
        else if (r.type == TRACE_SYNC_BEGIN)
            sync_begins(&r, data);
        else if (r.type == TRACE_SYNC_END)
            sync_ends(&r);
        else if (!concerns_head(&r))
            add_change(&r, data);
        ended = at == end;
        if (cut % jobs == job && (ended || (cut / jobs + seed) % every == 0))
            try_cut(cut);
    }
}

static void run_job(const unsigned char *trace, size_t len) {
    char name[64];
    snprintf(name, sizeof name, "disk-%u", job);
    join(root, work, name);
    join(store, root, "s");
    replay(trace, len);
    remove_tree(root);
    _exit(0);
}

int main(int argc, char **argv) {
    size_t len;
    int c;
    while ((c = getopt(argc, argv, "a:ps:m:o:r:j:k:d:c:")) != -1) {
        unsigned long n = optarg ? strtoul(optarg, NULL, 10) : 0;
        switch (c) {
        case 'a':
            acked = n;
            created = true;
            break;
        case 'p':
            poisoned = true;
            break;
        case 's':
            sector = (unsigned)n;
            break;
        case 'm':
            states_max = (unsigned)n;
            break;
        case 'o':
            every = n ? (unsigned)n : 1;
            break;
        case 'r':
            seed = (unsigned)n;
            break;
        case 'j':
            jobs = (unsigned)n;
            break;
        case 'k':
            keep = (unsigned)n;
            break;
        case 'd':
            keep_dir = optarg;
            break;
        case 'c':
            checker = optarg;
            break;
        default:
            return 2;
        }
    }
    if (argc - optind != 4) {
        fprintf(stderr, "usage: powerloss [options] BASE TRACE TRUTH WORK\n");
        return 2;
    }
    work = argv[optind + 3];
    disk.image = calloc(FILES, sizeof *disk.image);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    unsigned char *trace = slurp(argv[optind + 1], &len);
    if (!trace || !disk.image || shared == MAP_FAILED)
        die(argv[optind + 1]);
    load_base(argv[optind], ROOT_DIRECTORY, 0);
    live = disk.names;
    char path[CHECK_PATH];
    join(path, argv[optind + 2], "s");
    if (!checker && read_store(path, ESDB_READ, &truth) < 0) {
        fprintf(stderr, "powerloss: %s\n", check_why);
        return 2;
    }
    for (job = 0; job < jobs; job++)
        if (fork() == 0)
            run_job(trace, len);
    int status;
    while (wait(&status) > 0)
        if (status != 0) {
            shared->bad++;
            fprintf(stderr, "  a worker died (status %x) at: %s\n", (unsigned)status, shared->at);
        }
    printf("%" PRIu64 " states %" PRIu64 " cuts %" PRIu64 " bad\n", (uint64_t)shared->states, (uint64_t)shared->points,
           (uint64_t)shared->bad);
    return shared->bad != 0;
}
