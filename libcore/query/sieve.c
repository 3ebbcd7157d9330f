#include "libcore/query/sieve.h"

#include "format/processor.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/native/requirements.h"

/* --match sees what --parse has made. So do -E and --select, and with .logged_us they come after --log-time, whose warning counts the
 * events that it has seen. */
void es_sieve_tune(struct es_sieve *sieve, struct esdb_text sample) {
    const struct es_filter *f = &sieve->filter;
    struct es_needle *best = &sieve->needle;
    if (f->invert || !fmt_has_avx2())
        return;
    if (f->grep)
        es_grep_offer_needle(f->grep, best, sample);
    for (size_t i = 0; i < f->where_values.count; i++)
        es_needle_consider_text(best, (struct es_needle_scope){.in_metadata = true}, f->where_values.at[i], ES_ANYWHERE,
                                sample);
    if (f->match && !f->parser)
        es_predicate_offer_needles(f->match, best, sample);
    if (f->parser || f->selects_by_time)
        return;
    es_requirements_offer_needles(f->searches, best, sample);
    if (f->select)
        es_predicate_offer_needles(f->select, best, sample);
}
