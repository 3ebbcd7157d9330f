"""Compares an answer of the damaged store with that of the intact one."""

import re

RIGHT, REPORTED, REPAIRED, NOT_REPAIRED = "right", "reported", "repaired", "not repaired"
SILENTLY_WRONG, MADE_WORSE, CRASHED = "silently wrong", "made worse", "crashed or hung"
FAILURES = (SILENTLY_WRONG, MADE_WORSE, CRASHED)

ERROR_STATUSES = (1, 2, 5, 6)  # the others are answers, such as "no such stream" or "denied"
INCOMPLETE = 9
REPORTS_DAMAGE = re.compile(r"damage|checksum|is missing|missing-archives|corrupt|cut short|truncated|unreadable|quarantine|lost|torn|poison")
VARYING = re.compile(r'"(\w*(_us|_ms|_seconds)|time|age|pid|event_id|checksum)":("[^"]*"|[\d.]+)')
# Findings about derived files, and the system records that a scavenge would remove.
INCIDENTAL = re.compile(r'(?m)^(derived: |note: |{"stream_id":"\$.*"from").*\n')


def lines_of(answer):
    """Leaves out what differs between two runs on the intact store."""
    return VARYING.sub("", INCIDENTAL.sub("", answer.output)).splitlines()


def judge(answer, right):
    if answer.status < 0:
        return CRASHED
    if answer.status == right.status and lines_of(answer) == lines_of(right):
        return RIGHT
    if answer.status in ERROR_STATUSES or answer.status == INCOMPLETE != right.status:
        return REPORTED
    has_new_message = answer.messages not in ("", right.messages)
    if has_new_message and (answer.status in (0, INCOMPLETE) or REPORTS_DAMAGE.search(answer.messages)):
        return REPORTED
    return SILENTLY_WRONG


def describe(answer, right):
    ours, theirs = lines_of(answer), lines_of(right)
    extra = [line for line in ours if line not in theirs]
    lacking = [line for line in theirs if line not in ours]
    return (f"status {answer.status} instead of {right.status}; {len(extra)} extra lines {extra[:1]}; "
            f"{len(lacking)} lacking {lacking[:1]}; {answer.messages[:200]!r}")
