import { createServer } from 'node:net';

/** Below the ports that hosts give to outgoing connections: one of those could have it before it is listened on. */
const FIRST = 10_000;
const COUNT = 22_000;
/** `fetch` and browsers refuse to connect to it. */
const BLOCKED_PORT = 10_080;

const given = new Set([BLOCKED_PORT]);
const isForContainers = (port) => port >= 20_000 && port < 30_000;

/** Never the same port twice, and none that an agent of another test may choose before the caller listens on it. */
export async function freePort() {
  for (;;) {
    const port = FIRST + Math.floor(Math.random() * COUNT);
    if (given.has(port) || isForContainers(port)) continue;
    given.add(port);
    const server = createServer();
    const isFree = await new Promise((resolve) => {
      server.once('error', () => resolve(false));
      server.listen(port, '127.0.0.1', () => resolve(true));
    });
    if (!isFree) continue;
    await new Promise((resolve) => server.close(resolve));
    return port;
  }
}
