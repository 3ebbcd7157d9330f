/* The main function of the container images' single program, which contains all static tools and runs the one that it is
 * called as. The tools share most of their code, so this takes a tenth of the space.
 *
 * packaging/link-multicall renames each tool's main and defines TOOLS as a list of TOOL(name, function). */
#include <string.h>

#define TOOL(name, function) int function(int argc, char **argv);
TOOLS
#undef TOOL

int main(int argc, char **argv) {
    const char *called = argc > 0 ? basename(argv[0]) : "";

#define TOOL(name, function)       \
    if (strcmp(called, name) == 0) \
        return function(argc, argv);
    TOOLS
    return main_esdb(argc, argv);
}
