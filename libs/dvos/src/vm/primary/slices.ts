/** The primary's calls to the slices. */

import type { Duplex } from 'node:stream';
import { DrvsError } from '@drvs/contracts';
import type { Peers } from '../../supervisor/slice/peers.js';
import { type VmMethod, VmMethods, type VmParams, type VmResult } from '../protocol.js';
import { Qmp } from '../qemu/qmp.js';
import { type Jail, mainSocket } from '../record.js';
import type { Tunnels } from '../tunnels.js';

const TIMEOUTS_MS: Partial<Record<VmMethod, number>> = {
  'vm.list': 5_000,
  'vm.run': Number.POSITIVE_INFINITY,
  'vm.findFirmware': Number.POSITIVE_INFINITY,
  'vm.packApplication': Number.POSITIVE_INFINITY,
};
const TIMEOUT_MS = 90_000;

export class Slices {
  readonly #streams = new Set<Duplex>();

  /** @param closed ends all calls and connections, because QEMU serves only one primary at a time */
  constructor(
    readonly peers: Peers,
    private readonly tunnels: Tunnels,
    private readonly closed: AbortSignal,
  ) {
    closed.addEventListener('abort', () => {
      for (const stream of this.#streams) stream.destroy();
    });
  }

  async call<M extends VmMethod>(index: number, method: M, params: VmParams<M>): Promise<VmResult<M>> {
    this.closed.throwIfAborted();
    try {
      const { result } = await this.peers.call(index, method, params, {
        signal: this.closed,
        timeoutMs: TIMEOUTS_MS[method] ?? TIMEOUT_MS,
      });
      return VmMethods[method].result.parse(result) as VmResult<M>;
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      throw code === 'Internal'
        ? new DrvsError('StateConflict', message.replace(/^\/bin\/sh failed \(exit \d+\): /, ''))
        : error;
    }
  }

  nameOf(index: number): string {
    return this.peers.has(index) ? this.peers.nameOf(index) : 'a fenced node';
  }

  /** Runs a shell script in a jail. @returns its output */
  async run(index: number, script: string, ...args: (string | number)[]): Promise<string> {
    return (await this.call(index, 'vm.run', { command: ['sh', '-ec', script, 'sh', ...args.map(String)] }))
      .output;
  }

  /** A slice that is no peer any more has been fenced. @returns the last message of the process */
  async kill({ index, name }: Jail): Promise<string> {
    return this.peers.has(index) ? (await this.call(index, 'vm.kill', { name })).message : '';
  }

  open(index: number, socket: string): Duplex {
    this.closed.throwIfAborted();
    const stream = this.tunnels.open(index, socket);
    this.#streams.add(stream);
    return stream.on('close', () => this.#streams.delete(stream));
  }

  openQmp(qemu: Jail, onEvent: (name: string) => void): Qmp {
    return new Qmp(this.open(qemu.index, mainSocket(qemu)), onEvent);
  }
}
