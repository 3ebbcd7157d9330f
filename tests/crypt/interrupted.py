#!/usr/bin/env python3
"""Kills esdb-crypt at each system call, and fails each one that changes a file with ENOSPC; --writes: kills only at those.

A kill leaves the page cache intact, so the traces must also show that no power loss could have taken a key that was used."""
import collections
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

TOOL = Path(__file__).resolve().parents[2] / os.environ.get("BUILD", "build") / "bin/esdb-crypt"
WRITES = re.compile("write|pwrite|fsync|rename|unlink|truncate|mkdir")
ENCRYPT = ["encrypt", "--subject", ".u", "--field", ".v"]
OLD = '{"u":"ann","v":1}\n{"u":"bob","v":2}\n'
NEW = '{"u":"cy","v":3}\n{"u":"dee","v":4}\n'


def run(*words, text="", statuses=(0,), strace=None):
    prefix = [] if strace is None else ["strace", "-qq", "-y", "-A", "-o", "w/trace", *strace]
    result = subprocess.run([*prefix, TOOL, *words], input=text, capture_output=True, text=True, timeout=60)
    assert result.returncode in statuses, result
    return result


def check_order():
    """Content is synced before its name; names before output, success and the end of a rotation; a tombstone before the removal."""
    unsynced, is_buried, renamed = set(), False, 0
    for line in Path("w/trace").read_text().splitlines():
        path = re.match(r"\w+\(\d+<.*?([^/>]*)>", line)
        if line.startswith(("write(1<", "exit_group(0)")):
            assert not unsynced - {"new"}, (line, unsynced)
        elif line.startswith("execve"):
            renamed = 0
        elif not re.search(r"= \d+$", line):
            continue
        elif line.startswith("pwrite"):
            unsynced.add(path[1])
        elif line.startswith("fsync"):
            unsynced.discard(path[1])
            is_buried |= path[1] == "destroyed"
        elif line.startswith("rename"):
            assert not (unsynced if renamed and "root-1" in line else unsynced - {"live"}), (line, unsynced)
            unsynced.add("live")
            renamed += 1
        elif line.startswith("unlink") and '"new"' not in line:
            assert is_buried, line
            unsynced.add("live")


def after_keygen(_):
    run("keygen", "--keys", "w/other", "--master", "w/next", statuses=(0, 2), strace=[])
    run(*ENCRYPT, "--keys", "w/other", "--master", "w/next", text=NEW, strace=[])


def after_encrypt(printed):
    assert NEW.startswith(run("decrypt", text=printed).stdout)
    again = run(*ENCRYPT, text=NEW, strace=[]).stdout
    assert again.startswith(printed) and run("decrypt", text=sealed + again).stdout == OLD + NEW


def after_destroy(printed):
    gone = OLD.replace("1", "null")
    assert run("decrypt", text=sealed).stdout in ([gone] if printed else [gone, OLD])
    run("destroy", "ann", strace=[])
    assert run("decrypt", text=sealed).stdout == gone and len(os.listdir("w/k/live")) == 2


def after_rotate(_):
    results = [run("decrypt", "--master", master, text=sealed, statuses=(0, 2, 7)) for master in ("w/master", "w/next")]
    assert results[0].stdout + results[1].stdout == OLD
    if "unfinished" in results[1].stderr:
        run("rotate", "--master", "w/next", "w/third", statuses=(3,))
        assert not os.path.exists("w/third")
    run("rotate", "w/next", strace=[])
    result = run("decrypt", "--master", "w/next", text=sealed)
    assert (result.stdout, result.stderr) == (OLD, "")


def reset():
    shutil.rmtree("w")
    shutil.copytree("template", "w")


def faults_of(words):
    reset()
    run(*words, text=NEW, strace=[])
    check_order()
    calls = collections.Counter(re.findall(r"^(\w+)\(", Path("w/trace").read_text(), re.M)[1:])
    for call, count in calls.items():
        for n in range(1, count + 1):
            if WRITES.match(call):
                yield f"{call}:error=ENOSPC:when={n}", 1
            if WRITES.match(call) or "--writes" not in sys.argv:
                yield f"{call}:signal=KILL:when={n}", -9


os.environ.update(ESDB_CRYPT_KEYS="w/k", ESDB_CRYPT_MASTER="w/master")
# With a log_path, a sanitizer calls mkdir itself and would get the injected errors. Every exit status is checked here anyway.
os.environ.update(ASAN_OPTIONS="detect_leaks=0:exitcode=99", UBSAN_OPTIONS="exitcode=99")
with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    os.mkdir("w")
    run("keygen")
    sealed = run(*ENCRYPT, text=OLD).stdout
    shutil.copytree("w", "template")
    total = 0
    for command, check in ((["keygen", "--keys", "w/other", "--master", "w/next"], after_keygen), (ENCRYPT, after_encrypt),
                           (["destroy", "ann"], after_destroy), (["rotate", "w/next"], after_rotate)):
        for fault, status in faults_of(command):
            reset()
            try:
                check(run(*command, text=NEW, statuses=(status,), strace=["-e", f"inject={fault}"]).stdout)
                check_order()
            except AssertionError as error:
                raise AssertionError(f"{command[0]} with {fault}") from error
            total += 1
    print(f"crypt          {total} faults")
