/* The consensus driver is the only place that fully validates a peer's frames: what it passes on is written
 * unchecked. */
#include "tests/unit/store_fixture.h"

#include "format/checksum.h"
#include "format/frame.h"
#include "format/head.h"
#include "replicate/raft/slow_disk.h"

#define PAYLOAD 64u
#define FRAME (FMT_FRAME_HEADER_SIZE + PAYLOAD)

enum { SELF = 1, LEADER = 2, TERM = 5, CHECKSUM = 99 };

/* The log has frame 1: the membership. */
static bool look(void *context, uint64_t index, struct rep_frame *out) {
    (void)context;
    *out = (struct rep_frame){.index = 1, .term = 1, .checksum = CHECKSUM, .kind = FMT_FRAME_CONFIGURATION};
    return index == 1;
}

static struct rep_driver *follower(void) {
    static const struct rep_server servers[] = {{SELF, "self", REP_VOTER}, {LEADER, "leader", REP_VOTER}};
    static unsigned char configuration[REP_CONFIGURATION_MAX];
    const struct rep_options options = {.id = SELF, .address = "self", .seed = 1};
    const struct rep_log log = {.look = look};
    const struct rep_start start = {.term = 1,
                                    .committed = 1,
                                    .committed_term = 1,
                                    .configuration_index = 1,
                                    .configuration = configuration,
                                    .configuration_len = rep_configuration_encode(servers, 2, configuration),
                                    .first = 2};
    struct rep_driver *d;
    assert_int_equal(rep_driver_open(&options, &log, &d), 0);
    assert_int_equal(rep_start(d, 0, &start), 0);
    while (rep_next(d))
        ;
    return d;
}

static void make_frame(unsigned char *out) {
    const struct fmt_mark first = {.index = 1, .checksum = CHECKSUM};
    struct fmt_frame f = fmt_frame_after(&first, TERM, 1, 1, 1);
    memset(out, 'x', FRAME);
    f.frame_len = FRAME;
    f.payload_checksum = fmt_checksum(out + FMT_FRAME_HEADER_SIZE, PAYLOAD);
    fmt_frame_encode(&f, out);
}

static struct rep_message from_leader(struct rep_frames frames) {
    return (struct rep_message){
        .type = REP_APPEND,
        .term = TERM,
        .append = {.prev_index = 1, .prev_term = 1, .prev_checksum = CHECKSUM, .commit = 1, .frames = frames}};
}

/* How many frames the driver wants written when the leader has sent these. */
static size_t receive(struct rep_frames frames, int expected) {
    const struct rep_message m = from_leader(frames);
    struct rep_driver *d = follower();
    const struct rep_action *a;
    size_t count = 0;
    assert_int_equal(rep_receive(d, 1, LEADER, &m), expected);
    while ((a = rep_next(d)))
        count += a->type == REP_ACT_APPEND ? a->entry_count : 0;
    rep_driver_close(d);
    return count;
}

static void a_frame_with_any_damaged_byte_is_never_written(void **state) {
    (void)state;
    unsigned char frame[FRAME];
    make_frame(frame);
    assert_int_equal(receive((struct rep_frames){frame, FRAME, 1}, 0), 1);
    for (size_t i = 0; i < FRAME; i++) {
        if (i >= 96 && i < FMT_FRAME_HEADER_SIZE) /* about the leader's disk: replaced by this one's */
            continue;
        frame[i] ^= 1;
        assert_int_equal(receive((struct rep_frames){frame, FRAME, 1}, REP_EREFUSED), 0);
        frame[i] ^= 1;
    }
}

static void frames_must_fill_their_message(void **state) {
    (void)state;
    unsigned char frames[2 * FRAME] = {0};
    make_frame(frames);
    for (size_t len = 0; len <= 2 * FRAME; len++)
        if (len != FRAME)
            assert_int_equal(receive((struct rep_frames){frames, len, 1}, REP_EREFUSED), 0);
    assert_int_equal(receive((struct rep_frames){frames, FRAME, 0}, REP_EREFUSED), 0);
    assert_int_equal(receive((struct rep_frames){frames, FRAME, 2}, REP_EREFUSED), 0);
}

static uint64_t timeout_with_syncs_of(struct rep_driver *d, uint64_t sync_ms) {
    assert_int_equal(rep_allow_for_syncs(d, 1, rep_sync_ms_to_allow(false, sync_ms, 0)), 0);
    assert_null(rep_next(d));
    assert_in_range(rep_deadline(d), rep_election_ms(d), 2 * rep_election_ms(d));
    return rep_election_ms(d);
}

static void only_slow_syncs_change_the_election_timer(void **state) {
    (void)state;
    struct rep_driver *d = follower();
    const uint64_t deadline = rep_deadline(d);
    for (uint64_t ms = 0; ms <= 40; ms++) {
        assert_int_equal(timeout_with_syncs_of(d, ms), 200);
        assert_int_equal(rep_deadline(d), deadline);
    }
    assert_int_equal(timeout_with_syncs_of(d, 300), 1500);
    assert_int_equal(timeout_with_syncs_of(d, UINT64_MAX), REP_LENGTHENED_MAX_MS);
    assert_int_equal(timeout_with_syncs_of(d, 1), 200);
    rep_driver_close(d);
}

/* The leader removes itself, and the follower stores that. */
static void become_sole_voter(struct rep_driver *d) {
    unsigned char frame[FMT_FRAME_HEADER_SIZE + REP_CONFIGURATION_MAX] = {0}, *payload = frame + FMT_FRAME_HEADER_SIZE;
    const size_t len = rep_configuration_encode(&(struct rep_server){SELF, "self", REP_VOTER}, 1, payload);
    struct fmt_frame f = fmt_frame_after(&(struct fmt_mark){.index = 1, .checksum = CHECKSUM}, TERM, 1, 1, 1);
    f.kind = FMT_FRAME_CONFIGURATION;
    f.frame_len = (uint32_t)(FMT_FRAME_HEADER_SIZE + len);
    f.payload_checksum = fmt_checksum(payload, len);
    fmt_frame_encode(&f, frame);
    const struct rep_message m = from_leader((struct rep_frames){frame, f.frame_len, 1});
    assert_int_equal(rep_receive(d, 1, LEADER, &m), 0);
    uint64_t epoch = 0;
    for (const struct rep_action *a; (a = rep_next(d));)
        if (a->type == REP_ACT_APPEND)
            epoch = a->epoch;
    assert_int_equal(rep_persisted(d, 1, f.index, epoch), 0);
    while (rep_next(d))
        ;
}

static void a_follower_that_is_left_alone_saves_a_new_term_before_it_writes(void **state) {
    (void)state;
    struct rep_driver *d = follower();
    uint64_t saved = TERM, written = 0;
    become_sole_voter(d);
    assert_int_equal(rep_tick(d, rep_deadline(d)), 0);
    for (const struct rep_action *a; (a = rep_next(d));) {
        assert_int_not_equal(a->type, REP_ACT_SEND);
        if (a->type == REP_ACT_SAVE && written == 0)
            saved = a->term;
        if (a->type == REP_ACT_APPEND)
            written = a->entries[0].term;
    }
    assert_true(saved > TERM);
    assert_int_equal(written, saved);
    rep_driver_close(d);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frame_with_any_damaged_byte_is_never_written),
        cmocka_unit_test(frames_must_fill_their_message),
        cmocka_unit_test(only_slow_syncs_change_the_election_timer),
        cmocka_unit_test(a_follower_that_is_left_alone_saves_a_new_term_before_it_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
