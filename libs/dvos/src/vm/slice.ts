/** What each supervisor does for the primary. Its forwarded sockets work on without one, so remote memory does too. */

import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import type { CallAgent } from '../driver/container.js';
import type { Role } from '../supervisor/role.js';
import type { Peers } from '../supervisor/slice/peers.js';
import type { Slice } from '../supervisor/slice/slice.js';
import { forwardedSocket, type VmMethod, VmMethods, type VmParams, type VmResult } from './protocol.js';
import { joinStreams, Tunnels } from './tunnels.js';

export class VmSlice {
  readonly tunnels: Tunnels;
  /** The names of the processes that were started here and not killed. */
  readonly jails = new Set<string>();
  /** The first list adds those of a former supervisor. */
  #hasListed = false;
  /** By socket. */
  readonly #forwards = new Map<string, { owner: string; server: Server; isBroken: boolean }>();

  constructor(
    peers: Peers,
    private readonly slice: Slice,
    private readonly agent: CallAgent,
    role: Role,
  ) {
    this.tunnels = new Tunnels(peers, () => (slice.isOpen ? slice.layout.linkFolder : null));
    for (const method of Object.keys(VmMethods) as VmMethod[]) {
      peers.handle(method, (params, { signal }, from) => {
        if (from !== role.place.index) throw role.redirect();
        return this.#serve(method, VmMethods[method].params.parse(params), signal);
      });
    }
  }

  async #serve(method: VmMethod, params: object, signal: AbortSignal): Promise<unknown> {
    const { name = '' }: { name?: string } = params;
    const owned = [...this.#forwards].filter(([, { owner }]) => owner === name);
    if (method === 'vm.forward') return this.#forward(params as VmParams<'vm.forward'>);
    if (method === 'vm.listBroken') {
      const { expected } = params as VmParams<'vm.listBroken'>;
      return [
        ...owned.flatMap(([socket, { isBroken }]) => (isBroken ? [socket] : [])),
        ...expected.filter((socket) => !this.#forwards.has(socket)),
      ];
    }
    const { result } = await this.agent(method, params, { signal });
    if (method === 'vm.list' && !this.#hasListed) {
      this.#hasListed = true;
      for (const jail of result as VmResult<'vm.list'>) this.jails.add(jail.name);
    }
    if (method === 'vm.start') this.jails.add(name);
    if (method === 'vm.kill') {
      this.jails.delete(name);
      for (const [socket] of owned) this.#removeForward(socket);
    }
    return result;
  }

  async #forward({ name, index, socket, isSingleUse }: VmParams<'vm.forward'>): Promise<object> {
    this.#removeForward(socket);
    const path = join(this.slice.layout.linkFolder, forwardedSocket(socket));
    const server = createServer((connection) => {
      const tunnel = this.tunnels.open(index, socket);
      const noteEnd = (): void => {
        forward.isBroken = isSingleUse;
      };
      for (const stream of [tunnel, connection]) stream.on('end', noteEnd).on('close', noteEnd);
      joinStreams(connection, tunnel);
      if (isSingleUse) server.close();
    });
    const forward = { owner: name, server, isBroken: false };
    this.#forwards.set(socket, forward);
    rmSync(path, { force: true });
    await once(server.listen(path), 'listening');
    chmodSync(path, 0o666);
    return {};
  }

  #removeForward(socket: string): void {
    this.#forwards.get(socket)?.server.close();
    this.#forwards.delete(socket);
  }
}
