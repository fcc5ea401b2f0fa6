// The other process of the IPC benchmark: a server that answers in place, a bare echo, and gRPC.
import { IpcKernel, makeEndpoint, PM, SERVER_PRIVILEGES } from '@drvs/drvmm-core';
import { echo } from '../peers/echo-frames.mjs';
import { serveGrpc } from '../peers/grpc.mjs';
import { listenBare, startTransport } from './links.mjs';
import { CALLERS } from './rounds.mjs';

export const USERS = Array.from({ length: CALLERS }, (_, lane) => makeEndpoint(100 + lane, 1));

export function bindEchoServer(kernel) {
  const onMessage = (self, message, data) => kernel.reply(self, message.source, message, data);
  kernel.bind(PM, 'server', { onMessage }, SERVER_PRIVILEGES);
}

export async function startKernel(config) {
  const network = { send: (peer, frame) => transport.sendIpc(peer, frame) };
  const kernel = new IpcKernel({ index: config.index, network, nowMs: () => performance.now() });
  const transport = await startTransport(config, {
    ipc: (peer, frame) => kernel.deliver(peer, frame),
    peerUp: (peer) => kernel.peerUp(peer),
    peerLost: (peer) => kernel.peerLost(peer),
  });
  return { transport, kernel };
}

export async function serve(config) {
  const { identity, options, hasGrpc } = config;
  const { kernel } = await startKernel(config);
  for (const user of USERS) kernel.setLocation(user, 1, 1);
  bindEchoServer(kernel);
  return {
    echo: await listenBare(identity, echo, options.prefersUnixSocket && `\0drvs-bench-${process.pid}`),
    grpcPort: hasGrpc ? await serveGrpc(identity) : null,
  };
}
