/* embed.h: compiles a file into the program. */
#ifndef SV_HTTP_EMBED_H
#define SV_HTTP_EMBED_H

/* Defines `symbol` as the contents of the file and a NUL. The assembler reads it, relative to the top of the source tree, so the
 * Makefile must name it as a dependency. */
#define HTTP_EMBED(symbol, path)                                                                                  \
    __asm__(".pushsection .rodata\n.globl " #symbol "\n.hidden " #symbol "\n" #symbol ":\n.incbin \"" path "\"\n" \
            ".byte 0\n.popsection");                                                                              \
    extern const char symbol[] __attribute__((visibility("hidden")));

#endif
