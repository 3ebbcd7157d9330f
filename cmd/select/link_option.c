#include "cmd/select/link_option.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/store.h"
#include "cmd/output/out.h"
#include "cmd/process/served.h"
#include "cmd/select/consistency.h"
#include "libcore/append/second_look.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/options/selection.h"

/* They last as long as the process. The store has a handle of its own, because tools choose their events before they open it. */
static esdb *db;
static esdb_link *loaded;
static char *text;

static uint64_t start, first_version;
static struct es_followed_link watch;
static int stop_status;

static void load(const char *name) {
    struct esdb_error err = {0};
    const char *path;
    int rc, status = cmd_store_path(&path);

    if (status != 0)
        exit(cmd_finish(status));
    rc = esdb_open(path, ESDB_READ, &db, &err);
    if (rc == 0 && cmd_wants_consistency())
        rc = cmd_confirm(db, (int)cmd_consistency_timeout_ms(), &err);
    if (rc == 0 && cmd_needs_touch(cmd_intends_change() ? ESDB_APPEND : ESDB_READ))
        rc = cmd_wait_in_touch(db, &err);
    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &err)));

    struct es_change_look look = {.db = db};

    do
        rc = es_link_open_to_keep(db, fmt_text(name), &loaded, &look.why);
    while (cmd_intends_change() && es_needs_second_look(&look, &rc));
    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &look.why)));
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
    first_version = own.from_version;
    watch = es_followed_link_of(name, loaded);
}

bool cmd_link_selected(void) {
    return loaded != NULL;
}

uint64_t cmd_link_created_us(void) {
    return loaded ? es_link_created_us(loaded) : 0;
}

int cmd_link_admit(const char *reader, uint64_t read_us) {
    struct esdb_error err;
    int rc = es_link_check_reader(loaded, read_us, &err);

    if (rc != 0)
        cmd_message("%s: %s", reader, err.text);
    else if (err.text[0])
        es_warn(ES_WARN_SAVED_STATE, "%s: %s", reader, err.text);
    return esdb_exit_status(rc);
}

void cmd_link_watch(void) {
    struct esdb_error err = {0};

    if (stop_status != 0)
        return;
    stop_status = cmd_report(es_followed_link_check(&watch, db, &err), &err);
    if (stop_status != 0)
        cmd_stopped = SIGTERM;
}

int cmd_link_stop_status(void) {
    return stop_status;
}

uint64_t cmd_within_link(uint64_t position) {
    return position > start ? position : start;
}

void cmd_keep_within_link(struct esdb_query *q) {
    q->from_position = cmd_within_link(q->from_position);
    if (q->from_version < first_version)
        q->from_version = first_version;
}

int cmd_find_from(esdb *store, const struct es_from *from, uint64_t *position, struct esdb_error *err) {
    int rc = es_find_from(store, from, position, err);

    if (rc == 0)
        *position = cmd_within_link(*position);
    return rc;
}

static char *stream_of(const char *name) {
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

void cmd_take_link_operand(struct cmd_args *args, int index) {
    static char *operands[2];

    assert(index < 2 && index <= args->count);
    if (!cmd_has("link"))
        return;
    if (args->count > index)
        cmd_usage_error("--link and STREAM are mutually exclusive; use only one of them");
    if (index > 0)
        operands[0] = args->operands[0];
    operands[index] = stream_of(cmd_text("link"));
    args->operands = operands;
    args->count = index + 1;
}

bool cmd_is_link_stream(const char *operand) {
    return operand == text;
}
