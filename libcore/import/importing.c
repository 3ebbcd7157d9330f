#include "libcore/import/importing.h"

#include "libcore/append/append_wire.h"
#include "libcore/base/error.h"
#include "libcore/import/import.h"
#include "libcore/import/mapping.h"

void es_import_require_cause(esdb_import *i, bool is_gone) {
    es_framer_require_cause(es_import_framer(i), is_gone);
}

void es_import_set_dialect(esdb_import *i, const struct es_dialect *dialect) {
    es_ingest_set_dialect(&es_import_framer(i)->ingest, dialect);
}

int es_import_check_fitting(const struct esdb_import_options *o, const struct es_dialect *dialect,
                            struct esdb_error *err) {
    bool is_text = o->form == ESDB_IMPORT_LINES || o->form == ESDB_IMPORT_RAW;
    bool has_ids = es_maps_its_input(o) ? es_mapping_gives(o, FMT_KEY_EVENT_ID) : !is_text;

    if (dialect->may_overlap && !has_ids)
        return es_fail(err, ESDB_EUSAGE, "--skip-known needs events with ids, as from --map event_id=.id");
    if (dialect->may_overlap && (o->idempotent || o->source.at || o->expectation_count > 0 || o->system))
        return es_fail(err, ESDB_EUSAGE,
                       "--skip-known cannot be used with --idempotent, --source, --expect or --system; leave them out");
    if (dialect->may_step_back && !es_import_keeps_times(o))
        return es_fail(err, ESDB_EUSAGE, "--raise-times requires --preserve or --map epoch_us=.PATH");
    if (dialect->may_step_back && o->idempotent)
        return es_fail(err, ESDB_EUSAGE,
                       "--raise-times changes metadata, which --idempotent compares; use --skip-known instead");
    if (dialect->may_step_back && o->system)
        return es_fail(
            err, ESDB_EUSAGE,
            "--raise-times cannot be used with --system: a copy of a store keeps its times; leave out --raise-times");
    return 0;
}

static const char *why_not_sorted(const struct esdb_import_options *o, bool has_path) {
    bool is_mapped = es_maps_its_input(o);

    if (!is_mapped && o->form != ESDB_IMPORT_JSON)
        return "--sort needs events with times: JSON on standard input, --csv or --tsv";
    if (o->resume)
        return "--sort cannot be used with --resume, which counts bytes of the input; with --skip-known and ids from "
               "the input, a repeat continues";
    if (o->system)
        return "--sort cannot be used with --system: a copy of a store must keep its order; leave out --sort";
    if (has_path && !is_mapped)
        return "--sort=PATH requires --csv, --tsv or --map; --sort alone orders events by their epoch_us";
    if (has_path && es_import_keeps_times(o))
        return "--sort=PATH cannot be used with --map epoch_us; --sort alone orders events by that";
    if (!has_path && is_mapped && !es_import_keeps_times(o))
        return "--sort needs a time: --map epoch_us=.PATH gives it to the events, --sort=.PATH leaves it in the data";
    return NULL;
}

int es_import_check_sorting(const struct esdb_import_options *o, struct esdb_text by, struct esdb_error *err) {
    const char *wrong = why_not_sorted(o, by.at != NULL);
    struct esdb_import_map map = {FMT_TEXT("epoch_us"), by};

    if (wrong)
        return es_fail(err, ESDB_EUSAGE, "%s", wrong);
    if (by.at && o->map_count == ES_MAPS_MAX)
        return es_fail(err, ESDB_EUSAGE, "--sort=PATH counts as a --map, of which %u are allowed", ES_MAPS_MAX);
    if (by.at && es_mapping_check(&(struct esdb_import_options){.maps = &map, .map_count = 1}, NULL) != 0)
        return es_fail(err, ESDB_EUSAGE, "--sort: PATH must be like .time or .\"a name\", or a template like {.time}Z");
    return 0;
}

void es_import_sort(esdb_import *i, const struct es_sorting *sorting) {
    es_import_begin_sorting(i, sorting);
}

bool es_import_is_unsorted(esdb_import *i) {
    return es_import_framer(i)->is_unsorted;
}

bool es_import_has_found(esdb_import *i) {
    return es_import_framer(i)->found > 0;
}

const char *es_import_continuing_needs(esdb_import *i) {
    return es_ingest_continuing_needs(&es_import_framer(i)->ingest);
}

int es_import_open_remote(const struct es_remote_store *store, const struct esdb_import_options *o, esdb_import **out,
                          struct esdb_error *err) {
    if (o->system)
        return es_fail(err, ESDB_EUSAGE,
                       "--system cannot be used with an address: system streams decide whom a store trusts, so no "
                       "grant covers them; copy the store on its host");
    if (o->resume)
        return es_fail(err, ESDB_EUSAGE,
                       "--resume cannot be used with an address: its progress is kept in a system stream, which no "
                       "grant covers; use --idempotent with ids from the input, or import on the store's host");
    if (es_import_keeps_times(o))
        return es_fail(err, ESDB_EUSAGE,
                       "%s cannot be used with an address: a time from a client would bound those of all later "
                       "events; keep it in the data, or import on the store's host",
                       o->preserve ? "--preserve" : "--map epoch_us");
    int rc = es_import_open(NULL, store, o, out, err);

    if (rc == 0)
        es_import_framer(*out)->bytes_max = store->frame_bytes_max;
    return rc;
}

int es_remote_request(const esdb_batch *b, unsigned flags, uint32_t timeout_ms, struct es_buffer *out) {
    struct es_append_request r = {.flags = flags & (ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE),
                                  .timeout_ms = timeout_ms};

    return es_append_encode(&r, b, out);
}

int es_remote_answer(struct esdb_text answer, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err) {
    return es_answer_decode((const unsigned char *)answer.at, answer.len, b, out, err);
}

bool es_remote_may_repeat(const esdb_batch *b) {
    return !b->keeps;
}

uint64_t es_count_lines_above_rows(enum esdb_import_form form, const struct es_dialect *dialect,
                                   bool (*read_more)(void *context, struct es_input *in), void *context) {
    const struct esdb_import_options options = {.form = form};
    struct es_audience nobody = {.silenced = UINT64_MAX}, *previous = es_audience_swap(&nobody);
    struct es_ingest g;
    enum es_ingest_result answer = es_ingest_init(&g, &options, NULL) == 0 ? ES_INGEST_MORE : ES_INGEST_FAILED;

    es_ingest_set_dialect(&g, dialect);
    while (answer == ES_INGEST_MORE && !g.in.eof && read_more(context, &g.in))
        answer = es_ingest_header(&g);
    uint64_t lines = answer == ES_INGEST_EVENT ? es_input_place(&g.in, g.in.begin).line - 1 : 0;

    es_ingest_release(&g);
    es_audience_swap(previous);
    return lines;
}
