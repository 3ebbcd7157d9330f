"""abbreviations.py OFFERS...: prints the shortest abbreviation that the tools on PATH accept for each option in these files.

Every longer abbreviation means that option, too. It finds out what a word means from the complaint about its argument."""

import fileinput
import functools
import subprocess


@functools.cache  # most options are in several releases
def means(tool, word, option, argument):
    if argument.startswith('['):  # no use of such an option is wrong, so it only has to be recognized
        return subprocess.run([tool, word, '--help=options'], capture_output=True).returncode == 0
    said = subprocess.run([tool, word if argument else word + '=x'], stdin=subprocess.DEVNULL, capture_output=True, text=True).stderr
    return f': {option} needs an argument' in said or f': {option} takes no argument' in said


with fileinput.input(encoding='utf-8') as offers:
    rows = [line.split('\t')[1:5] for line in offers if line.startswith('option\t')]
for tool, _, option, argument in rows:
    word = option
    while len(word) > len('--x') and means(tool, word[:-1], option, argument):
        word = word[:-1]
    if word != option:
        print(tool, word, option)
