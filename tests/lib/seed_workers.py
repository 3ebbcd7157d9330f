"""The processes that try the seeds of a simulation."""

import concurrent.futures
import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Iterator


@contextlib.contextmanager
def workers(name: str, count: int) -> Iterator[tuple[concurrent.futures.Executor, str]]:
    """Yields the workers and a directory for their files. SIGTERM drops the seeds that have not begun, and removes the directory.

    The workers do not keep the signal's handler, because Python fails to run it if the signal comes just before a wait for a lock."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix=f'esdb-{name}.', dir='/dev/shm' if os.access('/dev/shm', os.W_OK) else None) as work:
        pool = concurrent.futures.ProcessPoolExecutor(count, initializer=signal.signal, initargs=(signal.SIGTERM, signal.SIG_DFL))
        try:
            yield pool, work
        finally:
            pool.shutdown(cancel_futures=True)
