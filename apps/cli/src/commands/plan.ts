import type { RouteBody } from '@drvs/client';
import { type ClusterPlanView, type OperationView, type PlanOutcome, RESTORE_MODES } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { Failure } from '../failure.js';
import { renderMoves, renderPlan } from '../output/plan-text.js';
import { formatAgo } from '../quantities.js';
import { assertSucceeded, type Shell } from '../shell.js';
import { noWait } from './no-wait.js';
import { registerWhatIf } from './what-if.js';

/** Lists go back this far. */
const LISTED = 50;

interface MakeOptions {
  apply?: boolean;
  wait: boolean;
}

export function registerPlan(program: Command, shell: Shell): void {
  const plan = program
    .command('plan')
    .description('compute plans that move work between nodes; --apply executes them');
  const apply = new Option('--apply', 'execute the plan');

  const carryOut = async (made: ClusterPlanView, again: string, options: MakeOptions): Promise<void> => {
    if (!options.apply) {
      const hint =
        made.steps.length === 0 ? '' : `\nNothing has been done. To apply this plan: ${again} --apply\n`;
      return shell.result(made, (view) => renderPlan(view) + hint);
    }
    if (!shell.isJson) shell.out(renderPlan(made));
    if (made.steps.length === 0) {
      if (shell.isJson) shell.result(made, () => '');
      return requireEmptied(made, made.rejected);
    }
    const operation = await shell.api.post('/plans/{id}/apply', { id: made.id });
    if (!options.wait) return shell.result({ ...made, operation: operation.id }, () => `${operation.id}\n`);
    await followPlan(shell, operation, (result) =>
      shell.result({ ...made, operation: operation.id, result }, () => `\n${renderMoves(result)}`),
    );
  };
  const make = async (
    request: RouteBody<'post', '/plans'> & { node?: string; mode?: string; allowUnprotected?: boolean },
    options: MakeOptions,
  ): Promise<void> => {
    const made = await shell.api.post('/plans', { body: request });
    const { kind, node, mode } = request;
    const words = [
      kind,
      ...(node === undefined ? [] : [node]),
      ...(mode === undefined ? [] : ['--mode', mode]),
      ...(request.allowUnprotected ? ['--allow-unprotected'] : []),
    ];
    await carryOut(made, `drvs plan ${words.join(' ')}`, options);
  };

  for (const [kind, description] of [
    ['balance', 'move load from CPU-contended nodes to nodes with spare CPU'],
    ['consolidate', 'drain and power off nodes that are not needed'],
    ['reallocate', 'lend idle resources to busy DRVMs, and return loans'],
    ['power', 'power on nodes ahead of demand'],
  ] as const) {
    plan
      .command(kind)
      .description(description)
      .addOption(apply)
      .addOption(noWait())
      .action((options: MakeOptions) => make({ kind }, options));
  }

  plan
    .command('drain')
    .description('cordon a node and move all its work to other nodes')
    .argument('<node>')
    .addOption(apply)
    .addOption(noWait())
    .addOption(unprotectedOption())
    .action((node: string, { allowUnprotected, ...options }: MakeOptions & { allowUnprotected?: boolean }) =>
      make({ kind: 'drain', node, allowUnprotected }, options),
    );

  plan
    .command('restore')
    .description('uncordon a node and move back the work that was drained from it')
    .argument('<node>')
    .addOption(restoreMode())
    .addOption(apply)
    .addOption(noWait())
    .action((node: string, { mode, ...options }: MakeOptions & { mode: RestoreMode }) =>
      make({ kind: 'restore', node, mode }, options),
    );

  plan
    .command('evacuate')
    .description('rebuild the slices of a lost, fenced node on other nodes')
    .argument('<node>')
    .addOption(apply)
    .addOption(noWait())
    .action((node: string, options: MakeOptions) => make({ kind: 'evacuate', node }, options));

  plan
    .command('undo')
    .description('plan the reversal of the executed steps of a plan')
    .argument('<id>')
    .addOption(apply)
    .addOption(noWait())
    .action(async (id: string, options: MakeOptions) => {
      const made = await shell.api.post('/plans/{id}/undo', { id });
      await carryOut(made, `drvs plan undo ${id}`, options);
    });

  plan
    .command('apply')
    .description('execute an existing plan')
    .argument('<id>')
    .addOption(noWait())
    .action(async (id: string, options: { wait: boolean }) => {
      const made = await shell.api.get('/plans/{id}', { id });
      await carryOut(made, '', { ...options, apply: true });
    });

  registerWhatIf(plan, shell);

  plan
    .command('list')
    .alias('ls')
    .description(`list the last ${LISTED} plans`)
    .action(async () => {
      const plans = await shell.api.list('/plans', { max: LISTED });
      shell.table(plans, 'no plans; create one with `drvs plan balance`', {
        ID: 'id',
        KIND: ({ kind, node }) => (node === null ? kind : `${kind} ${node}`),
        MOVES: ({ cost }) => String(cost.moves),
        CREATED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        BY: 'requestedBy',
        OPERATION: 'operation',
      });
    });

  plan
    .command('show')
    .description('show a plan')
    .argument('<id>')
    .action(async (id: string) => {
      shell.result(await shell.api.get('/plans/{id}', { id }), renderPlan);
    });
}

/** The result of an operation `plan.apply` that succeeded. */
export const outcomeOf = ({ result }: OperationView): PlanOutcome => result as PlanOutcome;

/** Waits for a plan and prints what it did, also when it then fails. */
export async function followPlan(
  shell: Shell,
  operation: OperationView,
  print: (outcome: PlanOutcome) => void,
): Promise<void> {
  const ended = await shell.awaitEnd(operation);
  const outcome = outcomeOf(ended);
  if (ended.result !== null) print(outcome);
  assertSucceeded(ended);
  requireEmptied(outcome, outcome.stays);
}

function requireEmptied(
  { kind, node }: Pick<PlanOutcome, 'kind' | 'node'>,
  stays: PlanOutcome['stays'],
): void {
  const left = stays.filter(({ what, rule }) => what.endsWith(`@${node}`) || rule === 'not-fenced');
  if ((kind !== 'drain' && kind !== 'evacuate') || left.length === 0) return;
  throw new Failure('NodeNotEmpty', `${node} is not empty`, {
    hint: `See what to change with \`drvs plan ${kind} ${node}\`.`,
  });
}

export const unprotectedOption = (): Option =>
  new Option(
    '--allow-unprotected',
    'merge a replicated DRVM that has no other node to go to; it cannot fail over until the node is restored',
  );

export type RestoreMode = (typeof RESTORE_MODES)[number];

export const restoreMode = (): Option =>
  new Option('--mode <mode>', 'move the drained work back, leave it where it is, or rebalance the load')
    .choices(RESTORE_MODES)
    .default('return');
