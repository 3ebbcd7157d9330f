/* Fuzzes checkpoints and proofs. What is accepted must print as it was read, and its path must be safe to follow. */
#include "format/text/base64.h"
#include "libcore/proof/signed_note.h"

#define ANY_KEY "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esdb_text text = {(const char *)data, size};
    struct es_buffer extra = {0}, again = {0};
    struct es_proof p;
    const bool resembles = es_resembles_proof(text);
    for (struct esdb_text rest = text; rest.len > 0;) {
        const struct esdb_text first = es_checkpoint_next(&rest);
        assert(first.len > 0);
    }
    if (es_proof_parse("input", text, &p, NULL) != 0)
        return 0;
    assert(resembles);
    struct es_checkpoint old = p.checkpoint;
    old.size = p.number;
    assert(!es_checkpoint_is_signed_by(&p.checkpoint, ANY_KEY));
    if (p.kind == ES_CHECKPOINT_ALONE)
        return 0;
    if (p.kind == ES_INCLUSION)
        assert(!es_proof_includes(&p, &(struct fmt_entry){.version = 1}));
    else
        assert(es_proof_extends(&p, &old) == (p.number == p.checkpoint.size && p.count == 0));
    es_buffer_reserve(&extra, size);
    if (!p.extra.at || fmt_base64_decode(p.extra.at, p.extra.len, extra.at, &extra.len, NULL) == 0) {
        es_proof_print(&p, es_buffer_text(&extra), &again);
        assert(fmt_text_equal(es_buffer_text(&again), text));
    }
    es_buffer_release(&extra);
    es_buffer_release(&again);
    return 0;
}
