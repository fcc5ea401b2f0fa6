// One end of a bare TLS stream, for libs/webassembly/bench/support/bare-tls.mjs. `listen` reads all that comes (and `confirms` each piece), `send` writes so many blocks of 64 KiB and
// tells how long it took until the other side had them.
import { connect, createServer } from 'node:tls';

process.on('message', ({ key, certificate, port, blocks, confirms }) => {
  const identity = { key, cert: certificate, ca: certificate, rejectUnauthorized: false };
  if (blocks === undefined) {
    const server = createServer(identity, (socket) => {
      socket.on('data', () => confirms && socket.write('!'));
      socket.on('end', () => socket.end());
    });
    server.listen(0, '127.0.0.1', () => process.send({ port: server.address().port }));
    return;
  }
  const block = Buffer.alloc(65_536, 7);
  const socket = connect({ ...identity, port, host: '127.0.0.1' }, () => {
    const began = performance.now();
    let left = blocks;
    const write = () => {
      while (left-- > 0) if (!socket.write(block)) return;
      socket.end();
    };
    socket.on('drain', write);
    socket.on('data', () => {});
    socket.on('close', () => process.send({ ms: performance.now() - began }));
    write();
  });
});
