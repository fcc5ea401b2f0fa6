"""repaired.py FOLDER [CASE…]: what CRIU alone would restore wrongly, or not at all."""
import ctypes
import fcntl
import mmap
import os
import select
import signal
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import termios
import tty

from harness import libc, moved, run, until

CASES = {}


def case(function):
    CASES[function.__name__] = function
    return function


def locks_of(fd, pid="self"):
    lines = [line.split() for line in open(f"/proc/{pid}/fdinfo/{fd}") if line.startswith("lock:")]
    return sorted((words[2], words[4], *words[-2:]) for words in lines)


@case
def mapped_lock():
    "file locks in `/home`, also on mapped files as in SQLite's WAL mode"
    fds = [os.open(name, os.O_RDWR | os.O_CREAT) for name in ["posix", "flock", "ofd", tempfile.mktemp()]]
    for fd in fds:
        os.ftruncate(fd, 4096)
        libc.mmap(None, 4096, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    fds.append(os.dup(fds[0]))
    fcntl.lockf(fds[0], fcntl.LOCK_EX, 10, 5)
    fcntl.lockf(fds[0], fcntl.LOCK_SH, 3, 2**62 + 1)
    fcntl.flock(fds[1], fcntl.LOCK_SH)
    fcntl.fcntl(fds[2], fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_WRLCK, 0, 7, 0, 0))
    fcntl.lockf(fds[3], fcntl.LOCK_EX)
    before = [locks_of(fd) for fd in fds]
    moved()
    assert all(before) and [locks_of(fd) for fd in fds] == before


@case
def stopped_locker():
    "file locks in `/home`, also on mapped files as in SQLite's WAL mode"
    child = subprocess.Popen(["sh", "-c", "exec 9> lock; flock 9; kill -STOP $$; exit 4"])
    os.waitpid(child.pid, os.WUNTRACED)
    moved()
    assert child.poll() is None and locks_of(9, child.pid)
    child.send_signal(signal.SIGCONT)
    assert child.wait() == 4


@case
def inherited_lock():
    "file locks in `/home`, also on mapped files as in SQLite's WAL mode"
    fd = os.open("lock", os.O_RDWR | os.O_CREAT)
    child = subprocess.Popen(["sleep", "900"], pass_fds=[fd], preexec_fn=lambda: fcntl.lockf(fd, fcntl.LOCK_EX))
    moved()
    assert locks_of(fd, child.pid) and not locks_of(fd)


@case
def rewound_directory():
    "a directory that is read again with `rewinddir`"
    open("entry", "w").close()
    buffer = ctypes.create_string_buffer(32768)
    fd = os.open(".", os.O_RDONLY)
    assert libc.getdents64(fd, buffer, len(buffer)) > 0
    moved()
    assert libc.getdents64(fd, buffer, len(buffer)) == 0
    os.lseek(fd, 0, os.SEEK_SET)
    assert "entry" in os.listdir(fd)


@case
def orphans():
    "orphans, such as those of `nohup` after a logout"
    set_child_subreaper = 36
    libc.prctl(set_child_subreaper, 1)
    start = lambda script: subprocess.Popen(["bash", "-c", script], stdout=subprocess.PIPE, start_new_session=True)
    ended, zombie = start("set -m; true | sleep 900 & echo $!; while [ -e /proc/$(jobs -p) ]; do sleep 0.1; done"), start("sleep 900 & echo $!; exit 200")
    alive = start("a=$(sleep 900 >&- & echo $!); echo $a; exec sleep 900")
    daemon = start("(sleep 900 & exec setsid sh -c \"echo $!; exec sleep 900\") &")
    pids = [int(leader.stdout.readline()) for leader in [ended, zombie, alive, daemon]]
    ended.wait(), daemon.wait(), os.waitid(os.P_PID, zombie.pid, os.WEXITED | os.WNOWAIT)
    facts = lambda: [open(f"/proc/{pid}/stat").read().split()[3:6] for pid in pids]
    before = facts()
    moved()
    assert facts() == before and zombie.wait() == 200


@case
def rebuilt_folders():
    "a working directory that was removed, or removed and made again"
    tops, fds = [os.getcwd(), tempfile.mkdtemp()], []
    for top in tops:
        for name in ["full", "empty", "gone/deep"]:
            os.makedirs(f"{top}/{name}")
            fds.append(os.open(f"{top}/{name}", os.O_RDONLY))
            os.rmdir(f"{top}/{name}")
        os.rmdir(f"{top}/gone")
        os.mkdir(f"{top}/empty")
        os.makedirs(f"{top}/full/kept")
    moved()
    assert [os.fstat(fd).st_nlink for fd in fds] == [0] * 6
    assert os.path.samestat(os.stat("..", dir_fd=fds[0]), os.stat("."))
    for top in tops:
        assert set(os.listdir(top)) - {"ready"} == {"empty", "full"} and os.listdir(f"{top}/full") == ["kept"]


@case
def rebuilt_cwd():
    "a working directory that was removed, or removed and made again"
    os.mkdir("build")
    child = subprocess.Popen(["sleep", "900"], cwd="build")
    os.rmdir("build")
    os.makedirs("build/kept")
    moved()
    assert os.stat(f"/proc/{child.pid}/cwd").st_nlink == 0 and os.listdir("build") == ["kept"]


@case
def removed_names():
    "open, mapped, deleted and unlinked files"
    files = [open(name, "w+b", buffering=0) for name in ["replaced", "unlinked"]]
    os.link("unlinked", "other")
    for file in files:
        file.write(b"old")
        os.remove(file.name)
    open("replaced", "w").write("new")
    moved()
    files[1].write(b"er")
    assert (os.pread(files[0].fileno(), 9, 0), open("replaced").read(), open("other").read()) == (b"old", "new", "older")
    assert sorted(os.listdir()) == ["other", "ready", "replaced"]


@case
def next_pid():
    "threads, pids, limits and the monotonic clock"
    new_pid = lambda: int(subprocess.check_output("echo $$", shell=True))
    last = max(new_pid() for _ in range(30))
    moved()
    assert new_pid() > last


def read_all(fd, count):
    data = b""
    while len(data) < count and select.select([fd], [], [], 5)[0]:
        data += os.read(fd, count - len(data))
    assert not select.select([fd], [], [], 0)[0]
    return data


@case
def half_line():
    "a half-typed line, and a terminal's other unread input and output"
    keyboard, terminal = os.openpty()
    os.write(keyboard, b"line\rend\x04\x04\x16\x03129")
    echo = b"line\r\nend^\b^C129"
    until(lambda: struct.unpack("i", fcntl.ioctl(keyboard, termios.FIONREAD, bytes(4)))[0] == len(echo))
    os.write(terminal, b"shown\n")
    fcntl.fcntl(terminal, fcntl.F_SETFL, os.O_APPEND)  # as make does
    moved()
    assert read_all(keyboard, len(echo) + 7) == echo + b"shown\r\n"
    os.write(keyboard, b"\x7f34\n")
    assert [os.read(terminal, 99) for _ in range(4)] == [b"line\n", b"end", b"", b"\x031234\n"]
    assert os.get_blocking(keyboard) and os.get_blocking(terminal)
    assert fcntl.fcntl(terminal, fcntl.F_GETFL) & os.O_APPEND


@case
def jvm_counters():
    "a Java virtual machine"
    os.makedirs("/tmp/hsperfdata_user", exist_ok=True)
    fd = os.open(f"/tmp/hsperfdata_user/{os.getpid()}", os.O_RDWR | os.O_CREAT)
    os.write(fd, b"counters")
    fcntl.flock(fd, fcntl.LOCK_EX)
    libc.mmap.restype = ctypes.c_void_p
    address = libc.mmap(None, 8, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    moved()
    assert ctypes.string_at(address, 8) == b"counters"


@case
def protection_keys():
    "Node.js and other programs that ask for memory protection keys"
    key = libc.pkey_alloc(0, 0)
    libc.mmap.restype = ctypes.c_void_p
    address = libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, ctypes.c_long(0))
    moved()
    assert libc.pkey_mprotect(ctypes.c_void_p(address), ctypes.c_size_t(4096), mmap.PROT_WRITE, key) == 0


@case
def full_terminal():
    "a half-typed line, and a terminal's other unread input and output"
    ends, sent = os.openpty(), [b"", b""]
    tty.setraw(ends[1])
    for at, fd in enumerate(ends):
        os.set_blocking(fd, False)
        while select.select([], [fd], [], 0.2)[1]:
            data = os.urandom(700)
            sent[at] += data[: os.write(fd, data)]
        os.set_blocking(fd, True)
    screen, closed = os.openpty()
    os.write(closed, b"last words")
    os.close(closed)
    moved()
    received = [read_all(ends[1], len(sent[0])), read_all(ends[0], len(sent[1]))]
    assert received == sent, [len(data) for data in received + sent]
    assert os.read(screen, 99) == b"last words" and select.select([screen], [], [], 0)[0]


@case
def sqlite_in_tmp():
    "files in `/tmp`, with their inode numbers, times, links and locks"
    for _ in range(50):
        tempfile.TemporaryFile().close()
    older, folder = tempfile.mkstemp()[1], tempfile.mkdtemp()
    os.rename(older, f"{folder}/older than its\nfolder")
    database = sqlite3.connect(f"{folder}/db", isolation_level=None)
    database.execute("create table t(x)")
    inodes = lambda: {entry.name: entry.inode() for entry in os.scandir(folder)}
    before = inodes()
    moved()
    database.execute("insert into t values(1)")
    assert inodes() == before


@case
def unnamed_files():
    "open, mapped, deleted and unlinked files"
    files = [tempfile.TemporaryFile(buffering=0, dir=folder) for folder in ["/tmp", "."]]
    for file in files:
        file.write(b"kept")
    moved()
    assert [(file.tell(), os.pread(file.fileno(), 9, 0)) for file in files] == [(4, b"kept")] * 2


@case
def watched_socket():
    "a watch on the folder of its own socket, as gpg-agent has"
    os.mkdir("run")
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("run/agent")
    listener.listen()
    fd = libc.inotify_init1(os.O_NONBLOCK)
    libc.inotify_add_watch(fd, b"run", 0x600)
    moved()
    socket.socket(socket.AF_UNIX).connect("run/agent")
    assert not select.select([fd], [], [], 0)[0]


@case
def pager():
    "`less` and other programs that have `/dev/tty` open"
    pid, keyboard = os.forkpty()
    if pid == 0:
        os.execlp("bash", "bash", "-c", "set -m; sh -c 'exec 3< /dev/tty; echo open; read key <&3; exit $key'; exit $?")
    os.read(keyboard, 99)
    moved()
    os.write(keyboard, b"7\n")
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 7


@case
def background_reader():
    "pending signals, stopped and zombie processes"
    pid, keyboard = os.forkpty()
    if pid == 0:
        os.execlp("bash", "bash", "-c", "set -m; sh -c 'read key; exit $key' & wait %1; : > stopped; read; fg")
    until(lambda: os.path.exists("stopped"))
    moved()
    os.write(keyboard, b"\n7\n")
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 7


@case
def spent_descriptors():
    "unread data in pipes and FIFOs, also full ones"
    (reader, writer), (closed, broken), poller = os.pipe(), os.pipe(), select.epoll()
    for fd in writer, broken:
        os.write(fd, b"x")
    os.close(closed)
    poller.register(reader, select.EPOLLIN | select.EPOLLONESHOT)
    poller.poll()
    moved()
    assert poller.poll(0) == [] and os.read(reader, 9) == b"x"


if __name__ == "__main__":
    if sys.argv[1] == "--list":
        print("\n".join(sorted({function.__doc__ for function in CASES.values()})))
    else:
        run(sys.argv[1], {name: CASES[name] for name in sys.argv[2:] or CASES})
