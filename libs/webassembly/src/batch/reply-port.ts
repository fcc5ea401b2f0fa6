import { type Endpoint, type IpcKernel, SERVER_PRIVILEGES } from '@drvs/drvmm-core';
import type { Server, ServerPort } from '../abi/server.js';

/** The port of a server that only replies: it sends no notifications, and has no replica. */
export const replyPort = (ipc: IpcKernel, endpoint: Endpoint): ServerPort => ({
  reply: (to, message, data) => void ipc.reply(endpoint, to, message, data),
  notify: () => {},
  isOwn: () => {},
  post: () => {},
  putBack: () => {},
  now: () => Date.now(),
});

export function bindServer(ipc: IpcKernel, server: Server): void {
  const owner = {
    onMessage: (_self: Endpoint, ...message: Parameters<Server['onMessage']>) => server.onMessage(...message),
  };
  ipc.bind(server.endpoint, 'server', owner, SERVER_PRIVILEGES);
}
