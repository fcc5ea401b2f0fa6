import {
  isTooOld,
  type MaintenanceOutcome,
  type NodeView,
  type OperationView,
  type UpgradeNodeView,
  type UpgradePlanView,
  type UpgradeRestartView,
} from '@drvs/contracts';
import { renderDrained, renderRestored } from './plan-text.js';
import { renderColumns } from './table.js';

const ACTIONS: Record<UpgradeNodeView['action'], string> = {
  none: 'nothing',
  drain: 'drain, replace the agent, restore',
  'in-place': 'replace the agent; its containers keep running',
  skip: 'left out until it is up',
};

export const versionsOf = ({
  agentVersion,
  containerVersions,
}: Pick<NodeView, 'agentVersion' | 'containerVersions'>): string =>
  containerVersions.length === 0
    ? agentVersion
    : `${agentVersion} (containers ${containerVersions.join(', ')})`;

export const hasWork = ({ nodes, restarts, operation }: UpgradePlanView): boolean =>
  operation !== null ||
  restarts.length > 0 ||
  nodes.some(({ action }) => action === 'drain' || action === 'in-place');

export const renderRestarts = (restarts: UpgradeRestartView[]): string =>
  `Only a restart can upgrade these DRVMs. It ends their programs and keeps their files.\n\n${renderColumns(restarts, { DRVM: 'drvm', DEPARTMENT: 'tenant', PROCESSES: 'processes', REASON: 'reason' })}`;

export function renderUpgradePlan(plan: UpgradePlanView): string {
  const { version, nodes, restarts } = plan;
  if (!hasWork(plan) && nodes.every(({ action }) => action === 'none'))
    return `The API runs ${version}, and no agent or container is older.\n`;
  const table = renderColumns(nodes, {
    NODE: 'name',
    STATE: 'state',
    VERSION: versionsOf,
    PLAN: ({ agentVersion, action }) =>
      isTooOld(agentVersion, version)
        ? `too old for a rolling upgrade: stop its containers, and install ${version}`
        : ACTIONS[action],
  });
  const restartsPart = restarts.length > 0 ? [renderRestarts(restarts)] : [];
  return [`The API runs ${version}.\n`, table, ...restartsPart, ...nextStep(plan)].join('\n');
}

function nextStep(plan: UpgradePlanView): string[] {
  if (plan.operation !== null)
    return [`The upgrade ${plan.operation} is unfinished. To resume it: drvs upgrade --apply\n`];
  if (!hasWork(plan)) return [];
  return plan.restarts.length > 0
    ? ['To apply this plan: drvs upgrade --apply --restart (or --no-restart)\n']
    : ['To apply this plan: drvs upgrade --apply\n'];
}

export function renderUpgraded(
  nodes: MaintenanceOutcome['nodes'],
  steps: OperationView['steps'],
  after: UpgradePlanView,
): string {
  const upgraded = nodes.map(
    ({ node, drained, restored }) =>
      `${drained ? renderDrained(drained) : ''}${drained && restored ? renderRestored(restored) : ''}${node} runs ${after.version}\n`,
  );
  const restarted = steps
    .filter(({ name }) => name.startsWith('restart '))
    .map(({ name, state }) => `${name}: ${state}\n`);
  return `${[...upgraded, ...restarted].join('')}\n${renderUpgradePlan(after)}`;
}
