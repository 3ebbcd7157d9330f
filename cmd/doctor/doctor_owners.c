/* doctor_owners.c: whether the user of a store can use all of its files.
 *
 * That user is the owner of the store's directory, as for the files that esdb creates. The check goes by owners and modes and does
 * not try the files, because it is often root who asks. It looks only at names that esdb uses, follows no links, and never advises
 * to give away a file that has a second name. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cmd/doctor/doctor.h"
#include "libcore/base/error.h"
#include "libcore/os/calls.h"

#define TOP_NAMES "store.yaml lock head appends poison log tables archive quarantine backup-state raft fetch"
#define LISTED_MAX 8u /* for more files, the command names their folders */
#define DEPTH_MAX 16u /* only the archives of streams with very long names are several levels deep */
#define SETTLE_MS 250 /* when root creates a file, it takes a moment to hand it over */

enum tree_kind { STORE, BACKUP, ARCHIVES };

/* Files with the same fault. */
struct group {
    size_t count;
    const char *first;
    struct es_buffer files, tops; /* words for a command: the first files; the top-level entries that lead to any */
};
enum fault { FOREIGN, LINKED, LOCKED, FAULTS };

struct tree {
    const char *path;
    enum tree_kind kind;
    uid_t uid;
    gid_t gid;
    bool is_shared; /* all members of the group write to it */
    char newest_segment[NAME_MAX + 1];
    struct group groups[FAULTS];
    struct esdb_error err; /* about a folder that could not be listed */
};

struct folder {
    struct tree *tree;
    const char *path;
    int fd;
    unsigned depth;
};

/* ---- judging a file ---- */

static bool is_written(const struct tree *t, const char *name) {
    static const char *const never[] = {".log", ".idx", ".tbl", ".archive", "store.yaml", "seams"};
    if (t->kind != STORE)
        return false;
    for (size_t i = 0; i < sizeof never / sizeof *never; i++)
        if (fmt_text_ends(fmt_text(name), never[i]))
            return strcmp(name, t->newest_segment) == 0;
    return true;
}

/* `needed` has the bits of S_IRWXO. The user is taken to be a member of the directory's group, unless that is root's. */
static bool can_use(const struct tree *t, const struct stat *st, mode_t needed) {
    mode_t rights = st->st_mode;
    if (t->uid == 0 && !t->is_shared)
        return true;
    if (st->st_uid == t->uid && !t->is_shared)
        rights = st->st_mode >> 6;
    else if (st->st_gid == t->gid && (t->gid != 0 || t->is_shared))
        rights = st->st_mode >> 3;
    return (rights & needed) == needed;
}

/* With an access control list, the mode does not tell who may use a file. */
static bool has_acl(const char *path) {
    return lgetxattr(path, "system.posix_acl_access", NULL, 0) > 0;
}

static void add_fault(struct tree *t, const char *path, const struct stat *st) {
    enum fault fault = FOREIGN;
    if (has_acl(path))
        return;
    if (S_ISREG(st->st_mode) && st->st_nlink > 1)
        fault = LINKED;
    else if (t->is_shared ? st->st_gid == t->gid : st->st_uid == t->uid)
        fault = LOCKED;
    struct group *g = &t->groups[fault];
    if (g->count++ == 0)
        g->first = cmd_doctor_text("%s (owner %u:%u, mode %03o)", path, st->st_uid, st->st_gid, st->st_mode & 0777);
    if (g->count <= LISTED_MAX)
        es_buffer_printf(&g->files, " %s", cmd_doctor_word(path));

    const size_t top_at = strlen(t->path) + 1;
    const struct esdb_text top = {path, top_at + strcspn(path + top_at, "/")};
    const char *word = cmd_doctor_text(" %s", cmd_doctor_word(cmd_doctor_string(top)));
    if (!fmt_text_ends(cmd_buffer_text(&g->tops), word))
        es_buffer_add_string(&g->tops, word);
}

/* ---- walking ---- */

static bool is_ours(const struct folder *f, const char *name, const struct stat *st) {
    if (fmt_text_ends(fmt_text(name), ".tmp") || strcmp(name, "lost+found") == 0)
        return false;
    if (f->tree->kind == STORE && f->depth == 0 && !es_has_word(TOP_NAMES, name))
        return false;
    if (S_ISDIR(st->st_mode))
        return f->depth < DEPTH_MAX;
    return S_ISREG(st->st_mode) && (f->tree->kind != ARCHIVES || fmt_text_ends(fmt_text(name), ".archive"));
}

static void walk(struct folder f);

static int visit(void *context, const char *name) {
    const struct folder *f = context;
    struct tree *t = f->tree;
    struct stat st;
    if (es_fstatat(f->fd, name, &st) != 0 || !is_ours(f, name, &st))
        return 0;
    mode_t needed = is_written(t, name) ? S_IROTH | S_IWOTH : S_IROTH;
    if (S_ISDIR(st.st_mode))
        needed = S_IRWXO;
    if (!can_use(t, &st, needed))
        add_fault(t, cmd_doctor_text("%s/%s", f->path, name), &st);
    if (S_ISDIR(st.st_mode))
        walk((struct folder){t, cmd_doctor_text("%s/%s", f->path, name), es_opendirat(f->fd, name), f->depth + 1});
    return 0;
}

/* Closes f.fd, which may be an error. */
static void walk(struct folder f) {
    const int rc = f.fd < 0 ? f.fd : es_list_dir(f.fd, ".", visit, &f);
    if (rc < 0 && rc != -ENOENT)
        es_fail(&f.tree->err, rc, "%s", f.path);
    es_close(&f.fd);
}

static int note_segment(void *context, const char *name) {
    struct tree *t = context;
    if (fmt_text_ends(fmt_text(name), ".log") && strcmp(name, t->newest_segment) > 0)
        snprintf(t->newest_segment, sizeof t->newest_segment, "%s", name);
    return 0;
}

/* Returns whether it has found a fault. */
static bool look(struct tree *t) {
    const int fd = es_open_directory(t->path);
    if (fd >= 0)
        (void)es_list_dir(fd, "log", note_segment, t); /* the walk reports a failure */
    walk((struct folder){t, t->path, fd, 0});
    return t->groups[FOREIGN].count + t->groups[LINKED].count + t->groups[LOCKED].count > 0;
}

static void forget_faults(struct tree *t) {
    for (struct group *g = t->groups; g < t->groups + FAULTS; g++) {
        es_buffer_release(&g->files);
        es_buffer_release(&g->tops);
        g->count = 0;
    }
}

/* ---- reporting ---- */

static const char *user_of(const struct tree *t) {
    return t->is_shared ? cmd_doctor_text("group %u", t->gid) : cmd_doctor_text("user %u", t->uid);
}

static const char *apply_to(const struct group *g, const char *command) {
    if (g->count <= LISTED_MAX)
        return cmd_doctor_text("%s%s", command, cmd_doctor_string(cmd_buffer_text(&g->files)));
    return cmd_doctor_text("find%s \\( -type d -o -type f -links 1 \\) -exec %s {} +",
                           cmd_doctor_string(cmd_buffer_text(&g->tops)), command);
}

static void report_group(struct doctor *d, const struct tree *t, enum fault fault) {
    const struct group *g = &t->groups[fault];
    struct doctor_finding f = {DOCTOR_WARNING, .text = cmd_doctor_text("%s cannot use %s", user_of(t), g->first)};
    if (g->count > 1)
        f.text = cmd_doctor_text("%s and %zu more", f.text, g->count - 1);
    if (fault == FOREIGN) {
        f.advice = "Run this as root:";
        f.command = apply_to(g, cmd_doctor_text("chown -h %u:%u", t->uid, t->gid));
    } else if (fault == LOCKED) {
        f.advice = "Run this as the owner of the files:";
        f.command = apply_to(g, t->is_shared ? "chmod ug+rwX" : "chmod u+rwX");
    } else {
        f.advice = "The file has another name, which find -samefile shows. If that is in this store or a backup of it, "
                   "correct its owner and mode with chown and chmod.";
    }
    cmd_doctor_report(d, f);
}

static void check_tree(struct doctor *d, struct tree t) {
    if (look(&t)) {
        forget_faults(&t);
        es_sleep_ms(SETTLE_MS);
        look(&t);
    }
    for (enum fault fault = FOREIGN; fault < FAULTS; fault++)
        if (t.groups[fault].count > 0)
            report_group(d, &t, fault);
    if (t.err.code != 0)
        cmd_doctor_failed(d, t.err.code, &t.err);
    forget_faults(&t);
}

/* ---- whose directory it is ---- */

struct agreement {
    struct folder folder;
    struct stat first;
    size_t count;
};

static int stop_at_other_owner(void *context, const char *name) {
    struct agreement *a = context;
    struct stat st;
    if (es_fstatat(a->folder.fd, name, &st) != 0 || !is_ours(&a->folder, name, &st))
        return 0;
    if (a->count++ == 0)
        a->first = st;
    return st.st_uid != a->first.st_uid;
}

/* If all entries belong to one user other than root, it is that user's tree, whoever has the directory. */
static void find_user(struct tree *t, const struct stat *directory) {
    struct agreement a = {.folder = {t, t->path, es_open_directory(t->path), 0}};
    const bool all_agree = a.folder.fd >= 0 && es_list_dir(a.folder.fd, ".", stop_at_other_owner, &a) == 0;
    const bool is_theirs =
        all_agree && a.count > 0 && a.first.st_uid != 0 && a.first.st_uid != directory->st_uid && !t->is_shared;
    es_close(&a.folder.fd);
    t->uid = is_theirs ? a.first.st_uid : directory->st_uid;
    t->gid = is_theirs ? a.first.st_gid : directory->st_gid;
}

static void check_directory(struct doctor *d, struct tree *t) {
    struct doctor_finding f = {DOCTOR_WARNING, .advice = "Run this as root:"};
    const char *word = cmd_doctor_word(t->path);
    struct stat st;
    if (stat(t->path, &st) != 0) {
        cmd_doctor_failed(d, es_fail(&t->err, -errno, "%s", t->path), &t->err);
        return;
    }
    find_user(t, &st);
    if (t->kind == STORE && (st.st_mode & S_IWOTH)) {
        f.text = cmd_doctor_text("everybody may write to %s, so esdb refuses to open it", t->path);
        f.command = cmd_doctor_text("chmod o-w %s", word);
    } else if (!can_use(t, &st, S_IRWXO) && !has_acl(t->path)) {
        f.text = cmd_doctor_text("%s cannot write to %s", user_of(t), t->path);
        f.command = st.st_uid == t->uid ? cmd_doctor_text("chmod %s+rwx %s", t->is_shared ? "ug" : "u", word)
                                        : cmd_doctor_text("chown -h %u:%u %s", t->uid, t->gid, word);
    }
    if (f.text)
        cmd_doctor_report(d, f);
    check_tree(d, *t);
}

/* A directory that others may use too is judged for the user alone, and the advice gives nothing away. */
static bool check_access(struct doctor *d, uid_t user, const char *directory, mode_t needed, const char *purpose) {
    if (cmd_doctor_may_use(user, directory, needed) || has_acl(directory))
        return true;
    struct doctor_finding f = {DOCTOR_WARNING, .advice = "Let that user do so, with chown, chmod or setfacl."};
    f.text =
        cmd_doctor_text("user %u cannot %s %s, %s", user, needed & S_IWOTH ? "write to" : "enter", directory, purpose);
    cmd_doctor_report(d, f);
    return false;
}

/* A user whom this host does not know is probably that of a container, and takes another way. */
static bool check_way_to(struct doctor *d, uid_t user, const char *path) {
    if (!cmd_doctor_is_local_user(user))
        return true;
    const char *purpose = cmd_doctor_text("on the way to %s", path);
    while (path[1])
        if (!check_access(d, user, path = cmd_doctor_parent(path), S_IXOTH, purpose))
            return false;
    return true;
}

static void check_can_create_in(struct doctor *d, uid_t user, const char *directory, const char *purpose) {
    if (directory && check_way_to(d, user, directory))
        check_access(d, user, directory, S_IWOTH | S_IXOTH, purpose);
}

void cmd_doctor_owners(struct doctor *d) {
    struct esdb_settings settings = {0};
    struct stat st;
    if (d->db)
        esdb_get_settings(d->db, &settings);
    struct tree store = {.path = d->path, .kind = STORE, .is_shared = settings.shared_group};
    check_directory(d, &store);
    check_way_to(d, store.uid, d->path);

    /* A place that belongs to somebody else may also hold the archives of their stores. */
    for (size_t i = 0; i < d->audit.place_count; i++) {
        const char *place = d->audit.places[i];
        if (!place || cmd_doctor_are_archives_unmounted(d, place, NULL))
            continue;
        if (stat(place, &st) == 0 && st.st_uid == store.uid)
            check_tree(d, (struct tree){cmd_doctor_absolute(place), ARCHIVES, .uid = st.st_uid, .gid = st.st_gid});
        check_can_create_in(d, store.uid, cmd_doctor_existing_part(cmd_doctor_absolute(place)),
                            "so its scavenges cannot archive there");
    }
    for (const struct doctor_backup *b = d->backups; b < d->backups + d->backup_count; b++) {
        struct tree backup = {b->where, .kind = BACKUP};
        if (b->kind == DOCTOR_NO_BACKUP || b->where[0] != '/' || cmd_doctor_is_backup_unmounted(d, b->where, NULL))
            continue;
        check_directory(d, &backup);
        if (b->kind == DOCTOR_ORDINARY)
            check_can_create_in(d, backup.uid, cmd_doctor_parent(b->where), "where each new backup is prepared");
    }
    cmd_doctor_ok(d, cmd_doctor_text("%s can use all files of the store", user_of(&store)));
}
