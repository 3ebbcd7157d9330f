/* Fuzzes the decoding of peer messages. Accepted input must round-trip byte for byte. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "replicate/raft/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rep_message m;
    struct rep_encoded e;
    const char *wrong = rep_message_decode(data, size, &m);
    if (wrong) {
        assert(wrong[0]);
        return 0;
    }
    unsigned type;
    assert(rep_message_peek(data, &type) == size && size <= rep_message_size_max(type));
    assert(rep_message_encode(&m, &e) && e.size == size);
    assert(memcmp(e.head, data, e.head_len) == 0);
    size_t at = e.head_len;
    assert(e.body.len == 0 || memcmp(e.body.at, data + at, e.body.len) == 0);
    at += e.body.len;
    assert(at == size);
    return 0;
}
