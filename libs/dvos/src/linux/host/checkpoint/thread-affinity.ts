/**
 * CRIU does not save the CPUs that threads have bound themselves to. A task may have other cores on its next node, so a binding is
 * saved as positions among the task's cores, which are those of its init.
 */
import { z } from 'zod';
import { affinityOf } from '../../../host/cgroups/affinity.js';
import { execute } from '../../../host/programs.js';
import { listNames, readText } from '../../../host/sysfs.js';
import type { CheckpointFolder, Step } from './checkpoint-folder.js';
import { CheckpointImages } from './checkpoint-images.js';
import { hostPidsOf, innerPid } from './task-snapshot.js';

const RECORD = 'affinity.json';
/** By the thread's id inside the task. */
const Bindings = z.record(z.string(), z.array(z.int()));

/** Their ids on the host, the init first. */
const threadsIn = (folder: CheckpointFolder, step: Step): number[] =>
  hostPidsOf(folder.factsOf(step) ?? {}).flatMap((pid) => listNames(`/proc/${pid}/task`).map(Number));

const innerIdOf = (thread: number): number => innerPid(readText(`/proc/${thread}/status`) ?? '');

/** While the saved task is held. */
export function saveAffinity(folder: CheckpointFolder): void {
  const threads = threadsIn(folder, 'dump');
  const cores = affinityOf(threads[0]!);
  const bindings = threads.flatMap((thread) => {
    const cpus = affinityOf(thread);
    if (cores.every((cpu) => cpus.includes(cpu))) return [];
    return [[innerIdOf(thread), cpus.map((cpu) => (cores.includes(cpu) ? cores.indexOf(cpu) : cpu))]];
  });
  if (bindings.length > 0)
    new CheckpointImages(folder.images).write(RECORD, JSON.stringify(Object.fromEntries(bindings)));
}

/** While the restored task is held, after it has got its cores. */
export async function restoreAffinity(folder: CheckpointFolder): Promise<void> {
  const bindings = Bindings.optional().parse(new CheckpointImages(folder.images).readJson(RECORD));
  if (bindings === undefined) return;
  const threads = threadsIn(folder, 'restore');
  const cores = affinityOf(threads[0]!);
  const lines = threads.flatMap((thread) => {
    const cpus = bindings[innerIdOf(thread)]?.map((position) => cores[position % cores.length]);
    return cpus ? `${cpus.join()} ${thread}` : [];
  });
  await execute('xargs', ['-r', '-n', '2', 'taskset', '-c', '-p'], { input: lines.join('\n') });
}
