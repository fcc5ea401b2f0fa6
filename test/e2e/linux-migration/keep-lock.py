"""keep-lock.py FILE: duplicates the descriptor that holds the flock on FILE, so that the lock outlasts its process.

Prints a line once it has the descriptor, and lets go when its input ends.
"""
import ctypes
import glob
import os
import sys

PIDFD_GETFD = 438

status = os.stat(sys.argv[1])
with open("/proc/locks") as locks:
    pid = next(int(words[4]) for words in map(str.split, locks) if words[5].endswith(f":{status.st_ino}"))
link = next(link for link in glob.glob(f"/proc/{pid}/fd/*") if os.path.samestat(os.stat(link), status))
libc = ctypes.CDLL(None, use_errno=True)
if libc.syscall(PIDFD_GETFD, os.pidfd_open(pid), int(os.path.basename(link)), 0) < 0:
    sys.exit(os.strerror(ctypes.get_errno()))
os.write(1, b"held\n")
sys.stdin.read()
