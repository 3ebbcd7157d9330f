"""Hosts for nodes of esdb-raftd, with a name server, on a network that no other process can see.

The calling program is run again in mount and network namespaces of its own. In them, each host has a network namespace
and a host name; tests/faults/programs/netswitch.c carries the packets, and dnsmasq answers for the domain of a Kubernetes service."""

import atexit
import ctypes
import os
import shutil
import signal
import socket
import subprocess
import sys
import time

DOMAIN = 'default.svc.cluster.local'
NAME_SERVER = 8  # its number on the switch
CLONE_NEWUTS, CLONE_NEWNET = 0x04000000, 0x40000000
UNSHARE = ['unshare', '--mount', '--net'] + (['--map-root-user'] if os.geteuid() else [])
DNSMASQ = shutil.which('dnsmasq', path=os.environ['PATH'] + ':/usr/sbin')
libc = ctypes.CDLL(None, use_errno=True)


def obstacle():
    """Why this machine cannot provide the hosts, or None."""
    if not DNSMASQ:
        return 'needs dnsmasq'
    probe = subprocess.run([*UNSHARE, 'sh', '-c', 'mount -t tmpfs tmpfs /run && ip tuntap add mode tun'], capture_output=True)
    return 'needs network namespaces and /dev/net/tun' if probe.returncode else None


def isolate():
    if os.environ.get('ESDB_TEST_ISOLATED') != str(os.getpid()):
        os.environ['ESDB_TEST_ISOLATED'] = str(os.getpid())
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv])


def wait_for(seconds, what):
    """The first true value of what(), or its last one when time is up."""
    end = time.monotonic() + seconds
    while not (value := what()) and time.monotonic() < end:
        time.sleep(0.1)  # sleep: between two looks
    return value


def enter(number):
    with open(f'/run/netns/host{number}') as namespace:
        if libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), 'setns')


def write(path, text, mode=0o644):
    with open(path, 'w') as f:
        os.fchmod(f.fileno(), mode)
        f.write(text)


class Network:
    def __init__(self, work, build):
        assert os.environ['ESDB_TEST_ISOLATED'] == str(os.getpid())
        self.work = work
        self.processes = []
        self.addresses = {}
        self.dnsmasq = None
        atexit.register(self.close)
        resolver = os.path.realpath('/etc/resolv.conf')
        subprocess.run(['mount', '-t', 'tmpfs', 'tmpfs', '/run'], check=True)
        if resolver.startswith('/run/'):
            os.makedirs(os.path.dirname(resolver), exist_ok=True)
            write(resolver, '')
        write(f'{work}/resolv.conf', f'nameserver 10.77.0.{NAME_SERVER}\nsearch {DOMAIN}\noptions ndots:5 timeout:1 attempts:1\n')
        subprocess.run(['mount', '--bind', f'{work}/resolv.conf', resolver], check=True)
        numbers = range(1, NAME_SERVER + 1)
        subprocess.run(['ip', '-batch', '-'], input=''.join(f'netns add host{n}\n' for n in numbers), text=True, check=True)
        self.switch = subprocess.Popen([f'{build}/faults/netswitch', *(f'host{n}' for n in numbers)],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.processes.append(self.switch)
        assert self.switch.stdout.readline() == 'ready\n'
        for n in numbers:
            self.move(n, 0)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def order(self, line):
        print(line, file=self.switch.stdin, flush=True)

    def move(self, number, subnet):
        """Gives a host another address."""
        self.addresses[number] = f'10.77.{subnet}.{number}'
        subprocess.run(['ip', '-batch', '-'], text=True, check=True, preexec_fn=lambda: enter(number),
                       input=f'link set lo up\naddress flush dev esdb0\naddress add {self.addresses[number]}/16 dev esdb0\n'
                             'route replace default dev esdb0\n')

    def start(self, number, name, command, log):
        def become_host():
            enter(number)
            if libc.unshare(CLONE_NEWUTS) != 0:
                raise OSError(ctypes.get_errno(), 'unshare')
            socket.sethostname(name)

        with open(log, 'ab') as out:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, preexec_fn=become_host)
        self.processes = [p for p in self.processes if p.poll() is None] + [process]
        return process

    def serve_names(self, ports=None):
        """Starts the name server again. ports: host name -> port, for the SRV records of the service "esdb"."""
        if self.dnsmasq:
            self.dnsmasq.kill()
            self.dnsmasq.wait()
        records = [f'--srv-host=esdb.{DOMAIN},{name}.esdb.{DOMAIN},{port}' for name, port in (ports or {}).items()]
        self.dnsmasq = self.start(NAME_SERVER, 'dns', [
            DNSMASQ, '--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/cluster.local/',
            f'--addn-hosts={self.work}/hosts', *records], f'{self.work}/dnsmasq.log')
        assert wait_for(60, lambda: self.catches_hangup(self.dnsmasq))

    @staticmethod
    def catches_hangup(process):
        with open(f'/proc/{process.pid}/status') as status:
            return any(line.startswith('SigCgt:') and int(line.split()[1], 16) & 1 for line in status)

    def publish(self, hosts, service=True):
        """hosts: name -> number. service: the name of the service has all their addresses, too."""
        write(f'{self.work}/hosts.new', ''.join(f'{self.addresses[n]} {name}.esdb.{DOMAIN} {f"esdb.{DOMAIN}" * service}\n'
                                                for name, n in hosts.items()))
        os.rename(f'{self.work}/hosts.new', f'{self.work}/hosts')
        if self.dnsmasq:
            self.dnsmasq.send_signal(signal.SIGHUP)

    def socket(self, number, kind=socket.SOCK_STREAM):
        with open('/proc/self/ns/net') as home:
            enter(number)
            try:
                return socket.socket(socket.AF_INET, kind)
            finally:
                libc.setns(home.fileno(), CLONE_NEWNET)

    def get(self, number, port, path):
        """An HTTP request to a host: (status, body), or (0, '') without an answer."""
        with self.socket(NAME_SERVER) as s:
            try:
                s.settimeout(5)
                s.connect((self.addresses[number], port))
                s.sendall(f'GET {path} HTTP/1.0\r\n\r\n'.encode())
                head, body = s.makefile(newline='').read().split('\r\n\r\n', 1)
                return int(head.split()[1]), body
            except (OSError, ValueError):
                return 0, ''
