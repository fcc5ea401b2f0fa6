/** Presents each guest to the task table as one more slice, whose requests go to the guest's agent. Only the first is open to placement. */

import {
  type ContainerPeer,
  DrvsError,
  msg,
  type RpcCallOptions,
  type RpcReply,
  type TaskUsage,
} from '@drvs/contracts';
import { unless } from '../../supervisor/files/directory.js';
import type { PeerLinks, Peers } from '../../supervisor/slice/peers.js';
import { decodeLinkFrame, type SliceReport } from '../../supervisor/slice/protocol.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { guestRow } from './rows.js';

const linkOf = (pid: number): string => `/.drvs/link/${pid}`;

export class GuestPeers implements PeerLinks {
  readonly self: number;
  /** Set before the primary opens. */
  guests!: Guests;

  constructor(private readonly slices: Peers) {
    this.self = slices.self;
  }

  all(): readonly Pick<ContainerPeer, 'index' | 'nodeName' | 'isClosed'>[] {
    return [
      ...this.slices.all().map((peer) => ({ ...peer, isClosed: true })),
      ...this.guests.all.map(({ index, name }, nth) => ({ index, nodeName: name, isClosed: nth > 0 })),
    ];
  }

  has(index: number): boolean {
    return this.guestAt(index) !== undefined || this.slices.has(index);
  }

  guestAt(index: number): Guest | undefined {
    return this.guests.all.find((guest) => guest.index === index);
  }

  nameOf(index: number): string {
    return this.guestAt(index)?.name ?? this.slices.nameOf(index);
  }

  indexOf(name: string): number {
    return this.guests.named(name).index;
  }

  isUp(index: number): boolean {
    const guest = this.guestAt(index);
    return guest
      ? guest.agent.isUp || guest.state === 'running' || guest.state === 'migrating'
      : this.slices.isUp(index);
  }

  unreachable(index: number): DrvsError {
    return this.guestAt(index)?.agent.notResponding() ?? this.slices.unreachable(index);
  }

  send(index: number, frame: Uint8Array): boolean {
    this.guestAt(index)?.agent.sendToInit(decodeLinkFrame(frame));
    return true;
  }

  async call<R>(
    index: number,
    method: string,
    params: unknown,
    options?: RpcCallOptions,
  ): Promise<RpcReply<R>> {
    const guest = this.guestAt(index);
    if (!guest && ['slice.join', 'slice.admit'].includes(method))
      return this.slices.call(index, method, params, options);
    const result = guest ? await this.#serve(guest, method, params as { pid: number; keep: number[] }) : {};
    return { result: result as R, body: new Uint8Array(0) };
  }

  async report(guest: Guest): Promise<SliceReport & { tasks: TaskUsage[] }> {
    const tasks = parseUsage(await guest.agent.ask('tasks', 'list'));
    const { cpus, localMemoryMiB, remoteMemoryMiB } = guestRow(this.guests, guest);
    return {
      cpuMilli: cpus * 1000,
      memoryLimitBytes: (localMemoryMiB + remoteMemoryMiB) * 2 ** 20,
      isStopping: false,
      tasks,
    };
  }

  async #serve(
    guest: Guest,
    method: string,
    { pid, keep }: { pid: number; keep: number[] },
  ): Promise<unknown> {
    const ask = (operation: string, task: number): Promise<Buffer> =>
      guest.agent.ask('tasks', operation, { path: linkOf(task), numbers: [task] });
    switch (method) {
      case 'slice.join': {
        const report = await this.report(guest);
        const pids = report.tasks.map((task) => task.pid);
        for (const stray of pids.filter((each) => !keep.includes(each))) await ask('remove', stray);
        return { pids, proof: null, report };
      }
      case 'slice.measure':
        return this.report(guest);
      case 'task.start':
        if ((await ask('start', pid).catch(unless('EAGAIN', 'ENOMEM'))) === null)
          throw new DrvsError('InsufficientResources', msg`${guest.name} has no room for another task`, {
            hint: 'Start more when some have ended.',
          });
        return { environment: [`DRVS_LINK=${linkOf(pid)}`, `DRVS_GUEST=${guest.name}`] };
      case 'task.remove':
        return parseUsage(await ask('remove', pid))[0] ?? null;
      default:
        return {};
    }
  }
}

const parseUsage = (bytes: Buffer): TaskUsage[] =>
  Array.from(bytes.toString().matchAll(/^([1-9]\d{0,8}) (\d{1,9}) (\d{1,15}) (\d{1,15})$/gm), (match) => {
    const [pid, processes, cpuMs, memoryBytes] = match.slice(1).map(Number) as [
      number,
      number,
      number,
      number,
    ];
    return { pid, processes, cpuMs, memoryBytes, isRunning: processes > 0, memoryKills: 0, refusedForks: 0 };
  });
