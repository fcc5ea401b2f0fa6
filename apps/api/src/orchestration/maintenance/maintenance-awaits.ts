import type { Operation, OperationStep } from '../../gen/client.js';
import { maintenanceSteps } from './maintenance-steps.js';
import { type MaintainedNode, maintenanceOf, WorkConfirmations } from './maintenance-work.js';

/** The nodes on which an operation waits for work to be confirmed. */
export function awaitedOf(
  operation: Pick<Operation, 'kind' | 'state' | 'params' | 'answers'> & {
    steps: readonly Pick<OperationStep, 'position' | 'state'>[];
  },
): MaintainedNode[] {
  if (operation.kind !== 'node.maintain' || operation.state !== 'running') return [];
  const maintenance = maintenanceOf(operation.params);
  if (maintenance?.work.kind !== 'wait') return [];
  const confirmations = WorkConfirmations.parse(operation.answers);
  const underWay = new Set(
    operation.steps.filter(({ state }) => state === 'running').map(({ position }) => position),
  );
  return maintenanceSteps(maintenance)
    .filter(({ action, position }) => action === 'maintain-work' && underWay.has(position))
    .flatMap(({ nodes }) => nodes)
    .filter(({ id }) => !(id in confirmations));
}
