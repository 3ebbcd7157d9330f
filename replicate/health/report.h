/* report.h: a node's answer to a probe. report.c has its layout on the wire. */
#ifndef RD_REPORT_H
#define RD_REPORT_H

#include "replicate/host/findings.h"
#include "replicate/net/wire.h"

/* What a probe found. The numbers up to RD_STALLED are sent in reports, and never change. */
enum rd_condition {
    RD_OK = 0,
    /* it answers, and can read its store */
    RD_DISK_FULL = 1,
    RD_CATCHING_UP = 2,
    RD_NO_LEADER = 3,
    RD_REMOVED = 4,
    /* its event loop answers */
    RD_NO_STORE = 5,
    RD_UNREADABLE = 6,
    RD_STALLED = 7, /* the read of its store has not finished */
    /* it does not answer */
    RD_SILENT, /* although it is connected */
    RD_UNREACHABLE,
    RD_OTHER_INCARNATION,
};

#define RD_REPORT_HEAD 64u
#define RD_REPORT_ERROR_SIZE 192u
#define RD_REPORT_SIZE_MAX \
    (RD_REPORT_HEAD + RD_REPORT_ERROR_SIZE + RD_FINDINGS_MAX * (1 + RD_FINDING_WORD_SIZE + 2 * RD_FINDING_TEXT_SIZE))

struct rd_report {
    enum rd_condition condition;
    bool leads;
    uint64_t incarnation, term, committed;
    /* A committed frame, whose checksum covers all frames before it: the one that was asked for or, if that was
     * scavenged, the next one that has kept its checksum. Index 0: none. */
    uint64_t index, checksum;
    char error[RD_REPORT_ERROR_SIZE]; /* RD_UNREADABLE */
    struct rd_findings findings;
};

/* Returns the length of the message. */
size_t rd_report_encode(const struct rd_report *r, uint64_t number, unsigned char out[RD_REPORT_SIZE_MAX]);
/* Returns whether a message of the type RD_REPORT or RD_REPORT_FINDINGS is valid. */
bool rd_report_decode(const unsigned char *bytes, size_t len, struct rd_report *out);

#endif
