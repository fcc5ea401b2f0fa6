"""What an actor of session.py can do and see. A name such as `tmp/d/a` begins with one of PLACES.

Any step may follow any other: a system call's error is a result like any other.
"""
import ctypes
import errno
import fcntl
import itertools
import mmap
import os
import resource
import select
import signal
import socket
import struct
import subprocess
import termios
import threading
import time
import zlib

TOP = os.getcwd()
NAME = os.path.basename(TOP)
PLACES = {"home": f"{TOP}/files", "tmp": f"/tmp/{NAME}", "shm": f"/dev/shm/{NAME}"}
SIZE = 4096
FLOCK = "hhqqi4x"
# More CPU time than an actor uses between two pauses.
MAX_CPU_SECONDS = 20
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
counter = itertools.count()

# A forked actor inherits these.
descriptors = []
mappings = []
channels = {}
# It does not inherit these.
databases = {}
after_pause = []
at_end = []
remembered = {}


def forget_uninherited():
    for each in (databases, after_pause, at_end):
        each.clear()


def attempt(action, *arguments):
    try:
        return action(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def path_of(name):
    place, _, rest = name.partition("/")
    return f"{PLACES[place]}/{rest}"


def contents(path):
    with open(path, "rb") as file:
        return file.read()


def token():
    return b"<%03d>" % next(counter)


def prepare():
    for path in PLACES.values():
        for folder in ("d", "pids"):
            os.makedirs(f"{path}/{folder}")


def keep(name, fd):
    if os.fstat(fd).st_size < SIZE:
        os.ftruncate(fd, SIZE)
    descriptors.append((name, fd))


def reopen(name, mode="write"):
    keep(name, os.open(path_of(name), os.O_RDWR | os.O_CREAT | (os.O_APPEND if mode == "append" else 0), 0o640))


def descriptor(name):
    if name not in dict(descriptors):
        reopen(name)
    return dict(descriptors)[name]


def temporary(name, kind):
    """Later steps of this actor reach the nameless file as `name`."""
    folder = os.path.dirname(path_of(name))
    # In /home, a file that could still be linked pins its task. One with the flags of Python's TemporaryFile moves.
    flags = os.O_RDWR | os.O_TMPFILE | (os.O_EXCL | os.O_NOFOLLOW if name.startswith("home/") else 0)
    keep(name, os.memfd_create("scratch") if kind == "memfd" else os.open(folder, flags, 0o600))


def dup(name):
    keep(name, os.dup(descriptor(name)))


def close(name):
    fd = descriptor(name)
    descriptors.remove((name, fd))
    os.close(fd)


def open_again(name):
    """After each pause, the old descriptor and a new one must show the numbers that the file has now."""
    fd = os.dup(descriptor(name))
    first = os.fstat(fd)

    def compare(status):
        # A move gives a deleted file another inode number.
        inode = status.st_ino == first.st_ino if os.fstat(fd).st_nlink else "deleted"
        return f"same device={status.st_dev == first.st_dev} inode={inode}"

    def compare_new():
        # Closing any other kind of descriptor would free this actor's POSIX locks.
        new = os.open(path_of(name), os.O_PATH)
        status = os.fstat(new)
        os.close(new)
        return compare(status)

    after_pause.append(lambda: (name, compare(os.fstat(fd)), attempt(compare_new)))


def write(name):
    os.write(descriptor(name), token())


def lock(name, kind, mode, start="0"):
    if kind == "flock":
        operation = {"read": fcntl.LOCK_SH, "write": fcntl.LOCK_EX, "free": fcntl.LOCK_UN}[mode]
        fcntl.flock(descriptor(name), operation | fcntl.LOCK_NB)
        return
    operation = {"read": fcntl.F_RDLCK, "write": fcntl.F_WRLCK, "free": fcntl.F_UNLCK}[mode]
    command = fcntl.F_SETLK if kind == "posix" else fcntl.F_OFD_SETLK
    fcntl.fcntl(descriptor(name), command, struct.pack(FLOCK, operation, 0, int(start), 2, 0))


def map_file(name, kind):
    # Python's own mmap would keep a second descriptor open.
    flags = mmap.MAP_SHARED if kind == "shared" else mmap.MAP_PRIVATE
    address = libc.mmap(None, SIZE, mmap.PROT_READ | mmap.PROT_WRITE, flags, descriptor(name), ctypes.c_long(0))
    mappings.append((name, (ctypes.c_ubyte * SIZE).from_address(address)))


def remove(name):
    descriptor(name)
    os.unlink(path_of(name))


def rename(name, to):
    os.rename(path_of(name), path_of(to))


def link(name, to):
    os.link(path_of(name), path_of(to))


def replace(name):
    with open(path_of(f"{name}.new"), "wb") as file:
        file.write(token())
    rename(f"{name}.new", name)


def remake(name, how):
    if how == "rename":
        rename(name, f"{name}-{next(counter)}")
    else:
        subprocess.run(["rm", "-r", path_of(name)], check=True)
    os.mkdir(path_of(name))


def chdir(name):
    os.chdir(path_of(name))


def hold_folder(name):
    fd = os.open(path_of(name), os.O_DIRECTORY)
    after_pause.append(lambda: (name, sorted(os.listdir(fd))))


def pid_files(place):
    def create():
        for _ in range(4):
            subprocess.run(["sh", "-c", "echo >$$"], cwd=path_of(f"{place}/pids"), check=True)
        return "files named $$", len(os.listdir(path_of(f"{place}/pids")))

    after_pause.append(create)
    return create()


def converse(*command):
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True, bufsize=1)


def sqlite(place, journal, action):
    """Each actor has a client process of its own, since a connection must not cross a fork."""
    name = f"{place}/{journal}.db"
    insert = "insert into t select count(*) from t;\nselect group_concat(n) from t;"

    def run(statements):
        databases[name].stdin.write(f"{statements}\n.print end\n")
        return name, "".join(itertools.takewhile(lambda line: line != "end\n", databases[name].stdout))

    def end():
        result = run("commit;")
        databases[name].communicate(".quit\n")
        return result

    if name not in databases:
        databases[name] = converse("sqlite3", path_of(name))
        run(f"pragma synchronous=off;\npragma journal_mode={journal};\ncreate table if not exists t(n);")
        after_pause.append(lambda: run(insert))
        at_end.append(end)
    if action == "connect_again":
        # Two connections of a process exclude each other only if SQLite finds the same device and inode numbers.
        second = f".connection 1\n.open {path_of(name)}\npragma synchronous=off;\n{insert}\n.connection 0\n.connection close 1"
        after_pause.append(lambda: run(f"savepoint first;\n{insert}\n{second}\nrelease first;\n{second}"))
        return run(second)
    begin = {"insert": insert, "write": f"begin immediate;\n{insert}", "read": "begin;\nselect count(*) from t;"}
    return run(begin.get(action, "commit;"))


def connect(kind, place):
    """Returns a reading and a writing descriptor."""
    path = path_of(f"{place}/{kind}-{len(os.listdir(PLACES[place]))}")
    if kind == "pipe":
        return os.pipe()
    if kind == "fifo":
        os.mkfifo(path)
        return os.open(path, os.O_RDONLY | os.O_NONBLOCK), os.open(path, os.O_WRONLY)
    if kind == "pair":
        return [end.detach() for end in socket.socketpair()]
    family, address = (socket.AF_UNIX, path) if kind == "unix" else (socket.AF_INET, ("127.0.0.1", 0))
    server = socket.create_server(address, family=family)
    address = server.getsockname()

    def call():
        client = socket.socket(family)
        client.connect(address)
        return server.accept()[0], client

    after_pause.append(lambda: (f"{kind} connection", len(call())))
    return [end.detach() for end in call()]


def read_until(fd, end):
    received = b""
    while not received.endswith(end) and select.select([fd], [], [], 10)[0] and (more := os.read(fd, 999)):
        received += more
    return received


def send(kind, place):
    if kind not in channels:
        channels[kind] = connect(kind, place)
    os.write(channels[kind][1], token())


def type_keys(what):
    if "terminal" not in channels:
        channels["terminal"] = os.openpty()[::-1]
    keyboard = channels["terminal"][1]
    keys = token()
    os.write(keyboard, keys + (b"\n" if what == "line" else b""))
    return read_until(keyboard, keys + (b"\r\n" if what == "line" else b""))


def receive(kind):
    reader, writer = channels[kind]
    os.write(writer, b".\n")
    return kind, read_until(reader, b".\n"), kind == "terminal" and read_until(writer, b".\r\n")


def zombie(how):
    pid = os.fork()
    if pid == 0:
        if how == "killed":
            os.kill(os.getpid(), signal.SIGTERM)
        os._exit(7)
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    at_end.append(lambda: ("zombie", os.waitpid(pid, 0)[1]))


def stat_fields(pid):
    """The fields of /proc/PID/stat after the name, by their numbers in proc(5)."""
    return dict(enumerate(contents(f"/proc/{pid}/stat").rpartition(b")")[2].split(), 3))


def signal_child():
    """Like psutil and Java, it takes a child with another start time for a reused pid, and does not signal that."""
    child = converse("cat")
    started = stat_fields(child.pid)[22]

    def deliver(number, change):
        if stat_fields(child.pid)[22] != started:
            return "another start time"
        os.kill(child.pid, number)
        return os.waitid(os.P_PID, child.pid, change).si_status

    after_pause.append(lambda: ("child", deliver(signal.SIGSTOP, os.WSTOPPED), deliver(signal.SIGCONT, os.WCONTINUED)))
    at_end.append(lambda: ("child", deliver(signal.SIGKILL, os.WEXITED)))


def signal_zombies():
    """Signals a process group that has only zombies, which fails if they have another owner."""
    pids = []
    for _ in range(2):
        pids.append(os.posix_spawnp("false", ["false"], os.environ, setpgroup=pids[0] if pids else 0))
        os.waitid(os.P_PID, pids[-1], os.WEXITED | os.WNOWAIT)
    after_pause.append(lambda: ("killpg", attempt(os.killpg, pids[0], signal.SIGTERM)))
    at_end.append(lambda: ("zombies", [os.waitpid(pid, 0)[1] for pid in pids]))


def read_cpu_clocks():
    fields = stat_fields("self")
    ticks = os.sysconf("SC_CLK_TCK")
    return {
        "process clock": time.process_time(),
        "thread clock": time.thread_time(),
        "clock": libc.clock() / 1e6,
        "getrusage": sum(resource.getrusage(resource.RUSAGE_SELF)[:2]),
        "getrusage of the thread": sum(resource.getrusage(resource.RUSAGE_THREAD)[:2]),
        "getrusage of children": sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]),
        "times": sum(os.times()[:2]),
        "times of children": sum(os.times()[2:4]),
        "/proc": (int(fields[14]) + int(fields[15])) / ticks,
        "/proc of children": (int(fields[16]) + int(fields[17])) / ticks,
    }


def cpu_clocks():
    """This actor and a child use more CPU time than a restore does. No clock may then go back or leap."""
    pid = os.fork()
    end = time.thread_time() + 0.08
    while time.thread_time() < end:
        pass
    if pid == 0:
        os._exit(0)
    os.waitpid(pid, 0)
    last = read_cpu_clocks()

    def check():
        now = read_cpu_clocks()
        wrong = [(name, last[name], now[name]) for name in now if not 0 <= now[name] - last[name] < MAX_CPU_SECONDS]
        last.update(now)
        return "wrong CPU clocks", wrong

    after_pause.append(check)


def pending_signal():
    os.kill(os.getpid(), signal.SIGUSR1)
    at_end.append(lambda: ("signal", signal.sigtimedwait([signal.SIGUSR1], 0) is not None))


def timer(kind):
    if kind == "interval":
        signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
        after_pause.append(lambda: (kind, all(signal.sigtimedwait([signal.SIGALRM], 5) for _ in range(2))))
        return
    fd = libc.timerfd_create(time.CLOCK_MONOTONIC, os.O_CLOEXEC)
    libc.timerfd_settime(fd, 0, struct.pack("4q", 0, 50_000_000, 0, 50_000_000), None)
    after_pause.append(lambda: (kind, all(select.select([fd], [], [], 5)[0] and os.read(fd, 8) for _ in range(2))))


def time_out(call):
    """A thread waits again and again, through libc because Python hides EINTR. No wait may fail or end early."""
    wait = {
        "poll": lambda: libc.poll(None, 0, 100),
        "sleep": lambda: libc.usleep(100_000),
        "select": lambda: libc.select(0, None, None, None, (ctypes.c_long * 2)(0, 100_000)),
    }[call]
    outcomes = set()
    returned = threading.Event()

    def repeat():
        while True:
            began = time.monotonic()
            outcomes.add((wait(), "early" if time.monotonic() - began < 0.099 else "on time"))
            returned.set()

    def check():
        returned.clear()
        returned.wait()
        return call, sorted(outcomes)

    threading.Thread(target=repeat, daemon=True).start()
    at_end.append(check)


def under_timeout():
    child = converse("timeout", "1h", "cat")

    def echo():
        child.stdin.write("alive\n")
        return "timeout", child.stdout.readline()

    def expire():
        child.send_signal(signal.SIGALRM)
        return "timeout", child.wait()

    after_pause.append(echo)
    at_end.append(expire)
    return echo()


def describe_process():
    lines = contents("/proc/self/status").decode().splitlines()
    wanted = ("Name", "Umask", "Pid", "PPid", "NSpgid", "NSsid", "Uid", "Gid", "Threads", "SigBlk", "SigIgn", "SigCgt")
    terminal, foreground = contents("/proc/self/stat").split()[6:8]
    return {
        **{name: value.strip() for name, _, value in (line.partition(":") for line in lines) if name in wanted},
        "controlling terminal and foreground group": (terminal, foreground),
        "terminal settings": os.isatty(0) and termios.tcgetattr(0),
        "descriptors": os.listdir("/proc/self/fd"),
    }


def remember_process():
    remembered.update(describe_process())


def changes_of_process():
    return [(name, remembered[name], now) for name, now in describe_process().items() if now != remembered[name]]


def show_folder():
    path = attempt(os.getcwd)
    return None if path == TOP else (path.replace(NAME, "SESSION"), sorted(os.listdir()))


def locks_on(fd):
    other = os.open(f"/proc/self/fd/{fd}", os.O_RDWR)
    found = []
    for byte, (mode, kind) in itertools.product(range(4), (("read", fcntl.F_RDLCK), ("write", fcntl.F_WRLCK))):
        held, *_, pid = struct.unpack(FLOCK, fcntl.fcntl(other, fcntl.F_GETLK, struct.pack(FLOCK, kind, 0, byte, 1, 0)))
        if held != fcntl.F_UNLCK:
            found.append(f"{mode} {byte}" + (" (own)" if held == fcntl.F_WRLCK and pid == os.getppid() else ""))
    for mode, kind in (("read", fcntl.LOCK_SH), ("write", fcntl.LOCK_EX)):
        if attempt(fcntl.flock, other, kind | fcntl.LOCK_NB):
            found.append(f"{mode} flock")
    os.close(other)
    return found


def show_locks():
    """The locks that another process is refused. A child asks, since closing a file frees a process's POSIX locks."""
    if not descriptors:
        return None
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.write(writer, repr([(name, attempt(locks_on, fd)) for name, fd in descriptors]).encode())
        os._exit(0)
    os.close(writer)
    os.waitpid(pid, 0)
    return contents(reader).decode()


def change_files():
    """Writes through every descriptor and mapping, which shows whether they still share files and offsets."""
    for _, fd in descriptors:
        os.write(fd, token())
    for _, memory in mappings:
        memory[-1] += 1


def describe_file(name, fd):
    status = os.fstat(fd)
    is_named = attempt(lambda: os.path.samestat(status, os.stat(path_of(name))))
    flags = fcntl.fcntl(fd, fcntl.F_GETFL) & (os.O_ACCMODE | os.O_APPEND | os.O_NONBLOCK)
    return (
        f"{name} offset={os.lseek(fd, 0, os.SEEK_CUR)} flags={flags:o} mode={status.st_mode:o} "
        f"links={status.st_nlink} named={is_named} crc={zlib.crc32(os.pread(fd, 2 * SIZE, 0)):x}"
    )


def show_files():
    mapped = [f"{name} mapped crc={zlib.crc32(memory):x}" for name, memory in mappings]
    return [describe_file(*each) for each in descriptors] + mapped


def show_others():
    return [attempt(receive, kind) for kind in channels] + [attempt(check) for check in after_pause]


def finish():
    return [attempt(check) for check in at_end]


def describe_contents(path):
    if path.endswith(".db"):
        return converse("sqlite3", path).communicate("pragma integrity_check; select * from t;")[0].split()
    return f"{zlib.crc32(contents(path)):x}" if os.path.isfile(path) else ""


def list_places():
    for place, top in PLACES.items():
        paths = [f"{folder}/{name}" for folder, folders, files in os.walk(top) for name in folders + files]
        for path in sorted(path for path in paths if "/pids" not in path):
            status = os.stat(path)
            yield f"{place}{path[len(top):]} mode={status.st_mode:o} links={status.st_nlink} {describe_contents(path)}"
