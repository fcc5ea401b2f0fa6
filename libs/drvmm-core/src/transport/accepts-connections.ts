import { connect } from 'node:net';

const CONNECT_TIMEOUT_MS = 5_000;

/**
 * Whether a TCP connection to the address opens. The host's kernel completes the handshake for a listening process, so this
 * holds for one that gets no CPU, and not for one that has exited, lost power or is partitioned.
 */
export function acceptsConnections(address: { host: string; port: number }): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(address).unref();
    socket.setTimeout(CONNECT_TIMEOUT_MS, () => socket.destroy());
    socket.on('connect', () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  });
}
