import { type PowerState, reviveMessage, textFields } from '@drvs/contracts';
import type { NodePower } from '../../gen/client.js';
import { isReadOff, type PowerRecord } from './power-state.js';

/** The state machine's record as the ledger keeps it. */
export function recordOf(row: NodePower): PowerRecord {
  return {
    state: row.state as PowerState,
    sinceMs: row.since.getTime(),
    lookedAtMs: row.lookedAt.getTime(),
    leftMs: row.leftMs,
    attempts: row.attempts,
    failures: row.failures,
    ...textFields('reason', reviveMessage(row.reason, row.reasonText)),
    isReadOff: isReadOff(row) || undefined,
  };
}
