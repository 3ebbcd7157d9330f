#include "libcore/query/sieve.h"

#include "format/processor.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/native/requirements.h"

/* -E comes after --parse and --log-time, whose warnings count the events that they have seen. */
void es_sieve_tune(struct es_sieve *sieve, struct esdb_text sample) {
    const struct es_filter *f = &sieve->filter;
    es_filter_literal(f, sample, &sieve->literal);
    if (f->invert || !fmt_has_avx2())
        return;
    if (f->grep)
        es_grep_offer_needle(f->grep, &sieve->needle, sample);
    if (!f->parser && !f->selects_by_time)
        es_requirements_offer_needles(f->searches, &sieve->needle, sample);
    sieve->skims = sieve->needle.parts.count > 0 || sieve->literal.len > 0;
}
