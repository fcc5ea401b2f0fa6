"""
keeps-capabilities.py IMAGE FILE

Asks for a container as `apptainer` does, but reads FILE before it drops the capabilities that entering the container gives.
"""
import ctypes, os, socket, struct, sys

token, setns = os.urandom(16).hex(), ctypes.CDLL(None).setns
listener, request = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
listener.bind(f"\0drvs-container-{token}")
listener.listen()
request.connect("\0/.drvs/link/init.sock")
fields = "".join(f"{field}\0" for field in ["slurm", "apptainer", token, os.getcwd(), 0, 0, 3, "exec", sys.argv[1], "true", 0]).encode()
request.sendall(struct.pack(">I", len(fields)) + fields)
user = socket.recv_fds(listener.accept()[0], 1, 3)[1][0]
print("received", flush=True)
setns(user, 0)
print(open(sys.argv[2]).read())
