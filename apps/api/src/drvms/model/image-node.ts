import { capabilitiesOf, DrvsError, msg } from '@drvs/contracts';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { primarySliceOf } from './primary-slice.js';
import { isReplicated } from './protection.js';

interface SuspendableDrvm {
  name: string;
  dvos: string;
  replicas: number;
  homeIndex: number;
  suspendedAt: Date | null;
  slices: readonly { index: number; node: { name: string } & Parameters<typeof nodeState>[0] }[];
}

/** Whether the DRVM is suspended, and only its primary's node has the image. */
export const isImageOnPrimary = ({
  dvos,
  suspendedAt,
}: Pick<SuspendableDrvm, 'dvos' | 'suspendedAt'>): boolean =>
  suspendedAt !== null && !capabilitiesOf(dvos).pooledFiles;

/** Before any container of a suspended DRVM starts: without the node that has the image, the replicas would only wait. */
export function requireImageNode(drvm: SuspendableDrvm): void {
  if (!isImageOnPrimary(drvm)) return;
  const { name } = drvm;
  const { node } = primarySliceOf(drvm);
  if (!['down', 'off'].includes(nodeState(node, 0, Date.now()))) return;
  throw new DrvsError(
    'StateConflict',
    msg`the programs of ${name} are saved on ${node.name}, which is not up`,
    {
      hint: isReplicated(drvm)
        ? msg`Resume it when that node is back, or give its programs up: \`drvs drvm start ${name} --discard-programs\`.`
        : 'Bring that node back: it also has the only copy of the files.',
    },
  );
}
