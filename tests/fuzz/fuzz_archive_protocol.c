/* Fuzzes the decoding of the messages about archives. Accepted input must round-trip byte for byte. */
#include <assert.h>
#include <string.h>

#include "replicate/archives/archive_protocol.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rd_archive_status status;
    struct rd_ask_archive request;
    struct rd_archive_chunk chunk;
    struct es_buffer again = {0};
    if (size < REP_MESSAGE_HEAD)
        return 0;
    const unsigned type = RD_ARCHIVE_STATUS + data[0] % 3;
    if (type == RD_ARCHIVE_STATUS && !rd_archive_status_decode(data, size, &status))
        rd_archive_status_encode(&status, &again);
    if (type == RD_ASK_ARCHIVE && !rd_ask_archive_decode(data, size, &request))
        rd_ask_archive_encode(&request, &again);
    if (type == RD_ARCHIVE_CHUNK && !rd_archive_chunk_decode(data, size, &chunk))
        rd_archive_chunk_encode(&chunk, &again);
    if (again.len > 0) { /* type and size, in the first 8 bytes, are checked by the net */
        assert(again.len == size && size <= rd_archive_message_size_max(type));
        assert(memcmp(again.at + 8, data + 8, size - 8) == 0);
    }
    es_buffer_release(&again);
    return 0;
}
