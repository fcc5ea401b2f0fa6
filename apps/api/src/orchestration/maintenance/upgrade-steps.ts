import { DrvsError, isOlderVersion } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { lockDrvm, onDrvm } from '../../drvms/model/drvm-view.js';
import { readGuestStopMs } from '../../drvms/model/vm-spec.js';
import { requireNothingUnderWay } from '../../drvms/slice-changes/change-records.js';
import type { Node } from '../../gen/client.js';
import { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { isOutdated } from './outdated-containers.js';

/** What the steps of a maintenance ask and do when it is an upgrade. */
@Injectable()
export class UpgradeSteps {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
  ) {}

  async needsDrain(nodeId: string, version: string): Promise<boolean> {
    const slices = await this.database.unrestricted.slice.findMany({
      where: { nodeId },
      select: { containerVersion: true },
    });
    return slices.some((slice) => isOutdated(slice, version));
  }

  async hasNewAgent(id: string, version: string): Promise<boolean> {
    const node = await this.database.unrestricted.node.findUnique({ where: { id } });
    return node !== null && runs(node, version);
  }

  /** Null when the DRVM can be restarted, and needs it. */
  async whyNoRestart(id: string, version: string): Promise<string | null> {
    const drvm = await this.database.unrestricted.drvm.findUnique({
      where: { id },
      select: { wantedState: true, slices: { select: { containerVersion: true, node: true } } },
    });
    if (drvm?.wantedState !== 'running') return 'it is no longer running';
    if (!drvm.slices.some((slice) => isOutdated(slice, version))) return 'its containers are up to date';
    const behind = drvm.slices.find(({ node }) => !runs(node, version));
    return behind ? `${behind.node.name} is down or not upgraded` : null;
  }

  /** The DRVM stays wanted running throughout, so it is started again however this operation ends. */
  restart(actor: Actor, drvmId: string, cause: string): Promise<{ id: string }> {
    return this.database.system(async (tx) => {
      await lockDrvm(tx, drvmId);
      const drvm = await tx.drvm.findUnique({ where: { id: drvmId } });
      if (drvm?.wantedState !== 'running')
        throw new DrvsError('StateConflict', 'the DRVM was stopped meanwhile');
      await requireNothingUnderWay(tx, drvmId, null);
      return this.operations.start(tx, {
        kind: 'drvm.start',
        ...onDrvm(drvm),
        params: { isRestart: true, cause, shutdownMs: await readGuestStopMs(tx, drvm.id) },
        actor,
      });
    });
  }
}

function runs(node: Node, version: string): boolean {
  const state = nodeState(node, 0, Date.now());
  return state !== 'down' && state !== 'off' && !isOlderVersion(node.agentVersion, version);
}
