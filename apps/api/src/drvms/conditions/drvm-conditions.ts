import { NODE_DOWN_AFTER_MS, reviveMessage } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { PRESENT } from '../../platform/resources/parking.js';
import { CHANGING_DRVM, lockDrvm } from '../model/drvm-view.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { drvmCondition, type SliceCondition } from './drvm-condition.js';

/** Keeps each DRVM's state in the ledger true to what its nodes report. */
@Injectable()
export class DrvmConditions {
  constructor(private readonly database: Database) {}

  /** Judges these DRVMs again. One with an operation under way is left alone: its state is the operation's to say. */
  async refresh(drvmIds: readonly string[]): Promise<void> {
    for (const drvmId of new Set(drvmIds)) await this.database.system((tx) => this.refreshOne(tx, drvmId));
  }

  async refreshOne(tx: Transaction, drvmId: string): Promise<void> {
    // What is read of it in several statements must be of one moment: an operation may just be ending.
    await lockDrvm(tx, drvmId, 'NO KEY UPDATE');
    const drvm = await tx.drvm.findUnique({
      where: { id: drvmId },
      include: {
        tenant: { select: { name: true } },
        slices: {
          where: { ...PRESENT, containerState: { not: 'parked' } },
          include: { node: { select: { name: true, lastSeenAt: true } } },
          orderBy: { index: 'asc' },
        },
        operations: { where: CHANGING_DRVM, select: { id: true }, take: 1 },
        sliceChanges: { where: { endedAt: null }, select: { id: true }, take: 1 },
      },
    });
    if (!drvm || drvm.operations.length > 0 || drvm.sliceChanges.length > 0 || drvm.state === 'creating')
      return;
    const downSince = Date.now() - NODE_DOWN_AFTER_MS;
    const slices = drvm.slices.map(
      ({ node, index, containerState, containerDetail, containerDetailText, isStorageLost }) => ({
        detail: reviveMessage(containerDetail, containerDetailText),
        isStorageLost,
        node: node.name,
        index,
        condition:
          (node.lastSeenAt ?? new Date(0)).getTime() < downSince
            ? 'lost'
            : (containerState as SliceCondition),
      }),
    );
    const { state, detail, detailText } = drvmCondition(drvm.wantedState, slices);
    if (state === drvm.state && detail === drvm.detail) return;
    await drvmRepository.setState(tx, drvmId, { state, detail, detailText });
    if (state === drvm.state) return;
    const off = slices.filter(({ condition }) => condition !== 'running').map(({ node }) => node);
    await recordEvent(tx, {
      kind: `drvm.${state}`,
      ...aboutDrvm(drvm),
      text: detail ? `${drvm.name} is ${state}: ${detail}` : `${drvm.name} is ${state}`,
      data: { nodes: off.join(', ') },
    });
  }
}
