"""Prints COUNT rows and the time once NAME.print exists, which is after its last checkpoint, and ends once NAME.end exists."""
import os
import socket
import sys
import time

name, count = sys.argv[1:]


def wait_for(path):
    while not os.path.exists(path):
        time.sleep(0.1)


print("before", flush=True)
wait_for(f"{name}.print")
# A connection that is never accepted prevents further checkpoints.
server = socket.create_server(("127.0.0.1", 0))
client = socket.create_connection(server.getsockname())
for row in range(int(count)):
    print(row)
print("at", time.time_ns(), flush=True)
print("printed", file=sys.stderr)
wait_for(f"{name}.end")
print("after")
