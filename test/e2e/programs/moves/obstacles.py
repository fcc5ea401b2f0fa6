"""obstacles.py FOLDER CASE: what pins a task. After the refused move, the task must be unharmed."""
import fcntl
import mmap
import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile

from harness import libc, moved, run, until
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
    socket.socket(socket.AF_UNIX).connect("listener")
    assert sorted(os.listdir()) == ["listener", "ready", "watched"]


def deleted_watch():
    open("watched", "w").close()
    fd = libc.inotify_init()
    libc.inotify_add_watch(fd, b"watched", 0x400)
    os.remove("watched")
    moved()
    assert len(os.read(fd, 4096)) == 32


def archive():
    folder = tempfile.mkdtemp()
    open(f"{folder}/large", "wb").write(bytes(1 << 20))
    tar = subprocess.Popen(["tar", "-cC", folder, "."], stdout=subprocess.PIPE)
    tar.stdout.read(1)
    moved()
    assert len(tar.stdout.read()) > 1 << 20 and tar.wait() == 0


def semaphore_undo():
    semaphores, get_value = libc.semget(0, 1, 0o600), 12
    pid = os.fork()
    if pid == 0:
        libc.semop(semaphores, struct.pack("hhh", 0, 1, 0x1000), 1)
        signal.pause()
    until(lambda: libc.semctl(semaphores, 0, get_value) == 1)
    moved()
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    assert libc.semctl(semaphores, 0, get_value) == 0


def datagram():
    receiver, sender = [socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2)]
    receiver.bind("receiver")
    sender.bind("/tmp/sender")
    sender.sendto(b"x", "receiver")
    moved()
    assert receiver.recvfrom(9) == (b"x", "/tmp/sender")
    # Each attempt's target has restored this socket before the move was undone.
    sender.sendto(b"y", "receiver")
    assert receiver.recv(9) == b"y" and sorted(os.listdir()) == ["ready", "receiver"]


def message_queue():
    fd = libc.mq_open(b"/queue", os.O_CREAT | os.O_RDWR, 0o600, None)
    os.close(fd)
    moved()
    assert libc.mq_open(b"/queue", os.O_RDWR) >= 0


def vfork():
    os.mkfifo("gate")
    pid = os.fork()
    if pid == 0:
        os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, "gate", os.O_RDONLY, 0)])
        os._exit(0)
    until(lambda: open(f"/proc/{pid}/task/{pid}/children").read())
    moved()
    open("gate", "w").close()
    assert os.waitpid(pid, 0)[1] == 0


def lease():
    fd = os.open("leased", os.O_RDONLY | os.O_CREAT)
    fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    moved()
    assert fcntl.fcntl(fd, fcntl.F_GETLEASE) == fcntl.F_RDLCK


def unnamed_file():
    fd = os.open(".", os.O_TMPFILE | os.O_WRONLY)
    moved()
    os.link(f"/proc/self/fd/{fd}", "saved", src_dir_fd=fd)


def mapping_lock():
    with open("locked", "w+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, file.fileno(), None)
    moved()
    assert libc.flock(os.open("locked", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB) == -1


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
