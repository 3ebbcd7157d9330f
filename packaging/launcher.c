/* In the portable archive, a copy of this static program stands in for each program that needs shared libraries.
 *
 * Such a program names its dynamic loader by an absolute path, but the archive may be unpacked anywhere, on a system with
 * another C library or none. The launcher therefore runs the archive's own loader, and names the libraries and the real
 * program in its arguments; see ld.so(8). It sets no variable for a program that starts commands, so those are not affected.
 *
 * packaging/portable describes the layout. TO_ROOT is the way from the launcher's folder to the top of the archive. */
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char *path_of(const char *own_folder, const char *kind, const char *name) {
    char *path;

    if (asprintf(&path, "%s/%s/lib/%s/%s", own_folder, TO_ROOT, kind, name) < 0)
        errx(EXIT_FAILURE, "out of memory");
    return path;
}

/* The system's modules belong to another C library. GCONV_PATH would be split at each colon of a real path. */
static void choose_iconv_modules(const char *folder) {
    if (chdir(folder) != 0 || setenv("GCONV_PATH", "/proc/self/cwd", 1) != 0)
        err(EXIT_FAILURE, "%s", folder);
}

int main(int argc, char **argv) {
    /* argv[0] may be the name of a symbolic link. */
    char *folder = realpath("/proc/self/exe", NULL);
    if (!folder)
        err(EXIT_FAILURE, "cannot find my own file through /proc/self/exe");
    char *last_slash = strrchr(folder, '/');
    char *name = last_slash + 1;
    *last_slash = '\0';

    /* The loader replaces $ORIGIN by the real program's folder. Written out, a path would be split at each colon. */
    char *first[] = {name, "--inhibit-cache", "--library-path", "$ORIGIN/..", path_of(folder, "programs", name)};
    size_t count = sizeof first / sizeof *first;
    char **arguments = calloc(count + (size_t)argc + 1, sizeof *arguments);
    if (!arguments)
        errx(EXIT_FAILURE, "out of memory");
    memcpy(arguments, first, sizeof first);
    for (int i = 1; i < argc; i++)
        arguments[count++] = argv[i];

    if (strcmp(name, "esdb-iconv") == 0)
        choose_iconv_modules(path_of(folder, "gconv", ""));
    char *loader = path_of(folder, "loaders", name);
    execv(loader, arguments);
    err(EXIT_FAILURE, "cannot run %s", loader);
}
