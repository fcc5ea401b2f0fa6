import { connect, createServer, type Socket } from 'node:net';

/** A way to the database that can be shut and opened again. */
export async function openGate(target: number) {
  let isOpen = true;
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    if (!isOpen) return void client.destroy();
    const upstream = connect(target, '127.0.0.1');
    for (const [socket, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(socket);
      socket.on('error', () => other.destroy()).on('close', () => sockets.delete(socket));
      socket.pipe(other);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const shut = () => {
    isOpen = false;
    for (const socket of sockets) socket.destroy();
  };
  return {
    port: (server.address() as { port: number }).port,
    shut,
    /** @param port where new connections lead from now on */
    open: (port = target) => {
      target = port;
      isOpen = true;
    },
    close: () => {
      shut();
      return new Promise((resolve) => server.close(resolve));
    },
  };
}
