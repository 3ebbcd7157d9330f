/* report.c: encodes and decodes the answer to a probe.
 *
 *   RD_REPORT   8 u64 number   16 u32 condition   20 u32 flags; bit 0: it leads   24 u64 incarnation   32 u64 term
 *              40 u64 committed index   48 u64 index and 56 u64 checksum of the frame   64 text of an error
 *
 * RD_REPORT_FINDINGS takes its place if the node has findings. It is the same, but
 * a zero byte ends the text of the error. Then follow the findings, the gravest first, each as a u8 severity, and its
 * word, problem and advice, which also end with zero bytes. */
#include "replicate/health/report.h"

#include <string.h>

#define LEADS 1u

static unsigned char *put_string(unsigned char *at, const char *text) {
    size_t size = strlen(text) + 1;
    memcpy(at, text, size);
    return at + size;
}

size_t rd_report_encode(const struct rd_report *r, uint64_t number, unsigned char out[RD_REPORT_SIZE_MAX]) {
    size_t count = r->findings.count;
    unsigned char *at = put_string(out + RD_REPORT_HEAD, r->error);
    for (const struct rd_finding *f = r->findings.at; f < r->findings.at + count; f++) {
        *at++ = (unsigned char)f->severity;
        at = put_string(at, f->word);
        at = put_string(at, f->problem);
        at = put_string(at, f->advice);
    }
    size_t len = count > 0 ? (size_t)(at - out) : RD_REPORT_HEAD + strlen(r->error);
    rd_put_head(out, count > 0 ? RD_REPORT_FINDINGS : RD_REPORT, len, number);
    fmt_put32(out + 16, r->condition);
    fmt_put32(out + 20, r->leads ? LEADS : 0);
    fmt_put64(out + 24, r->incarnation);
    fmt_put64(out + 32, r->term);
    fmt_put64(out + 40, r->committed);
    fmt_put64(out + 48, r->index);
    fmt_put64(out + 56, r->checksum);
    return len;
}

/* Returns whether a string that fits is at *at, and moves past it. */
static bool take_string(const unsigned char **at, const unsigned char *end, char *out, size_t size) {
    const unsigned char *zero = memchr(*at, 0, (size_t)(end - *at));
    if (!zero || (size_t)(zero - *at) >= size)
        return false;
    memcpy(out, *at, (size_t)(zero - *at) + 1);
    *at = zero + 1;
    return true;
}

static bool take_findings(const unsigned char *at, const unsigned char *end, struct rd_findings *out) {
    for (unsigned gravest = RD_SPLIT_BRAIN; at < end; out->count++) {
        if (out->count == RD_FINDINGS_MAX || *at > gravest)
            return false;
        struct rd_finding *f = &out->at[out->count];
        gravest = *at++;
        f->severity = (enum rd_severity)gravest;
        if (!take_string(&at, end, f->word, sizeof f->word) || !rd_is_finding_word(f->word) ||
            !take_string(&at, end, f->problem, sizeof f->problem) ||
            !take_string(&at, end, f->advice, sizeof f->advice))
            return false;
    }
    return out->count > 0;
}

bool rd_report_decode(const unsigned char *bytes, size_t len, struct rd_report *out) {
    if (len < RD_REPORT_HEAD || fmt_get32(bytes + 16) > RD_STALLED || fmt_get32(bytes + 20) > LEADS)
        return false;
    const unsigned char *at = bytes + RD_REPORT_HEAD, *end = bytes + len;
    *out = (struct rd_report){.condition = (enum rd_condition)fmt_get32(bytes + 16),
                              .leads = fmt_get32(bytes + 20) == LEADS,
                              .incarnation = fmt_get64(bytes + 24),
                              .term = fmt_get64(bytes + 32),
                              .committed = fmt_get64(bytes + 40),
                              .index = fmt_get64(bytes + 48),
                              .checksum = fmt_get64(bytes + 56)};
    if (fmt_get16(bytes) == RD_REPORT_FINDINGS)
        return take_string(&at, end, out->error, sizeof out->error) && take_findings(at, end, &out->findings);
    if (len - RD_REPORT_HEAD >= sizeof out->error)
        return false;
    memcpy(out->error, at, len - RD_REPORT_HEAD);
    return true;
}
