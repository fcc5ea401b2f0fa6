/** The tasks of a `vm` DRVM run in its guests, whose agents start, measure and remove them. */

import { DrvsError, msg, type TaskUsage } from '@drvs/contracts';
import { unless } from '../../supervisor/files/directory.js';
import type { Places } from '../../supervisor/primary/places.js';
import type { SliceReport } from '../../supervisor/slice/protocol.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { guestRow } from './rows.js';

const linkOf = (pid: number): string => `/.drvs/link/${pid}`;

/** Only the first guest is open to placement. The slices join too, because they run the guests, but they get no tasks. */
export function guestPlaces(slices: Places, guests: () => Guests): Places {
  const guestAt = (index: number): Guest | undefined => guests().at(index);
  return {
    all: () => [
      ...slices.all().map((slice) => ({ ...slice, isClosed: true })),
      ...guests().all.map(({ index, name }, nth) => ({ index, nodeName: name, isClosed: nth > 0 })),
    ],
    has: (index) => guestAt(index) !== undefined || slices.has(index),
    nameOf: (index) => guestAt(index)?.name ?? slices.nameOf(index),
    indexOf: (name) => guests().named(name).index,
    isUp(index) {
      const guest = guestAt(index);
      return guest
        ? guest.agent.isUp || (guest.hasAgent && (guest.state === 'running' || guest.state === 'migrating'))
        : slices.isUp(index);
    },
    unreachable: (index) => guestAt(index)?.agent.notResponding() ?? slices.unreachable(index),
    async join(index, params, signal) {
      const guest = guestAt(index);
      if (!guest) return slices.join(index, params, signal);
      const report = await reportOf(guests(), guest);
      const pids = report.tasks.map(({ pid }) => pid);
      for (const stray of pids.filter((pid) => !params.keep.includes(pid))) await ask(guest, 'remove', stray);
      return { pids, proof: null, report };
    },
    async startTask(index, { pid }) {
      const guest = guestAt(index);
      // Placement falls back on the primary's slice while the first guest is unusable.
      if (!guest) throw guests().all[0]!.agent.notResponding();
      if ((await ask(guest, 'start', pid).catch(unless('EAGAIN', 'ENOMEM'))) === null)
        throw new DrvsError('InsufficientResources', msg`${guest.name} has no room for another task`, {
          hint: 'Start more when some have ended.',
        });
      return { environment: [`DRVS_LINK=${linkOf(pid)}`, `DRVS_GUEST=${guest.name}`] };
    },
    async removeTask(index, pid) {
      const guest = guestAt(index);
      return guest ? (parseUsage(await ask(guest, 'remove', pid))[0] ?? null) : null;
    },
    async measure(index) {
      const guest = guestAt(index);
      return guest ? (await reportOf(guests(), guest)).tasks : null;
    },
    sendToInit: (index, message) => guestAt(index)?.agent.sendToInit(message),
  };
}

const ask = ({ agent }: Guest, operation: 'start' | 'remove', pid: number): Promise<Buffer> =>
  agent.ask('tasks', operation, { path: linkOf(pid), numbers: [pid] });

export async function reportOf(guests: Guests, guest: Guest): Promise<SliceReport & { tasks: TaskUsage[] }> {
  const tasks = parseUsage(await guest.agent.ask('tasks', 'list'));
  const { cpus, localMemoryMiB, remoteMemoryMiB } = guestRow(guests, guest);
  return {
    cpuMilli: cpus * 1000,
    memoryLimitBytes: (localMemoryMiB + remoteMemoryMiB) * 2 ** 20,
    isStopping: false,
    tasks,
  };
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
