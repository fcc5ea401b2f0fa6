import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { RouteBody } from '@drvs/client';
import type { MaintenanceOutcome, OperationView } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderDrained, renderRestored } from '../output/plan-text.js';
import { assertSucceeded, type Shell } from '../shell.js';
import {
  type AtLimit,
  drainLimit,
  drainWithinOption,
  maintenanceThenOption,
  suspendOption,
} from './drain-limit.js';
import { type RestoreMode, restoreMode, unprotectedOption } from './plan.js';

/** Nodes that the API takes out of use at the same time. */
const MAX_AT_ONCE = 16;

const LEFT_AS = {
  done: 'done',
  closed: 'not done, cordoned',
  drained: 'not done, drained',
  opened: 'not done, in service',
  untouched: 'not begun',
};

interface MaintainOptions {
  all?: boolean;
  whenReady?: boolean;
  reboot?: boolean;
  rolling?: boolean;
  parallel?: number;
  run?: string;
  powerCycle?: boolean;
  within?: number;
  drainWithin?: number;
  then?: AtLimit;
  suspend?: boolean;
  yes?: boolean;
  wait?: boolean;
  mode: RestoreMode;
  allowUnprotected?: boolean;
}

export function registerMaintain(node: Command, shell: Shell): void {
  node
    .command('maintain')
    .description('drain nodes, run maintenance on them and restore them; one at a time with --rolling')
    .argument('[nodes...]')
    .option('--all', 'maintain all nodes that are in service, each when it is ready')
    .option(
      '--when-ready',
      'take each node when it can be emptied, and go on with the others meanwhile; one at a time unless --parallel is given',
    )
    .option('--rolling', 'restore each node before draining the next')
    .option('--parallel <nodes>', 'number of nodes to maintain at a time', parseAtOnce)
    .option(
      '--run <command>',
      'local shell command to run for each node, with its name in DRVS_NODE (default: prompt when the work is done)',
    )
    .option('--reboot', 'reboot each node with the command that is set in its DRVS_REBOOT')
    .option('--power-cycle', 'power each node off and on as its maintenance')
    .option(
      '--within <duration>',
      'how long each node waits for the work to be reported done (default: 1d), or may take to reboot (default: 30m)',
      parseDurationSeconds,
    )
    .option('-y, --yes', 'restore immediately, without prompting')
    .option(
      '--no-wait',
      "do not wait; print the operation's id. Report the finished work with `drvs op continue`",
    )
    .addOption(restoreMode())
    .addOption(unprotectedOption())
    .addOption(drainWithinOption('--drain-within'))
    .addOption(maintenanceThenOption())
    .addOption(suspendOption())
    .action(async (nodes: string[], options: MaintainOptions) => {
      requireSense(nodes, options, shell.stdin.isTTY === true);
      const { all, whenReady } = options;
      const atOnce = options.parallel ?? (options.rolling || all || whenReady ? 1 : nodes.length);
      if (atOnce > MAX_AT_ONCE)
        throw usage(
          `${atOnce} nodes at a time are too many`,
          `At most ${MAX_AT_ONCE}: --parallel ${MAX_AT_ONCE}.`,
        );
      const operation = await shell.api.post('/maintenances', {
        body: {
          ...(all ? { all } : { nodes }),
          whenReady,
          atOnce,
          work: workOf(options),
          mode: options.mode,
          allowUnprotected: options.allowUnprotected,
          ...drainLimit(options.drainWithin, options.then, options.suspend),
        },
      });
      if (options.wait === false) return shell.result(operation, ({ id }) => `${id}\n`);
      const ended = await shell.awaitEnd(operation, (view) => work(shell, view, options));
      const { nodes: done = [], leftOut = [] } = (ended.result ?? {}) as Partial<MaintenanceOutcome>;
      for (const { node, state } of leftOut) shell.note(`${node} was left out: it was ${state}`);
      if (ended.state !== 'succeeded')
        for (const { node, state } of done) shell.note(`${node}: ${LEFT_AS[state]}`);
      assertSucceeded(ended);
      shell.result(done, () => done.map(renderMaintained).join(''));
    });
}

/** Of each node of whose work an operation waits to hear. */
async function work(
  shell: Shell,
  { id, awaits = [] }: OperationView,
  options: MaintainOptions,
): Promise<void> {
  const { api } = shell;
  if (options.run === undefined) {
    if (!(await shell.agrees(`Is the work on ${awaits.join(', ')} done?`))) return stay(shell, id, awaits);
    await api.post('/operations/{id}/continue', { id, body: { nodes: awaits } });
    return;
  }
  for (const node of awaits) {
    const failure = await runForNode(shell, options.run, node);
    await api.post('/operations/{id}/continue', {
      id,
      body: { nodes: [node], ...(failure === null ? {} : { failure }) },
    });
  }
}

function stay(shell: Shell, id: string, nodes: readonly string[]): never {
  shell.note(`${nodes.join(', ')}: drained and waiting. When the work is done: drvs op continue ${id}`);
  return shell.exit(1);
}

function requireSense(nodes: readonly string[], options: MaintainOptions, isAsked: boolean): void {
  if (options.all && nodes.length > 0)
    throw usage('--all takes no names', 'Give --all or the nodes, not both.');
  if (!options.all && nodes.length === 0) throw usage('no node is named', 'Name the nodes, or give --all.');
  if (new Set(nodes).size < nodes.length) throw usage('a node is named twice', 'Name each once.');
  if (options.rolling && options.parallel !== undefined && options.parallel !== 1)
    throw usage('--rolling is one at a time', 'Give --rolling or --parallel, not both.');
  const works = [
    options.run !== undefined && '--run',
    options.reboot && '--reboot',
    options.powerCycle && '--power-cycle',
  ].filter(Boolean);
  if (works.length > 1) throw usage(`${works.join(' and ')} are mutually exclusive`, 'Give one of them.');
  const isSpecified = works.length > 0 || options.yes || options.wait === false;
  if (isSpecified || isAsked) return;
  throw usage(
    'there is no terminal to confirm that the work is done',
    'Give --run COMMAND, --reboot, --power-cycle, --yes to restore at once, or --no-wait.',
  );
}

type Work = RouteBody<'post', '/maintenances'>['work'];

function workOf({ run: command, reboot, powerCycle, yes, within }: MaintainOptions): Work {
  if (reboot) return { kind: 'reboot', withinSeconds: within };
  if (powerCycle) return { kind: 'power-cycle' };
  if (yes && command === undefined) return { kind: 'none' };
  return { kind: 'wait', withinSeconds: within };
}

function parseAtOnce(text: string): number {
  if (/^\d{1,3}$/.test(text) && Number(text) >= 1) return Number(text);
  throw usage(`"${text}" is not a number of nodes`, 'For instance --parallel 2.');
}

function renderMaintained({ node, drained, restored }: MaintenanceOutcome['nodes'][number]): string {
  return `${drained ? renderDrained(drained) : ''}${restored ? renderRestored(restored) : ''}${node}: done\n`;
}

/** What it prints goes to standard error: standard output is for the result. @returns why it failed; null if not */
export async function runForNode(shell: Shell, command: string, node: string): Promise<string | null> {
  shell.note(`${node}: ${command}`);
  const child = spawn(command, {
    shell: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...shell.env, DRVS_NODE: node },
  });
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes: Buffer) => shell.stderr.write(bytes));
  }
  const [code] = await once(child, 'close');
  return code === 0 ? null : `the command ended with ${code ?? 'a signal'}`;
}
