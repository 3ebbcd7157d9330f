/* The main function of a program that contains several static tools, and runs the one that it is called as. The tools
 * share most of their code, so this takes a fifteenth of the space.
 *
 * packaging/link-multicall renames each tool's main and defines TOOLS as a list of TOOL(name, function). */
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as many as the kernel follows */

typedef int tool_main(int argc, char **argv);

#define TOOL(name, function) tool_main function;
TOOLS
#undef TOOL

static tool_main *find(const char *path) {
    const char *called = basename(path);

#define TOOL(name, function)       \
    if (strcmp(called, name) == 0) \
        return function;
    TOOLS
    return NULL;
}

/* For a link with a name of the user's own, such as check_esdb: the first tool that it leads to. Not inlined, so that
 * the usual start does not touch its stack. */
__attribute__((noinline)) static tool_main *find_behind_links(void) {
    char path[PATH_MAX], target[PATH_MAX];

    snprintf(path, sizeof path, "%s", (const char *)(uintptr_t)getauxval(AT_EXECFN));
    for (int links = 0; !find(path) && links < LINKS_MAX; links++) {
        ssize_t len = readlink(path, target, sizeof target - 1);

        if (len <= 0)
            break;
        target[len] = '\0';
        size_t folder = target[0] == '/' ? 0 : (size_t)(basename(path) - path);

        if (folder + (size_t)len >= sizeof path)
            break;
        memcpy(path + folder, target, (size_t)len + 1);
    }
    return find(path);
}

int main(int argc, char **argv) {
    tool_main *tool = argc > 0 ? find(argv[0]) : NULL;

    if (!tool)
        tool = find_behind_links();
    return tool ? tool(argc, argv) : main_esdb(argc, argv);
}
