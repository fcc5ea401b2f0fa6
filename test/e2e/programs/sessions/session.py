"""Runs the file `steps` of the working directory, one step at a time, and reports what each step saw.

A step is `ACTOR VERB ARGUMENT...` or `pause`. An actor is a process, and actor 0 is this one. The verbs are in steps.py.
Pause N creates the file `paused-N` and waits for `go-N`. With --typed, it then reads a line of input.
The report has no pids, times or inode numbers, so that it is the same in every run.
"""
import os
import select
import signal
import sys
import time
import traceback

import steps

MAX_ACTORS = 5
# Counted in polls, because the clock runs on while a task is frozen.
REPLY_POLLS = 80
requests = [os.pipe() for _ in range(MAX_ACTORS)]
replies = os.pipe()
actors = [0]


def report(line):
    with open(f"{steps.TOP}/report", "a") as file:
        print(line, file=file)
    print(f"@@ {line}", flush=True)


def until(condition, interval=0.005):
    while not condition():
        time.sleep(interval)


def leave_parent():
    parent = os.getpid()
    if os.fork():
        os._exit(0)
    until(lambda: os.getppid() != parent)


def start(number, kind):
    """Forks an actor, which inherits the descriptors and mappings of this one."""
    loses_parent = kind in ("orphan", "daemon", "leaderless")
    pid = os.fork()
    if pid:
        if loses_parent:
            os.waitpid(pid, 0)
        return
    if kind in ("setsid", "daemon"):
        os.setsid()
    if kind in ("group", "leaderless"):
        os.setpgid(0, 0)
    if loses_parent:
        leave_parent()
    steps.forget_uninherited()
    while (words := os.read(requests[int(number)][0], 999).decode().split()) != ["exit"]:
        os.write(replies[1], perform(*words).encode())
    os._exit(0)


def perform(verb, *arguments):
    return repr(steps.attempt(start if verb == "start" else getattr(steps, verb), *arguments))


def ask(actor, *words):
    if actor == 0:
        return perform(*words)
    os.write(requests[actor][1], " ".join(words).encode())
    for _ in range(REPLY_POLLS):
        if select.select([replies[0]], [], [], 0.25)[0]:
            return os.read(replies[0], 1 << 16).decode()
    raise TimeoutError(f"actor {actor} does not reply to {words}")


def ask_all(*verbs):
    for verb in verbs:
        for actor in actors:
            report(f"{actor} {verb}: {ask(actor, verb)}")


def wait_at(number):
    open(f"{steps.TOP}/paused-{number}", "w").close()
    until(lambda: os.path.exists(f"{steps.TOP}/go-{number}"), 0.05)


def pause(number):
    ask_all("remember_process")
    report(f"before pause {number}")
    wait_at(number)
    report(f"after pause {number}" + (f", typed {input()}" if "--typed" in sys.argv else ""))
    ask_all("changes_of_process", "show_folder", "show_locks", "change_files", "show_files", "show_others")


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGALRM])
    steps.prepare()
    wait_at(0)
    pauses = 0
    for line in steps.contents("steps").decode().splitlines():
        if line == "pause":
            pause(pauses := pauses + 1)
            continue
        actor, *words = line.split()
        report(f"{line}: {ask(int(actor), *words)}")
        if words[0] == "start":
            actors.append(int(words[1]))
    ask_all("show_locks", "show_files", "finish")
    for line in steps.list_places():
        report(line)
    report("complete")


try:
    main()
except Exception:
    report(traceback.format_exc())
finally:
    for _, request in requests:
        os.write(request, b"exit")
    open(f"{steps.TOP}/done", "w").close()
