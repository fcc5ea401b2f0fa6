// Accepts TLS connections, and passes each on over another to `port`.
import { connect, createServer } from 'node:tls';

process.on('message', ({ key, certificate, port }) => {
  const server = createServer({ key, cert: certificate, allowHalfOpen: true }, (socket) =>
    socket.pipe(connect({ port, host: '127.0.0.1', rejectUnauthorized: false })).pipe(socket),
  );
  server.listen(0, '127.0.0.1', () => process.send({ port: server.address().port }));
});
