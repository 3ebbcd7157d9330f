#include "cmd/append/seen_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cmd_expect_seen(esdb_import *import, const char *path, struct esdb_error *err) {
    struct esdb_error why = {0};
    char *text = cmd_grow(NULL, ESDB_SEEN_MAX + 1);
    FILE *f = fopen(path, "re");
    size_t len = f ? fread(text, 1, ESDB_SEEN_MAX + 1, f) : 0;
    const char *wrong = len == 0 ? "is empty; the read that writes it has failed or has not finished" : why.text;

    if (!f || ferror(f)) {
        wrong = strerror(errno);
        len = 0;
    }
    if (esdb_import_expect_seen(import, (struct esdb_text){text, len}, &why) != 0) {
        err->code = why.code;
        snprintf(err->text, sizeof err->text, "--seen: %.200s: %.290s", path, wrong);
    }
    if (f)
        fclose(f);
    free(text);
}
