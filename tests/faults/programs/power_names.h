/* power_names.h: the names on a simulated disk, for powerloss.c. A name belongs to a directory's number, not to its path,
 * so that a change which is still pending follows the directory when that is renamed. */
#ifndef FAULTS_POWER_NAMES_H
#define FAULTS_POWER_NAMES_H

#include "check.h"
#include "power_trace.h"

#define NAMES_MAX 8192
#define ROOT_DIRECTORY 1

struct place {
    uint32_t directory; /* 0: no such directory */
    const char *name;   /* borrowed, and not terminated if it is in the middle of a path */
    size_t len;
};

struct entry {
    struct place place;
    uint32_t file, directory; /* what the name leads to; one of them is 0 */
};

struct names {
    struct entry entry[NAMES_MAX];
    size_t count;
};

struct name_change {
    enum trace_type type;
    struct entry entry; /* RENAME, SWAP, UNLINK: only its place */
    struct place to;    /* RENAME, SWAP */
};

static struct entry *find_entry(struct names *names, struct place p) {
    for (size_t i = 0; i < names->count; i++) {
        const struct place *other = &names->entry[i].place;
        if (other->directory == p.directory && other->len == p.len && memcmp(other->name, p.name, p.len) == 0)
            return &names->entry[i];
    }
    return NULL;
}

static void remove_entry(struct names *names, struct place p) {
    struct entry *e = find_entry(names, p);
    if (e)
        *e = names->entry[--names->count];
}

static void set_entry(struct names *names, struct entry e) {
    remove_entry(names, e.place);
    if (names->count == NAMES_MAX)
        die("too many names");
    names->entry[names->count++] = e;
}

/* The place of the last part of a path below the root. */
static struct place place_of(struct names *names, const char *path) {
    struct place p = {ROOT_DIRECTORY, path, strcspn(path, "/")};
    while (p.name[p.len] == '/') {
        const struct entry *e = find_entry(names, p);
        const char *next = p.name + p.len + 1;
        p = (struct place){e ? e->directory : 0, next, strcspn(next, "/")};
    }
    return p;
}

/* What a path leads to. Both numbers are 0 if there is nothing. */
static struct entry look_up(struct names *names, const char *path) {
    const struct entry *e = find_entry(names, place_of(names, path));
    return e ? *e : (struct entry){.directory = path[0] ? 0 : ROOT_DIRECTORY};
}

static void apply_name(struct names *names, const struct name_change *change) {
    struct entry *e = find_entry(names, change->entry.place), *other = find_entry(names, change->to);
    if (change->type == TRACE_CREATE || change->type == TRACE_MKDIR) {
        set_entry(names, change->entry);
    } else if (change->type == TRACE_UNLINK) {
        remove_entry(names, change->entry.place);
    } else if (change->type == TRACE_SWAP && e && other) {
        e->place = change->to;
        other->place = change->entry.place;
    } else if (change->type == TRACE_RENAME && e) {
        const struct entry moved = {change->to, e->file, e->directory};
        remove_entry(names, change->entry.place);
        set_entry(names, moved);
    }
}

#endif
