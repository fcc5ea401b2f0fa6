"""waits.py FOLDER endless|timed: system calls that wait, without Python's retry after EINTR.

An endless wait must last until its signal. A timed one must time out, and not early.
"""
import ctypes
import errno
import os
import select
import socket
import struct
import sys
import time
from ctypes import byref, c_int, c_long

from harness import is_over, libc, ready, run

FUTEX = {"x86_64": 202, "aarch64": 98}[os.uname().machine]


def timespec(seconds):
    return (c_long * 2)(seconds, 0)


def receive(seconds):
    ours, theirs = socket.socketpair()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", seconds, 0))
    return libc.recv(ours.fileno(), ctypes.create_string_buffer(1), 1, 0)


def epoll_wait(seconds):
    return libc.epoll_wait(libc.epoll_create1(0), ctypes.create_string_buffer(16), 1, seconds * 1000)


def sem_timedwait(seconds):
    semaphore = ctypes.create_string_buffer(64)
    libc.sem_init(semaphore, 0, 0)
    return libc.sem_timedwait(semaphore, timespec(int(time.time()) + seconds + 1))


def semtimedop(seconds):
    return libc.semtimedop(libc.semget(0, 1, 0o600), struct.pack("Hhh", 0, -1, 0), 1, timespec(seconds))


def poll(seconds):
    ours, theirs = socket.socketpair()
    return libc.poll(ctypes.create_string_buffer(struct.pack("ihh", ours.fileno(), select.POLLIN, 0)), 1, seconds * 1000)


# Each with its errno at a timeout.
WAITS = {
    "nanosleep": (lambda seconds: libc.nanosleep(timespec(seconds), None), 0),
    "nanosleep_with_rest": (lambda seconds: libc.nanosleep(timespec(seconds), timespec(0)), 0),
    "poll": (poll, 0),
    "poll_nothing": (lambda seconds: libc.poll(None, 0, seconds * 1000), 0),
    "select": (lambda seconds: libc.select(0, None, None, None, timespec(seconds)), 0),
    "epoll_wait": (epoll_wait, 0),
    "futex": (lambda seconds: libc.syscall(FUTEX, byref(c_int(7)), 128, 7, timespec(seconds)), errno.ETIMEDOUT),
    "sem_timedwait": (sem_timedwait, errno.ETIMEDOUT),
    "semtimedop": (semtimedop, errno.EAGAIN),
    "sigtimedwait": (lambda seconds: libc.sigtimedwait(bytes(128), None, timespec(seconds)), errno.EAGAIN),
    "recv": (receive, errno.EAGAIN),
}


def error_of(result):
    return ctypes.get_errno() if result < 0 else 0


def endless(wait, _):
    def case():
        ready()
        error = error_of(wait(3000))
        assert (error, is_over()) == (errno.EINTR, True), error

    case.needs_signal = True
    return case


def timed(wait, timeout_error):
    def case():
        began = time.monotonic()
        error = error_of(wait(4))
        assert (error, time.monotonic() - began >= 4) == (timeout_error, True), error

    return case


if __name__ == "__main__":
    folder, mode = sys.argv[1:]
    cases = {name: {"endless": endless, "timed": timed}[mode](*wait) for name, wait in WAITS.items()}
    run(folder, cases)
