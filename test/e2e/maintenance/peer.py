#!/usr/bin/python3
# The programs on both sides of a DRVM's address. Each client checks every message until the file `stop` exists, and then
# prints its longest stall in seconds.
import http.client
import os
import socket
import socketserver
import subprocess
import sys
import time
import urllib.parse

PAUSE = 0.2


def measure(exchange):
    longest, count, last = 0, 0, None
    while not os.path.exists('stop'):
        exchange(count)
        now = time.monotonic()
        if last is None:
            print('running', flush=True)
        longest, count, last = max(longest, now - (last or now)), count + 1, now
    print(f'{longest:.2f}', flush=True)


def echoed(send, lines):
    def exchange(count):
        send(b'%d\n' % count)
        line = lines.readline()
        assert int(line) == count, line
        time.sleep(PAUSE)
    measure(exchange)


class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(self.client_address[0].encode() + b'\n')
        for line in self.rfile:
            self.wfile.write(line)


class Tick(socketserver.StreamRequestHandler):
    def handle(self):
        for count in range(10**9):
            self.wfile.write(b'%d\n' % count)
            time.sleep(PAUSE)


class Datagram(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(self.client_address[0].encode())


def serve(kind, port):
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    server = socketserver.UDPServer if kind == 'udp' else socketserver.ThreadingTCPServer
    server(('', int(port)), {'echo': Echo, 'tick': Tick, 'udp': Datagram}[kind]).serve_forever()


def ask(kind, host, port, source=''):
    """Prints the address that the server sees, or why there is no response."""
    peer = socket.socket(type=socket.SOCK_DGRAM if kind == 'udp' else socket.SOCK_STREAM)
    peer.settimeout(4)
    try:
        peer.bind((source, 0))
        peer.connect((host, int(port)))
        peer.send(b'\n')
        print(peer.recv(100).split()[0].decode())
    except (OSError, IndexError) as error:
        print('timeout' if isinstance(error, TimeoutError) else 'refused')


def talk(host, port):
    peer = socket.create_connection((host, int(port)))
    lines = peer.makefile('rb')
    lines.readline()
    echoed(peer.sendall, lines)


def idle(host, port, source_port=0):
    peer = socket.create_connection((host, int(port)), 60, ('', int(source_port)))
    lines = peer.makefile('rb')
    lines.readline()
    measure(lambda _: time.sleep(PAUSE))
    peer.sendall(b'still here\n')
    assert lines.readline() == b'still here\n'


def bulk(host, tcp_port, udp_port):
    """Prints whether a long line comes back whole, and the response to a datagram of several fragments."""
    peer = socket.create_connection((host, int(tcp_port)), 60)
    lines, sent = peer.makefile('rb'), os.urandom(2_000_000).hex().encode() + b'\n'
    lines.readline()
    peer.sendall(sent)
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.settimeout(20)
    datagrams.sendto(bytes(4_000), (host, int(udp_port)))
    print(lines.readline() == sent, datagrams.recv(100).decode())


def listen(host, port):
    lines = socket.create_connection((host, int(port))).makefile('rb')

    def exchange(count):
        assert int(lines.readline()) == count
    measure(exchange)


def type_into(*command):
    child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    echoed(child.stdin.write, child.stdout)
    child.kill()


def upload(*command):
    child = subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0)
    with open('sent', 'wb') as copy:
        def exchange(_):
            block = os.urandom(50_000)
            copy.write(block)
            child.stdin.write(block)
            time.sleep(PAUSE)
        measure(exchange)
    child.stdin.close()
    sys.exit(child.wait())


def notebook(link):
    import ssl
    url = urllib.parse.urlsplit(link)
    context = ssl.create_default_context(cafile='authority.crt')
    connect = lambda: context.wrap_socket(socket.create_connection(('10.0.0.1', url.port)), server_hostname='10.0.0.1')
    first = http.client.HTTPConnection(url.netloc)
    first.sock = connect()
    first.request('GET', f'{url.path}?{url.query}')
    cookie = first.getresponse().headers['set-cookie'].split(';')[0]
    peer = connect()
    peer.sendall(f'GET / HTTP/1.1\r\nHost: {url.netloc}\r\nCookie: {cookie}\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n'.encode())
    lines = peer.makefile('rb')
    assert b' 101 ' in lines.readline()
    while lines.readline().strip():
        pass
    echoed(peer.sendall, lines)


globals()[sys.argv[1]](*sys.argv[2:])
