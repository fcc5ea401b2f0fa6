/** Carries the connections of a published port to the primary, which passes them to the task that listens. */
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import { PortChunk, type RpcContext } from '@drvs/contracts';
import type { DvosContainer } from '../../driver/container.js';

const NO_BYTES = new Uint8Array(0);
/** A client that vanishes must not hold its connection forever. */
const KEEP_ALIVE_MS = 60_000;

export async function servePublished(
  container: Pick<DvosContainer, 'request'>,
  socket: Socket,
  port: number,
): Promise<void> {
  const connection = randomUUID();
  const closed = new AbortController();
  socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_MS);
  // An orderly close of both directions may still have bytes on their way to the task.
  socket.on('error', () => closed.abort());
  const reset = (): void => {
    closed.abort();
    if (!socket.destroyed) socket.resetAndDestroy();
  };
  const contextOf = (method: string, body: Uint8Array): RpcContext => ({
    method,
    body,
    signal: closed.signal,
    async chunk(params, bytes = NO_BYTES) {
      closed.signal.throwIfAborted();
      const { pid, isEnd } = PortChunk.parse(params);
      if (pid !== undefined) upload().catch(reset);
      else if (isEnd) socket.end();
      else await new Promise((written) => socket.write(Buffer.from(bytes), written));
    },
  });
  const write = (bytes: Uint8Array, isEnd: boolean) =>
    container.request('port.write', { connection, isEnd }, contextOf('port.write', bytes));
  async function upload(): Promise<void> {
    for await (const bytes of socket.iterator({ destroyOnReturn: false })) await write(bytes, false);
    await write(NO_BYTES, true);
  }
  await container
    .request('port.connect', { connection, port, isPublic: true }, contextOf('port.connect', NO_BYTES))
    .then(() => socket.destroySoon(), reset);
}
