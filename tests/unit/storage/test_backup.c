/* The backup manifest, the tar writer, and atomic directory creation. */
#include "tests/unit/store_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/append/roll.h"
#include "libcore/backup/backup_files.h"
#include "libcore/backup/backup_manifest.h"
#include "libcore/base/tar.h"
#include "libcore/files/handle.h"
#include "libcore/files/new_directory.h"

static void fill_manifest(struct es_backup_manifest *m, size_t segments) {
    *m = (struct es_backup_manifest){.incarnation = 1 + test_random() % FMT_WORD_MAX,
                                     .made_us = test_random(),
                                     .end_index = test_random(),
                                     .end_position = test_random(),
                                     .last_epoch_us = test_random(),
                                     .end_checksum = test_random()};
    for (int i = 0; i < 16; i++)
        m->store_id[i] = (unsigned char)test_random();
    for (size_t i = 0; i < segments; i++) {
        struct es_backup_segment s = {1 + i * 100 + test_below(99), test_random(), test_random(), test_random(),
                                      test_random()};
        assert_int_equal(es_buffer_add(&m->segments, &s, sizeof s), 0);
    }
}

static void a_manifest_is_read_back(void **state) {
    (void)state;
    for (size_t n = 1; n < 60; n += 7) {
        struct es_backup_manifest m, back;
        struct es_buffer text = {0};
        fill_manifest(&m, n);
        assert_int_equal(es_manifest_print(&m, &text), 0);
        assert_null(es_manifest_parse((const char *)text.at, text.len, &back));
        assert_memory_equal(back.store_id, m.store_id, 16);
        assert_int_equal(back.incarnation, m.incarnation);
        assert_int_equal(back.made_us, m.made_us);
        assert_int_equal(back.end_index, m.end_index);
        assert_int_equal(back.end_position, m.end_position);
        assert_int_equal(back.last_epoch_us, m.last_epoch_us);
        assert_int_equal(back.end_checksum, m.end_checksum);
        assert_int_equal(back.segments.len, m.segments.len);
        assert_memory_equal(back.segments.at, m.segments.at, m.segments.len);
        for (size_t i = 0; i < n; i++)
            assert_ptr_equal(es_manifest_find(&back, es_manifest_segment(&m, i)->name), es_manifest_segment(&back, i));
        assert_null(es_manifest_find(&back, 1 + n * 100));
        es_manifest_release(&back);
        es_manifest_release(&m);
        es_buffer_release(&text);
    }
}

static void every_damaged_manifest_is_refused(void **state) {
    (void)state;
    struct es_backup_manifest m, back;
    struct es_buffer text = {0};
    fill_manifest(&m, 5);
    assert_int_equal(es_manifest_print(&m, &text), 0);
    for (size_t len = 0; len < text.len; len++)
        assert_non_null(es_manifest_parse((const char *)text.at, len, &back));
    for (size_t i = 0; i < text.len; i++)
        for (unsigned bit = 1; bit < 256; bit <<= 1) {
            unsigned char was = text.at[i];
            text.at[i] = (unsigned char)(was ^ bit);
            const char *wrong = es_manifest_parse((const char *)text.at, text.len, &back);
            if (!wrong) { /* the digest's last digits, in capitals */
                assert_true(bit == 0x20 && i + 17 >= text.len);
                es_manifest_release(&back);
            }
            text.at[i] = was;
        }
    assert_int_equal(es_buffer_add(&text, "#\n", 2), 0);
    assert_non_null(es_manifest_parse((const char *)text.at, text.len, &back)); /* nothing may follow */
    es_manifest_release(&m);
    es_buffer_release(&text);
}

static int collect(void *context, const void *bytes, size_t len) {
    return es_buffer_add(context, bytes, len);
}

static void an_archive_has_whole_blocks_and_right_sums(void **state) {
    (void)state;
    static const size_t sizes[] = {0, 1, 511, 512, 513, 4096};
    struct es_buffer out = {0};
    unsigned char bytes[4096];
    struct es_tar t = {.write = collect, .context = &out};
    memset(bytes, 0xa5, sizeof bytes);
    assert_int_equal(es_tar_directory(&t, "d/", 0755, 1), 0);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        size_t begin = out.len;
        assert_int_equal(es_tar_file(&t, "d/file", 0440, 1700000000, sizes[i]), 0);
        for (size_t at = 0; at < sizes[i]; at += 100)
            assert_int_equal(es_tar_bytes(&t, bytes, sizes[i] - at < 100 ? sizes[i] - at : 100), 0);
        assert_int_equal(out.len - begin, 512 + (sizes[i] + 511) / 512 * 512);
        const unsigned char *h = out.at + begin;
        unsigned sum = 8 * ' ', want = 0;
        for (int k = 0; k < 512; k++)
            sum += k >= 148 && k < 156 ? 0 : h[k];
        assert_int_equal(sscanf((const char *)h + 148, "%o", &want), 1);
        assert_int_equal(sum, want);
        assert_int_equal(sscanf((const char *)h + 124, "%o", &want), 1);
        assert_int_equal(want, sizes[i]);
        assert_string_equal((const char *)h + 257, "ustar");
    }
    assert_int_equal(es_tar_end(&t), 0);
    assert_int_equal(out.len % 512, 0);
    es_buffer_release(&out);
}

static void put(int dir, const char *name) {
    int fd = openat(dir, name, O_WRONLY | O_CREAT, 0600);
    assert_true(fd >= 0);
    close(fd);
}

static bool is_own(const char *folder, const char *name) {
    return strcmp(name, folder[0] ? "one" : "log") == 0 || strcmp(name, "two") == 0 || strcmp(name, ".hidden") == 0;
}

/* Foreign files placed in a directory during the exchange, or among a dead process's leftovers, are never removed. */
static void nothing_foreign_is_removed(void **state) {
    (void)state;
    char dir[TEST_PATH], path[TEST_PATH + 16], left[TEST_PATH + 64], place[TEST_PATH + 64];
    struct es_new_directory n;
    struct esdb_error err = {0};
    struct stat st;
    test_make_dir(dir);
    snprintf(path, sizeof path, "%s/made", dir);
    snprintf(place, sizeof place, "%s/log", path);
    snprintf(left, sizeof left, "%s/.made.esdb-new/log/notes", dir);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(es_new_directory_begin(&n, path, 0, is_own, &err), 0);
        int folder = es_new_directory_folder(&n, "log");
        put(folder, "one");
        close(folder);
        if (i == 1) {
            folder = open(place, O_RDONLY | O_DIRECTORY);
            put(folder, "notes");
            close(folder);
        }
        assert_int_equal(es_new_directory_commit(&n, i > 0, &err), 0);
    }
    assert_int_equal(stat(left, &st), 0);
    assert_int_equal(es_new_directory_begin(&n, path, 0, is_own, &err), ESDB_EUSAGE);
    assert_non_null(strstr(err.text, "'.made.esdb-new' contains files that were not created by esdb"));
    es_new_directory_abort(&n);
    assert_int_equal(stat(left, &st), 0);
    test_remove_dir(dir);
}

static void a_directory_appears_whole_or_is_exchanged(void **state) {
    (void)state;
    char dir[TEST_PATH], path[TEST_PATH + 16], file[TEST_PATH + 32];
    struct es_new_directory n;
    struct esdb_error err = {0};
    struct stat st;
    test_make_dir(dir);
    snprintf(path, sizeof path, "%s/made", dir);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(es_new_directory_begin(&n, path, 0, is_own, &err), 0);
        int before = es_new_directory_existing(&n, &err);
        assert_true(i == 0 ? before == -ENOENT : before >= 0);
        if (before >= 0)
            close(before);
        int folder = es_new_directory_folder(&n, "log");
        put(folder, i == 0 ? "one" : "two");
        put(folder, ".hidden");
        close(folder);
        snprintf(file, sizeof file, "%s/log/two", path);
        assert_int_equal(stat(file, &st), i < 2 ? -1 : 0);
        struct es_new_directory other; /* only one at a time */
        struct esdb_error why = {0};
        assert_int_equal(es_new_directory_begin(&other, path, 0, is_own, &why), ESDB_EUNAVAILABLE);
        es_new_directory_abort(&other);
        if (i == 1) { /* aborted: nothing has changed */
            es_new_directory_abort(&n);
            assert_int_equal(stat(file, &st), -1);
            assert_int_equal(es_new_directory_begin(&n, path, 0, is_own, &err), 0);
            put(folder = es_new_directory_folder(&n, "log"), "two");
            close(folder);
        }
        assert_int_equal(es_new_directory_commit(&n, i > 0, &err), 0);
        assert_int_equal(stat(file, &st), i == 0 ? -1 : 0);
    }
    snprintf(file, sizeof file, "%s/.made.esdb-new", dir);
    assert_int_equal(stat(file, &st), -1);
    assert_int_equal(err.code, 0);
    test_remove_dir(dir);
}

/* Compaction may replace a segment whose descriptor was closed to stay within the open file limit. */
static void a_segment_is_copied_as_it_was_opened(void **state) {
    (void)state;
    struct test_store s;
    struct es_segment *seg;
    struct esdb_error err = {0};
    char dir[TEST_PATH], file[TEST_PATH], beside[TEST_PATH + 8], made[TEST_PATH + 8];
    size_t len, copied;
    int out;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "1");
    test_make_dir(dir);
    test_segment_file(file, &s, 1, "log");
    unsigned char *was = test_file_read(file, &len);
    esdb *db = test_open(s.path, ESDB_READ);
    assert_done(es_segment_get(db, 1, &seg, &err), &err);
    close(seg->fd);
    seg->fd = -1;
    db->segment_files--;
    snprintf(beside, sizeof beside, "%s.other", file);
    test_file_write(beside, "other", 5);
    assert_int_equal(rename(beside, file), 0);
    int to = open(dir, O_RDONLY | O_DIRECTORY);
    assert_done(es_copy_segment(db, seg, 200, to, "made", &out, &err), &err);
    close(out);
    close(to);
    snprintf(made, sizeof made, "%s/made", dir);
    unsigned char *is = test_file_read(made, &copied);
    assert_int_equal(copied, 200);
    assert_memory_equal(is, was, 200);
    free(is);
    free(was);
    esdb_close(db);
    test_store_close(&s);
    test_remove_dir(dir);
}

struct merging {
    esdb *compactor, *backed_up;
    bool is_done;
};

/* Merges segments once, and then does what a look-up of the backup does: it lets the handle follow merges if it may. */
static void merge_meanwhile(void *context, uint64_t done, uint64_t total) {
    struct merging *m = context;
    struct esdb_error err = {0};
    struct esdb_stat before, after;
    (void)done, (void)total;
    if (m->is_done)
        return;
    m->is_done = true;
    assert_done(esdb_stat(m->compactor, &before, &err), &err);
    assert_done(esdb_compact(m->compactor, &(struct esdb_compaction){0}, &err), &err);
    assert_done(esdb_stat(m->compactor, &after, &err), &err);
    assert_true(after.segments < before.segments);
    m->backed_up->replaced.quiet_until_ms = 1;
    assert_done(esdb_stat(m->backed_up, &after, &err), &err);
}

static void segments_that_are_merged_during_a_backup_are_not_called_missing(void **state) {
    (void)state;
    struct esdb_error err = {0};
    struct test_store s;
    char folder[TEST_PATH], target[TEST_PATH + 8];
    test_store_open(&s, 1 << 20);
    for (int i = 0; i < 20; i++) {
        esdb_batch_clear(s.batch);
        test_add(s.batch, "s", "t", NULL, NULL);
        assert_done(esdb_append(s.db, s.batch, 0, &(struct esdb_receipt){0}, &err), &err);
        assert_done(es_roll_now(s.db, &err), &err);
    }
    struct merging m = {s.db, test_open(s.path, ESDB_READ), false};
    const struct esdb_backup_options o = {.progress = merge_meanwhile, .context = &m};
    test_make_dir(folder);
    snprintf(target, sizeof target, "%s/copy", folder);
    assert_done(esdb_backup(m.backed_up, target, &o, &(struct esdb_backup_result){0}, &err), &err);
    assert_true(m.is_done);
    esdb_close(m.backed_up);
    test_remove_dir(folder);
    test_store_close(&s);
}

static int write_to_file(void *context, const void *bytes, size_t len) {
    return fwrite(bytes, 1, len, context) == len ? 0 : -EIO;
}

static void a_tar_stream_unpacks_to_a_backup_of_all_events(void **state) {
    (void)state;
    struct test_store s;
    struct test_model m = {0};
    struct esdb_error err = {0};
    struct esdb_backup_result r;
    char folder[TEST_PATH], command[TEST_PATH + 16], backup[TEST_PATH + 16], target[TEST_PATH + 16];
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (int i = 0; i < 5; i++)
        test_model_append(&m, &s, i % 2 ? "a" : "b", test_data(30000));
    test_make_dir(folder);
    snprintf(command, sizeof command, "tar -xf - -C '%s'", folder);
    snprintf(backup, sizeof backup, "%s/copy", folder);
    FILE *tar = popen(command, "w");
    assert_non_null(tar);
    const struct esdb_backup_options o = {.context = tar};
    assert_done(esdb_backup_tar(s.db, "copy", write_to_file, &o, &r, &err), &err);
    assert_int_equal(pclose(tar), 0);
    assert_int_equal(r.end_position, m.count);
    snprintf(target, sizeof target, "%s/restored", folder);
    const struct esdb_restore_options whole = {.to_position = UINT64_MAX, .until_us = UINT64_MAX};
    assert_done(esdb_restore(backup, target, &whole, &r, &err), &err);
    test_model_check(&m, target, m.count);
    test_model_release(&m);
    test_remove_dir(folder);
    test_store_close(&s);
}

static int count_damage(void *context, const struct esdb_finding *f) {
    *(int *)context += f->kind == ESDB_FINDING_DAMAGE;
    return 0;
}

static void damage_text(const struct test_store *s, const char *text) {
    char path[TEST_PATH];
    size_t len;
    test_segment_file(path, s, 1, "log");
    unsigned char *log = test_file_read(path, &len);
    assert_non_null(log);
    const unsigned char *found = memmem(log, len, text, strlen(text));
    assert_non_null(found);
    test_file_patch(path, (uint64_t)(found - log), "?", 1);
    free(log);
}

static void a_salvage_keeps_the_intact_events_and_reports_the_lost_one(void **state) {
    (void)state;
    struct test_store s;
    struct test_model m = {0};
    struct esdb_error err = {0};
    char folder[TEST_PATH], target[TEST_PATH + 16];
    int damaged = 0;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_model_append(&m, &s, "a", "\"first\"");
    test_model_append(&m, &s, "a", "\"second\"");
    test_model_append(&m, &s, "a", "\"third\"");
    damage_text(&s, "second");
    test_make_dir(folder);
    snprintf(target, sizeof target, "%s/salvaged", folder);
    const struct esdb_verify_options losses = {.finding = count_damage, .context = &damaged};
    assert_done(esdb_salvage(s.path, target, NULL, &losses, &(struct esdb_backup_result){0}, &err), &err);
    assert_int_equal(damaged, 1);
    test_verify_clean(target);

    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb *db = test_open(target, ESDB_READ);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    assert_done(esdb_cursor_open(db, &q, &c, &err), &err);
    for (uint64_t position = 0; position <= 2; position += 2) {
        assert_done(esdb_cursor_next(c, &e, &err), &err);
        assert_int_equal(e.position, position);
        assert_true(test_model_is(&m, &e));
    }
    assert_code(esdb_cursor_next(c, &e, &err), ESDB_END, &err);
    esdb_cursor_close(c);
    esdb_close(db);
    test_model_release(&m);
    test_remove_dir(folder);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_manifest_is_read_back),
        cmocka_unit_test(every_damaged_manifest_is_refused),
        cmocka_unit_test(an_archive_has_whole_blocks_and_right_sums),
        cmocka_unit_test(a_directory_appears_whole_or_is_exchanged),
        cmocka_unit_test(nothing_foreign_is_removed),
        cmocka_unit_test(a_segment_is_copied_as_it_was_opened),
        cmocka_unit_test(segments_that_are_merged_during_a_backup_are_not_called_missing),
        cmocka_unit_test(a_tar_stream_unpacks_to_a_backup_of_all_events),
        cmocka_unit_test(a_salvage_keeps_the_intact_events_and_reports_the_lost_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
