// Relays on the loopback interface between the containers of a test's DRVM, so that one of them can be cut off while it runs.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { freePort } from '../../../../test/bench/support/ports.mjs';

const HOST = '127.0.0.1';

/** @returns `peersOf(index)`: the peers as that container is to know them */
export async function startRelays(peers) {
  let cutOff = null;
  const ports = new Map();
  const closers = [];
  /** Of each socket, the two containers that it links. */
  const sockets = new Map();
  const isCut = (pair) => pair.includes(cutOff);

  async function relay(pair, target) {
    const port = await freePort();
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: HOST, port: target, noDelay: true });
      for (const [from, to] of [
        [near, far],
        [far, near],
      ]) {
        const link = { pair, held: [] };
        // As over a cable that is pulled and put back: all arrives, late.
        const pass = (action) => (isCut(pair) ? link.held.push(action) : action());
        sockets.set(from, link);
        from.on('data', (bytes) => pass(() => to.write(bytes)));
        from.on('error', () => {});
        from.on('close', () =>
          pass(() => {
            sockets.delete(from);
            to.end();
          }),
        );
      }
    });
    let prober = null;
    const datagrams = createSocket('udp4', (bytes, from) => {
      if (from.port !== target) prober = from.port;
      if (!isCut(pair)) datagrams.send(bytes, from.port === target ? prober : target, HOST);
    });
    await Promise.all([
      once(server.listen(port, HOST), 'listening'),
      once(datagrams.bind(port, HOST), 'listening'),
    ]);
    closers.push(server, datagrams);
    return port;
  }

  for (const from of peers)
    for (const to of peers)
      if (from !== to) ports.set(`${from.index} ${to.index}`, await relay([from.index, to.index], to.port));

  return {
    peersOf: (index) =>
      peers.map((peer) => ({ ...peer, port: ports.get(`${index} ${peer.index}`) ?? peer.port })),
    /** Null: all are linked again. */
    cutOff(index) {
      cutOff = index;
      for (const { pair, held } of [...sockets.values()])
        if (!isCut(pair)) for (const action of held.splice(0)) action();
    },
    close() {
      for (const closer of closers) closer.close();
      for (const socket of sockets.keys()) socket.destroy();
    },
  };
}
