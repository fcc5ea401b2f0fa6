import type { PoolView } from '@drvs/contracts';
import type { Command } from 'commander';
import { renderFacts, renderTable } from '../output/table.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerPool(program: Command, shell: Shell): void {
  program
    .command('pools')
    .description('show the storage pools, and who fills them')
    .action(async () =>
      shell.result(
        (await shell.api.get('/pools')).items,
        (pools) => pools.map(render).join('\n') || 'no node has a storage pool\n',
      ),
    );
}

const bytesOf = (bytes: number | null): string => (bytes === null ? 'unknown' : formatBytes(bytes));

function render({ id, nodes, usedBytes, freeBytes, allocatedGiB, capacityGiB, largest }: PoolView): string {
  const facts = renderFacts([
    ['Pool', `${id}, on ${nodes} nodes`],
    ['File system', `${bytesOf(usedBytes)} used, ${bytesOf(freeBytes)} free`],
    ['Allocated', `${allocatedGiB} of ${capacityGiB ?? 'unknown'} GiB`],
  ]);
  const rows = largest.map(({ kind, name, tenant, owner, ...size }) => [
    ...[kind, name, tenant, owner ?? '-'],
    ...[bytesOf(size.usedBytes), size.allocatedGiB === null ? '-' : `${size.allocatedGiB} GiB`],
  ]);
  return rows.length === 0
    ? facts
    : `${facts}\n${renderTable(['KIND', 'NAME', 'DEPARTMENT', 'OWNER', 'USED', 'ALLOCATED'], rows)}`;
}
