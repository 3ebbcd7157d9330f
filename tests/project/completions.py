#!/usr/bin/env python3
"""completions.py CASES SHELL [ARGUMENT...]: types each case into an interactive shell, and prints those that end otherwise.

The shell must have the prompt "ready>", and a command "say" that prints "said:", each argument in brackets, and its input."""
import os
import pty
import re
import select
import shlex
import sys

HANG_SECONDS = 120
TO_START_OF_LINE = '\x01'


def read_until(terminal, pattern):
    seen = b''
    while not (match := re.search(pattern, seen, re.DOTALL)):
        if not select.select([terminal], [], [], HANG_SECONDS)[0]:
            sys.exit(f'the shell hangs after {seen!r}')
        seen += os.read(terminal, 65536)
    return match


def arguments_after(terminal, keys):
    """Lets the shell itself split the completed line, so that it does not matter how a name was quoted."""
    os.write(terminal, f'{keys}{TO_START_OF_LINE}say \r'.encode())
    match = read_until(terminal, rb'(.*)said:([^\r]*)\r\n.*ready>')
    if re.search(rb'bash: |_esdb\w*:|\(line \d+\)|esdb-\w+: ', match[1]):
        return [f'a message: {match[1]!r}']
    return [word.rstrip('/') for word in re.findall(r'\[(.*?)\]', match[2].decode())]  # zsh takes a last slash back


def main(cases, *shell):
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvp(shell[0], shell)
    read_until(terminal, rb'ready>')
    count = 0
    with open(cases, encoding='utf-8') as lines:
        for line in lines:
            if line.startswith('#') or line.isspace():
                continue
            keys, wanted = (part.strip() for part in line.split(' => '))
            found = arguments_after(terminal, keys.replace('<Tab>', '\t'))
            wanted = shlex.split(wanted)
            if found[-len(wanted):] != wanted:
                print(f'{keys} became {shlex.join(found)}')
            count += 1
    os.write(terminal, b'exit\r')
    try:
        while os.read(terminal, 65536):
            pass
    except OSError:  # the shell has closed the terminal
        pass
    os.waitpid(pid, 0)
    print(f'{count} cases')


if __name__ == '__main__':
    main(*sys.argv[1:])
