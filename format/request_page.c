#include "format/request_page.h"

#include <assert.h>
#include <stddef.h>

#include "format/checksum.h"

static_assert(sizeof(struct fmt_request) == 4096, "layout");
static_assert(offsetof(struct fmt_request, body) == 128, "layout");
static_assert(offsetof(struct fmt_requests, request) == 4096, "layout");

uint64_t fmt_request_check(uint64_t generation, const unsigned char *body, uint32_t len) {
    return fmt_fold(fmt_checksum(body, len), generation);
}

uint64_t fmt_answer_check(const struct fmt_answer *a) {
    return fmt_checksum(a, offsetof(struct fmt_answer, check));
}
