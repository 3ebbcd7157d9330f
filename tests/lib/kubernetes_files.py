"""Reads the containers of packaging/kubernetes, and the commands of docs/operating/kubernetes.md."""

import re
from dataclasses import dataclass
from pathlib import Path

REPO = Path(__file__).resolve().parents[2]


def find(pattern: str, text: str) -> str:
    return str(re.findall(pattern, text, re.S)[0])


@dataclass
class Container:
    command: list[str]
    environment: list[str]  # NAME=VALUE
    mounts: list[str]


def manifest(name: str) -> str:
    return (REPO / 'packaging/kubernetes' / name).read_text()


def containers(text: str) -> dict[str, Container]:
    """The containers of a manifest by name, in order. Their lists must be written on one line each."""
    version = find(r'#define ESDB_VERSION "(.*?)"', (REPO / 'libcore/esdb.h').read_text())
    found = {}
    for _, name, image, body in re.findall(r'^( +)- name: (\w+)\n +image: (\S+)\n((?:\1 .*\n)+)', text, re.M):
        command = find(r'(?:args|command): \[(.*?)\]\n', body).replace('"', '').split(', ')
        if 'args:' in body:
            assert image == f'localhost/esdb-full:{version}', f'{name} has the image {image}, but this is esdb {version}'
            command.insert(0, 'esdb')  # the image's entry point
        environment = ['='.join(pair) for pair in re.findall(r'name: (\w+), value: (.*?)}', body)]
        found[name] = Container(command, environment, re.findall(r'mountPath: ([\w/-]+)', body))
    return found


def guide(heading: str) -> list[list[str]]:
    """The lines of each block of commands in a section, without comments."""
    section = find(f'\n## {heading}\n(.*?)\n## ', (REPO / 'docs/operating/kubernetes.md').read_text())
    return [re.sub(' +# .*', '', block).splitlines() for block in re.findall('```sh\n(.*?)```', section, re.S)]
