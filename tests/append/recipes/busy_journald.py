"""Runs a journald that writes to the directory "journal", sends it numbered entries, and makes it rotate its files.

It moves to namespaces of its own, where it hides the machine's /run and /var/log. It creates the file "has-rotated" at the
first rotation. Once there is a file "stop", it ends journald and prints the number of entries.
"""
import os
import signal
import socket
import subprocess
import sys
import time

ENTRIES_PER_ROTATION = 400
SETTINGS = """[Journal]
Storage=persistent
RateLimitBurst=0
SystemMaxFileSize=512K
SystemMaxFiles=100000
SystemMaxUse=10G
SystemKeepFree=1M
ReadKMsg=no
ForwardToSyslog=no
ForwardToWall=no
"""


def wait_until(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end and journald.poll() is None
        time.sleep(0.02)


if sys.argv[1:] != ["--inside"]:
    os.execvp("unshare", ["unshare", "--mount", "--net", *(["--map-root-user"] if os.geteuid() else []), sys.executable, __file__, "--inside"])
for directory in "/run", "/var/log":
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", directory], check=True)
with open("/run/machine-id", "w") as file:
    print("1" * 32, file=file)
subprocess.run(["mount", "--bind", "/run/machine-id", "/etc/machine-id"], check=True)
os.makedirs("/run/systemd/journald@test.conf.d")
with open("/run/systemd/journald@test.conf.d/test.conf", "w") as file:
    file.write(SETTINGS)
files = f"/var/log/journal/{'1' * 32}.test"
os.makedirs(files)
subprocess.run(["mount", "--bind", "journal", files], check=True)

# With the name of a namespace, journald leaves the kernel's log and audit alone. Each user gets a file, but only root can be several.
with open("/proc/self/uid_map") as file:
    users = [0, 1001, 1002] if int(file.read().split()[2]) > 1002 else [0]
journald = subprocess.Popen(["/lib/systemd/systemd-journald", "test"], env={"SYSTEMD_LOG_TARGET": "null"})
try:
    client = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    wait_until(lambda: client.connect_ex("/run/systemd/journal.test/socket") == 0)
    count = 0
    while not os.path.exists("stop"):
        os.setreuid(users[count // 7 % len(users)], 0)
        client.send(f"SYSLOG_IDENTIFIER=load\nMESSAGE=entry\nN={count}\n".encode())
        os.setreuid(0, 0)
        count += 1
        if count % ENTRIES_PER_ROTATION == 0:
            journald.send_signal(signal.SIGUSR2)
            open("has-rotated", "w").close()
        time.sleep(0.001)
    wait_until(lambda: subprocess.run(["journalctl", "-qD", "journal", f"N={count - 1}"], capture_output=True).stdout)
finally:
    journald.terminate()
    journald.wait()
print(count)
