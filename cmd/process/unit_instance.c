/* unit_instance.c: a unit cannot decide this itself. Its %I turns the name my-shop into my/shop, and its %i leaves the
 * name my\x2dshop and the path -srv-shop escaped. */
#include "cmd/process/unit_instance.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/text/compare.h"
#include "format/text/hex.h"

#define INSTANCE_MAX 255 /* systemd's limit for the name of a unit */

static void unescape(const char *at, char *out) {
    while (*at) {
        if (fmt_begins(at, "\\x") && fmt_hex_parse(at + 2, 1, out)) {
            out++;
            at += 4;
        } else {
            *out++ = *at == '-' ? '/' : *at;
            at++;
        }
    }
    *out = '\0';
}

static bool is_store(const char *directory) {
    char path[INSTANCE_MAX + sizeof "/store.yaml"];

    snprintf(path, sizeof path, "%s/store.yaml", directory);
    return access(path, F_OK) == 0;
}

void cmd_unescape_unit_instance(void) {
    const char *instance = getenv("ESDB_UNIT_INSTANCE"), *store = getenv("ESDB_STORE");
    char plain[INSTANCE_MAX + 1];

    if (!instance || !store || strcmp(instance, store) != 0 || strlen(instance) > INSTANCE_MAX)
        return;
    unescape(instance, plain);
    /* a backslash escapes, a colon makes an address, a hyphen in front an absolute path */
    if (strpbrk(instance, "\\:") || instance[0] == '-' || is_store(plain))
        setenv("ESDB_STORE", plain, 1);
}

const char *cmd_unit_instance_with_hyphens(const char *name) {
    const char *instance = getenv("ESDB_UNIT_INSTANCE");
    char plain[INSTANCE_MAX + 1];

    if (!instance || strlen(instance) > INSTANCE_MAX || strchr(instance, '\\') || instance[0] == '-' ||
        !strchr(instance, '-'))
        return NULL;
    unescape(instance, plain);
    return strcmp(plain, name) == 0 ? instance : NULL;
}
