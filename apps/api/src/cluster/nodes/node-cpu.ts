import { CpuProfile, cpuRuleOf } from '@drvs/contracts';
import { z } from 'zod';
import type { Transaction } from '../../platform/database/database.js';

const WithCpu = z.object({ cpu: CpuProfile });

/** Undefined for an agent that does not report it. */
export const cpuOf = (inventory: unknown): CpuProfile | undefined => WithCpu.safeParse(inventory).data?.cpu;

/** @returns by node id, why programs of that kind cannot move there from `fromId`. Nodes that suit them are left out. */
export async function cpuMismatches(
  tx: Pick<Transaction, 'node'>,
  dvos: string,
  fromId: string,
  toIds: readonly string[],
): Promise<Map<string, string>> {
  const rule = cpuRuleOf(dvos);
  if (rule === undefined) return new Map();
  const nodes = await tx.node.findMany({
    where: { id: { in: [fromId, ...toIds] } },
    select: { id: true, inventory: true },
  });
  const source = cpuOf(nodes.find(({ id }) => id === fromId)?.inventory);
  return new Map(
    nodes.flatMap(({ id, inventory }) => {
      const target = cpuOf(inventory);
      const mismatch = source && target && rule(source, target);
      return mismatch ? [[id, String(mismatch)]] : [];
    }),
  );
}
