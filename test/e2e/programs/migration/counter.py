"""Appends 1, 2, 3, ... to NAME.log until NAME.end exists. A second copy or a replay would repeat a number.

Options: `lock` holds NAME.lock; `backlog` leaves a connection unaccepted until NAME.accept exists; a number is MiB of memory.
"""
import fcntl
import itertools
import os
import socket
import sys
import time

name, *options = sys.argv[1:]
memory = [os.urandom(1 << 20) * int(option) for option in options if option.isdigit()]
if "lock" in options:
    lock = open(f"{name}.lock", "w")
    fcntl.flock(lock, fcntl.LOCK_EX)
if "backlog" in options:
    server = socket.create_server(("127.0.0.1", 0))
    client = socket.create_connection(server.getsockname())
with open(f"{name}.log", "a", buffering=1) as log, open(f"{name}.data", "w", buffering=1) as data:
    for number in itertools.count(1):
        print(number, file=log)
        print(number, file=data)
        if "backlog" in options and os.path.exists(f"{name}.accept"):
            options.remove("backlog")
            accepted = server.accept()
            print("accepted", flush=True)
        if os.path.exists(f"{name}.end"):
            break
        time.sleep(0.05)
print("counted to", number)
