#!/usr/bin/env python3
"""Measures what esdb-append --follow, which syncs a log, costs the program that writes 10,000 lines a second to it.

usage: tests/bench/followed_log.py [SECONDS]

The tools come from PATH. The files are made in BENCH_DIR, or else in /var/tmp, which must be on a disk.
"""
import os
import subprocess
import sys
import tempfile
import time

LINES_PER_SECOND = 10000
LINE_BYTES = 175


def write_log(path: str, count: int) -> str:
    """Writes each line with a call of its own, and describes how long the calls took."""
    micros = []
    with open(path, 'ab', buffering=0) as log:
        start = time.monotonic()
        for number in range(count):
            if number % 100 == 0:
                time.sleep(max(0, start + number / LINES_PER_SECOND - time.monotonic()))  # sleep: sets the rate
            line = f'line {number} '.ljust(LINE_BYTES - 1, 'x').encode() + b'\n'
            before = time.monotonic()
            log.write(line)
            micros.append((time.monotonic() - before) * 1e6)
    micros.sort()
    return (f'microseconds for a write: mean {sum(micros) / count:.1f}, median {micros[count // 2]:.1f}, '
            f'99.9th percentile {micros[count * 999 // 1000]:.0f}, longest {micros[-1]:.0f}')


def follow_log(path: str, count: int) -> None:
    subprocess.run(['esdb-init'], check=True, capture_output=True)
    open(path, 'wb').close()
    command = ['esdb-append', '-q', '--lines', '-t', 'Line', '--resume', 'app', '--follow', '--files', path, 'app']
    with subprocess.Popen(command) as follower:
        try:
            print('followed:', write_log(path, count))
            end = time.monotonic()
            while int(subprocess.check_output(['esdb-read', '--all', '--count'])) < count:
                if follower.poll() is not None or time.monotonic() - end > 60:
                    sys.exit('the import has not caught up')
                time.sleep(0.02)  # sleep: between two counts
            print(f'all {count} lines were stored {time.monotonic() - end:.2f} seconds after the last write')
        finally:
            follower.terminate()


def main() -> None:
    count = LINES_PER_SECOND * (int(sys.argv[1]) if len(sys.argv) > 1 else 15)
    with tempfile.TemporaryDirectory(dir=os.environ.get('BENCH_DIR', '/var/tmp')) as work:
        os.environ.update(ESDB_STORE=f'{work}/store', ESDB_CONFIG='/dev/null')
        print('alone:   ', write_log(f'{work}/alone.log', count))
        follow_log(f'{work}/app.log', count)


if __name__ == '__main__':
    main()
