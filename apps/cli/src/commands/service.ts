import { type ServiceAction, type ServiceRow, serviceApplicationOf } from '@drvs/contracts';
import { parseMemoryMiB } from '@drvs/input';
import type { Command } from 'commander';
import { sleep } from '../api/client.js';
import { Failure } from '../failure.js';
import { type Columns, renderFacts } from '../output/table.js';
import type { Shell } from '../shell.js';
import { untilReady } from './application.js';
import { collectEnv } from './run.js';
import { parseCount } from './runs.js';

const POLL_MS = 250;
/** A command that fails at its start usually does so within this time. */
const WATCH_MS = 3_000;
/** The queue kills a service 30 s after SIGTERM. */
const STOP_MS = 45_000;
const SHOWN_LOG_LINES = 10;

const stateOf = ({ state, reason }: ServiceRow): string => (reason ? `${state} (${reason})` : state);
const COLUMNS: Columns<ServiceRow> = {
  NAME: 'name',
  STATE: stateOf,
  USER: 'user',
  'SHARED WITH': 'sharedWith',
  PORT: 'port',
  NODE: 'node',
  RESTARTS: 'restarts',
  COMMAND: 'command',
};

const renderService = (row: ServiceRow): string =>
  renderFacts([
    ['name', row.name],
    ['state', stateOf(row)],
    ['cause', row.detail],
    ['command', row.command],
    ['user', row.user],
    ['shared with', row.sharedWith],
    ['port', row.port?.toString()],
    ['job', `${row.job}, with ${row.cpus} CPU and ${row.memoryMiB} MiB`],
    ['task', row.pid === null ? null : `${row.pid} on ${row.node}`],
    ['started', row.startedAt],
    ['next start', row.nextStartAt],
    ['restarts', String(row.restarts)],
  ]);

interface AddOptions {
  port?: number;
  share?: string;
  cpu?: number;
  memory?: number;
  gpus?: number;
  project?: string;
  partition?: string;
  chdir?: string;
  env: Record<string, string>;
}

export function registerService(program: Command, shell: Shell): void {
  const services = program.command('service').description('keep commands running in a linux DRVM');
  const about = (name: string, description: string): Command =>
    services.command(name).description(description).argument('<drvm>').argument('<service>', 'its name');

  about('add', 'run a command, and start it again whenever it ends; tasks reach it by its name')
    .argument(
      '<command...>',
      'a program of the DRVM and its arguments, after --; it must stay in the foreground',
    )
    .usage('<drvm> <service> [options] -- <command...>')
    .option('--port <port>', 'its HTTP port, for `drvs service open`', parseCount)
    .option('--share <project>', 'let the members of one of your projects reach it (default: only you)')
    .option('--cpu <cpus>', 'CPUs of its job (default: 1)', parseCount)
    .option('--memory <size>', "memory of its job (default: the queue's)", (text) => parseMemoryMiB(text))
    .option('--gpus <gpus>', 'GPUs of its job', parseCount)
    .option('--project <name>', 'the project to charge')
    .option('--partition <name>', 'the partition of its job')
    .option('--chdir <path>', 'its working directory (default: your home)')
    .option(
      '-e, --env <K=V>',
      'set an environment variable (K alone passes its local value)',
      collectEnv(shell),
      {},
    )
    .action(async (drvm: string, name: string, command: string[], options: AddOptions) => {
      const { port, share, cpu, memory, gpus, project, partition, chdir, env } = options;
      const body = {
        ...{ name, command, port, gpus, project, partition },
        ...{ sharedWith: share, cpus: cpu, memoryMiB: memory, directory: chdir },
        env: Object.entries(env).map((pair) => pair.join('=')),
      };
      await reportStart(shell, drvm, await shell.api.post('/drvms/{drvm}/services', { drvm, body }));
    });

  services
    .command('list')
    .alias('ls')
    .description('list the services')
    .argument('<drvm>')
    .action(async (drvm: string) => shell.table(await listOf(shell, drvm), 'no services', COLUMNS));

  about('show', 'show a service, and why it does not run').action(async (drvm: string, service: string) =>
    shell.result(await shell.api.get('/drvms/{drvm}/services/{service}', { drvm, service }), renderService),
  );

  about('logs', 'print the last 256 KiB of the output of its latest runs').action(
    async (drvm: string, service: string) =>
      shell.result(
        await shell.api.get('/drvms/{drvm}/services/{service}/logs', { drvm, service }),
        ({ text }) => text,
      ),
  );

  about('open', 'print a link to its HTTP port that works once, within a minute').action(
    async (drvm: string, service: string) => {
      await untilReady(shell, () => shell.api.post('/drvms/{drvm}/wake', { drvm }));
      const { job } = await shell.api.get('/drvms/{drvm}/services/{service}', { drvm, service });
      const application = serviceApplicationOf(job);
      const ready = await untilReady(shell, () =>
        shell.api.post('/drvms/{drvm}/applications/{application}', { drvm, application, body: {} }),
      );
      shell.result(ready, ({ url }) => `${url}\n`);
    },
  );

  about('restart', 'stop it if it runs, and start it')
    .alias('start')
    .action(async (drvm: string, service: string) =>
      reportStart(shell, drvm, await control(shell, drvm, service, 'restart')),
    );

  about('stop', 'stop it until its next restart: SIGTERM, and SIGKILL after 30 seconds').action(
    async (drvm: string, service: string) =>
      shell.result(await control(shell, drvm, service, 'stop'), ({ name, state }) => `${name} is ${state}\n`),
  );

  about('remove', 'stop it and forget it; its files stay')
    .alias('rm')
    .action(async (drvm: string, service: string) =>
      shell.result(await control(shell, drvm, service, 'remove'), ({ name }) => `${name} removed\n`),
    );
}

const listOf = async (shell: Shell, drvm: string): Promise<ServiceRow[]> =>
  (await shell.api.get('/drvms/{drvm}/services', { drvm })).items;

/** Polls a service while `goesOn`, for at most `timeoutMs`. One that has left the list is stopped. */
async function follow(
  shell: Shell,
  drvm: string,
  first: ServiceRow,
  timeoutMs: number,
  goesOn: (row: ServiceRow) => boolean,
): Promise<ServiceRow> {
  let row = first;
  for (const endMs = performance.now() + timeoutMs; goesOn(row) && performance.now() < endMs;) {
    await sleep(POLL_MS);
    row = (await listOf(shell, drvm)).find(({ job }) => job === first.job) ?? { ...row, state: 'stopped' };
  }
  return row;
}

/** Resolves when its run has ended. */
async function control(
  shell: Shell,
  drvm: string,
  service: string,
  action: ServiceAction,
): Promise<ServiceRow> {
  const body = { action };
  const row = await shell.api.post('/drvms/{drvm}/services/{service}/control', { drvm, service, body });
  const last = await follow(shell, drvm, row, STOP_MS, ({ state }) => state === 'stopping');
  if (last.state !== 'stopping') return last;
  throw new Failure('Timeout', `${service} is still stopping, because ${last.node} does not respond`, {
    hint: 'The request stays in force. It takes effect when that node returns or is fenced.',
  });
}

/** Watches the first seconds of a service, and fails with its log if it ends in them. */
async function reportStart(shell: Shell, drvm: string, first: ServiceRow): Promise<void> {
  const hasEnded = ({ restarts }: ServiceRow): boolean => restarts > first.restarts;
  const row = await follow(shell, drvm, first, WATCH_MS, (each) => !hasEnded(each));
  const service = row.name;
  if (!hasEnded(row)) return shell.result(row, () => `${service} is ${stateOf(row)}\n`);
  const { text } = await shell.api.get('/drvms/{drvm}/services/{service}/logs', { drvm, service });
  shell.note(text.trimEnd().split('\n').slice(-SHOWN_LOG_LINES).join('\n'));
  throw new Failure('ServiceEnded', `${service} has ended at once${row.detail ? `: ${row.detail}` : ''}`, {
    hint: `It is started again, with growing pauses. To change it, first run: drvs service remove ${drvm} ${service}`,
  });
}
