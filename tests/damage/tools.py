"""Runs the tools, in the current directory."""

import collections
import shlex
import signal
import subprocess

HANG_SECONDS = 120

Answer = collections.namedtuple("Answer", "status output messages")


class SetupError(Exception):
    """A command has failed on the intact store."""


def run(command, text=""):
    """A last word "<FILE" names the input. A crash or a hang gives a negative status."""
    words = shlex.split(command)
    if words[-1].startswith("<"):
        with open(words.pop()[1:]) as file:
            text = file.read()
    try:
        done = subprocess.run(words, input=text.encode(), capture_output=True, timeout=HANG_SECONDS)
    except subprocess.TimeoutExpired:
        return Answer(-signal.SIGALRM, "", "it did not end")
    return Answer(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))


def must(command, text="", allowed=(0,)):
    """Returns the output."""
    answer = run(command, text)
    if answer.status not in allowed:
        raise SetupError(f"{command}: status {answer.status}: {answer.messages}")
    return answer.output
