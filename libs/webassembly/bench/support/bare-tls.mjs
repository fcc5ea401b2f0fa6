import { fork } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:tls';

const PEER = new URL('../peers/tls-stream.mjs', import.meta.url);

/** Two processes with a bare TLS socket between them. `send` gives the milliseconds that so many blocks of 64 KiB take. */
export async function startBareTls({ key, certificate }) {
  const [listener, sender] = [0, 1].map(() => fork(PEER));
  const ask = async (child, message) => {
    child.send({ key, certificate, ...message });
    return (await once(child, 'message'))[0];
  };
  const { port } = await ask(listener, {});
  return {
    send: async (blocks) => (await ask(sender, { port, blocks })).ms,
    stop() {
      listener.kill();
      sender.kill();
    },
  };
}

/** A bare TLS socket to another process. `send` takes one TLS record at most, and resolves when that has confirmed it. */
export async function startBareCopy({ key, certificate }) {
  const listener = fork(PEER);
  listener.send({ key, certificate, confirms: true });
  const [{ port }] = await once(listener, 'message');
  const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false }).setNoDelay(true);
  await once(socket, 'secureConnect');
  let confirmed;
  socket.on('data', () => confirmed());
  return {
    send: (bytes) =>
      new Promise((resolve) => {
        confirmed = resolve;
        socket.write(bytes);
      }),
    stop() {
      socket.destroy();
      listener.kill();
    },
  };
}
