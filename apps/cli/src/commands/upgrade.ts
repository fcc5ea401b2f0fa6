import {
  DrvsError,
  isOlderVersion,
  type MaintenanceOutcome,
  type OperationView,
  type UpgradePlanView,
} from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { hasWork, renderRestarts, renderUpgraded, renderUpgradePlan } from '../output/upgrade-text.js';
import type { Shell } from '../shell.js';
import {
  type AtLimit,
  drainLimit,
  drainWithinOption,
  maintenanceThenOption,
  suspendOption,
} from './drain-limit.js';
import { runForNode } from './maintain.js';
import { unprotectedOption } from './plan.js';

/** After the operator's command, the new agent gets this long to connect. */
const AGENT_WITHIN_MS = 180_000;
const POLL_MS = 500;

interface UpgradeOptions {
  apply?: boolean;
  run?: string;
  restart?: boolean;
  within?: number;
  drainWithin?: number;
  then?: AtLimit;
  suspend?: boolean;
  wait: boolean;
  allowUnprotected?: boolean;
}

export function registerUpgrade(program: Command, shell: Shell): void {
  program
    .command('upgrade')
    .description("show the versions, and bring the nodes to the API's version, one at a time")
    .option('--apply', 'run the upgrade, or resume the one that is unfinished')
    .option(
      '--run <command>',
      'local shell command that installs and restarts the agent of $DRVS_NODE (default: wait for the new agent)',
    )
    .option('--restart', 'restart the DRVMs whose containers cannot be replaced live; their programs end')
    .option('--no-restart', 'leave those DRVMs running on their old containers')
    .option(
      '--within <duration>',
      'how long each node waits for its new agent (default: 1d)',
      parseDurationSeconds,
    )
    .option('--no-wait', "do not wait; print the operation's id")
    .addOption(unprotectedOption())
    .addOption(drainWithinOption('--drain-within'))
    .addOption(maintenanceThenOption())
    .addOption(suspendOption())
    .action(async (options: UpgradeOptions) => {
      if (options.run !== undefined && !options.wait)
        throw usage(
          '--run and --no-wait are mutually exclusive',
          'The command runs on this machine, which must wait.',
        );
      const plan = await planOf(shell, options);
      if (options.apply && hasWork(plan)) return apply(shell, plan, options);
      shell.result(plan, renderUpgradePlan);
    });
}

const planOf = ({ api }: Shell, { allowUnprotected, suspend }: UpgradeOptions): Promise<UpgradePlanView> =>
  api.post('/upgrade/plan', { body: { allowUnprotected, suspend } });

async function apply(shell: Shell, plan: UpgradePlanView, options: UpgradeOptions): Promise<void> {
  const restart = plan.operation === null ? await confirmedRestarts(shell, plan, options) : undefined;
  const hasNodes = plan.nodes.some(({ action }) => action === 'drain' || action === 'in-place');
  if (restart?.length === 0 && !hasNodes) return shell.result(plan, renderUpgradePlan);
  if (plan.operation !== null) shell.note(`resuming operation ${plan.operation}`);
  const operation = await shell.api.post('/upgrade', {
    body: {
      restart,
      confirmEach: options.run !== undefined,
      withinSeconds: options.within,
      allowUnprotected: options.allowUnprotected,
      ...drainLimit(options.drainWithin, options.then, options.suspend),
    },
  });
  if (!options.wait) return shell.result(operation, ({ id }) => `${id}\n`);
  const ended = await shell.follow(operation, installer(shell, plan.version, options.run));
  const { nodes } = ended.result as MaintenanceOutcome;
  const after = await planOf(shell, options);
  shell.result({ ...after, upgraded: nodes }, () => renderUpgraded(nodes, ended.steps, after));
}

/** The ids of the DRVMs that may be restarted; undefined lets the API refuse for lack of a decision. */
async function confirmedRestarts(
  shell: Shell,
  { restarts }: UpgradePlanView,
  { restart }: UpgradeOptions,
): Promise<string[] | undefined> {
  if (restart === false || restarts.length === 0) return [];
  if (restart === undefined) {
    if (!shell.stdin.isTTY || !shell.stderr.isTTY) return undefined;
    shell.note(renderRestarts(restarts));
    await shell.confirm('Restart these DRVMs at the end of the upgrade?', false);
  }
  return restarts.map(({ drvmId }) => drvmId);
}

/** Confirms the work, at each poll, for the node that the operation awaits. */
function installer(shell: Shell, version: string, command: string | undefined) {
  const announced = new Set<string>();
  return async ({ id, awaits = [] }: OperationView): Promise<void> => {
    for (const node of awaits) {
      if (command !== undefined) {
        const failure = (await runForNode(shell, command, node)) ?? (await untilRuns(shell, node, version));
        await report(shell, id, node, failure);
      } else if (await runs(shell, node, version)) await report(shell, id, node, null);
      else if (!announced.has(node)) {
        announced.add(node);
        shell.note(`${node}: install ${version} and restart its agent`);
      }
    }
  };
}

async function report({ api }: Shell, id: string, node: string, failure: string | null): Promise<void> {
  try {
    await api.post('/operations/{id}/continue', {
      id,
      body: { nodes: [node], failure: failure ?? undefined },
    });
  } catch (error) {
    // The operation has seen the new agent first, or has ended, which is reported next.
    if (DrvsError.from(error).code !== 'StateConflict') throw error;
  }
}

async function runs({ api }: Shell, node: string, version: string): Promise<boolean> {
  return !isOlderVersion((await api.get('/nodes/{node}', { node })).agentVersion, version);
}

/** @returns why the node's agent is not the new one; null once it is */
async function untilRuns(shell: Shell, node: string, version: string): Promise<string | null> {
  if (await poll(() => runs(shell, node, version), { timeoutMs: AGENT_WITHIN_MS, intervalMs: POLL_MS }))
    return null;
  return `the command succeeded, but no agent of ${version} has connected since`;
}
