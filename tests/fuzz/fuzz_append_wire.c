/* Fuzzes the decoding of requests to the daemon and of its replies, and of requests to a combiner. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/append_wire.h"
#include "libcore/append/request_file.h"
#include "libcore/batch/parts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct es_append_request r;
    struct esdb_receipt receipt;
    struct esdb_error err = {0};
    struct es_buffer again = {0};
    esdb_batch *b = NULL;
    assert(esdb_batch_open(&b) == 0);
    int rc = es_append_decode(data, size, &r, b, &err);
    if (rc == 0)
        assert(es_append_encode(&r, b, &again) == 0);
    else
        assert(err.text[0]);
    es_buffer_release(&again);
    err = (struct esdb_error){0};
    esdb_batch_clear(b);
    rc = es_answer_decode(data, size, b, &receipt, &err);
    assert(rc <= 0);
    for (size_t i = 0; rc == 0 && i < receipt.stream_count; i++)
        assert(receipt.streams[i].stream_id.len <= size);
    esdb_batch *together = NULL;
    assert(esdb_batch_open(&together) == 0);
    if (es_request_decode(data, size, b) && es_batch_merge(together, b))
        assert(esdb_batch_count(together) == esdb_batch_count(b));
    esdb_batch_close(together);
    esdb_batch_close(b);
    return 0;
}
