import { fork } from 'node:child_process';
import { once } from 'node:events';

/** Two processes with a bare TLS socket between them. `send` gives the milliseconds that so many blocks of 64 KiB take. */
export async function startBareTls({ key, certificate }) {
  const [listener, sender] = [0, 1].map(() => fork(new URL('../peers/tls-stream.mjs', import.meta.url)));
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
