/** Has the agent of a task's node put the process of an `apptainer` command into a container. */

import { type ContainerBind, type ContainerImage, DrvsError, isUnknownMethod, msg } from '@drvs/contracts';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { callPeer, NO_TIMEOUT } from '../../supervisor/slice/protocol.js';

/** A SIF file, or the name of one of the department's images. */
export type ImageSource = { path: string } | { image: string };

type Deps = Parts<'table' | 'peers' | 'spec' | 'signal'>;

/** @param name of the socket on which that process listens. @returns what its programs must preload */
export async function startContainer(
  deps: Deps,
  caller: Task,
  { source, ...request }: { source: ImageSource; name: string; binds: ContainerBind[]; hasOwnIpc: boolean },
): Promise<string | undefined> {
  const { table, peers, signal } = deps;
  const { index, pid, record } = caller;
  try {
    const params = { ...request, pid, image: await imageOf(deps, caller, source) };
    const { images, preload } = await callPeer(peers, index, 'container.enter', params, {
      ...NO_TIMEOUT,
      signal,
    });
    if (String(record.images) !== String(images)) {
      record.images = images;
      table.saveLater(caller);
    }
    return preload;
  } catch (error) {
    // The command asks again, wherever its task is then.
    if (caller.index !== index || caller.state !== 'running' || record.queued || record.suspended)
      throw new DrvsError('OperationUnderWay', 'the task is moving');
    if (!isUnknownMethod(error)) throw error;
    throw new DrvsError('StateConflict', msg`the agent of ${record.node} is too old for this`, {
      hint: 'Finish the upgrade: drvs upgrade',
    });
  }
}

async function imageOf(
  { table, peers, spec, signal }: Deps,
  { index, pid }: Task,
  source: ImageSource,
): Promise<ContainerImage> {
  if ('path' in source) {
    const used = table
      .alive()
      .flatMap(({ record, usage }) => record.container?.digest ?? usage?.images ?? record.images ?? []);
    const params = { pid, path: source.path, keep: [...new Set(used)] };
    return {
      kind: 'sif',
      ...(await callPeer(peers, index, 'container.import', params, { ...NO_TIMEOUT, signal })),
    };
  }
  const digest = spec().linux!.images?.find(({ name }) => name === source.image)?.digest;
  if (digest) return { kind: 'image', digest };
  throw new DrvsError('NotFound', msg`there is no image ${source.image}`, { hint: 'See `drvs image list`.' });
}
