// One end of a copy of files over TLS, one connection for each. With `into` it listens; with `port` it sends `files`.
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { connect, createServer } from 'node:tls';

const NAME_BYTES = 128;
const options = { highWaterMark: 1 << 20 };

async function receive(socket, into) {
  await once(socket, 'readable');
  const name = basename(String(socket.read(NAME_BYTES)).trim());
  await pipeline(socket, createWriteStream(join(into, name), options));
  socket.end();
}

async function send(port, file) {
  const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false }).resume();
  const closed = once(socket, 'close');
  socket.write(basename(file).padEnd(NAME_BYTES));
  await pipeline(createReadStream(file, options), socket);
  await closed;
}

process.on('message', async ({ key, certificate, into, port, files }) => {
  if (into === undefined) {
    await Promise.all(files.map((file) => send(port, file)));
    return process.send({});
  }
  const server = createServer({ key, cert: certificate, allowHalfOpen: true }, (socket) =>
    receive(socket, into),
  );
  server.listen(0, '127.0.0.1', () => process.send({ port: server.address().port }));
});
