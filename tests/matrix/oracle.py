"""Judges what a consumer got and was told in one round, by the guarantees of docs/reference/guarantees.md."""

import re

from consumers import Backup, DurableStream, Import, Projection


def stream_of(event_id):
    return event_id.partition('.')[0]


def due_reports(consumer, disturbance):
    """The statuses that a consumer has a reason for."""
    due = set(disturbance.tells)
    if disturbance.notices and consumer.keeps == 'checkpoint':
        due.discard(9)  # the name is kept for it
    if isinstance(consumer, Projection) and consumer.world.was_scavenged:
        due.add(9)  # it cannot be rebuilt
    if consumer in disturbance.exposed:
        due.add(5)
    if isinstance(consumer, DurableStream) and consumer.world.victim is None:
        due |= {4, 9}  # its stream is gone
    return due


def excused_reports(consumer, disturbance):
    """The statuses that are no false alarms, although they do not report the disturbance."""
    of_other_sessions = {consumer.status(session) for session in consumer.sessions if session not in disturbance.racing}
    has_raced = any(session in disturbance.racing for session in consumer.sessions)
    excused = {6, 10} if disturbance.restarts else set()
    if has_raced:
        excused |= disturbance.midway - of_other_sessions
    return excused


def judge_import(importer, disturbance):
    """Each line is stored once and in order. Only the loss of its progress in a restore may stop it."""
    stored, wrong = importer.stored(), []
    has_stopped = importer.last_status() == 9 and disturbance.restarts and 'lost' in importer.said()
    due = {9} if has_stopped else {5} if importer in disturbance.exposed else set()
    if alarms := importer.reports() - due - excused_reports(importer, disturbance):
        wrong.append(f'false alarm: status {sorted(alarms)}')
    if stored != (importer.written[:len(stored)] if has_stopped else importer.written):
        wrong.append(f'the store has {stored} of {len(importer.written)} lines')
    return wrong


def judge_timeline(shown, selected, newest, is_one_stream):
    """Order and context show all that a plain read shows of the streams with new events, and nothing else."""
    streams = {stream_of(i) for i in newest if i in selected}
    expected = [i for i in selected if stream_of(i) in streams or (is_one_stream and streams)]
    return [] if shown == expected else [f'guarantees 7 and 9: a timeline with context has {shown}, not {expected}']


def judge(consumer, disturbance, wanted, before, was_held):
    """Returns what is wrong. wanted: the selected events that it lacked when the round began, in order. before: what it had got
    when the disturbance began. was_held: it got nothing while that lasted."""
    if isinstance(consumer, Import):
        return judge_import(consumer, disturbance)
    delivered = consumer.delivered()
    is_state = consumer.keeps == 'state'
    after = delivered if is_state else delivered[len(before):]
    due = due_reports(consumer, disturbance)
    reports = consumer.reports()
    is_named = re.search(rf'(?<![\w-]){re.escape(consumer.id)}(?![\w-])', disturbance.message)
    is_told = bool(reports & due or is_named)
    has_stopped = consumer.last_status() in due
    wrong = []

    if alarms := reports - due - excused_reports(consumer, disturbance):
        wrong.append(f'false alarm: status {sorted(alarms)}')

    if consumer.keeps == 'bookmark' and disturbance.lost & set(before):
        if not is_told:
            wrong.append('guarantee 4: it has read another history, and is not told')
        if mixed := set(after) - disturbance.lost - set(before) - set(disturbance.kept):
            wrong.append(f'guarantee 4: it continues in another history with {sorted(mixed)}')
    if is_state and disturbance.lost & set(delivered):
        wrong.append(f'guarantee 4: it holds {sorted(disturbance.lost & set(delivered))} of another history')
    if is_state and len(set(delivered)) < len(delivered):
        wrong.append('it holds events twice')

    if (was_held or is_state) and disturbance.erased & set(after):
        wrong.append(f'guarantee 7: it has got {sorted(disturbance.erased & set(after))} after their erasure')

    notices = list(dict.fromkeys(consumer.notices()))
    if notices != disturbance.notices and not (9 in reports and consumer.keeps != 'checkpoint'):
        wrong.append(f'guarantee 7: its notices are {notices}, not {disturbance.notices}')

    missing = [i for i in wanted if consumer.selects(i) and i not in delivered and not (is_told and i in disturbance.passed_over)]
    missing = [i for i in missing if not (i == disturbance.damaged and 5 in reports)]
    if isinstance(consumer, Backup):  # like the store, it no longer shows what was removed
        missing = [i for i in missing if i not in disturbance.removed]
        if consumer.last_status() == 0 and delivered != consumer.world.selected():
            wrong.append('its restore differs from the store')
    skipped = [i for i in missing if any(stream_of(j) == stream_of(i) and j in after for j in wanted[wanted.index(i):])]
    if skipped or (missing and not has_stopped):
        wrong.append(f'guarantee 9: it lacks {skipped or missing}' + ('' if is_told else ', and is not told'))
    elif missing and not disturbance.may_stop(consumer) and not (isinstance(consumer, Projection) and consumer.world.was_scavenged):
        wrong.append(f'it cannot continue, and lacks {missing}')
    elif missing and consumer.looks_caught_up():
        wrong.append(f'guarantee 9: it is stuck before {missing[0]}, and its lag is 0')

    if consumer.has_token and was_held and (forbidden := [i for i in after if disturbance.forbids(i)]):
        wrong.append(f'guarantee 10: it has got {forbidden}')
    return wrong
