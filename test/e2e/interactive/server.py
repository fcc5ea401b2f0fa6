#!/usr/bin/python3
# Stands in for jupyter-lab: it responds with the request that it got, and echoes an upgraded connection.
# It runs the header X-Run in a shell, as a notebook's terminal would.
import http.server
import json
import subprocess


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'

    def do_GET(self):
        if self.headers['upgrade']:
            self.wfile.write(b'HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n')
            while data := self.rfile.read1():
                self.wfile.write(data)
            return
        size = len(self.rfile.read(int(self.headers['content-length'] or 0)))
        output = self.headers['x-run'] and subprocess.getoutput(self.headers['x-run'])
        body = json.dumps({'path': self.path, 'size': size, 'output': output, **self.headers}).encode()
        self.send_response(200)
        for cookie in 'own=1; Domain=localhost; Path=/', 'drvs_session=planted', '=drvs_session=planted':
            self.send_header('Set-Cookie', cookie)
        self.send_header('Clear-Site-Data', '"cookies"')
        self.send_header('Content-Length', len(body))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(('127.0.0.1', 61888), Handler).serve_forever()
