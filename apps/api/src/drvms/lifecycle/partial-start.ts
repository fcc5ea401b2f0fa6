/** A DRVM with replicas starts without a minority of its nodes; those join it later without restarting it. */

import type { ContainerResult } from '../../cluster/agents/agent-link.js';
import { isDown, untilGivenUp } from '../../cluster/nodes/while-up.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { Database } from '../../platform/database/database.js';

export const STARTED_LATER = 'the node is down; its container is started when it comes back';

/** Does a slice's first step. A node that has only just failed is waited for until it counts as down. @returns null: it is left out */
export async function unlessLeftOut<O extends { signal: AbortSignal }, T>(
  database: Database,
  context: OperationContext,
  slice: PlannedSlice,
  options: O,
  work: (options: O) => Promise<T>,
): Promise<T | null> {
  if (await mayStartWithout(database, context, slice)) return null;
  // Nobody waits for such a start, and the node may return with the primary: left out, it could not join until the start ends.
  if (context.params.isAutomatic) return work(options);
  let isLeft = false;
  const leaveOut = async (): Promise<boolean> => {
    isLeft = await mayStartWithout(database, context, slice);
    return isLeft;
  };
  try {
    return await untilGivenUp(leaveOut, options, work);
  } catch (error) {
    if (isLeft && !options.signal.aborted) return null;
    throw error;
  }
}

async function mayStartWithout(
  database: Database,
  { kind, params, drvmId, slices }: OperationContext,
  slice: PlannedSlice,
): Promise<boolean> {
  // Giving data up needs the word of every node.
  if (kind !== 'drvm.start' || params.reset || !(await isDown(database, slice.nodeId))) return false;
  const drvm = await database.unrestricted.drvm.findUnique({
    where: { id: drvmId },
    select: { replicas: true },
  });
  const down = await Promise.all(slices.map(({ nodeId }) => isDown(database, nodeId)));
  return (drvm?.replicas ?? 1) > 1 && down.filter(Boolean).length < slices.length / 2;
}

export const isLeftOut = (context: OperationContext, index: number): boolean =>
  context.kind === 'drvm.start' && !context.outputOf('prepare', index);

/** The container has a primary, and lacks nothing but its links to the nodes that were left out. */
export function servesWithoutThem(
  context: OperationContext,
  { links, detail, home }: ContainerResult<'container.status'>,
): boolean {
  const missing = links.filter(({ state }) => state === 'down');
  return (
    detail.split('; ').length === missing.length &&
    missing.every(({ index }) => index !== home.index && isLeftOut(context, index))
  );
}
