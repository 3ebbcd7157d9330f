/* file_survey.c: see file_survey.h. */
#include "cmd/append/file_survey.h"

#include <stdlib.h>

#include "cmd/common/cmd.h"
#include "libcore/base/number.h"

#define COMPARED_BYTES (256u << 10) /* of a file and what may be its copy */

bool cmd_is_recent(uint64_t then_us, uint64_t now_us, uint64_t span_us) {
    return then_us + span_us > now_us && then_us < now_us + span_us;
}

const struct cmd_log *cmd_log_successor(const struct cmd_logs *logs, const struct cmd_log *log) {
    const struct cmd_log *found = NULL;

    for (size_t i = 0; i < logs->count && (!found || found->file.status.size == 0); i++)
        if (es_file_is_followed_by(&log->file, &logs->at[i].file))
            found = &logs->at[i];
    return found;
}

/* ---- comparing a file with records ---- */

struct candidate {
    uint64_t bytes; /* first, for es_by_number() */
    size_t record;
};

static void need_memory(bool has_it) {
    if (!has_it)
        exit(cmd_finish(cmd_report(-ENOMEM, &(struct esdb_error){0})));
}

/* False: the text is shorter, or cannot be read. */
static bool consume_until(struct cmd_log_reader *r, struct es_input *in, uint64_t offset) {
    while (!in->at || in->base + in->end < offset) {
        size_t room;

        if (in->eof)
            return false;
        in->begin = in->end;
        char *at = es_input_room(in, &room);

        need_memory(at != NULL);
        ssize_t n = cmd_log_read(r, at, room);

        if (n < 0)
            return false;
        need_memory(es_input_add(in, at, (size_t)n) == 0);
    }
    in->begin = (size_t)(offset - in->base);
    return true;
}

/* Adds to log->fits those of the sorted candidates with whose text the file begins. */
static void compare(const struct cmd_survey *s, struct cmd_log *log, const struct candidate *candidates, size_t count) {
    struct es_input in = {.may_have_mark = true, .encoding = s->encoding, .has_hash = true};
    struct cmd_log_reader reader;

    if (!cmd_log_open(&reader, log))
        return;
    if (s->records->count > 0 && s->records->at[0].state == ES_FILE_FROM_INPUT)
        es_input_start_sum(&in);
    bool is_readable = consume_until(&reader, &in, 0);

    for (size_t i = 0; is_readable && i < count && consume_until(&reader, &in, candidates[i].bytes); i++) {
        if (!es_file_record_fits(&s->records->at[candidates[i].record], &in))
            continue;
        need_memory(es_buffer_add(&log->fits, &candidates[i].record, sizeof(size_t)) == 0);
        log->mark = es_input_mark(&in);
    }
    es_input_release(&in);
    cmd_log_close(&reader);
}

/* Returns whether the last look has verified the record, and the file has only grown since. */
static bool is_still_verified(struct cmd_log *log, const struct cmd_log *before, const struct es_file_record *r) {
    struct cmd_log_reader reader;

    if (!before || !es_file_record_is_at(r, &before->mark) || !cmd_log_open(&reader, log))
        return false;
    bool has_guard = cmd_log_has_guard(&reader, before->guard);

    cmd_log_close(&reader);
    if (has_guard)
        log->mark = before->mark;
    return has_guard;
}

static bool continues_own(const struct cmd_survey *s, struct cmd_log *log, size_t index) {
    const struct es_file_record *r = &s->records->at[index];
    const struct cmd_log *before =
        s->earlier->count > 0 ? bsearch(log, s->earlier->at, s->earlier->count, sizeof *log, cmd_log_by_inode) : NULL;

    if (es_file_is_unchanged(&log->file.status, &r->status) && r->state != ES_FILE_UNFINISHED) {
        if (before && es_file_is_unchanged(&log->file.status, &before->file.status)) {
            log->mark = before->mark;
            log->guard = before->guard;
        }
        return true;
    }
    if (is_still_verified(log, before, r))
        return true;
    compare(s, log, &(struct candidate){r->bytes, index}, 1);
    bool fits = log->fits.len > 0;

    es_buffer_clear(&log->fits);
    return fits || log->error != 0;
}

/* An inode that is truncated again and again has had several records, of which only the newest can be its own. */
static void find_own(const struct cmd_survey *s, struct cmd_log *log) {
    for (size_t k = s->records->count; k-- > 0;) {
        if (!es_file_is_same(&log->file.status, &s->records->at[k].status))
            continue;
        if (continues_own(s, log, k))
            log->file.own = k;
        return;
    }
}

static void find_fits(const struct cmd_survey *s, struct cmd_log *log, const struct es_file *const *owners) {
    struct candidate *candidates = cmd_alloc((s->records->count + 1) * sizeof *candidates);
    size_t count = 0;

    for (size_t k = 0; k < s->records->count; k++)
        if (!owners[k] || es_file_may_be_copy(&log->file, owners[k]))
            candidates[count++] = (struct candidate){s->records->at[k].bytes, k};
    qsort(candidates, count, sizeof *candidates, es_by_number);
    compare(s, log, candidates, count);
    free(candidates);
    log->file.fits = (const void *)log->fits.at;
    log->file.fit_count = log->fits.len / sizeof(size_t);
}

/* ---- copies ---- */

/* Returns how much of the beginning of the text can be read. */
static size_t read_start(struct cmd_log *log, char *at) {
    struct cmd_log_reader reader;
    size_t len = 0;
    ssize_t n;

    if (log->file.status.size == 0 || !cmd_log_open(&reader, log))
        return 0;
    while (len < COMPARED_BYTES && (n = cmd_log_read(&reader, at + len, COMPARED_BYTES - len)) > 0)
        len += (size_t)n;
    cmd_log_close(&reader);
    return len;
}

/* A short file that stays beside one that begins like it is a file of its own. */
static bool is_copy(const struct cmd_survey *s, struct cmd_log *log, struct cmd_log *original) {
    char *own = cmd_grow(NULL, COMPARED_BYTES), *other = cmd_grow(NULL, COMPARED_BYTES);
    size_t len = read_start(log, own);
    bool is_alike = read_start(original, other) >= len && memcmp(own, other, len) == 0;

    free(own);
    free(other);
    if (!is_alike || es_file_is_compressed_from(&log->file, &original->file))
        return is_alike;
    if (len == 0 || log->file.status.modified_us < original->file.status.born_us)
        return false;
    return len > ES_ALIKE_BYTES ||
           (!log->is_compressed && cmd_is_recent(log->file.status.modified_us, s->now_us, CMD_REST_US));
}

static void find_original(const struct cmd_survey *s, struct cmd_log *log) {
    struct cmd_log *all = s->logs->at;

    for (size_t i = 0; i < s->logs->count && !log->original; i++)
        if (es_file_is_compressed_from(&log->file, &all[i].file) && is_copy(s, log, &all[i]))
            log->original = &all[i];
    for (size_t i = 0; i < s->logs->count && !log->original; i++) {
        if (!es_file_may_be_copy(&log->file, &all[i].file))
            continue;
        log->must_rest = true;
        if (log->file.status.size > 0 && is_copy(s, log, &all[i]))
            log->original = &all[i];
    }
}

/* ---- the whole look ---- */

/* The original of a fresh copy is about to be truncated. If more of it were imported than the copy has, the copy would no longer
 * fit the record. A fresh file that cannot be read may be incomplete, or may still get its permissions. */
static bool is_in_rotation(const struct cmd_survey *s, const struct cmd_log *log) {
    if (log->has_moved)
        return true;
    if (log->original)
        return !es_file_is_compressed_from(&log->file, &log->original->file) &&
               cmd_is_recent(log->changed_us, s->now_us, CMD_COPYING_US);
    return s->is_patient && log->error != 0 && log->error != ENOTSUP &&
           cmd_is_recent(log->changed_us, s->now_us, CMD_REST_US);
}

/* A directory cannot be read at one instant, so the evidence counts only if a second listing agrees with the first. */
static bool is_confirmed(const struct cmd_survey *s) {
    struct cmd_logs again;

    cmd_logs_find(&again);
    bool agrees = again.count == s->logs->count;

    for (size_t i = 0; agrees && i < again.count; i++) {
        const struct cmd_log *log = &s->logs->at[i];
        const struct es_file_status *then = &log->file.status, *now = &again.at[i].file.status;

        agrees = !is_in_rotation(s, log) && es_file_is_same(then, now) && strcmp(log->path, again.at[i].path) == 0 &&
                 now->size >= then->size;
        if (agrees && now->size > then->size)
            agrees = !log->must_rest && (log->original || !s->is_patient || !cmd_log_successor(s->logs, log));
    }
    cmd_logs_release(&again);
    return agrees;
}

bool cmd_survey_files(const struct cmd_survey *s) {
    const struct es_file **owners = (const struct es_file **)calloc(s->records->count + 1, sizeof(struct es_file *));

    need_memory(owners != NULL);
    for (size_t i = 0; i < s->logs->count; i++) {
        struct cmd_log *log = &s->logs->at[i];

        if (log->file.status.size > 0)
            find_own(s, log);
        if (log->file.own != ES_NO_RECORD)
            owners[log->file.own] = &log->file;
    }
    for (size_t i = 0; i < s->logs->count; i++) {
        struct cmd_log *log = &s->logs->at[i];

        if (log->file.own != ES_NO_RECORD)
            continue;
        find_original(s, log);
        if (!log->original && log->file.status.size > 0)
            find_fits(s, log, owners);
    }
    free((void *)owners);
    return is_confirmed(s);
}
