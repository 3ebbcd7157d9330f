/* regex_cache.c: keeps regular expressions compiled from one event to the next.
 *
 * libjq has Oniguruma compile a pattern for each match, which takes much longer than the match. This file wraps the two public
 * functions that create and free a compiled pattern (Oniguruma's doc/API), in the way that dlsym(3) describes for RTLD_NEXT.
 * A call of onig_new() with the same arguments as an earlier one gets the same object, which searching does not change.
 * libjq still chooses the syntax and the options, searches, and builds the results and the messages, so answers cannot differ.
 * A libjq that does not call these functions through the dynamic linker works as well, only without the gain. */
#include <dlfcn.h>
#include <oniguruma.h>
#include <stdlib.h>
#include <string.h>

#define ENTRIES 64u           /* more than a program spells out; patterns that come from events replace each other */
#define PATTERN_LEN_MAX 4096u /* bounds the memory of an entry */
#define EXPORTED __attribute__((visibility("default")))

struct entry {
    OnigRegex compiled; /* owned; NULL: the entry is free */
    unsigned users;     /* callers that have not freed it yet */
    OnigOptionType options;
    OnigEncoding encoding;
    const OnigSyntaxType *syntax;
    size_t len;
    OnigUChar *pattern; /* owned */
};

static struct entry entries[ENTRIES];
static unsigned oldest;
static __typeof__(onig_new) *library_new;
static __typeof__(onig_free) *library_free;

__attribute__((constructor)) static void find_library(void) {
    library_new = (__typeof__(onig_new) *)dlsym(RTLD_NEXT, "onig_new");
    library_free = (__typeof__(onig_free) *)dlsym(RTLD_NEXT, "onig_free");
}

static struct entry *find(const struct entry *wanted, const OnigUChar *pattern) {
    for (struct entry *e = entries; e < entries + ENTRIES; e++)
        if (e->compiled && e->len == wanted->len && e->options == wanted->options && e->encoding == wanted->encoding &&
            e->syntax == wanted->syntax && memcmp(e->pattern, pattern, e->len) == 0)
            return e;
    return NULL;
}

/* A pattern that is not kept is freed by its user as usual. */
static void keep(struct entry added, const OnigUChar *pattern) {
    struct entry *e = &entries[oldest++ % ENTRIES];
    if (e->users > 0 || added.len > PATTERN_LEN_MAX)
        return;
    added.pattern = malloc(added.len + 1);
    if (!added.pattern)
        return;
    memcpy(added.pattern, pattern, added.len);
    if (e->compiled)
        library_free(e->compiled);
    free(e->pattern);
    *e = added;
}

EXPORTED int onig_new(OnigRegex *out, const OnigUChar *pattern, const OnigUChar *pattern_end, OnigOptionType option,
                      OnigEncoding enc, OnigSyntaxType *syntax, OnigErrorInfo *einfo) {
    struct entry wanted = {
        .users = 1, .options = option, .encoding = enc, .syntax = syntax, .len = (size_t)(pattern_end - pattern)};
    struct entry *found = find(&wanted, pattern);
    if (found) {
        found->users++;
        *out = found->compiled;
        return ONIG_NORMAL;
    }
    int rc = library_new(out, pattern, pattern_end, option, enc, syntax, einfo);
    if (rc == ONIG_NORMAL) {
        wanted.compiled = *out;
        keep(wanted, pattern);
    }
    return rc;
}

EXPORTED void onig_free(OnigRegex compiled) {
    for (struct entry *e = entries; e < entries + ENTRIES; e++)
        if (e->users > 0 && e->compiled == compiled) {
            e->users--;
            return;
        }
    library_free(compiled);
}
