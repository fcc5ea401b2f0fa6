import { type ChildProcess, fork } from 'node:child_process';
import { type FramePipe, type RpcContext, RpcPeer, withBody } from '@drvs/contracts';

const IDLE_MS = 60_000;
const CALL_TIMEOUT_MS = 30_000;

export interface OfflineRequest {
  /** The DRVM's, in the pool. */
  folder: string;
  params: unknown;
}

/** Either end of the IPC channel. */
export function peerOver(end: ChildProcess | NodeJS.Process): RpcPeer {
  const channel = end as ChildProcess;
  const pipe: FramePipe = {
    onFrame: null,
    onClose: null,
    send: (frame) => void channel.send(frame),
    close: () => channel.connected && channel.disconnect(),
  };
  channel.on('message', (frame: Uint8Array) => pipe.onFrame?.(frame));
  for (const event of ['disconnect', 'error'])
    channel.on(event, () => pipe.onClose?.('the file server has ended'));
  return new RpcPeer(pipe, 'file server');
}

/** An agent's way to the files of stopped DRVMs: one child process for all of them, while it is in use. */
export class OfflineFiles {
  #server: { peer: RpcPeer; idle: NodeJS.Timeout } | undefined;

  /** @param main the program of offline-main.ts */
  constructor(private readonly main: string) {}

  async call(method: string, request: OfflineRequest, { body, signal }: RpcContext): Promise<unknown> {
    if (this.#server?.peer.isClosed !== false) {
      const peer = peerOver(fork(this.main, { serialization: 'advanced', execArgv: [], cwd: '/' }));
      this.#server = { peer, idle: setTimeout(() => peer.close('idle'), IDLE_MS).unref() };
    }
    this.#server.idle.refresh();
    const response = await this.#server.peer.call(method, request, {
      body,
      signal,
      timeoutMs: CALL_TIMEOUT_MS,
    });
    return withBody(response.result, response.body);
  }
}
