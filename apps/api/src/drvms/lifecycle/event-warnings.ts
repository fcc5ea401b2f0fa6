/** Turns the events of a DRVM during an operation into that operation's warnings. Event ids are compared, because the nodes' clocks differ. */

import { type Localizable, type PowerCutCause, powerCutWarning, reviveMessage } from '@drvs/contracts';
import type { OperationContext } from '../../operations/step-executor.js';
import type { Transaction } from '../../platform/database/database.js';

/** What such an operation has in its `params`. */
export async function warningParams(tx: Transaction): Promise<{ afterEvent: string }> {
  const { _max } = await tx.event.aggregate({ _max: { id: true } });
  return { afterEvent: String(_max.id ?? 0) };
}

/** The texts of the events of this kind since the operation was requested. */
export async function warningsDuring(
  tx: Pick<Transaction, 'event'>,
  { drvmId, params }: OperationContext,
  kind: 'guest.power-cut' | 'process.at-risk',
): Promise<Localizable[]> {
  if (typeof params.afterEvent !== 'string') return [];
  const events = await tx.event.findMany({
    where: { id: { gt: BigInt(params.afterEvent) }, drvmId, kind },
    orderBy: { id: 'asc' },
  });
  if (kind !== 'guest.power-cut') return events.map(({ text }) => text);
  return events.map(({ text, data }) => {
    const { guest, cause, seconds } = data as { guest: string; cause: PowerCutCause; seconds?: number };
    return reviveMessage(text, powerCutWarning(guest, cause, seconds));
  });
}
