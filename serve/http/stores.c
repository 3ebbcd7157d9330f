/* stores.c: the stores that are served. See server.h. */
#include <limits.h>
#include <pthread.h>
#include <sys/stat.h>

#include "libcore/archive/archive_set.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/os/read_budget.h"
#include "serve/http/server.h"

#define APPENDS_AT_ONCE 1024
#define REPLICATED_WRITERS 32 /* each waits for the daemon's answer; the daemon shares the syncs */

static struct http_served *stores[HTTP_STORES_MAX];
static size_t store_count;

struct http_served *sv_store_at(size_t index) {
    return index < store_count ? stores[index] : NULL;
}

struct http_served *sv_find_store(const char *name) {
    for (size_t i = 0; i < store_count; i++) {
        const char *its = stores[i]->store.name;

        if (stores[i]->is_listed && (its && name ? strcmp(its, name) == 0 : its == name))
            return stores[i];
    }
    return NULL;
}

/* A directory that is missing has the inode 0. */
static bool is_in_place(const struct http_served *s, struct stat *st) {
    *st = (struct stat){0};
    stat(s->store.path, st);
    return st->st_dev == s->device && st->st_ino == s->inode;
}

void sv_notice_replacement(struct http_served *s) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* so that each is counted once */
    struct stat st;

    if (is_in_place(s, &st))
        return;
    pthread_mutex_lock(&mutex);
    if (!is_in_place(s, &st)) {
        s->replacements++;
        s->generation++; /* before the inode, so that a thread that finds no change has the new one */
        s->device = st.st_dev;
        s->inode = st.st_ino;
    }
    pthread_mutex_unlock(&mutex);
}

/* A store that becomes replicated gets a new store.yaml. */
void sv_notice_changes(struct http_served *s) {
    char path[PATH_MAX];
    struct stat st = {0};

    sv_notice_replacement(s);
    snprintf(path, sizeof path, "%s/store.yaml", s->store.path);
    stat(path, &st);
    if (st.st_ino == s->settings_inode)
        return;
    s->generation++;
    s->settings_inode = st.st_ino;
}

int sv_ask_daemon(esdb *db, const char *question, int timeout_ms) {
    char *answer = NULL;
    int rc;

    esdb_set_lock_timeout(db, timeout_ms);
    rc = esdb_cluster_ask(db, question, &answer, NULL);
    esdb_set_lock_timeout(db, HTTP_LOCK_MS);
    free(answer);
    return rc;
}

static bool is_replicated(esdb *db) {
    return sv_ask_daemon(db, "leader", 0) != ESDB_EUSAGE;
}

/* The names of locations may belong to streams that a client may not read. */
static int open_archives(esdb *db, esdb_archive **out, struct esdb_error *err) {
    return es_archive_open_set(db, sv_options.archive, ES_HIDE_ALL_LOCATIONS, out, err);
}

void sv_use_archives(esdb *db) {
    es_use_archives(db, open_archives, false);
}

int sv_open_store(struct http_served *s, esdb **out, struct esdb_error *err) {
    int rc = esdb_open(s->store.path, sv_options.read_only ? ESDB_READ : ESDB_APPEND, out, err);

    if (rc != 0)
        return rc;
    sv_use_archives(*out);
    s->is_replicated = is_replicated(*out);
    return 0;
}

static struct http_pool *start_writers(bool for_replicated) {
    if (!for_replicated)
        return sv_start_pool(1, 1, APPENDS_AT_ONCE);
    const unsigned half = es_free_tasks(2 * REPLICATED_WRITERS) / 2;
    return sv_start_pool(1, half > 0 ? half : 1, 1);
}

/* Either kind can append to any store, so the first one will do if the second cannot be started. */
struct http_pool *sv_writers_of(struct http_served *s) {
    bool kind = s->is_replicated;

    if (!s->writers[kind])
        s->writers[kind] = start_writers(kind);
    return s->writers[kind] ? s->writers[kind] : s->writers[!kind];
}

static char *copy(const char *text) {
    return text ? memcpy(sv_alloc(strlen(text) + 1), text, strlen(text)) : NULL;
}

static int add(const char *name, const char *path, esdb *db) {
    bool kind = is_replicated(db);
    struct http_pool *writers;
    struct http_served *s;

    if (store_count == HTTP_STORES_MAX) {
        sv_options.message("%s: more than %d stores", path, HTTP_STORES_MAX);
        return ES_EXIT_USAGE;
    }
    writers = start_writers(kind);
    if (!writers)
        return ES_EXIT_SYSTEM;
    s = sv_alloc(sizeof *s);
    s->store = (struct http_store){copy(name), copy(path)};
    s->index = store_count;
    s->is_listed = true;
    s->is_replicated = kind;
    s->writers[kind] = writers;
    sv_notice_changes(s);
    stores[store_count++] = s;
    return 0;
}

/* Serves the store at `path` under the name, instead of the one that had it so far. */
static int serve(const char *name, const char *path) {
    struct http_served *old = sv_find_store(name);
    struct esdb_error err = {0};
    esdb *db;
    int status = 0, rc = esdb_open(path, sv_options.read_only ? ESDB_READ : ESDB_APPEND, &db, &err);

    if (rc != 0)
        return sv_report(rc, &err);
    if (old && strcmp(old->store.path, path) == 0)
        old->generation++;
    else if ((status = add(name, path, db)) == 0 && old)
        old->is_listed = false;
    esdb_close(db);
    return status;
}

struct loading {
    bool has_any, is_named[HTTP_STORES_MAX];
    int status; /* of the first that has failed */
};

static void take_named(void *context, const char *name, const char *path) {
    struct loading *l = context;
    int status = serve(name, path);
    const struct http_served *s = sv_find_store(name);

    l->has_any = true;
    if (s)
        l->is_named[s->index] = true;
    if (l->status == 0)
        l->status = status;
}

static int serve_named(void) {
    struct loading l = {0};
    int status = sv_options.list_stores(take_named, &l);

    if (status != 0)
        return status;
    if (!l.has_any) {
        sv_options.message("--stores: no store is named in config.yaml; see esdb(7)");
        return ES_EXIT_USAGE;
    }
    for (size_t i = 0; i < store_count; i++)
        if (stores[i]->store.name && !l.is_named[i])
            stores[i]->is_listed = false;
    return l.status;
}

int sv_load_stores(void) {
    int status = sv_options.store ? serve(NULL, sv_options.store) : 0;
    int named = sv_options.list_stores ? serve_named() : 0;

    return status != 0 ? status : named;
}

void sv_check_stores(void) {
    for (size_t i = 0; i < store_count; i++)
        if (stores[i]->is_listed)
            sv_notice_changes(stores[i]);
}

void sv_close_stores(void) {
    while (store_count > 0) {
        struct http_served *s = stores[--store_count];

        sv_stop_watch(s->watch);
        sv_stop_pool(s->writers[false]);
        sv_stop_pool(s->writers[true]);
        free(s->store.name);
        free(s->store.path);
        free(s);
    }
}
