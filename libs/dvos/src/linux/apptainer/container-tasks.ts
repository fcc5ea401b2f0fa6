/** The tasks that `apptainer` starts. Each runs beside its caller, and shares that task's reservation. */

import { DrvsError, msg, TaskContainer } from '@drvs/contracts';
import { z } from 'zod';
import type { GuestStart, GuestSystem } from '../../supervisor/guest-commands.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { callPeer, NO_TIMEOUT } from '../../supervisor/slice/protocol.js';
import type { JobDeps } from '../jobs/job-deps.js';

/** As for a job's own task: the init and the kernel's tables. */
const OVERHEAD_BYTES = 8 * 1_048_576;

/** A SIF file, or the name of one of the department's images. */
export const ContainerRequest = z.object({
  path: z.string().startsWith('/').max(4_096).optional(),
  image: z.string().optional(),
  binds: TaskContainer.shape.binds,
  title: z.string().max(1_024),
});
export type ContainerRequest = z.infer<typeof ContainerRequest>;

type Deps = Parts<'table' | 'peers' | 'launcher' | 'spec' | 'whileUnderWay' | 'signal'> & JobDeps;

/** @param start as `on` asks for it, with the request in place of the node */
export async function startContainer(
  deps: Deps,
  caller: Task,
  { node, ...start }: GuestStart,
): ReturnType<GuestSystem['start']> {
  const { table, peers, launcher, signal, jobs } = deps;
  const known = table
    .all()
    .find(({ record }) => record.ppid === caller.pid && record.requestKey?.endsWith(start.requestKey));
  if (known) return known;
  const { binds, title, ...source } = ContainerRequest.parse(JSON.parse(node ?? ''));
  const { index } = caller;
  const image = await imageOf(deps, caller, source).catch((error: unknown) => {
    // The command asks again, wherever its task is then.
    if (caller.index !== index || caller.state !== 'running')
      throw new DrvsError('OperationUnderWay', 'the task is moving');
    throw error;
  });
  await callPeer(peers, index, 'container.unpack', image, { ...NO_TIMEOUT, signal });
  if (caller.state === 'ended') throw new DrvsError('StateConflict', 'it has ended');
  const { user, reservation } = caller.record;
  const job = jobs.table.find(caller.record.job ?? 0);
  if (job && reservation?.scratchMiB) {
    await jobs.scratch.refresh();
    jobs.scratch.requireAnother(caller, jobs.table.submissionOf(job).request);
  }
  // A saved task is on no node.
  if (caller.record.queued) throw new DrvsError('OperationUnderWay', 'the task is moving');
  const container = { ...image, binds, caller: caller.pid };
  return deps.whileUnderWay(() =>
    launcher.start({ ...start, node: caller.record.node, title, user, container, reservation }),
  );
}

async function imageOf(
  { table, peers, spec, signal }: Deps,
  caller: Task,
  { path, image }: Pick<ContainerRequest, 'path' | 'image'>,
): Promise<Pick<TaskContainer, 'kind' | 'digest'>> {
  if (path !== undefined) {
    const keep = [...new Set(table.alive().flatMap(({ record }) => record.container?.digest ?? []))];
    return {
      kind: 'sif',
      ...(await callPeer(
        peers,
        caller.index,
        'container.import',
        { pid: caller.pid, path, keep },
        { ...NO_TIMEOUT, signal },
      )),
    };
  }
  const digest = spec().linux!.images?.find(({ name }) => name === image)?.digest;
  if (digest) return { kind: 'image', digest };
  throw new DrvsError('NotFound', msg`there is no image ${image}`, { hint: 'See `drvs image list`.' });
}

export const containersOf = ({ table }: Parts<'table'>, { pid }: Task): Task[] => table.containersOf(pid);

/** The kernel holds each of a job's tasks to the reservation. This holds their sum to it. */
export function enforceSharedMemory({ table, tasks }: Parts<'table' | 'tasks'>): void {
  const shared = table.alive().filter(({ record }) => record.container && record.reservation);
  for (const [pid, containers] of Map.groupBy(shared, ({ record }) => record.container!.caller)) {
    const caller = table.find(pid);
    const running = containers.filter(({ isTerminating }) => !isTerminating);
    if (caller === undefined || caller.state === 'ended') {
      for (const container of running) tasks.kill(container.pid, 'KILL');
      continue;
    }
    const usedBytes = [caller, ...running].reduce(
      (sum, { memoryBytes }) => sum + memoryBytes - OVERHEAD_BYTES,
      0,
    );
    const [largest] = running.sort((a, b) => b.memoryBytes - a.memoryBytes);
    if (largest === undefined || usedBytes <= caller.committedBytes) continue;
    tasks.noteMemoryKill(largest);
    tasks.kill(largest.pid, 'KILL');
  }
}

/** Adds what a container that ends has used, and a kill for lack of memory, to its job. */
export function chargeCaller({ table }: Parts<'table'>, container: Task): void {
  const { record } = container;
  const caller = record.reservation && table.find(record.container!.caller);
  if (!caller) return;
  caller.record.cpuMs += record.cpuMs + (container.usage?.cpuMs ?? 0);
  caller.record.hasMemoryKills ||= record.hasMemoryKills;
  table.saveLater(caller);
}
