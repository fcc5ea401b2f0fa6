"""files.py FOLDER: holds private, mapped and deleted files until FOLDER/go exists, and then checks them."""
import fcntl
import mmap
import os
import sys

from harness import until

os.umask(0o077)
os.mkdir(sys.argv[1])
os.chdir(sys.argv[1])
# CRIU changes its uid to restore this, before it opens the files.
fcntl.fcntl(os.pipe()[0], fcntl.F_SETOWN, os.getpid())
files = {name: open(name, "w+b", buffering=0) for name in ["plain", "deleted"]}
mappings = []
for file in files.values():
    file.write(b"one")
    mappings.append(mmap.mmap(file.fileno(), 0))
    mappings[-1][:1] = b"O"
os.remove("deleted")
print("ready", flush=True)
until(lambda: "go" in os.listdir())
for file, mapping in zip(files.values(), mappings):
    mapping[1:2] = b"N"
    file.write(b"two")
    print(os.pread(file.fileno(), 9, 0).decode())
    mapping.close()
    file.close()
print(*sorted(name for name in os.listdir() if not name.startswith(".nfs")))
