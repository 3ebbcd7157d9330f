#include "libcore/os/utf8_locale.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/child.h"

#define NAME "C.UTF-8"
#define BESIDE_PROGRAM "/../share/esdb/locale" /* only packaging/portable installs it */

static locale_t bundled;

/* glibc takes another folder only from LOCPATH. setenv() could free the environment while another thread reads it, so a copy
 * stands in for the duration of the call, and is never freed. */
static locale_t load_from(int folder) {
    static char variable[sizeof "LOCPATH=/proc/self/fd/" + 10], **copy;
    char **original = environ;
    size_t count = 0;
    while (original && original[count])
        count++;
    copy = calloc(count + 2, sizeof *copy);
    if (!copy)
        return (locale_t)0;
    snprintf(variable, sizeof variable, "LOCPATH=/proc/self/fd/%d", folder); /* a path would be split at each colon */
    copy[0] = variable;
    for (size_t i = 0; i < count; i++)
        copy[i + 1] = original[i];
    environ = copy;
    locale_t loaded = newlocale(LC_CTYPE_MASK, NAME, (locale_t)0);
    environ = original;
    return loaded;
}

static void load_bundled(void) {
    char path[PATH_MAX + sizeof BESIDE_PROGRAM];
    if (es_program_folder(path, PATH_MAX) != 0)
        return;
    memcpy(path + strlen(path), BESIDE_PROGRAM, sizeof BESIDE_PROGRAM);
    int folder = es_open_directory(path);
    if (folder < 0)
        return;
    bundled = load_from(folder);
    es_close(&folder);
}

locale_t es_utf8_locale_open(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    locale_t installed = newlocale(LC_CTYPE_MASK, NAME, (locale_t)0);
    if (installed)
        return installed;
    pthread_once(&once, load_bundled);
    return bundled ? duplocale(bundled) : (locale_t)0;
}
