/** One forwarded TCP connection, over a WebSocket of the API. */
import type { Socket } from 'node:net';
import { DrvsError, PORT_FORWARD_WINDOW_BYTES, type PortForwardMessage } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import type { ApiClient } from './client.js';

const MAX_MESSAGE_BYTES = 64 * 1024;

export type PortTarget = { drvm: string; port?: number; pid?: number };

type ServerMessage =
  | PortForwardMessage
  | { connected: { pid: number } }
  | { problem: { code: DrvsError['code']; detail: string; hint?: string } };

/** @throws DrvsError unless the user may forward ports of this DRVM */
export const checkPortForward = async (api: ApiClient, drvm: string): Promise<void> =>
  follow(api, { drvm }, await open(api, { drvm }), () => {});

/** Carries `local`, which must be paused and allow half-closing, until either end closes. */
export async function forwardConnection(api: ApiClient, target: PortTarget, local: Socket): Promise<void> {
  const opening = open(api, target);
  let isAbandoned = false;
  local.setNoDelay().on('error', async () => {
    isAbandoned = true;
    (await opening).close();
  });
  const socket = await opening;
  const sendControl = (message: PortForwardMessage) => socket.send(JSON.stringify(message));
  let room = 0;
  const upload = (): void => {
    while (room >= MAX_MESSAGE_BYTES) {
      const bytes: Buffer | null = local.read(Math.min(local.readableLength, MAX_MESSAGE_BYTES) || undefined);
      if (bytes === null) return;
      room -= bytes.length;
      socket.send(bytes);
    }
  };
  const receive = (received: ServerMessage | Buffer): void => {
    if (Buffer.isBuffer(received)) local.write(received, () => sendControl({ ack: received.length }));
    else if ('end' in received) local.end();
    else if ('ack' in received) {
      room += received.ack;
      upload();
    } else {
      room = PORT_FORWARD_WINDOW_BYTES;
      local.on('readable', upload).on('end', () => sendControl({ end: true }));
    }
  };
  try {
    await follow(api, target, socket, receive);
    local.destroySoon();
  } catch (error) {
    if (!local.destroyed) local.resetAndDestroy();
    if (!isAbandoned) throw error;
  }
}

const open = (api: ApiClient, target: PortTarget): Promise<WebSocket> =>
  api.socket('/port-forward', Object.fromEntries(Object.entries(target).filter(([, value]) => value)));

/** Resolves when the API closes the socket in good order. */
async function follow(
  api: ApiClient,
  { drvm }: PortTarget,
  socket: WebSocket,
  receive: (received: ServerMessage | Buffer) => void,
): Promise<void> {
  let hasOpened = false;
  socket.addEventListener('open', () => {
    hasOpened = true;
  });
  const { code, reason } = await new Promise<{ code: number; reason: string }>((resolve, reject) => {
    socket.addEventListener('message', ({ data }) => {
      if (typeof data !== 'string') return receive(Buffer.from(data as ArrayBuffer));
      const received = JSON.parse(data) as ServerMessage;
      if (!('problem' in received)) return receive(received);
      reject(new DrvsError(received.problem.code, received.problem.detail, { hint: received.problem.hint }));
    });
    socket.addEventListener('close', resolve);
  });
  if (code === 1000) return;
  // A WebSocket does not say why it was refused, but a request does.
  if (!hasOpened) await api.get('/drvms/{drvm}', { drvm, retryMs: 0 });
  throw new DrvsError('NodeUnreachable', reason || 'the WebSocket to the API was closed', {
    hint: 'Connect again. A proxy in front of the API must pass WebSockets.',
  });
}
