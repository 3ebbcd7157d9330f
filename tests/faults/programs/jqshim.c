/* A library for LD_PRELOAD that lets the command jq 1.6 start ten times as fast. The tests start it thousands of times, and it
 * spends 35 ms each time on compiling all of its built-in functions. This blanks out, in jq's copy of their source, those
 * that the program cannot reach. One that is missing would be an error of compilation, never another result.
 *
 * scripts/check uses it for that command alone. The product's helper esdb-jq runs as it is. */
#include <ctype.h>
#include <dlfcn.h>
#include <jq.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define EXPORTED __attribute__((visibility("default")))
#define DEFINITIONS_MAX 1024

/* The beginning of libjq's struct locfile. */
struct source {
    jv name;
    char *text;
    int len;
};

struct definition {
    char *at;
    size_t len;
    bool is_needed;
};

static const char *program;

static bool is_in_word(char c) {
    return isalnum((unsigned char)c) || c == '_';
}

static bool has_word(const char *text, size_t text_len, const char *word, size_t len) {
    const char *end = text + text_len;
    for (const char *at = text; (at = memmem(at, (size_t)(end - at), word, len)) != NULL; at++)
        if ((at == text || !is_in_word(at[-1])) && (at + len == end || !is_in_word(at[len])))
            return true;
    return false;
}

static void need_all_named_in(const char *text, size_t text_len, struct definition *all, size_t count) {
    for (struct definition *d = all; d < all + count; d++) {
        const char *name = d->at + strlen("def ");
        if (d->is_needed || !has_word(text, text_len, name, strcspn(name, "(: ")))
            continue;
        d->is_needed = true;
        need_all_named_in(d->at, d->len, all, count);
    }
}

/* A definition begins a line, and lasts until the next that does. */
static void blank_out_unneeded(struct source *s) {
    static const char by_syntax[] = "_assign _modify error recurse";
    static struct definition all[DEFINITIONS_MAX];
    char *end = s->text + s->len;
    size_t count = 0;

    for (char *at = s->text; (at = memmem(at, (size_t)(end - at), "\ndef ", 5)) != NULL; at++) {
        if (count == DEFINITIONS_MAX)
            return;
        if (count > 0)
            all[count - 1].len = (size_t)(at - all[count - 1].at);
        all[count++] = (struct definition){at + 1, (size_t)(end - at - 1), false};
    }
    need_all_named_in(by_syntax, strlen(by_syntax), all, count);
    need_all_named_in(program, strlen(program), all, count);
    for (size_t i = 0; i < count; i++)
        if (!all[i].is_needed)
            memset(all[i].at, ' ', all[i].len);
}

EXPORTED int jq_compile_args(jq_state *jq, const char *text, jv args) {
    int (*compile)(jq_state *, const char *, jv) = dlsym(RTLD_NEXT, "jq_compile_args");
    bool may_need_any = strstr(text, "import") || strstr(text, "include") || strstr(text, "builtins");

    program = may_need_any ? NULL : text;
    return compile(jq, text, args);
}

EXPORTED int jq_parse_library(struct source *s, void *out);
int jq_parse_library(struct source *s, void *out) {
    int (*parse)(struct source *, void *) = dlsym(RTLD_NEXT, "jq_parse_library");

    if (program)
        blank_out_unneeded(s);
    return parse(s, out);
}
