/* Issuing tokens from key files, and how a restored store treats them. */
#include "tests/unit/store_fixture.h"

#include "libcore/token/access.h"

#define NOW 1800000000
#define KEYS 9

static const struct esdb_grant orders = {"stream/read", "order-*"};
static struct test_store store;
static struct esdb_settings settings;
static esdb_access *guard;
static char paths[KEYS][TEST_PATH], dids[KEYS][ESDB_DID_SIZE]; /* the store trusts the first key */

static int set_up(void **state) {
    (void)state;
    test_store_open(&store, TEST_SMALL_SEGMENT);
    esdb_get_settings(store.db, &settings);
    for (int i = 0; i < KEYS; i++) {
        test_path(paths[i], &store, (char[]){(char)('a' + i), '\0'});
        assert_int_equal(esdb_key_create(paths[i], dids[i], NULL), 0);
    }
    return esdb_access_open(store.db, &guard, NULL) || esdb_access_trust(guard, dids[0], 0, NULL);
}

static int tear_down(void **state) {
    (void)state;
    esdb_access_close(guard);
    test_store_close(&store);
    return 0;
}

/* Signs `orders` with a key. */
static int issue(int key, struct esdb_token_request r, uint64_t now, char **out) {
    esdb_key *k;
    r.store_id = settings.store_id;
    r.grants = &orders;
    r.grant_count = 1;
    assert_int_equal(esdb_key_open(paths[key], &k, NULL), 0);
    int rc = esdb_token_issue(k, &r, now, out, NULL, NULL);
    esdb_key_close(k);
    return rc;
}

static int delegate(int from, int to, uint64_t ttl, uint64_t now) {
    char *text;
    int rc = issue(from, (struct esdb_token_request){.delegate_to = dids[to], .ttl = ttl}, now, &text);
    if (rc < 0)
        return rc;
    FILE *f = fopen(paths[to], "a");
    fprintf(f, "%s\n", text);
    free(text);
    return fclose(f);
}

/* Returns the store's verdict at time `at` on a token that the key signed at NOW. */
static int verdict(esdb_access *a, int key, uint64_t at) {
    esdb_token *t = NULL;
    char *text;
    assert_int_equal(issue(key, (struct esdb_token_request){0}, NOW, &text), 0);
    int rc = esdb_token_verify(a, test_text(text), at, &t, NULL);
    esdb_token_free(t);
    free(text);
    return rc;
}

static void a_token_begins_a_minute_early_and_lasts_15_minutes(void **state) {
    (void)state;
    assert_int_equal(verdict(guard, 0, NOW - 61), ESDB_EDENIED);
    assert_int_equal(verdict(guard, 0, NOW - 60), 0);
    assert_int_equal(verdict(guard, 0, NOW + 899), 0);
    assert_int_equal(verdict(guard, 0, NOW + 900), ESDB_EDENIED);
}

static void a_token_stays_within_the_newest_delegation(void **state) {
    char *text;
    (void)state;
    assert_int_equal(delegate(0, 1, 100, NOW + 30), 0);
    assert_int_equal(verdict(guard, 1, NOW - 30), 0);
    assert_int_equal(verdict(guard, 1, NOW + 129), 0);
    assert_int_equal(verdict(guard, 1, NOW + 130), ESDB_EDENIED);
    assert_int_equal(issue(1, (struct esdb_token_request){0}, NOW + 130, &text), ESDB_EDENIED);
    assert_int_equal(issue(1, (struct esdb_token_request){0}, NOW - 930, &text), ESDB_EDENIED);
    assert_int_equal(issue(1, (struct esdb_token_request){.not_before = NOW + 130}, NOW, &text), ESDB_EDENIED);
    assert_int_equal(delegate(0, 1, 1000, NOW), 0);
    assert_int_equal(verdict(guard, 1, NOW + 899), 0);
}

static void no_delegation_is_made_that_could_not_be_used(void **state) {
    (void)state;
    for (int i = 0; i < 7; i++)
        assert_int_equal(delegate(i, i + 1, 0, NOW), 0);
    assert_int_equal(verdict(guard, 7, NOW), 0);
    assert_int_equal(delegate(7, 8, 0, NOW), ESDB_EUSAGE);
    assert_int_equal(delegate(0, 8, 59, NOW), ESDB_EUSAGE);
    assert_int_equal(delegate(0, 8, UINT64_MAX, NOW), ESDB_EUSAGE);
}

static void a_client_signs_a_token_from_its_key_file(void **state) {
    const struct esdb_grant append = {"stream/append", "order-1"};
    uint64_t expires;
    esdb_token *t;
    char *text;
    (void)state;
    assert_int_equal(delegate(0, 1, 86400, es_clock_us() / 1000000), 0);
    for (size_t round = 0; round < 3; round++) { /* everything; one grant; what the delegation grants */
        setenv("ESDB_KEY_FILE", paths[round == 2], 1);
        assert_int_equal(esdb_token_for_store(NULL, settings.store_id, &append, round == 1, &text, &expires, NULL), 0);
        assert_int_equal(esdb_token_verify(guard, test_text(text), expires - ESDB_TOKEN_TTL_DEFAULT, &t, NULL), 0);
        assert_int_equal(esdb_token_allows(t, ESDB_STORE_READ, test_text(NULL)), round == 0);
        assert_int_equal(esdb_token_allows(t, ESDB_STREAM_APPEND, test_text("order-1")), round != 2);
        assert_int_equal(esdb_token_allows(t, ESDB_STREAM_READ, test_text("order-1")), round != 1);
        esdb_token_free(t);
        free(text);
    }
    assert_int_equal(esdb_token_for_store(NULL, settings.store_id, &append, 1, &text, NULL, NULL), ESDB_EDENIED);
}

static void a_restored_store_takes_revocations_but_no_trust(void **state) {
    const struct esdb_restore_options all = {.to_position = UINT64_MAX, .until_us = UINT64_MAX};
    struct esdb_backup_result result;
    char dir[TEST_PATH], path[TEST_PATH + 16];
    esdb_access *a;
    (void)state;
    test_make_dir(dir);
    snprintf(path, sizeof path, "%s/restored", dir);
    assert_false(delegate(0, 1, 0, NOW) || esdb_access_trust(guard, dids[2], 0, NULL) ||
                 esdb_access_trust(guard, dids[3], 0, NULL));
    assert_int_equal(esdb_restore(store.path, path, &all, &result, NULL), 0);
    assert_false(esdb_access_revoke(guard, dids[1], NULL, NULL) || esdb_access_distrust(guard, dids[2], NULL) ||
                 esdb_access_trust(guard, dids[3], 60, NULL) || esdb_access_trust(guard, dids[4], 0, NULL));
    esdb *restored = test_open(path, ESDB_APPEND);
    assert_int_equal(esdb_access_open(restored, &a, NULL), 0);
    for (int key = 0; key < 4; key++)
        assert_int_equal(verdict(a, key, NOW), 0);
    assert_int_equal(es_revocations_take(store.db, restored, NULL), 0);
    for (int key = 0; key < 5; key++)
        assert_int_equal(verdict(a, key, NOW), key == 0 ? 0 : ESDB_EDENIED);
    esdb_access_close(a);
    esdb_close(restored);
    test_remove_dir(dir);
}

static void a_revocation_is_seen_across_many_segments(void **state) {
    (void)state;
    for (int i = 0; i < 20; i++) {
        test_append(&store, "order-1", test_data(20000));
        assert_int_equal(verdict(guard, 0, NOW), 0);
    }
    assert_int_equal(esdb_access_revoke(guard, dids[0], NULL, NULL), 0);
    for (int i = 0; i < 8; i++)
        test_append(&store, "order-1", test_data(20000));
    assert_int_equal(verdict(guard, 0, NOW), ESDB_EDENIED);
}

int main(void) {
#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        WITH_STORE(a_token_begins_a_minute_early_and_lasts_15_minutes),
        WITH_STORE(a_token_stays_within_the_newest_delegation),
        WITH_STORE(no_delegation_is_made_that_could_not_be_used),
        WITH_STORE(a_client_signs_a_token_from_its_key_file),
        WITH_STORE(a_restored_store_takes_revocations_but_no_trust),
        WITH_STORE(a_revocation_is_seen_across_many_segments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
