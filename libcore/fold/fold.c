#include "libcore/fold/fold.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/json.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/filter/native/predicate.h"
#include "libcore/fold/fold_path.h"
#include "libcore/os/memory_budget.h"

/* ---- opening ---- */

static void release_state(const esdb_fold *f, struct es_fold_state *s) {
    if (s->schemas)
        es_buffer_release(s->schemas);
    free(s->schemas);
    if (f->kind == ESDB_FOLD_TAGGED)
        es_tagged_release(&s->tagged);
    else if (f->kind == ESDB_FOLD_REDUCE)
        es_buffer_release(&s->json);
    else if (f->kind == ESDB_FOLD_STATS && s->stats) {
        es_tagged_release(&s->stats->types);
        es_tagged_release(&s->stats->members);
        free(s->stats);
    }
}

int es_fold_check_state(esdb_fold *f, struct esdb_text json, struct es_tagged_why *why) {
    struct es_fold_state probe = {0};
    const int rc = es_fold_begin_with(f, &probe, json, why);
    release_state(f, &probe);
    return rc;
}

/* Validates the initial state, removes white space, and checks its type. */
static int take_init(esdb_fold *f, struct esdb_text init, struct esdb_error *err) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    if (!init.at)
        return 0;
    if (f->kind != ESDB_FOLD_TAGGED && f->kind != ESDB_FOLD_REDUCE)
        return es_fail(err, ESDB_EUSAGE, "an initial state can only be used with tagged values and programs");
    if (fmt_json_scan(init.at, init.len, &value, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EUSAGE, "the initial state: byte %zu: %s", wrong.offset + 1, wrong.what);
    if (f->kind == ESDB_FOLD_TAGGED && value.kind != '{')
        return es_fail(err, ESDB_EUSAGE, "the initial state is not an object");
    if (es_buffer_reserve(&f->given_init, value.len) < 0)
        return es_fail(err, -ENOMEM, "fold");
    f->given_init.len = fmt_json_strip(&value, f->given_init.chars);
    f->init = es_buffer_text(&f->given_init);
    struct es_tagged_why why;
    int rc = es_fold_check_state(f, f->init, &why);
    return rc == 0 ? 0 : es_fail(err, rc == ESDB_EINVALID ? ESDB_EUSAGE : rc, "the initial state: %s", why.text);
}

static int open_kind(esdb_fold *f, struct esdb_error *err) {
    switch (f->kind) {
    case ESDB_FOLD_REDUCE:
        return es_fold_reduce_open(f, err);
    case ESDB_FOLD_SUM:
        return es_path_parse_option(f->program, &f->path, err);
    case ESDB_FOLD_COUNT:
        return es_fold_count_open(f, err);
    default:
        return 0;
    }
}

void esdb_fold_on_progress(esdb_fold *f, void (*fn)(void *context, uint64_t done, uint64_t total), void *context) {
    f->progress = fn;
    f->context = context;
}

/* A saved sum is recognized by its path, so data.x must become .data.x. */
static bool lacks_first_dot(const struct esdb_fold_options *o) {
    return o->kind == ESDB_FOLD_SUM && !fmt_text_begins(o->program, ".") &&
           es_path_parse_option(o->program, &(struct es_path){0}, NULL) == 0;
}

int esdb_fold_open(const struct esdb_fold_options *o, esdb_fold **out, struct esdb_error *err) {
    esdb_fold *f = calloc(1, sizeof *f);
    if (!f)
        return es_fail(err, -ENOMEM, "fold");
    f->kind = o->kind;
    f->flags = o->flags;
    f->accepts_losses = o->flags & ESDB_FOLD_NO_SNAPSHOTS;
    f->jq.options = (struct es_jq_options){
        .stays_compiled = true, .timeout_ms = o->timeout_ms, .timeout_option = o->timeout_option};
    if (lacks_first_dot(o))
        es_buffer_add_string(&f->program_text, ".");
    es_buffer_add_text(&f->program_text, o->program);
    es_buffer_add(&f->program_text, "", 1); /* so that an empty program is not absent */
    f->program = (struct esdb_text){f->program_text.chars, f->program_text.len - 1};
    int rc = f->program_text.failed ? es_fail(err, -ENOMEM, "fold") : take_init(f, o->init, err);
    if (rc == 0)
        rc = open_kind(f, err);
    if (rc < 0) {
        esdb_fold_close(f);
        return rc;
    }
    es_fold_note_zone(f, fmt_text(NULL));
    *out = f;
    return 0;
}

static int ignore_reply(void *unused, const struct es_jq_reply *r, struct esdb_error *err) {
    (void)unused;
    (void)r;
    (void)err;
    return 0;
}

void es_fold_clear(esdb_fold *f) {
    (void)es_jq_queue_run(&f->jq, true, ignore_reply, NULL, NULL); /* the queue repeats an error when it is next used */
    es_fold_reduce_clear(f);
    for (size_t i = 0; i < f->count; i++)
        release_state(f, &f->state[i]);
    es_hash_index_release(&f->by_name);
    esdb_schemas_close(f->schemas);
    f->schemas = NULL;
    f->count = f->names.len = 0;
    f->skipped = (struct esdb_fold_skipped){0};
    f->unnamed_end = 0;
    f->has_summand = false;
    es_buffer_release(&f->offered_kinds);
    es_fold_release_archives(f);
}

void esdb_fold_close(esdb_fold *f) {
    if (!f)
        return;
    es_jq_queue_release(&f->jq); /* first, so that no answer is waited for */
    es_fold_clear(f);
    es_buffer_release(&f->states);
    free(f->order);
    es_keys_release(&f->keys);
    es_tagged_release(&f->patch);
    es_predicate_close(f->predicate);
    es_fold_reduce_release(f);
    es_buffer_release(&f->names);
    es_buffer_release(&f->text);
    es_buffer_release(&f->program_text);
    es_buffer_release(&f->given_init);
    es_buffer_release(&f->saved_state);
    free(f);
}

/* ---- states ---- */

struct esdb_text es_fold_name(const esdb_fold *f, const struct es_fold_state *s) {
    return (struct esdb_text){f->names.chars + s->name_at, s->name_len};
}

static int new_state(esdb_fold *f, struct esdb_text stream) {
    struct es_tagged_why why;
    f->states.len = f->count * sizeof *f->state;
    if (es_buffer_reserve(&f->states, sizeof *f->state) < 0)
        return -ENOMEM;
    f->state = (struct es_fold_state *)(void *)f->states.at;
    struct es_fold_state *s = &f->state[f->count];
    *s = (struct es_fold_state){
        .name_at = f->names.len, .name_len = (uint32_t)stream.len, .version = -1, .snapshot_version = -1};
    if (es_buffer_add(&f->names, stream.at, stream.len) < 0)
        return -ENOMEM;
    if (f->kind == ESDB_FOLD_STATS && !(s->stats = calloc(1, sizeof *s->stats)))
        return -ENOMEM;
    f->count++;
    return f->init.at ? es_fold_begin_with(f, s, f->init, &why) : 0;
}

/* UINT32_MAX: there is none. */
static inline uint32_t find_state(const esdb_fold *f, struct esdb_text stream, uint32_t hash) {
    uint32_t n;
    if (f->one && f->count > 0)
        return 0;
    for (uint32_t at = hash; es_hash_index_next(&f->by_name, hash, &at, &n);)
        if (fmt_text_equal(es_fold_name(f, &f->state[n]), stream))
            return n;
    return UINT32_MAX;
}

uint64_t es_fold_first_needed(const esdb_fold *f, struct esdb_text stream) {
    uint32_t n = find_state(f, stream, (uint32_t)fmt_checksum(stream.at, stream.len));
    return n == UINT32_MAX ? 0 : f->state[n].begin;
}

void es_fold_note_skipped(esdb_fold *f, struct esdb_text stream, uint64_t version) {
    uint32_t n = find_state(f, stream, (uint32_t)fmt_checksum(stream.at, stream.len));
    if (n != UINT32_MAX && f->state[n].missing > 0 && version < f->state[n].lacks)
        f->state[n].missing--;
}

uint32_t es_fold_state_of(esdb_fold *f, struct esdb_text stream) {
    uint32_t hash = (uint32_t)fmt_checksum(stream.at, stream.len);
    uint32_t n = find_state(f, stream, hash);
    if (n != UINT32_MAX)
        return n;
    if (f->count >= UINT32_MAX - 1 || es_hash_index_reserve(&f->by_name) < 0 || new_state(f, stream) < 0)
        return UINT32_MAX;
    es_hash_index_add(&f->by_name, hash, (uint32_t)f->count - 1);
    return (uint32_t)f->count - 1;
}

int es_fold_add_tagged(esdb_fold *f, struct es_tagged *values, struct esdb_text json, bool is_deep,
                       struct es_tagged_why *why) {
    int rc = es_tagged_parse(&f->keys, json, is_deep, &f->patch, why);
    if (rc == 0)
        rc = es_tagged_check(&f->keys, values, &f->patch, why);
    return rc == 0 ? es_tagged_apply(values, &f->patch) : rc;
}

static int add_tagged(esdb_fold *f, struct es_fold_state *s, struct esdb_text json, struct es_tagged_why *why) {
    return es_fold_add_tagged(f, &s->tagged, json, f->flags & ESDB_FOLD_DEEP, why);
}

int es_fold_begin_with(esdb_fold *f, struct es_fold_state *s, struct esdb_text json, struct es_tagged_why *why) {
    why->text[0] = '\0';
    if (f->kind == ESDB_FOLD_TAGGED) {
        es_tagged_release(&s->tagged);
        return add_tagged(f, s, json, why);
    }
    if (f->kind == ESDB_FOLD_SUM) {
        f->has_summand = true;
        const bool is_number = json.len > 0 && (json.at[0] == '-' || fmt_is_digit(json.at[0]));
        return is_number && es_decimal_parse(json, &s->sum) ? 0 : ESDB_EINVALID;
    }
    if (f->kind == ESDB_FOLD_COUNT)
        return es_digits_parse(json, &s->count) ? 0 : ESDB_EINVALID;
    struct esdb_text inexact = es_fold_inexact(json, false);
    if (inexact.at) {
        snprintf(why->text, sizeof why->text, "jq would round the number %.*s",
                 inexact.len > 60 ? 60 : (int)inexact.len, inexact.at);
        return ESDB_EINVALID;
    }
    s->json.len = 0;
    return es_buffer_add(&s->json, json.at, json.len);
}

/* ---- events ---- */

int es_fold_skip(esdb_fold *f, const char *text, struct esdb_error *err) {
    if (!(f->flags & ESDB_FOLD_SKIP_INVALID))
        return es_fail(err, ESDB_EINVALID, "%s", text);
    if (f->skipped.count++ == 0)
        snprintf(f->skipped.text, sizeof f->skipped.text, "%s", text);
    return 0;
}

int es_fold_invalid(esdb_fold *f, struct esdb_text stream, uint64_t version, uint64_t position, const char *what,
                    struct esdb_error *err) {
    char text[sizeof f->skipped.text];
    int len = stream.len > 120 ? 120 : (int)stream.len;
    snprintf(text, sizeof text, "%.*s%sversion %llu (position %llu): %s", len, stream.at ? stream.at : "",
             len > 0 ? ": " : "", (unsigned long long)version, (unsigned long long)position, what);
    if (stream.len == 0 && f->skipped.count == 0)
        f->unnamed_end = position + 1;
    return es_fold_skip(f, text, err);
}

/* An event without data, or with null, has no effect. */
static int fold_tagged(esdb_fold *f, struct es_fold_state *s, const struct esdb_event *e, struct es_tagged_why *why) {
    if (!e->data.at)
        return 0;
    if (e->binary) {
        snprintf(why->text, sizeof why->text, "the data is binary");
        return ESDB_EINVALID;
    }
    return e->data.at[0] == 'n' ? 0 : add_tagged(f, s, e->data, why);
}

static int count_members(esdb_fold *f, struct es_stats *t, struct esdb_text data) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    fmt_json_walk_init(&w, data);
    while (*data.at == '{' && fmt_json_next_member(&w, &key, &value)) {
        uint32_t number = es_key_number(&f->keys, fmt_json_body(key));
        if (number == ES_KEY_NONE || es_tagged_count(&t->members, number) < 0)
            return -ENOMEM;
    }
    return 0;
}

static int fold_stats(esdb_fold *f, struct es_fold_state *s, const struct esdb_event *e) {
    struct es_stats *t = s->stats;
    char type[6 * 255 + 1];
    if (e->event_type.len > 255) /* FMT_EVENT_TYPE_MAX: always valid in events that are read */
        return -EINVAL;
    uint32_t number =
        es_key_number(&f->keys, (struct esdb_text){type, fmt_json_escape(e->event_type.at, e->event_type.len, type)});
    if (number == ES_KEY_NONE || es_tagged_count(&t->types, number) < 0)
        return -ENOMEM;
    if (s->events == 0 || e->position < t->first_position) {
        t->first_position = e->position;
        t->first_epoch_us = e->epoch_us;
    }
    if (s->events == 0 || e->position > t->last_position) {
        t->last_position = e->position;
        t->last_epoch_us = e->epoch_us;
    }
    t->with_data += e->data.at != NULL;
    t->binary += e->binary;
    t->data_size += e->data.len;
    return e->data.at && !e->binary ? count_members(f, t, e->data) : 0;
}

int es_fold_event(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err) {
    struct es_fold_state *s = &f->state[state];
    struct es_tagged_why why;
    int rc = 0;
    switch (f->kind) {
    case ESDB_FOLD_TAGGED:
        rc = fold_tagged(f, s, e, &why);
        break;
    case ESDB_FOLD_SUM:
        rc = es_path_sum(&f->path, f->program, e, &s->sum, &f->has_summand, &why);
        break;
    case ESDB_FOLD_STATS:
        rc = fold_stats(f, s, e);
        break;
    case ESDB_FOLD_REDUCE:
        rc = es_fold_reduce_put(f, state, e, err);
        break;
    case ESDB_FOLD_COUNT:
        rc = es_fold_count_put(f, state, e, err);
        break;
    }
    bool waits = f->kind == ESDB_FOLD_REDUCE || f->kind == ESDB_FOLD_COUNT;
    if (rc == ESDB_EINVALID && !waits)
        rc = es_fold_invalid(f, e->stream_id, e->version, e->position, why.text, err);
    else if (rc < 0 && !waits)
        es_fail(err, rc, "fold");
    if ((int64_t)e->version > s->version)
        s->version = (int64_t)e->version;
    s->events++;
    return rc;
}

static bool has_events(const esdb_fold *f) {
    for (size_t i = 0; i < f->count; i++)
        if (f->state[i].events > 0)
            return true;
    return false;
}

int es_fold_finish(esdb_fold *f, struct esdb_error *err) {
    if (f->kind == ESDB_FOLD_SUM && !f->has_summand && has_events(f))
        es_warn_of_no_values("sum", f->program);
    if (f->kind == ESDB_FOLD_REDUCE)
        return es_fold_reduce_flush(f, err);
    return f->kind == ESDB_FOLD_COUNT ? es_fold_count_flush(f, err) : 0;
}

int esdb_fold_add(esdb_fold *f, struct esdb_text state, struct esdb_error *err) {
    struct es_tagged_why why = {""};
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    if (f->kind != ESDB_FOLD_TAGGED || f->flags & ESDB_FOLD_PER_STREAM)
        return es_fail(err, ESDB_EUSAGE, "only a single tagged state can be merged");
    if (fmt_json_scan(state.at, state.len, &value, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EINVALID, "byte %zu: %s", wrong.offset + 1, wrong.what);
    char *stripped = es_malloc(value.len + 1);
    int rc = -ENOMEM;
    f->one = true;
    if (stripped && es_fold_state_of(f, FMT_TEXT("")) != UINT32_MAX)
        rc = add_tagged(f, f->state, (struct esdb_text){stripped, fmt_json_strip(&value, stripped)}, &why);
    free(stripped);
    if (rc == ESDB_EINVALID)
        return es_fail(err, rc, "%s", value.kind == '{' ? why.text : "the state is not an object");
    return rc < 0 ? es_fail(err, rc, "fold") : 0;
}

void esdb_fold_get_skipped(const esdb_fold *f, struct esdb_fold_skipped *out) {
    *out = f->skipped;
}

/* ---- results ---- */

static void put_stats(struct es_buffer *b, const char *key, const esdb_fold *f, const struct es_fold_state *s) {
    const struct es_stats *t = s->stats;
    es_put_object(b, key);
    es_put_number(b, "events", s->events);
    es_put_number(b, "with_data", t->with_data);
    es_put_number(b, "binary", t->binary);
    es_put_number(b, "data_size", t->data_size);
    if (s->events > 0) {
        es_put_number(b, "first_position", t->first_position);
        es_put_number(b, "last_position", t->last_position);
        es_put_number(b, "first_epoch_us", t->first_epoch_us);
        es_put_number(b, "last_epoch_us", t->last_epoch_us);
    }
    es_put_number(b, "unique_types", t->types.count);
    es_tagged_put(b, "types", &f->keys, &t->types, true);
    es_put_number(b, "unique_fields", t->members.count);
    es_tagged_put(b, "fields", &f->keys, &t->members, true);
    es_put_end(b);
}

void es_fold_put(struct es_buffer *b, const char *key, const esdb_fold *f, const struct es_fold_state *s,
                 bool keep_tags) {
    char text[ES_DECIMAL_ROOM];
    if (f->kind == ESDB_FOLD_TAGGED)
        es_tagged_put(b, key, &f->keys, &s->tagged, !keep_tags);
    else if (f->kind == ESDB_FOLD_REDUCE)
        es_put_json(b, key, s->json.len > 0 ? es_buffer_text(&s->json) : FMT_TEXT("null"));
    else if (f->kind == ESDB_FOLD_SUM)
        es_put_json(b, key, (struct esdb_text){text, es_decimal_print(&s->sum, text)});
    else if (f->kind == ESDB_FOLD_COUNT)
        es_put_number(b, key, s->count);
    else if (f->kind == ESDB_FOLD_STATS)
        put_stats(b, key, f, s);
    else
        b->failed = true;
}

static int by_name(const void *a, const void *b, void *context) {
    const esdb_fold *f = context;
    struct esdb_text x = es_fold_name(f, &f->state[*(const uint32_t *)a]);
    struct esdb_text y = es_fold_name(f, &f->state[*(const uint32_t *)b]);
    return fmt_text_compare(x, y);
}

static int sort(esdb_fold *f) {
    if (!(f->order = es_malloc((f->count + 1) * sizeof *f->order)))
        return -ENOMEM;
    for (size_t i = 0; i < f->count; i++)
        f->order[i] = (uint32_t)i;
    if (es_sort(f->order, f->count, sizeof *f->order, by_name, f))
        return 0;
    free(f->order);
    f->order = NULL;
    return -ENOMEM;
}

static int lacks_events(const esdb_fold *f, const struct es_fold_state *s, struct esdb_error *err) {
    const char *with = f->init.at ? " with this initial state" : "";
    if (f->schemas)
        with = f->init.at ? " with this initial state and these schemas" : " with these schemas";
    return es_fail_stream(
        err, ESDB_EINCOMPLETE, es_fold_name(f, s),
        "events before version %llu were removed, and no snapshot of this kind of fold%s%s covers them",
        (unsigned long long)s->lacks, with, f->zone[0] ? " in this time zone" : "");
}

int esdb_fold_next(esdb_fold *f, struct esdb_fold_result *out, struct esdb_error *err) {
    if (f->count == 0 && !(f->flags & ESDB_FOLD_PER_STREAM)) { /* there is a state even without events */
        f->one = true;
        if (es_fold_state_of(f, (struct esdb_text){"", 0}) == UINT32_MAX)
            return es_fail(err, -ENOMEM, "fold");
    }
    if (!f->order && sort(f) < 0)
        return es_fail(err, -ENOMEM, "fold");
    if (f->next == f->count)
        return ESDB_END;
    const struct es_fold_state *s = &f->state[f->order[f->next]];
    if (s->missing && !f->accepts_removals) {
        f->next++;
        return lacks_events(f, s, err);
    }
    if (s->has_gap) {
        f->next++;
        return es_fail_stream(err, ESDB_EINCOMPLETE, es_fold_name(f, s),
                              "events were lost before the store was salvaged");
    }
    es_buffer_clear(&f->text);
    es_fold_put(&f->text, NULL, f, s, f->flags & ESDB_FOLD_KEEP_TAGS);
    if (f->text.failed)
        return es_fail(err, -ENOMEM, "fold");
    f->next++;
    *out = (struct esdb_fold_result){.stream_id = es_fold_name(f, s),
                                     .version = s->name_len > 0 ? s->version + (int64_t)s->erased_after : -1,
                                     .snapshot_version = s->snapshot_version,
                                     .events = s->events,
                                     .state = es_buffer_text(&f->text)};
    return 0;
}
