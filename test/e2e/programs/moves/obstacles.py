"""obstacles.py FOLDER CASE: what pins a task. After the refused move, the task must be unharmed."""
import os
import socket
import subprocess
import sys
import tempfile

from harness import libc, moved, run
from waits import WAITS, endless


def backlog():
    server = socket.create_server(("127.0.0.1", 0))
    client = socket.create_connection(server.getsockname())
    moved()
    client.send(b"x")
    assert server.accept()[0].recv(1) == b"x"


def listing():
    folder = tempfile.mkdtemp()
    names = [f"{number:0200}" for number in range(400)]
    for name in names:
        open(f"{folder}/{name}", "w").close()
    entries = os.scandir(folder)
    first = next(entries)
    moved()
    assert sorted(entry.name for entry in [first, *entries]) == names


def unread_event():
    os.mkdir("watched")
    fd = libc.inotify_init()
    libc.inotify_add_watch(fd, b"watched", 0x100)
    open("watched/new", "w").close()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("listener")
    listener.listen()
    moved()
    assert b"new" in os.read(fd, 4096)
    # Each attempt's target has restored this socket before the move was undone.
    socket.socket(socket.AF_UNIX).connect("listener")
    assert sorted(os.listdir()) == ["listener", "ready", "watched"]


def memfd():
    fd = os.memfd_create("program", 0)
    os.write(fd, open("/usr/bin/sleep", "rb").read())
    program = subprocess.Popen([f"/proc/self/fd/{fd}", "900"], pass_fds=[fd])
    moved()
    assert program.poll() is None
    program.kill()


def shared_fifo():
    "The test starts a second task that has the FIFO open."
    fd = os.open("/home/shared-fifo", os.O_RDWR)
    os.write(fd, b"once")
    moved()
    assert os.read(fd, 99) == b"once"


def shared_deleted_file():
    "The test starts a second task that has the file open."
    file = open("/home/shared-file", "a")
    os.remove(file.name)
    moved()


def unix_connection():
    "The test starts a second task that listens."
    connection = socket.socket(socket.AF_UNIX)
    connection.connect("/home/shared-socket")
    moved()
    connection.send(b"x")


def peer():
    os.mkfifo("/home/shared-fifo")
    files = os.open("/home/shared-fifo", os.O_RDWR), open("/home/shared-file", "w")
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("/home/shared-socket")
    listener.listen()
    moved()
    return files


folder, name = sys.argv[1:]
run(folder, {name: globals()[name], "poll": endless(*WAITS["poll"])})
