"""Runs cases side by side, each in a process and a folder of its own.

A case sets something up, calls `moved()`, and checks it. Its docstring is its row in docs/using/migration.md.
The task prints `ready` when all cases wait, and each case's result once the file `go` exists in its folder.
"""
import ctypes
import os
import signal
import time
import traceback

libc = ctypes.CDLL(None, use_errno=True)


def until(condition):
    while not condition():
        time.sleep(0.1)


def ready():
    open("ready", "w").close()


def is_over():
    return os.path.exists("../go")


def moved():
    ready()
    until(is_over)


def start(name, case):
    os.mkdir(name)
    pid = os.fork()
    if pid:
        return pid
    os.chdir(name)
    try:
        case()
        result = "ok"
    except BaseException:
        result = traceback.format_exc()
    open("result", "w").write(result)
    ready()
    os._exit(0)


def run(folder, cases):
    """`cases` maps names to functions. One that has `needs_signal` gets SIGUSR1 at the end."""
    os.makedirs(folder, exist_ok=True)
    os.chdir(folder)
    signal.signal(signal.SIGUSR1, lambda *_: None)
    pids = {name: start(name, case) for name, case in cases.items()}
    until(lambda: all(os.path.exists(f"{name}/ready") for name in cases))
    print("ready", flush=True)
    ready()
    until(lambda: os.path.exists("go"))
    for name, pid in pids.items():
        while os.waitpid(pid, os.WNOHANG)[0] == 0:
            if hasattr(cases[name], "needs_signal"):
                os.kill(pid, signal.SIGUSR1)
            time.sleep(0.1)
        print(f"{name}: {open(f'{name}/result').read()}", flush=True)
