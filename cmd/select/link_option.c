#include "cmd/select/link_option.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/store.h"
#include "cmd/output/out.h"

#define WATCH_MS 1000

/* They last as long as the process. The store has a handle of its own, because tools choose their events before they open it. */
static esdb *db;
static esdb_link *loaded;
static char *text;

static uint64_t start;
static struct cmd_link_watch watch;
static int stop_status;

static void load(const char *name) {
    struct esdb_error err = {0};
    const char *path;
    int rc, status = cmd_store_path(&path);

    if (status != 0)
        exit(cmd_finish(status));
    if ((rc = esdb_open(path, ESDB_READ, &db, &err)) != 0 ||
        (rc = esdb_link_open(db, fmt_text(name), &loaded, &err)) != 0)
        exit(cmd_finish(cmd_report(rc, &err)));
}

void cmd_select_link(struct esdb_query *q, const char *name) {
    struct esdb_error err = {0};
    struct esdb_query own;

    if (cmd_store_is_remote())
        return;
    load(name);

    int rc = esdb_link_narrow(loaded, q, &err);

    if (rc == ESDB_EUSAGE)
        cmd_usage_error("--link %s", err.text);
    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &err)));
    esdb_link_query(loaded, &own);
    start = own.from_position;
    watch = cmd_link_watch_of(name, loaded);
}

bool cmd_link_selected(void) {
    return loaded != NULL;
}

static uint64_t created_us(const esdb_link *link) {
    struct esdb_link_info info;

    esdb_link_info(link, &info);
    return info.created_us;
}

uint64_t cmd_link_created_us(void) {
    return loaded ? created_us(loaded) : 0;
}

int cmd_link_check_reader(const esdb_link *link, uint64_t read_us, struct esdb_error *err) {
    struct esdb_link_info info;

    *err = (struct esdb_error){0};
    if (!link || read_us == 0 || read_us == created_us(link))
        return 0;
    esdb_link_info(link, &info);
    err->code = info.program.at ? 0 : ESDB_EINCOMPLETE;
    snprintf(err->text, sizeof err->text, "has read an earlier link, and %s the present %.*s",
             info.program.at ? "continues with" : "would miss events of", (int)info.name.len, info.name.at);
    return err->code;
}

int cmd_link_admit(const char *reader, uint64_t read_us) {
    struct esdb_error err;
    int rc = cmd_link_check_reader(loaded, read_us, &err);

    if (err.text[0])
        cmd_message("%s%s: %s", rc == 0 ? "warning: " : "", reader, err.text);
    return esdb_exit_status(rc);
}

void cmd_link_check_subscription(const char *name) {
    struct esdb_subscription_info info;
    struct esdb_query own;
    esdb_subscription *s;

    if (!loaded)
        return;
    esdb_link_query(loaded, &own);
    if (own.from_version == 0 || esdb_subscription_open(db, fmt_text(name), 0, &s, NULL) != 0)
        return;
    if (esdb_subscription_info(s, &info, NULL) == 0 && info.saved_us < created_us(loaded))
        (void)cmd_link_admit(name, info.saved_us); /* it notes no link; an earlier time stands for one */
    esdb_subscription_close(s);
}

struct cmd_link_watch cmd_link_watch_of(const char *name, const esdb_link *link) {
    return (struct cmd_link_watch){.name = name, .created_us = link ? created_us(link) : 0};
}

int cmd_link_watch_check(struct cmd_link_watch *w, esdb *store, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_link *now = NULL;

    if (!w->name || es_monotonic_ms() < w->next_ms)
        return 0;
    w->next_ms = es_monotonic_ms() + WATCH_MS;

    int rc = esdb_link_open(store, fmt_text(w->name), &now, &why);
    bool is_same = rc == 0 && created_us(now) == w->created_us;

    esdb_link_close(now);
    if (is_same)
        return 0;
    if (rc == 0 || rc == ESDB_ENOTFOUND) {
        why = (struct esdb_error){.code = ESDB_EINCOMPLETE};
        snprintf(why.text, sizeof why.text, "%s: the link was deleted%s", w->name, rc == 0 ? " and created again" : "");
    }
    *err = why;
    return why.code;
}

void cmd_link_mind(void) {
    struct esdb_error err = {0};

    if (stop_status != 0)
        return;
    stop_status = cmd_report(cmd_link_watch_check(&watch, db, &err), &err);
    if (stop_status != 0)
        cmd_stopped = SIGTERM;
}

int cmd_link_stop_status(void) {
    return stop_status;
}

uint64_t cmd_within_link(uint64_t position) {
    return position > start ? position : start;
}

char *cmd_link_stream(const char *name) {
    struct esdb_link_info info;

    if (cmd_store_is_remote())
        return text = memcpy(cmd_alloc(strlen(name) + 1), name, strlen(name));
    load(name);
    esdb_link_info(loaded, &info);
    if (!info.stream.at)
        cmd_usage_error("--link %s: a link without a program has no stream of its own", name);
    text = cmd_alloc(info.stream.len + 1);
    return memcpy(text, info.stream.at, info.stream.len);
}

bool cmd_is_link_stream(const char *operand) {
    return operand == text;
}
