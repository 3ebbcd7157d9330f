/* file_survey.c: see file_survey.h. */
#include "cmd/append/file_survey.h"

#include <stdlib.h>
#include <unistd.h>

#include "cmd/append/file_patterns.h"
#include "cmd/append/file_spellings.h"
#include "cmd/common/cmd.h"
#include "format/text/container.h"
#include "libcore/base/number.h"
#include "libcore/import/log_files/file_old_records.h"

#define COMPARED_BYTES (256u << 10) /* at a time */

void cmd_need_memory(bool has_it) {
    if (!has_it)
        exit(cmd_finish(cmd_report(-ENOMEM, &(struct esdb_error){0})));
}

/* ---- comparing a file with records ---- */

static bool read_piece(void *context, struct es_input *in) {
    struct cmd_log_reader *reader = context;
    struct esdb_error err = {0};
    size_t room;
    char *at = es_input_room(in, &room);

    cmd_need_memory(at != NULL);
    ssize_t n = cmd_log_read(reader, at, room);

    if (n >= 0 && es_input_add(in, at, (size_t)n, &err) != 0)
        cmd_log_exit(reader->log, &err);
    return n >= 0;
}

/* Consumes all that was read, and reads on. False: the text has ended, or cannot be read. */
static bool read_on(struct cmd_log_reader *r, struct es_input *in) {
    in->begin = in->end;
    if (in->eof)
        return false;
    do {
        if (!read_piece(r, in))
            return false;
    } while (in->line_ends.kind == FMT_ENDS_ARE_UNKNOWN);
    return true;
}

/* False: the text is shorter, or cannot be read. */
static bool consume_until(struct cmd_log_reader *r, struct es_input *in, uint64_t offset) {
    while (!in->at || in->base + in->end < offset)
        if (!read_on(r, in))
            return false;
    if (offset > in->base + in->begin)
        in->begin = (size_t)(offset - in->base);
    return true;
}

/* False: there are fewer before the offset `limit`. */
static bool consume_lines(struct cmd_log_reader *r, struct es_input *in, uint64_t count, uint64_t limit) {
    while (count > 0 && in->base + in->begin < limit) {
        const char *end = memchr(in->at + in->begin, '\n', in->end - in->begin);

        if (!end && !read_on(r, in))
            return false;
        if (end) {
            in->begin = (size_t)(end + 1 - in->at);
            count--;
        }
    }
    return count == 0;
}

/* Returns whether the file has shown that the record counts a reserve as text, which it then no longer does. */
static bool drop_reserve(struct cmd_log *log, struct es_file_record *r) {
    struct es_input in = {.converter = {.encoding = log->encoding, .may_have_mark = true}, .has_hash = true};
    struct cmd_log_reader reader;
    enum es_reserve reserve = ES_RESERVE_IS_ABSENT;

    if (!es_old_record_may_count_reserve(r) || !cmd_log_open(&reader, log))
        return false;
    bool has_text = consume_until(&reader, &in, 0) && consume_lines(&reader, &in, r->text.lines, r->text.bytes);

    while (has_text) {
        es_input_advance(&in, in.begin);
        struct es_input_mark end = es_input_mark(&in);

        reserve = es_old_record_drop_reserve(r, &end);
        has_text = reserve == ES_RESERVE_MAY_FOLLOW && consume_until(&reader, &in, end.bytes + 1);
    }
    es_input_release(&in);
    cmd_log_close(&reader);
    return reserve == ES_RESERVE_IS_DROPPED;
}

static void probe_text(const struct cmd_survey *s, struct cmd_log_reader *reader, struct es_input *in,
                       struct es_probe *probes, size_t count) {
    for (struct es_probe *p = probes; count > 0 && p < probes + count && consume_until(reader, in, p->bytes); p++) {
        p->fits = es_file_record_fits(&s->look.records->at[p->record], in);
        if (p->fits)
            reader->log->mark = es_input_mark(in);
    }
}

static void scan_once(const struct cmd_survey *s, struct es_file *f, struct es_probe *probes, size_t count,
                      uint64_t at_least) {
    const struct es_file_records *records = s->look.records;
    struct cmd_log *log = (struct cmd_log *)f;
    struct es_input in = {
        .converter = {.encoding = log->encoding, .may_have_mark = true}, .has_hash = true, .line_ends = s->line_ends};
    struct cmd_log_reader reader;

    f->start.is_known = true;
    if (!cmd_log_open(&reader, log))
        return;
    if (records->count > 0 && records->at[0].state == ES_FILE_FROM_INPUT)
        es_input_start_sum(&in);
    if (consume_until(&reader, &in, 0)) {
        if (!log->is_compressed && es_text_is_noise((struct esdb_text){in.at, in.end}, f->was_overwritten))
            f->condition = ES_FILE_IS_NOISE;
        const char *container = fmt_container((struct esdb_text){in.at, in.end});

        if (container)
            cmd_log_refuse(log, container);
        probe_text(s, &reader, &in, probes, count);
        uint64_t wanted = count > 0 && probes[count - 1].bytes >= at_least ? probes[count - 1].bytes + 1 : at_least;

        f->start.is_whole = !consume_until(&reader, &in, wanted) && in.eof;
        es_input_advance(&in, in.begin);
        struct es_input_mark end = es_input_mark(&in);

        f->start.text = es_text_sum_of(&end);
        f->start.ends_within_line = end.line_start < end.bytes;
    }
    for (size_t i = 0; i < count; i++)
        probes[i].has_more = f->start.text.bytes > probes[i].bytes;
    es_input_release(&in);
    cmd_log_close(&reader);
}

static void scan(void *context, struct es_file *f, struct es_probe *probes, size_t count, uint64_t at_least) {
    const struct cmd_survey *s = context;
    bool is_corrected = false;

    scan_once(s, f, probes, count, at_least);
    for (size_t i = 0; i < count && f->condition == ES_FILE_IS_READABLE; i++) {
        struct es_file_record *r = &s->look.records->at[probes[i].record];

        if (!probes[i].fits && drop_reserve((struct cmd_log *)f, r)) {
            probes[i].bytes = r->text.bytes;
            is_corrected = true;
        }
    }
    if (!is_corrected)
        return;
    qsort(probes, count, sizeof *probes, es_by_number);
    scan_once(s, f, probes, count, at_least);
}

/* Returns whether the last look has verified the record, and the file has only grown since. */
static bool is_still_verified(struct cmd_log *log, const struct cmd_log *before, const struct es_file_record *r) {
    struct cmd_log_reader reader;

    if (!before || !es_file_record_is_at(r, &before->mark) || before->guard.end == 0 || !cmd_log_open(&reader, log))
        return false;
    bool has_guard = cmd_log_has_guard(&reader, before->guard);

    cmd_log_close(&reader);
    if (has_guard)
        log->mark = before->mark;
    log->is_sampled = has_guard;
    return has_guard;
}

/* Writing to a mapped file may change neither its size nor its time, so only reading shows whether its reserve has shrunk.
 * Version 0.4 did not record which files have one. */
static bool is_as_recorded(const struct cmd_survey *s, struct cmd_log *log, const struct es_file_record *r) {
    struct cmd_log_reader reader;
    bool may_have_reserve =
        r->status.reserved > 0 || (s->look.records->is_of_old_form && es_old_record_may_count_reserve(r));

    if (!es_file_is_unchanged(&log->file.status, &r->status) || r->state == ES_FILE_UNFINISHED)
        return false;
    if (may_have_reserve && cmd_log_open(&reader, log))
        cmd_log_close(&reader);
    return log->file.status.reserved == r->status.reserved;
}

static bool still_fits(void *context, struct es_file *f, size_t record) {
    const struct cmd_survey *s = context;
    struct cmd_log *log = (struct cmd_log *)f;
    const struct es_file_record *r = &s->look.records->at[record];
    const struct cmd_log *before = cmd_logs_find_same(s->earlier, log);
    struct es_probe probe = {.bytes = r->text.bytes, .record = record};

    if (is_as_recorded(s, log, r)) {
        log->is_trusted = !log->is_measured;
        if (before && es_file_is_unchanged(&f->status, &before->file.status) && !log->is_measured)
            log->guard = before->guard;
        if (before && es_file_is_unchanged(&f->status, &before->file.status))
            log->mark = before->mark;
        return true;
    }
    if (is_still_verified(log, before, r))
        return true;
    scan(context, f, &probe, 1, 0);
    f->start = (struct es_file_start){0}; /* that was too little to judge a new file by */
    return probe.fits && f->condition != ES_FILE_IS_NOISE;
}

static uint64_t count_lines_above_rows(void *context, struct es_file *f) {
    const struct cmd_survey *s = context;
    struct cmd_log_reader reader;

    if (!cmd_log_open(&reader, (struct cmd_log *)f))
        return 0;
    uint64_t lines = es_count_lines_above_rows(s->form, s->dialect, read_piece, &reader);

    cmd_log_close(&reader);
    return lines;
}

static struct es_input_mark mark_at(struct es_input *in, size_t index) {
    in->begin = index;
    es_input_advance(in, index);
    return es_input_mark(in);
}

bool cmd_find_end_of_text(const struct cmd_survey *s, struct cmd_log *log, struct es_input_mark *mark) {
    struct es_input in = {
        .converter = {.encoding = log->encoding, .may_have_mark = true}, .has_hash = true, .line_ends = s->line_ends};
    struct cmd_log_reader reader;

    if (!cmd_log_open(&reader, log))
        return false;
    while (read_on(&reader, &in)) {
        const char *end = memrchr(in.at + in.begin, '\n', in.end - in.begin);

        if (end)
            *mark = mark_at(&in, (size_t)(end + 1 - in.at));
    }
    const bool is_read = in.eof;

    if (is_read && (log->file.last_line >= ES_LAST_LINE_IS_COMPLETE || log->is_compressed))
        *mark = mark_at(&in, in.end);
    es_input_release(&in);
    cmd_log_close(&reader);
    return is_read;
}

bool cmd_has_passages(struct cmd_log *log, struct es_passages wanted) {
    struct es_input in = {.converter = {.encoding = log->encoding, .may_have_mark = true}, .has_hash = true};
    struct cmd_log_reader reader;
    bool has_middle = false, has_last = false;

    if (!cmd_log_open(&reader, log))
        return false;
    const bool has_text = consume_until(&reader, &in, 0);

    while (has_text && !(has_middle && has_last) && consume_lines(&reader, &in, 1, UINT64_MAX)) {
        es_input_advance(&in, in.begin);
        has_middle |= in.hash.passages.last == wanted.middle;
        has_last |= in.hash.passages.last == wanted.last;
    }
    es_input_release(&in);
    cmd_log_close(&reader);
    return has_middle && has_last;
}

/* ---- comparing two files ---- */

/* Returns how much could be read. */
static size_t read_fully(struct cmd_log_reader *reader, char *at) {
    size_t len = 0;
    ssize_t n;

    while (len < COMPARED_BYTES && (n = cmd_log_read(reader, at + len, COMPARED_BYTES - len)) > 0)
        len += (size_t)n;
    return len;
}

/* A large copy that is still being made is compared again at every look, so its beginning must do. */
static enum es_likeness compare_texts(struct cmd_log_reader *first, struct cmd_log_reader *second, bool is_young,
                                      struct es_common_text *common) {
    char *a = cmd_grow(NULL, COMPARED_BYTES), *b = cmd_grow(NULL, COMPARED_BYTES);
    size_t a_len, b_len, len;
    bool is_alike, is_enough;

    do {
        a_len = read_fully(first, a);
        b_len = read_fully(second, b);
        len = a_len < b_len ? a_len : b_len;
        is_alike = memcmp(a, b, len) == 0;
        common->bytes += len;
        common->ends_within_line = len > 0 ? a[len - 1] != '\n' : common->ends_within_line;
        is_enough = len == COMPARED_BYTES && is_young &&
                    (first->log->is_compressed || first->log->file.status.size <= second->log->file.status.size);
    } while (is_alike && len == COMPARED_BYTES && !is_enough);
    free(a);
    free(b);
    if (!is_alike)
        return ES_TEXTS_DIFFER;
    return a_len < b_len || is_enough ? ES_FIRST_IS_SHORTER : a_len == b_len ? ES_TEXTS_ARE_EQUAL : ES_FIRST_IS_LONGER;
}

static enum es_likeness compare(void *context, struct es_file *first, struct es_file *second,
                                struct es_common_text *common) {
    const struct cmd_survey *s = context;
    struct cmd_log_reader a, b;
    enum es_likeness likeness = ES_TEXTS_DIFFER;

    *common = (struct es_common_text){0};
    if (!cmd_log_open(&a, (struct cmd_log *)first))
        return likeness;
    if (cmd_log_open(&b, (struct cmd_log *)second)) {
        likeness = compare_texts(&a, &b, es_is_recent(first->changed_us, s->look.now_us, ES_REST_US), common);
        cmd_log_close(&b);
    }
    cmd_log_close(&a);
    if (second->condition == ES_FILE_HAS_MOVED) /* so nothing is known about the first one either */
        first->condition = ES_FILE_HAS_MOVED;
    return likeness;
}

/* ---- the whole look ---- */

static const char *absolute(void *context, const char *path) {
    struct cmd_survey *s = context;
    char *found = cmd_absolute_path(NULL, path), *kept = es_pool_alloc(&s->look.memory, strlen(found) + 1);

    cmd_need_memory(kept != NULL);
    memcpy(kept, found, strlen(found));
    free(found);
    return kept;
}

static bool is_in_place(const struct cmd_log *log, const struct cmd_log *same) {
    return same && es_file_is_same(&log->file.status, &same->file.status) &&
           strcmp(log->file.path, same->file.path) == 0;
}

static bool is_rewritten(const struct es_file_status *then, const struct es_file_status *now) {
    return now->size < then->size ||
           (now->size == then->size && now->modified_us != then->modified_us && then->reserved == 0);
}

/* A directory cannot be read at one instant, so the evidence about a log counts only if a second listing agrees with the first. */
static void confirm_listing(struct cmd_survey *s) {
    struct cmd_logs again;

    cmd_logs_find(&again, s->logs->encoding);
    for (struct cmd_log *log = s->logs->at; log && log < s->logs->at + s->logs->count; log++) {
        const struct cmd_log *same = cmd_logs_find_same(&again, log);

        if (!is_in_place(log, same) || is_rewritten(&log->file.status, &same->file.status))
            log->file.condition = ES_FILE_HAS_MOVED;
        else
            log->has_grown = same->file.status.size > log->file.status.size;
    }
    for (size_t i = 0; i < again.count; i++)
        if (!is_in_place(&again.at[i], cmd_logs_find_same(s->logs, &again.at[i])))
            cmd_need_memory(es_files_disturb(&s->look, again.at[i].file.path, &again.at[i].file.status) == 0);
    cmd_logs_release(&again);
}

/* An excluded file keeps its record for as long as it exists, in case the exclusion is lifted. So does an unfinished
 * one that this run does not match, as when another table is imported alone. */
static void note_exclusions(const struct es_look *look) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = &look->records->at[k];
        struct es_record_view *view = &look->views[k];

        if (view->holder || r->gone_us != 0 || !*r->path)
            continue;
        view->is_excluded = cmd_is_excluded(r->path);
        if (view->is_excluded || (r->state != ES_FILE_FINISHED && !cmd_is_matched(r->path)))
            view->is_awaited |= access(r->path, F_OK) == 0;
    }
}

void cmd_survey_files(struct cmd_survey *s) {
    struct es_look *look = &s->look;

    look->reader = (struct es_file_reader){s, still_fits, scan, compare, absolute, count_lines_above_rows};
    look->has_finished_files = cmd_has("finished");
    look->is_incomplete = s->logs->error != 0;
    look->count = s->logs->count;
    look->files = (struct es_file **)es_pool_alloc(&look->memory, (look->count + 1) * sizeof(struct es_file *));
    cmd_need_memory(look->files != NULL);
    for (size_t i = 0; i < look->count; i++)
        look->files[i] = &s->logs->at[i].file;
    if (look->has_finished_files) {
        cmd_need_memory(es_finished_files_match(look) == 0);
        note_exclusions(look);
        cmd_need_memory(es_finished_files_conclude(look) == 0);
        return;
    }
    cmd_need_memory(es_files_match(look) == 0);
    confirm_listing(s);
    note_exclusions(look);
    cmd_need_memory(es_files_conclude(look) == 0);
}
