import type { ContainerLoad, DrvmLimitsView } from '@drvs/contracts';
import { parseWholeNumber } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

type LimitsOptions = Partial<Record<'cpuWeight' | 'cpus' | 'diskRate', string>>;

export function registerLimits(drvm: Command, shell: Shell): void {
  drvm
    .command('limits')
    .description("show a DRVM's load and throttling, or change its CPU weight, CPU pinning and disk rate")
    .argument('<drvm>')
    .option('--cpu-weight <weight>', 'CPU share under contention, 1 to 10000; default is 100 per vCPU')
    .option('--cpus <list>', 'host CPUs to pin it to, such as 0-3,8; default is all')
    .option('--disk-rate <MiB/s>', 'limit on file reads and writes; default is no limit')
    .action(async (name: string, { cpuWeight, cpus, diskRate }: LimitsOptions) => {
      const change = {
        cpuWeight: setting(cpuWeight, parseWholeNumber),
        cpus: setting(cpus, parseCpus),
        diskMiBps: setting(diskRate, parseWholeNumber),
      };
      const { api } = shell;
      const isChange = Object.values(change).some((value) => value !== undefined);
      shell.result(
        await (isChange
          ? api.patch('/drvms/{drvm}/limits', { drvm: name, body: change })
          : api.get('/drvms/{drvm}/limits', { drvm: name })),
        renderLimits,
      );
    });
}

function setting<T>(text: string | undefined, parse: (text: string) => T): T | null | undefined {
  if (text === undefined) return undefined;
  return text === 'default' ? null : parse(text);
}

function parseCpus(text: string): number[] {
  return text.split(',').flatMap((range) => {
    const [, first, last = first] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(range) ?? [];
    const length = Number(last) - Number(first) + 1;
    if (!(length > 0)) throw usage(`"${text}" is not a list of CPUs`, 'Write one such as 0-3,8, or default.');
    return Array.from({ length }, (_, at) => Number(first) + at);
  });
}

function renderLimits({ drvm, cpuWeight, cpus, diskMiBps, slices }: DrvmLimitsView): string {
  const facts = renderFacts([
    ['DRVM', drvm],
    ['CPU weight', String(cpuWeight ?? '100 per vCPU')],
    ['CPUs', cpus?.join(',') ?? 'all'],
    ['Disk rate', diskMiBps === null ? 'no limit' : `${diskMiBps} MiB/s`],
  ]);
  const columns = ['CPU', 'DISK', 'NETWORK', 'IPC', 'LATENCY', 'THROTTLED BY'];
  const rows = slices.map(({ node, load }) => [node, ...(load ? cellsOf(load) : columns.map(() => '-'))]);
  return `${facts}\n${renderTable(['NODE', ...columns], rows)}`;
}

function cellsOf(load: ContainerLoad): string[] {
  const held = Object.entries(load.limitedMs).filter(([, ms]) => ms > 0);
  return [
    (load.cpuMilli / 1_000).toFixed(2),
    `${load.diskKiBps} KiB/s`,
    `${load.networkKiBps} KiB/s`,
    `${load.ipcPerSecond}/s`,
    load.ipcLatencyUs === 0 ? '-' : `${load.ipcLatencyUs} µs`,
    held.map(([limit, ms]) => `${limit} ${(ms / 1_000).toFixed(1)} s`).join(', ') || '-',
  ];
}
