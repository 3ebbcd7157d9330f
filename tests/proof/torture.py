#!/usr/bin/env python3
"""Proofs: every random change by a forger is found, and no honest operation raises an alarm.

usage: torture.py [CHANGES OPERATIONS]      default: 10000 1000; with BOUNDED=1, 340 100 by SCALE. SEED or RUN_SEED repeats a run
"""
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
from forger import CHANGES, Forger, read, run, shop, write

OPERATIONS_PER_STORE = 25


def forgeries(rng, count):
    shop()
    forger, verify = Forger(rng), f"esdb-proof verify -S forged --signer {read('did').decode()} c1 c2"
    forger.forge("nothing")
    run(verify)
    for n in range(count):
        change = CHANGES[n % len(CHANGES)]
        forger.forge(change)
        found = run(verify, statuses=(5,))
        # Otherwise, a slip of the forger may have given it away.
        assert change == "index" or ('"tampered"' in found and ", offset" not in found), f"{change}: {found}"


def retry(command):
    for _ in range(2000):
        if subprocess.run(command.split(), capture_output=True).returncode == 0:
            return
        time.sleep(0.03)  # sleep: between polls
    run(command)


class Honest:
    """A store that may become a cluster. All checkpoints must hold on all nodes after each operation."""

    def __init__(self, rng, may_join):
        self.rng, self.nodes, self.daemons, self.checkpoints, self.events = rng, ["a"], [], [], 0
        self.streams = [f"s{n}" for n in range(4)]
        self.operations = [self.scavenge, self.archive, self.erase, self.compress, self.delete, self.close, self.backup, self.restore]
        self.operations += [self.join] * may_join
        self.host = f"127.{rng.randint(1, 254)}.{os.getpid() % 250}.1"
        run("esdb-init --segment-size 64K a")
        self.did = run("esdb-token keygen key").strip()

    def tool(self, command, text=None, statuses=(0,)):
        self.catch_up()
        return run(f"{command} -S {self.rng.choice(self.nodes)}", text, statuses)

    def catch_up(self):
        for node in self.nodes if self.daemons else []:
            retry(f"esdb-read -S {node} --consistent --all -n 1")

    def append(self):
        streams = self.streams + self.rng.choices(self.streams, k=self.rng.randrange(90))
        lines = (json.dumps({"stream_id": s, "event_type": "T", "event_id": f"e{self.events + n}", "data": "x" * self.rng.randrange(400)})
                 for n, s in enumerate(streams))
        self.tool(f"esdb-append -q --batch {self.rng.randint(3, 40)}", "\n".join(lines))
        self.events += len(streams)
        stream = self.rng.choice(self.streams)
        self.tool(self.rng.choice([f"esdb-fold --save-snapshot {stream}", f"esdb-stream set {stream} --max-count 9999",
                                   f"esdb-stream set $snapshot:{stream} --max-count 1"]), statuses=(0, 8, 9))

    def scavenge(self, options=""):
        self.tool(f"esdb-scavenge -q --no-require-snapshot --keep {self.rng.randint(1, 20)} {self.rng.choice(self.streams)} {options}")

    def archive(self):
        self.scavenge("--archive")

    def erase(self):
        self.tool(f"esdb-scavenge -q --no-require-snapshot --erase e{self.rng.randrange(self.events)}", statuses=(0, 4))

    def compress(self):
        self.tool("esdb-scavenge -q " + self.rng.choice(["--compress", "--compress=lz4", "--decompress"]))

    def delete(self):
        action = self.rng.choice(["delete", "undelete", "truncate --no-require-snapshot --ignore-subscriptions --before 1"])
        self.tool(f"esdb-stream {action} {self.rng.choice(self.streams)}", statuses=(0, 4))

    def close(self):
        stream = self.streams.pop(self.rng.randrange(4))
        self.tool(f"esdb-stream delete --hard --no-require-snapshot --confirm={stream} {stream}")
        self.streams.append(f"s{self.events}-next")

    def backup(self):
        shutil.rmtree("backup", ignore_errors=True)
        self.tool("esdb-backup -q backup")
        self.verify("backup")

    def restore(self):
        for directory in "backup", "restored":
            shutil.rmtree(directory, ignore_errors=True)
        make, take = self.rng.choice([("", ""), ("", "--salvage"), ("--follow --once", "")])
        if self.checkpoints and self.rng.random() < 0.5:
            return self.restore_earlier()
        self.tool(f"esdb-backup -q {make} backup")
        run(f"esdb-backup restore -q {take} backup restored")
        self.verify("restored")

    def restore_earlier(self):
        count = self.rng.randint(1, len(self.checkpoints))
        self.tool("esdb-backup -q backup")
        run(f"esdb-backup restore -q --to pos:{int(read(self.checkpoints[count - 1]).split()[1])} backup restored", statuses=(0, 9))
        self.verify("restored", count)

    def start_node(self, name, options):
        with open(f"{name}.log", "w") as log:
            self.daemons.append(subprocess.Popen(f"esdb-raftd -c {name}.yaml {options}".split(), stdout=log, stderr=log,
                                                 env={**os.environ, "ESDB_STORE": os.path.abspath(name)}))
        retry(f"esdb-cluster wait --healthy -S {name}")

    def address(self):
        with socket.create_server((self.host, 0)) as s:
            return f"{self.host}:{s.getsockname()[1]}"

    def join(self):
        if not self.daemons:
            run("esdb-raftd --keygen a.key")
            store_id = json.loads(run("esdb-stat -S a --json"))["store_id"]
            write("a.yaml", f"node: a\nstore: a\nstore_id: {store_id}\nkey_file: a.key\nlisten: {self.address()}\n".encode())
            self.start_node("a", "--bootstrap")
        name = "abc"[len(self.nodes)]
        write(f"{name}.invitation", run(f"esdb-cluster invite {name} -S a").encode())
        self.start_node(name, f"--join {name}.invitation --listen {self.address()}")
        self.nodes.append(name)
        if name == "c":
            self.operations.remove(self.join)

    def verify(self, store, count=None):
        if self.checkpoints:
            run(f"esdb-proof verify -S {store} --signer {self.did} {' '.join(self.checkpoints[:count])}")

    def play(self, count):
        for _ in range(self.rng.randrange(8)):
            self.append()
            self.rng.choice(self.operations)()
        self.tool("esdb-proof start")
        for n in range(count):
            self.append()
            write(f"c{n}", self.tool("esdb-proof checkpoint --key key").encode())
            self.checkpoints.append(f"c{n}")
            self.rng.choice(self.operations)()
            self.catch_up()
            for node in self.nodes:
                self.verify(node)


def main():
    scale = int(os.environ.get("SCALE", 100))
    sizes = (max(len(CHANGES), 340 * scale // 100), scale) if os.environ.get("BOUNDED") else (10000, 1000)
    changes, operations = map(int, sys.argv[1:] or sizes)
    seed = os.environ.get("SEED") or os.environ.get("RUN_SEED") or random.randrange(1 << 31)
    top = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
    os.environ.update(PATH=os.path.join(top, os.environ.get("BUILD", "build"), "bin:") + os.environ["PATH"], ESDB_CONFIG="/dev/null")
    os.umask(0o077)
    print(f"proofs         SEED={seed}", flush=True)
    place, joins = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None, 0
    with tempfile.TemporaryDirectory(dir=place) as work:
        os.chdir(work)
        forgeries(random.Random(str(seed)), changes)
    for n, done in enumerate(range(0, operations, OPERATIONS_PER_STORE)):
        with tempfile.TemporaryDirectory(dir=place) as work:
            os.chdir(work)
            store = Honest(random.Random(f"{seed} {n}"), may_join=n % 4 == 1)
            try:
                store.play(min(OPERATIONS_PER_STORE, operations - done))
                joins += len(store.nodes) - 1
            finally:
                for daemon in store.daemons:
                    daemon.kill()
                    daemon.wait()
    print(f"proofs         {changes} changes, all found; {operations} operations and {joins} joins, no false alarm")


main()
