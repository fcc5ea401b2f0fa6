"""features.py FOLDER: what must be the same after a move. features.py --list: the rows of the manual."""
import ctypes
import fcntl
import glob
import mmap
import multiprocessing
import os
import pty
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from ctypes import c_long

from harness import libc, moved, run
from waits import WAITS, endless

CASES = {}


def case(function):
    CASES[function.__name__] = function
    return function


for name, wait in WAITS.items():
    CASES[name] = endless(*wait)
    CASES[name].__doc__ = "sleeps, `poll`, `epoll`, futexes, semaphores and socket timeouts"


@case
def perl_sleep():
    "Perl's `sleep`"
    perl = subprocess.Popen(["perl", "-e", "$| = 1; print 1; sleep 900"], stdout=subprocess.PIPE)
    perl.stdout.read(1)
    moved()
    assert perl.poll() is None
    perl.kill()


@case
def tail():
    "`tail -f`"
    open("log", "w").write("before\n")
    tail = subprocess.Popen(["tail", "-f", "log"], stdout=subprocess.PIPE)
    assert tail.stdout.readline() == b"before\n"
    moved()
    open("log", "a").write("after\n")
    assert tail.stdout.readline() == b"after\n"
    tail.kill()


def square(number):
    return number * number


def pool_of(method):
    with multiprocessing.get_context(method).Pool(1) as pool:
        assert pool.map(square, [1, 2]) == [1, 4]
        moved()
        assert pool.map(square, [3, 4]) == [9, 16]


@case
def spawn_pool():
    "Python's `spawn` and `forkserver` pools"
    pool_of("spawn")


@case
def forkserver_pool():
    "Python's `spawn` and `forkserver` pools"
    pool_of("forkserver")


@case
def postgresql():
    "PostgreSQL, in a transaction"
    programs = sorted(glob.glob("/usr/lib/postgresql/*/bin"))[-1]
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "check": True}
    subprocess.run([f"{programs}/initdb", "-N", "-A", "trust", "-D", "data"], **quiet)
    options = f"-k {os.getcwd()} -c shared_buffers=1MB -c fsync=off"
    subprocess.run([f"{programs}/pg_ctl", "-D", "data", "-l", "log", "-o", options, "start"], **quiet)
    client = [f"{programs}/psql", "-qAt", "-h", os.getcwd(), "postgres"]
    session = subprocess.Popen(client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
    session.stdin.write("create table t as select 1 n; begin; insert into t values (2); select 'open';\n")
    assert session.stdout.readline() == "open\n"
    moved()
    session.communicate("insert into t values (4); commit;")
    assert subprocess.check_output([*client, "-c", "select sum(n) from t"]) == b"7\n"
    subprocess.run([f"{programs}/pg_ctl", "-D", "data", "-m", "immediate", "stop"], **quiet)


def timerfd(flags, period_ns, value):
    fd = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    assert libc.timerfd_settime(fd, flags, (c_long * 4)(0, period_ns, *value), None) == 0
    return fd


@case
def timerfds():
    "timerfds, also with an unread tick"
    periodic, disarmed = timerfd(0, 50_000_000, (0, 1)), timerfd(1, 0, (0, 0))
    deadline = time.monotonic_ns() + 3000 * 10**9
    absolute = timerfd(1, 0, divmod(deadline, 10**9))
    moved()
    for _ in range(3):
        assert select.select([periodic, disarmed], [], [], 60)[0] == [periodic]
        os.read(periodic, 8)
    left = (c_long * 4)()
    libc.timerfd_gettime(absolute, left)
    assert time.monotonic_ns() + left[2] * 10**9 + left[3] >= deadline


@case
def timers():
    "interval timers and POSIX timers"
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM, signal.SIGUSR2])
    signal.setitimer(signal.ITIMER_REAL, 0.01, 0.05)
    timer = ctypes.c_void_p()
    assert libc.timer_create(time.CLOCK_MONOTONIC, struct.pack("qii48x", 0, signal.SIGUSR2, 0), ctypes.byref(timer)) == 0
    libc.timer_settime(timer, 0, (c_long * 4)(0, 50_000_000, 0, 1), None)
    moved()
    for number in [signal.SIGALRM, signal.SIGUSR2] * 3:
        assert signal.sigtimedwait([number], 60), number


@case
def signals():
    "pending signals, stopped and zombie processes"
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN])
    for _ in range(2):
        os.kill(os.getpid(), signal.SIGRTMIN)
    zombie, stopped = subprocess.Popen(["sh", "-c", "exit 3"]), subprocess.Popen(["sh", "-c", "kill -STOP $$; exit 4"])
    os.waitid(os.P_PID, zombie.pid, os.WEXITED | os.WNOWAIT)
    os.waitpid(stopped.pid, os.WUNTRACED)
    moved()
    assert [bool(signal.sigtimedwait([signal.SIGRTMIN], 0)) for _ in range(3)] == [True, True, False]
    assert stopped.poll() is None
    stopped.send_signal(signal.SIGCONT)
    assert (zombie.wait(), stopped.wait()) == (3, 4)


@case
def threads():
    "threads, pids, limits and the monotonic clock"
    event = threading.Event()
    thread = threading.Thread(target=event.wait)
    thread.start()
    os.nice(3)
    facts = lambda: (os.getpid(), thread.native_id, os.nice(0), socket.gethostname(), open("/proc/self/limits").read())
    before, began = facts(), time.monotonic()
    moved()
    assert facts() == before and time.monotonic() > began and thread.is_alive()
    event.set()


@case
def credentials():
    "threads, pids, limits and the monotonic clock"
    get_securebits = 27
    facts = lambda: (
        [line for line in open("/proc/self/status") if line.startswith(("Uid", "Gid", "Groups", "Cap", "NoNew"))],
        [os.stat(path)[4:6] for path in ["/tmp", "/dev", "/dev/shm", "/dev/pts"]],
        libc.prctl(get_securebits),
    )
    before = facts()
    moved()
    assert facts() == before, (before, facts())


@case
def fifos():
    "unread data in pipes and FIFOs, also full ones"
    ends = []
    for path, length in [("short", 5), ("full", 65536), (tempfile.mktemp(), 5)]:
        os.mkfifo(path)
        ends.append((os.open(path, os.O_RDONLY | os.O_NONBLOCK), os.open(path, os.O_WRONLY), length))
    ends.append((*os.pipe(), 5))
    for _, writer, length in ends:
        os.write(writer, bytes(length))
    moved()
    for reader, writer, length in ends:
        os.close(writer)
        assert (len(os.read(reader, 1 << 20)), os.read(reader, 1)) == (length, b"")


@case
def sockets():
    "Unix sockets, TCP within the DRVM, terminals and eventfds, with unread data"
    server = socket.create_server(("127.0.0.1", 0))
    pairs = [socket.socketpair(), socket.socketpair(type=socket.SOCK_DGRAM)]
    pairs.append((socket.create_connection(server.getsockname()), server.accept()[0]))
    for ours, _ in pairs:
        ours.send(b"unread")
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("listener")
    listener.listen()
    master, slave = pty.openpty()
    os.write(master, b"typed\n")
    counter = os.eventfd(5)
    moved()
    assert [theirs.recv(99) for _, theirs in pairs] == [b"unread"] * 3
    socket.socket(socket.AF_UNIX).connect("listener")
    assert (os.read(slave, 99), os.eventfd_read(counter)) == (b"typed\n", 5)
    assert sorted(os.listdir()) == ["listener", "ready"]


@case
def shared_memory():
    "named semaphores, POSIX and System V shared memory, memfds"
    libc.sem_open.restype = libc.shmat.restype = ctypes.c_void_p
    name = b"/semaphore-%d" % os.getpid()
    semaphore = ctypes.c_void_p(libc.sem_open(name, os.O_CREAT, 0o600, 1))
    segment = libc.shmat(libc.shmget(0, 4096, 0o600), None, 0)
    ctypes.memmove(segment, b"kept", 4)
    memfd = os.memfd_create("kept")
    os.write(memfd, b"kept")
    moved()
    assert libc.sem_trywait(semaphore) == 0
    assert libc.sem_trywait(ctypes.c_void_p(libc.sem_open(name, 0))) == -1
    assert ctypes.string_at(segment, 4) == os.pread(memfd, 4, 0) == b"kept"
    assert glob.glob("/dev/shm/link_remap*") == []


@case
def open_files():
    "open, mapped, deleted and unlinked files"
    files = {name: open(name, "w+b", buffering=0) for name in ["plain", "deleted", "unlinked"]}
    for file in files.values():
        file.write(b"one")
    mapping = mmap.mmap(files["plain"].fileno(), 0)
    os.link("unlinked", "other")
    os.remove("deleted")
    os.remove("unlinked")
    moved()
    mapping[:1] = b"O"
    for file in files.values():
        file.write(b"two")
    assert os.pread(files["deleted"].fileno(), 9, 0) == b"onetwo"
    assert (open("plain").read(), open("other").read()) == ("Onetwo", "onetwo")
    assert sorted(os.listdir()) == ["other", "plain", "ready"]


@case
def temporary_files():
    "files in `/tmp`, with their inode numbers, times, links and locks"
    fd, path = tempfile.mkstemp()
    os.write(fd, b"kept")
    os.link(path, f"{path}.link")
    fcntl.flock(fd, fcntl.LOCK_EX)
    facts = lambda: [(status.st_mtime_ns, status.st_mode, status.st_nlink, status.st_uid) for status in [os.stat(path)]]
    before = facts()
    moved()
    assert facts() == before and open(f"{path}.link").read() == "kept"
    assert libc.flock(os.open(path, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB) == -1


@case
def watches():
    "inotify watches"
    os.mkdir("watched")
    fd = libc.inotify_init()
    libc.inotify_add_watch(fd, b"watched", 0x100)
    moved()
    open("watched/new", "w").close()
    assert b"new" in os.read(fd, 4096)


if __name__ == "__main__":
    if sys.argv[1] == "--list":
        print("\n".join(sorted({function.__doc__ for function in CASES.values()})))
    else:
        run(sys.argv[1], CASES)
