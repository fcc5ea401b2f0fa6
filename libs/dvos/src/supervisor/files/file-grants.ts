/**
 * The file server's socket, on which a supervisor reads and writes file contents without passing them through its agent.
 * The supervisor is not trusted to choose ids. It shows a grant, which the agent has requested with one person's ids.
 */
import { randomUUID } from 'node:crypto';
import { chownSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type RpcContext, RpcPeer } from '@drvs/contracts';
import { SocketPipe } from '@drvs/drvmm-core/pipes';

/** A method of `home.call`. Its only chunk is a Grant. */
export const GRANT = 'file.grant';
const GRANT_MS = 5_000;
/** A supervisor, and its successor. */
const MAX_CONNECTIONS = 2;

export interface Grant {
  socket: string;
  token: string;
}

type Serve = (method: string, params: unknown, context: RpcContext) => Promise<unknown>;

export class FileGrants {
  readonly #grants = new Map<string, { serve: Serve; calls: Set<Promise<unknown>> }>();
  readonly #server = createServer((socket) =>
    new RpcPeer(new SocketPipe(socket, { keepsBodies: true })).handle('call', (request, context) => {
      const { token, method, params } = request as { token: string; method: string; params: unknown };
      const grant = this.#grants.get(token);
      if (!grant) throw new DrvsError('NodeUnreachable', 'the grant of the file server has expired');
      const call = grant.serve(method, params, context).finally(() => grant.calls.delete(call));
      grant.calls.add(call);
      return call;
    }),
  );

  /** @param socket in a folder of root. @param uid the supervisor's; the umask keeps other users from connecting */
  constructor(
    private readonly socket: string,
    uid: number,
  ) {
    rmSync(socket, { force: true });
    this.#server.maxConnections = MAX_CONNECTIONS;
    this.#server.on('error', ({ message }) => console.error(`file server: ${message}`)).listen(socket);
    if (this.#server.listening) chownSync(socket, uid, uid);
  }

  /** Resolves when the grant has expired and its calls have ended, so that the agent does not stop a busy server. */
  async issue(serve: Serve, context: RpcContext): Promise<object> {
    const [token, calls] = [randomUUID(), new Set<Promise<unknown>>()];
    await context.chunk({ socket: this.socket, token } satisfies Grant);
    this.#grants.set(token, { serve, calls });
    await sleep(GRANT_MS);
    this.#grants.delete(token);
    await Promise.allSettled(calls);
    return {};
  }
}
