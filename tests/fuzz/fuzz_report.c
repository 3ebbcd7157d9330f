/* Fuzzes the decoding of answers to probes. Accepted findings must round-trip byte for byte. */
#include <assert.h>
#include <string.h>

#include "replicate/health/report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rd_report r;
    unsigned char again[RD_REPORT_SIZE_MAX];
    if (!rd_report_decode(data, size, &r))
        return 0;
    size_t len = rd_report_encode(&r, 0, again);
    assert(len == size || (len < size && r.findings.count == 0)); /* a zero byte ends the text of an error */
    assert(memcmp(again + REP_MESSAGE_HEAD, data + REP_MESSAGE_HEAD, len - REP_MESSAGE_HEAD) == 0);
    return 0;
}
