#include "replicate/net/inbox.h"

#include <errno.h>

#include "libcore/base/error.h"
#include "replicate/raft/message.h"

#define MESSAGE_FIRST (1u << 20) /* memory for longer messages grows with the received data */

static void begin_message(struct rd_inbox *in) {
    in->complete = false;
    in->message.len = 0;
    in->message_size = 0;
    if (in->message.room > MESSAGE_FIRST)
        es_buffer_release(&in->message);
}

static int read_head(struct rd_inbox *in, size_t len, rd_size_max *size_max, void *context, struct esdb_error *err) {
    unsigned type;
    if (len < REP_MESSAGE_HEAD)
        return es_fail(err, ESDB_EDENIED, "sent a message without a header");
    size_t size = rep_message_peek(in->plain, &type), max = size_max(context, type);
    if (size == 0 || size > max)
        return es_fail(err, ESDB_EDENIED, "sent a message of type %u with %zu bytes, the maximum is %zu", type, size,
                       max);
    in->message_size = size;
    return es_buffer_reserve(&in->message, size < MESSAGE_FIRST ? size : MESSAGE_FIRST);
}

/* Returns 1 at the end of a message. */
static int take_record(struct rd_inbox *in, struct rd_channel *channel, const unsigned char *at, size_t size,
                       rd_size_max *size_max, void *context, struct esdb_error *err) {
    size_t len = 0;
    bool last = false;
    int rc = rd_channel_open(channel, at, size, in->plain, &len, &last, err);
    if (rc == 0 && in->message_size == 0)
        rc = read_head(in, len, size_max, context, err);
    if (rc < 0)
        return rc;
    size_t left = in->message_size - in->message.len;
    if (len > left || last != (len == left) || (len == 0 && !last)) /* an empty record is only valid at the end */
        return es_fail(err, ESDB_EDENIED, "sent a message that does not match its size");
    in->complete = last;
    rc = es_buffer_add(&in->message, in->plain, len);
    return rc < 0 ? rc : last;
}

/* Completes the pending record as far as possible. Returns its size if it is complete, otherwise 0. */
static int complete_record(struct rd_inbox *in, const unsigned char **at, size_t *len, struct esdb_error *err) {
    size_t want = in->record.len < RD_RECORD_HEADER ? RD_RECORD_HEADER : rd_record_size(in->record.at);
    while (*len != 0 && in->record.len < want) {
        size_t n = want - in->record.len < *len ? want - in->record.len : *len;
        if (es_buffer_add(&in->record, *at, n) < 0)
            return -ENOMEM;
        *at += n;
        *len -= n;
        if (in->record.len == RD_RECORD_HEADER && (want = rd_record_size(in->record.at)) == 0)
            return es_fail(err, ESDB_EDENIED, "sent a record of invalid size");
    }
    return in->record.len == want && want > RD_RECORD_HEADER ? (int)want : 0;
}

int rd_inbox_take(struct rd_inbox *in, struct rd_channel *channel, const unsigned char **at, size_t *len,
                  rd_size_max *size_max, void *context, struct esdb_error *err) {
    int rc = 0;
    if (in->complete)
        begin_message(in);
    while (rc == 0 && *len > 0) {
        size_t size = in->record.len == 0 && *len >= RD_RECORD_HEADER ? rd_record_size(*at) : 0;
        if (size > 0 && size <= *len) { /* in place */
            rc = take_record(in, channel, *at, size, size_max, context, err);
            *at += size;
            *len -= size;
            continue;
        }
        int whole = complete_record(in, at, len, err);
        rc = whole > 0 ? take_record(in, channel, in->record.at, (size_t)whole, size_max, context, err) : whole;
        if (whole > 0)
            in->record.len = 0;
    }
    return rc;
}

void rd_inbox_release(struct rd_inbox *in) {
    es_buffer_release(&in->record);
    es_buffer_release(&in->message);
}
