import type { EventWords } from '@drvs/contracts';
import type { Transaction } from '../database/database.js';

/** What an event is about; all null: the whole cluster. */
export interface EventAbout {
  tenantId?: string | null;
  tenant?: string | null;
  drvmId?: string | null;
  drvm?: string | null;
  /** Other DRVMs that the text may name. A member who cannot see one of them does not see the event. */
  drvmIds?: string[];
  nodeId?: string | null;
  node?: string | null;
}

export type NewEvent = EventAbout & EventWords & { at?: Date };

/** What happened, for people. The database announces each on the channel `drvs_event` with its number. */
export function recordEvent(tx: Pick<Transaction, 'event'>, event: NewEvent): Promise<{ id: bigint }> {
  return tx.event.create({ data: event, select: { id: true } });
}

export async function recordEvents(tx: Pick<Transaction, 'event'>, events: NewEvent[]): Promise<void> {
  await tx.event.createMany({ data: events });
}
