import type { NodeView, ProcessRow } from '@drvs/contracts';
import type { Command } from 'commander';
import { sleep } from '../api/client.js';
import { renderColumns } from '../output/table.js';
import { formatBytes, formatCpu, formatMiB, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';

const REFRESH_MS = 2_000;

interface Snapshot {
  at: string;
  nodes: NodeView[];
  processes: (ProcessRow & { drvm: string })[];
}

export function registerTop(program: Command, shell: Shell): void {
  program
    .command('top')
    .description('show live usage by node and process; a single sample with --json or --once')
    .argument('[drvm]')
    .option('--once', 'print a single sample')
    .action(async (drvm: string | undefined, options: { once?: boolean }) => {
      const isLive = shell.stdout.isTTY === true && !shell.isJson && !options.once;
      if (!isLive)
        return shell.result(await sample(drvm), (snapshot) =>
          render(snapshot, null, Number.POSITIVE_INFINITY),
        );
      let before: Snapshot | null = null;
      for (;;) {
        const snapshot = await sample(drvm);
        const rows = shell.stdout.rows ?? 24;
        // Home, picture, erase the rest: no flicker.
        shell.out(`\x1b[H${render(snapshot, before, rows).replaceAll('\n', '\x1b[K\n')}\x1b[J`);
        before = snapshot;
        await sleep(REFRESH_MS);
      }
    });

  async function sample(only: string | undefined): Promise<Snapshot> {
    const { api } = shell;
    const [nodes, drvms] = await Promise.all([
      api.list('/nodes'),
      only === undefined
        ? api.list('/drvms')
        : api.get('/drvms/{drvm}', { drvm: only }).then((view) => [view]),
    ]);
    const processes: Snapshot['processes'] = [];
    for (const { id, name, state } of drvms) {
      if (state !== 'running' && state !== 'degraded') continue;
      try {
        const rows = await api.list('/drvms/{drvm}/processes', { drvm: id });
        processes.push(...rows.map((row) => ({ ...row, drvm: name })));
      } catch (error) {
        if (only !== undefined) throw error; // Of many, one that does not answer must not hide the others.
      }
    }
    const isShown = new Set(drvms.flatMap((view) => view.nodes.map(({ node }) => node)));
    return {
      at: new Date().toISOString(),
      nodes: only === undefined ? nodes : nodes.filter(({ name }) => isShown.has(name)),
      processes,
    };
  }
}

function render(snapshot: Snapshot, before: Snapshot | null, rows: number): string {
  const nodes = renderColumns(snapshot.nodes, {
    NODE: 'name',
    STATE: 'state',
    CPU: ({ used, capacity }) => `${formatCpu(used.cpu)}/${formatCpu(capacity.cpu)}`,
    MEMORY: ({ used, capacity }) => `${formatMiB(used.memoryMiB)}/${formatMiB(capacity.memoryMiB)}`,
  });
  const elapsedMs = before === null ? 0 : Date.parse(snapshot.at) - Date.parse(before.at);
  const keyOf = ({ drvm, pid, startedAt }: Snapshot['processes'][number]): string =>
    `${drvm} ${pid} ${startedAt}`;
  const earlier = new Map(before?.processes.map((row) => [keyOf(row), row.cpuMs]));
  const withShare = snapshot.processes.map((row) => {
    const was = earlier.get(keyOf(row));
    const share = was === undefined || elapsedMs <= 0 ? null : Math.max(0, (row.cpuMs - was) / elapsedMs);
    return { ...row, share };
  });
  withShare.sort((a, b) => (b.share ?? 0) - (a.share ?? 0) || b.cpuMs - a.cpuMs || a.pid - b.pid);
  const room = Math.max(3, rows - snapshot.nodes.length - 5);
  return `${snapshot.at}\n\n${nodes}\n${renderColumns(withShare.slice(0, room), {
    DRVM: 'drvm',
    PID: 'pid',
    NODE: 'node',
    STATE: 'state',
    '%CPU': ({ share }) => (share === null ? '-' : (share * 100).toFixed(1)),
    TIME: ({ cpuMs }) => formatMs(cpuMs),
    MEMORY: ({ memoryBytes }) => formatBytes(memoryBytes),
    COMMAND: 'command',
  })}`;
}
