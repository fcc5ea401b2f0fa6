"""locker.py flock|lockf holder|waiter FOLDER: adds one to a counter under a lock. The holder keeps it until FOLDER/go exists."""
import fcntl
import os
import sys

from harness import until

kind, role, folder = sys.argv[1:]
os.makedirs(folder, exist_ok=True)
os.chdir(folder)
counter = open("counter", "a+")
print("locking", flush=True)
getattr(fcntl, kind)(counter, fcntl.LOCK_EX)
counter.seek(0)
value = int(counter.read() or 0)
print("read", value, flush=True)
until(lambda: role == "waiter" or os.path.exists("go"))
counter.truncate(0)
counter.write(str(value + 1))
counter.flush()
