"""identity.py FOLDER [CASE…]: the values by which programs recognize their files, their children and their time."""
import contextlib
import ctypes
import os
import resource
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time

from harness import is_over, libc, moved, ready, run, until

CASES = {}
DEVICES = "device numbers, by which SQLite, HDF5, `cp` and `dlopen` recognize files"
STARTS = "start times, by which Java and psutil recognize processes"
CPU = "CPU time, peak memory and `ulimit -t`"


def case(row):
    def register(function):
        function.__doc__ = row
        CASES[function.__name__] = function
        return function

    return register


def shell(script, **options):
    return subprocess.check_output(["sh", "-ec", script], text=True, **options)


def spin(seconds):
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        sum(range(9999))


def fork(work):
    pid = os.fork()
    if pid == 0:
        work()
        os._exit(0)
    return pid


@case(DEVICES)
def second_connection():
    def once(path, sql):
        with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
            db.execute("pragma synchronous=off")
            return db.execute(sql).fetchone()

    def write(path, db):
        for _ in range(25):
            db.executescript("insert into results values(zeroblob(500));" * 4)
            once(path, "insert into notes values(zeroblob(500))")

    paths = [tempfile.mktemp(dir=folder) for folder in ["/tmp", "/dev/shm"]]
    kept = {path: sqlite3.connect(path, isolation_level=None) for path in paths}
    for path, db in kept.items():
        db.executescript("pragma journal_mode=wal; create table results(x); create table notes(x)")
        write(path, db)
    moved()
    for path, db in kept.items():
        write(path, db)
        db.close()
        assert once(path, "select count(*) from notes") + once(path, "pragma integrity_check") == (50, "ok")


@case(DEVICES)
def copy():
    source = tempfile.mkdtemp()
    for number in range(400):
        os.makedirs(f"{source}/{number % 20}", exist_ok=True)
        open(f"{source}/{number % 20}/{number:0200}", "w").close()
    copier = subprocess.Popen(["cp", "-axv", source, "results"], stdout=subprocess.PIPE)
    until(lambda: "pipe_write" in open(f"/proc/{copier.pid}/wchan").read())
    moved()
    copier.communicate()
    assert copier.returncode == 0 and sum(len(files) for *_, files in os.walk("results")) == 400


@case(DEVICES)
def devices():
    # A new program agrees with an old one, and so do the C library's own functions.
    paths = ["/", "/tmp", "/dev", "/dev/shm", "/dev/pts", "/proc", "/usr", "/home", "/etc/hosts"]
    folder = tempfile.mkdtemp().encode()

    def seen():
        walked = []
        visitor = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, ctypes.POINTER(ctypes.c_uint64))
        libc.nftw(folder, visitor(lambda _, status: walked.append(status[0]) or 0), 4, 2)
        return [os.stat(path).st_dev for path in paths], shell(f"stat -c %d {' '.join(paths)}"), libc.ftok(folder, 1), walked

    before = seen()
    moved()
    assert seen() == before


@case(DEVICES)
def loaded_library():
    library = shutil.copy(sys.modules["_sqlite3"].__file__, tempfile.mkdtemp())
    os.symlink(library, f"{library}.1")
    handle = ctypes.CDLL(library)._handle
    moved()
    assert ctypes.CDLL(f"{library}.1")._handle == handle


@case(DEVICES)
def busy():
    # The move comes in the middle of a call.
    constant = lambda: (os.stat("/tmp").st_dev, open("/proc/self/stat").read().split()[21])
    clocks = lambda: (time.process_time(), time.thread_time(), libc.clock(), *resource.getrusage(0)[:2], *os.times())
    first, former = constant(), clocks()
    os.nice(19)
    ready()
    while not is_over():
        now = clocks()
        assert constant() == first and all(a >= b for a, b in zip(now, former)), (first, constant(), former, now)
        former = now


@case("files in `/tmp`, with their inode numbers, times, links and locks")
def change_times():
    folder = tempfile.mkdtemp()
    for _ in range(21_000):
        os.close(os.open(folder, os.O_TMPFILE | os.O_WRONLY))
    shell("git init -q; echo a >kept; echo a >edited; ln -s kept near; ln -s /usr far; touch -hd 2020-01-01 *; git add .", cwd=folder)
    deleted = tempfile.TemporaryFile()
    inode = os.fstat(deleted.fileno()).st_ino
    listing = lambda: sorted(shell("find . -printf '%p %i %n %U %T@ %C@ %l\n'", cwd=folder).splitlines())
    before = listing()
    time.sleep(1.1)
    moved()
    assert os.stat(tempfile.mkdtemp()).st_ino > inode and listing() == before
    assert shell("echo b >edited; touch -r kept edited; git diff-files --name-only", cwd=folder) == "edited\n"


@case(STARTS)
def child():
    import psutil

    sleeper = psutil.Popen(["sleep", "9999"])
    path = f"/proc/{sleeper.pid}/stat"
    seen = lambda: (psutil.boot_time(), shell(f"ps -o lstart= {sleeper.pid}; read -r line <{path}; set -- $line; echo ${{22}}"))
    before = seen()
    moved()
    assert seen() == before and sleeper.is_running()
    sleeper.kill()
    assert sleeper.wait() == -signal.SIGKILL


@case(STARTS)
def open_stat_file():
    # A monitor opens the file once, and reads it again and again.
    pid = fork(signal.pause)
    files = [open(f"/proc/{pid}/stat", "rb", buffering=0)]
    start = files[0].read().split()[21]
    moved()
    files.append(open(f"/proc/{pid}/stat", "rb", buffering=0))
    os.kill(pid, signal.SIGSTOP)
    os.waitpid(pid, os.WUNTRACED)
    for file in files:
        file.seek(0)
        for fields in [file.read().split(), os.pread(file.fileno(), 999, 0).split()]:
            assert (fields[2], fields[21]) == (b"T", start)
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    with contextlib.suppress(ProcessLookupError):
        assert False, os.pread(files[1].fileno(), 999, 0)


@case(CPU)
def cpu_time():
    import glob
    import psutil

    def work():
        bytearray(b"x") * (48 << 20)
        spin(0.5)
        open("worked", "w").close()
        until(is_over)

    os.waitpid(fork(lambda: spin(0.5)), 0)
    pid = fork(lambda: os.waitpid(fork(work), 0))
    spin(0.5)
    until(lambda: os.path.exists("worked"))
    scheduled = lambda: [int(open(path).read().split()[0]) / 1e9 for path in glob.glob("/proc/self/schedstat") + glob.glob("/proc/thread-self/schedstat")]
    own = lambda: [*scheduled(), time.process_time(), time.thread_time(), sum(os.times()[:2]), sum(psutil.Process().cpu_times()[:2])]
    children = lambda: sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    bytearray(b"x") * (48 << 20)
    before = [*own(), children()]
    moved()
    assert all(0 <= now - then < 1 for now, then in zip([*own(), children()], before)), (before, own(), children())
    assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss > 48 << 10
    used = sum(os.wait4(pid, 0)[2][:2])
    assert used >= 0.5 and 0 <= children() - before[-1] - used + 0.01 < 1, (used, children(), before)
    assert sum(os.wait4(fork(lambda: None), 0)[2][:2]) < 0.4


@case(CPU)
def cpu_limit():
    def work():
        resource.setrlimit(resource.RLIMIT_CPU, (2, 9))
        spin(1.5)
        moved()
        assert shell("ulimit -t") == "2\n"
        spin(0.6)
        time.sleep(20)

    assert os.waitpid(fork(work), 0)[1] & 0x7F == signal.SIGXCPU


@case("pending signals, stopped and zombie processes")
def zombies():
    ended = [subprocess.Popen(["sh", "-c", script], process_group=0) for script in ["exit 3", "kill $$"]]
    for each in ended:
        os.waitid(os.P_PID, each.pid, os.WEXITED | os.WNOWAIT)
    moved()
    for each in ended:
        os.killpg(each.pid, signal.SIGKILL)
    assert [each.wait() for each in ended] == [3, -signal.SIGTERM]


@case("threads that are bound to CPUs")
def affinity():
    bound = {max(os.sched_getaffinity(0))}
    os.sched_setaffinity(0, bound)
    moved()
    assert os.sched_getaffinity(0) == bound


@case("a `write`, `sendfile`, `recvmsg` or similar call that is blocked halfway")
def short_transfers():
    printer = subprocess.Popen([sys.executable, "-uc", "print('x' * 999_999)"], stdout=subprocess.PIPE)
    (near, far), received = socket.socketpair(), []
    far.send(b"first")
    receiver = threading.Thread(target=lambda: received.append(near.recv(10, socket.MSG_WAITALL)))
    receiver.start()
    printer.stdout.peek()
    moved()
    far.send(b" last")
    receiver.join()
    assert (len(printer.stdout.read()), received) == (1_000_000, [b"first last"])


if __name__ == "__main__":
    if sys.argv[1] == "--list":
        print("\n".join(sorted({function.__doc__ for function in CASES.values()})))
    else:
        run(sys.argv[1], {name: CASES[name] for name in sys.argv[2:] or CASES})
