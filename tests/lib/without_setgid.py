"""without_setgid.py COMMAND...: runs a command under systemd's own filter for RestrictSUIDSGID=yes."""

import ctypes
import glob
import os
import sys

PR_SET_NO_NEW_PRIVS = 38

libraries = glob.glob('/usr/lib/*/systemd/libsystemd-shared-*.so')
ctypes.CDLL(None).prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
if not libraries or ctypes.CDLL(libraries[0]).seccomp_restrict_suid_sgid() < 0:
    sys.exit("systemd's filter is not available")
os.execvp(sys.argv[1], sys.argv[1:])
