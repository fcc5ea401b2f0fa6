/** A DRVM with replicas starts without a minority of its nodes; those join it later without restarting it. */

import { lacksOnlyLinks, msg } from '@drvs/contracts';
import type { ContainerResult } from '../../cluster/agents/agent-link.js';
import { isDown, untilGivenUp } from '../../cluster/nodes/while-up.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import type { Database } from '../../platform/database/database.js';
import type { ContainerWork } from '../slice-changes/container-work.js';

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
  // Nobody waits for an automatic start, so it can wait for the node.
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

/**
 * Starts the containers on nodes that were left out and are back. The others may be waiting for one of them as their
 * primary, and reconciliation leaves a DRVM alone until its start has ended.
 * @returns the context in which these no longer count as left out
 */
export async function includeReturned(
  containers: ContainerWork,
  context: OperationContext,
  options: NodeJobOptions,
): Promise<OperationContext> {
  const { drvmId, operationId, slices, log, outputOf } = context;
  const own = { ...options, operationId };
  const returned: number[] = [];
  for (const { index, sliceId, nodeId, nodeName } of slices) {
    if (!isLeftOut(context, index) || !(await containers.ensureStarted(drvmId, sliceId, nodeId, own)))
      continue;
    log(msg`${nodeName} is back; its container is started`);
    returned.push(index);
  }
  if (returned.length === 0) return context;
  await containers.announce(drvmId, own);
  return {
    ...context,
    outputOf: (action, index) =>
      (action === 'prepare' && returned.includes(index!)) || outputOf(action, index),
  };
}

/** The container has a primary, and lacks nothing but its links to the nodes that were left out. */
export function servesWithoutThem(
  context: OperationContext,
  status: ContainerResult<'container.status'>,
): boolean {
  const missing = status.links.filter(({ state }) => state === 'down');
  return (
    lacksOnlyLinks(status) &&
    missing.every(({ index }) => index !== status.home.index && isLeftOut(context, index))
  );
}
