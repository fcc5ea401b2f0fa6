/** What a stored plan counts on: the generations of nodes and DRVMs, and the sizes of slices. A plan is stale once one has changed. */
import { DrvsError, joinMessages, msg, type ResourceAmounts } from '@drvs/contracts';
import { z } from 'zod';
import type { Plan } from '../../gen/client.js';
import { type Transaction } from '../../platform/database/database.js';
import { type PlannedCluster } from './cluster-plan.js';
import { generationsOf } from './live-snapshot.js';
import { type Observation } from './live-state.service.js';

/** Load is not what it was after this. */
export const PLAN_GOOD_FOR_MS = 10 * 60_000;

const Basis = z.object({
  nodes: z.record(z.string(), z.int()),
  drvms: z.record(z.string(), z.int()),
  /** What each slice that a step is about is guaranteed, by `drvm@node` with ids; null where there is none. */
  slices: z.record(z.string(), z.string().nullable()).default({}),
});
type Basis = z.infer<typeof Basis>;

/** Of all that was seen, what the steps count on. */
export function basisOf(seen: Observation, { steps }: PlannedCluster, node: { id: string } | null): Basis {
  const all = generationsOf(seen);
  const idOf = new Map(seen.nodes.map(({ id, name }) => [name, id]));
  const terms = new Map<string, string>(
    seen.nodes.flatMap(({ slices }) =>
      slices.map((slice) => [`${slice.drvmId}@${slice.nodeId}`, termsOf(slice)] as const),
    ),
  );
  const nodes = new Set(node === null ? [] : [node.id]);
  const drvms = new Set<string>();
  const slices = new Map<string, string | null>();
  const note = (drvmId: string, nodeId: string): void => {
    const key = `${drvmId}@${nodeId}`;
    slices.set(key, terms.get(key) ?? null);
  };
  for (const step of steps) {
    if ('drvmId' in step) drvms.add(step.drvmId);
    if ('nodeId' in step) nodes.add(step.nodeId);
    if ('from' in step) for (const name of [step.from, step.to]) nodes.add(idOf.get(name) ?? '');
    if ('fromId' in step) for (const id of [step.fromId, step.toId]) note(step.drvmId, id);
    if (step.action === 'resize-slice') note(step.drvmId, step.nodeId);
  }
  const only = (generations: Record<string, number>, ids: Set<string>) =>
    Object.fromEntries(Object.entries(generations).filter(([id]) => ids.has(id)));
  return { nodes: only(all.nodes, nodes), drvms: only(all.drvms, drvms), slices: Object.fromEntries(slices) };
}

const termsOf = (slice: ResourceAmounts): string =>
  [slice.cpuMilli, slice.memoryMiB, slice.diskGiB, slice.networkMbps].join('/');

/** @throws DrvsError StaleGeneration; StateConflict if it was carried out before */
export async function requireFresh(tx: Transaction, row: Plan): Promise<void> {
  const again =
    row.kind === 'undo'
      ? msg`Plan again: drvs plan undo ID`
      : msg`Plan again: drvs plan ${row.kind}${row.node === null ? '' : ` ${row.node}`}`;
  if (row.appliedAt !== null) {
    throw new DrvsError('StateConflict', 'The plan has been carried out already', {
      hint: row.operationId === null ? again : msg`See \`drvs op show ${row.operationId}\`. ${again}`,
      details: { operation: row.operationId },
    });
  }
  const ageMs = Date.now() - row.createdAt.getTime();
  // A plan from the future was made before the clock was put back: how old it is, nobody knows.
  if (ageMs > PLAN_GOOD_FOR_MS || ageMs < -PLAN_GOOD_FOR_MS) {
    const minutes = Math.floor(Math.abs(ageMs) / 60_000);
    throw new DrvsError(
      'StaleGeneration',
      ageMs > 0
        ? msg`The plan was made ${minutes} minutes ago; plans expire after 10 minutes`
        : msg`The plan is dated ${minutes} minutes in the future: the clock was set back, so its age is unknown`,
      { hint: again },
    );
  }
  const basis = Basis.parse(row.basis);
  const where = (generations: Record<string, number>) => ({
    where: { id: { in: Object.keys(generations) } },
  });
  const select = { id: true, name: true, generation: true } as const;
  const [nodes, drvms] = [
    await tx.node.findMany({ ...where(basis.nodes), select }),
    await tx.drvm.findMany({ ...where(basis.drvms), select }),
  ];
  const changed = [
    ...nodes.filter(({ id, generation }) => generation !== basis.nodes[id]).map(({ name }) => name),
    ...drvms.filter(({ id, generation }) => generation !== basis.drvms[id]).map(({ name }) => name),
    ...(await changedSlices(tx, basis)),
  ];
  const gone =
    Object.keys(basis.nodes).length - nodes.length + Object.keys(basis.drvms).length - drvms.length;
  if (changed.length === 0 && gone === 0) return;
  const what = [
    ...changed.map((name) => msg`${name} has changed`),
    ...(gone > 0 ? [msg`${gone} removed`] : []),
  ];
  throw new DrvsError('StaleGeneration', msg`Since the plan was made: ${joinMessages(what, ', ')}`, {
    hint: again,
    details: { changed, removed: gone },
  });
}

async function changedSlices(tx: Transaction, { slices, drvms }: Basis): Promise<string[]> {
  if (Object.keys(slices).length === 0) return [];
  const rows = await tx.slice.findMany({
    where: { drvmId: { in: Object.keys(drvms) } },
    include: { drvm: { select: { name: true } }, node: { select: { name: true } } },
  });
  const now = new Map<string, (typeof rows)[number]>(rows.map((row) => [`${row.drvmId}@${row.nodeId}`, row]));
  return Object.entries(slices).flatMap(([key, terms]) => {
    const row = now.get(key);
    if ((row ? termsOf(row) : null) === terms) return [];
    return [row ? `${row.drvm.name}@${row.node.name}` : 'a slice'];
  });
}
