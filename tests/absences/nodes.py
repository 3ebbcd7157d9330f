"""Three nodes on loopback, and the commands that were run on them."""

import json
import os
import shlex
import signal
import subprocess
from typing import Any

from changing_cluster import Node
from cluster_nodes import wait_for

HANGS_S = 120
ENVIRONMENT = os.environ | {'ESDB_CONFIG': '/dev/null', 'ESDB_TIMEOUT': f'{HANGS_S}s'}


class Fault(Exception):
    """A node did something else than the model, or than another node."""


def objects(text: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in text.splitlines()]


class Nodes:
    """Only a transfer changes the leader, so that a busy machine cannot leave the outcome of a command unknown."""

    def __init__(self, work: str, tools: str) -> None:
        self.work = work
        self.tools = tools
        self.locks: list[Any] = []
        self.shim = None
        self.history: list[str] = []
        self.all = [Node(self, name, tools) for name in 'abc']
        self.leader = self.all[0]
        self.up_to_date: set[Node] = set()  # the nodes that are known to have all that is committed

    def running(self) -> list[Node]:
        return [node for node in self.all if node.process]

    def call(self, *command: str, text: str = '', statuses: tuple[int, ...] = (0,)) -> subprocess.CompletedProcess[str]:
        result = subprocess.run([f'{self.tools}/{command[0]}', *command[1:]], input=text, capture_output=True, text=True,
                                cwd=self.work, env=ENVIRONMENT, timeout=2 * HANGS_S)
        if result.returncode not in statuses:
            raise Fault(f'{shlex.join(command)}: status {result.returncode} instead of {statuses}: {result.stderr.strip()}')
        return result

    def ask(self, node: Node, tool: str, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs a command on a node that has all earlier changes."""
        self.catch_up(node)
        return self.call(f'esdb-{tool}', '-S', f'./{node.name}', *arguments, **options)

    def change(self, node: Node, tool: str, *arguments: str, note: str = '', **options: Any) -> subprocess.CompletedProcess[str]:
        self.history.append(shlex.join([f'esdb-{tool}', '-S', f'./{node.name}', *arguments]) + (f'  # {note}' if note else ''))
        result = self.ask(node, tool, *arguments, **options)
        self.up_to_date.clear()
        return result

    def catch_up(self, node: Node) -> None:
        if node not in self.up_to_date:
            self.call('esdb-stream', '-S', f'./{node.name}', 'exists', '--consistent', 'none', statuses=(4,))
            self.up_to_date.add(node)

    def found(self) -> None:
        self.call('esdb-init', './a', '--segment-size', '64K')
        store_id = json.loads(self.call('esdb-stat', '-S', './a', '--json').stdout)['store_id']
        peers = [{'name': node.name, 'address': node.address,
                  'public_key': self.call('esdb-raftd', '--keygen', f'{node.name}.key').stdout.strip()} for node in self.all]
        for node in self.all:
            with open(f'{self.work}/{node.name}.yaml', 'w', encoding='utf-8') as file:
                json.dump({'node': node.name, 'store': node.name, 'store_id': store_id, 'key_file': f'{node.name}.key',
                           'listen': node.address, 'election_timeout': '60s', 'disk_timeout': '60s', 'peers': peers}, file)
            node.start(*(['--bootstrap'] if node is self.leader else []))
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        for node in self.all:
            if not wait_for(HANGS_S, lambda: os.path.exists(f'{self.work}/{node.name}/store.yaml')):
                raise Fault(f'{node.name} has no store: {node.log()}')
            self.call('esdb-cluster', '-S', f'./{node.name}', 'wait', '--healthy')

    def lead(self, node: Node) -> None:
        if node is not self.leader:
            self.catch_up(node)
            self.change(self.leader, 'cluster', 'transfer', node.name)
            self.leader = node

    def stop(self, node: Node, number: signal.Signals) -> None:
        self.history.append(f'# {node.name} gets {number.name}')
        node.stop(number)

    def start(self, node: Node) -> None:
        self.history.append(f'# {node.name} returns')
        self.up_to_date.discard(node)
        node.start()
        self.wait_until_healthy()

    def close(self) -> None:
        for node in self.running():
            node.process.kill()
            node.process.wait()
        for lock in self.locks:
            lock.close()
