import { ResizeChange } from '@drvs/contracts';
import { z } from 'zod';
import type { Operation, Prisma } from '../../gen/client.js';

const ResizeParams = z.object({ changes: z.array(ResizeChange) });

/** The changes among the parameters of an operation `drvm.resize` or `drvm.reconfigure`, in the order of its steps. */
export const changesOf = (params: unknown): ResizeChange[] =>
  ResizeParams.safeParse(params).data?.changes ?? [];

export const UNFINISHED_RESIZE = {
  where: { kind: { in: ['drvm.resize', 'drvm.reconfigure'] }, state: { in: ['queued', 'running'] } },
  select: { params: true, error: true },
} satisfies Prisma.Drvm$operationsArgs;

/** The changes that an unfinished resize makes. One that has an error is being rolled back. */
export const unfinishedChangesOf = ({
  params,
  error,
}: Pick<Operation, 'params' | 'error'>): ResizeChange[] =>
  error === null ? changesOf(params) : changesOf(params).map(inverseOf).reverse();

function inverseOf(change: ResizeChange): ResizeChange {
  if (change.kind === 'resize') return { ...change, before: change.after, after: change.before };
  const { sliceId, nodeId, node } = change;
  return change.kind === 'add'
    ? { kind: 'remove', sliceId, nodeId, node, before: change.after }
    : { kind: 'add', sliceId, nodeId, node, after: change.before };
}
