"""Without an address: serves one connection, and echoes. With one: sends numbered lines until stream.end exists."""
import os
import socket
import sys
import time

if len(sys.argv) == 1:
    server = socket.create_server(("", 7000))
    print(socket.gethostbyname(socket.gethostname()), flush=True)
    with server.accept()[0] as connection:
        while data := connection.recv(4096):
            connection.sendall(data)
else:
    with open("/tmp/sent", "w") as sent, socket.create_connection((sys.argv[1], 7000)) as connection:
        replies, number = connection.makefile(), 0
        while not os.path.exists("stream.end"):
            number += 1
            print(number, file=sent, flush=True)
            connection.sendall(b"%d\n" % number)
            assert int(replies.readline()) == number
            # Only now is the connection known to be accepted. CRIU cannot save one that is not.
            if number == 1:
                print("connected", flush=True)
            time.sleep(0.02)
    assert open("/tmp/sent").read().split() == [str(each + 1) for each in range(number)]
    print("intact")
