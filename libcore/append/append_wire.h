/* append_wire.h: wire format of appends to a store that a daemon writes: through esdb.sock, and between nodes. No I/O.
 *
 * Both messages begin with the common message head: u16 type, u16 zero, u32 size, u64 number (repeated in
 * the answer). All numbers are little-endian.
 *
 *   request  16 u32 flags of esdb_append   20 u32 timeout_ms    24 u32 events   28 u32 expectations
 *            32 u32 bytes of the records   36 u32 1: times follow; without events: the leader must end the segment
 *            40 records (FORMAT.md section 5, not yet sealed); u64 epoch_us per event, if times follow;
 *               expectations: i64 version, u32 length, name
 *   answer   16 i32 code   20 u32 bytes of the text   24 u64 frame_index   32 u64 first_position   40 u64 last_position
 *            48 u64 epoch_us   56 u32 count   60 u32 1: existed   64 i64 expected   72 i64 actual   80 u32 streams
 *            84 u32 bytes of stream_id   88 text, stream_id;
 *                                       streams: u64 first_version, u64 last_version, u32 length, name
 *
 * Conditions (condition.h) travel as expectations that no stream can meet. Each has the version INT64_MAX, and a name of
 * "$seen:" and up to 240 hexadecimal digits. Together, the digits are u64 searched (struct esdb_batch) and the text of the
 * conditions.
 */
#ifndef ES_APPEND_WIRE_H
#define ES_APPEND_WIRE_H

#include "libcore/batch/batch.h"

#define ES_WIRE_APPEND 48u
#define ES_WIRE_ANSWER 49u
/* Only through esdb.sock: a question about the cluster (head and text), and its answer (head, i32 code, text). */
#define ES_WIRE_QUESTION 50u
#define ES_WIRE_TEXT 51u
#define ES_WIRE_QUESTION_MAX 256u
#define ES_WIRE_IN_TOUCH "in touch" /* a question, answered at once: does this node lead, or hear from its leader? */
/* Code of an answer: the daemon has too many clients, and did nothing. Ask again, through another connection. */
#define ES_WIRE_BUSY (-20101)
#define ES_WIRE_HEAD 16u
#define ES_WIRE_SEEN_PREFIX ESDB_SEEN_STREAM ":" /* of an expectation that carries a piece of the conditions */
/* Limit: a frame, as many names as it can contain, and their numbers. */
#define ES_WIRE_SIZE_MAX (160u << 20)

struct es_append_request {
    uint64_t number;
    unsigned flags;
    uint32_t timeout_ms;
    bool ends_segment; /* no events, but times: the leader must begin the next segment */
};

/* Adds the request to `out`. Returns 0 or -ENOMEM. */
int es_append_encode(const struct es_append_request *r, const esdb_batch *b, struct es_buffer *out);

/* Decodes a request, and fills the batch with its contents. ESDB_EINVALID: it is malformed, or has invalid events. */
int es_append_decode(const unsigned char *at, size_t len, struct es_append_request *out, esdb_batch *b,
                     struct esdb_error *err);

/* The same for a request from another node, whose JSON is taken as it is: that node has accepted it. */
int es_append_decode_forwarded(const unsigned char *at, size_t len, struct es_append_request *out, esdb_batch *b,
                               struct esdb_error *err);

/* Adds the answer to `out`: the receipt (code 0), or the error in err. Returns 0 or -ENOMEM. */
int es_answer_encode(uint64_t number, int code, const struct esdb_receipt *r, const struct esdb_error *err,
                     struct es_buffer *out);

/* Decodes the answer to the batch's request. The receipt's streams are stored in the batch. Returns the code in the
 * answer, after filling in err; ESDB_EUNKNOWN if the answer is malformed: then the result is unknown. */
int es_answer_decode(const unsigned char *at, size_t len, esdb_batch *b, struct esdb_receipt *out,
                     struct esdb_error *err);

/* Returns the size in a message head; 0: invalid. */
size_t es_wire_size(const unsigned char head[ES_WIRE_HEAD], unsigned type);

#endif
