/** `task.checkMoves` at the primary, for the preview of a drain. */
import { type Localizable, type MoveCheck, reviveMessage } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import { type TaskRecord } from '../../supervisor/state/task-record.js';
import { callPeer } from './peer-methods.js';

/** For all tasks together. */
const TIMEOUT_MS = 20_000;

type TaskCheck = MoveCheck & { pid: number; user: string | undefined };

export async function checkMoves(
  { table, peers }: Parts<'table' | 'peers'>,
  node: string,
): Promise<TaskCheck[]> {
  const deadline = new Deadline(TIMEOUT_MS);
  const checks: TaskCheck[] = [];
  for (const { pid, state, index, identity, record } of table.alive()) {
    if (deadline.hasPassed) break;
    if (state !== 'running' || record.node !== node) continue;
    await callPeer(
      peers,
      index,
      'migration.check',
      { task: identity },
      { timeoutMs: deadline.remainingMs },
    ).then(
      // Only a move shows whether CRIU's earlier refusal still holds.
      ({ obstacle }) => checks.push({ pid, user: record.user, obstacle: obstacle ?? refusalOfCriu(record) }),
      logFailure(`checking whether task ${pid} can move`),
    );
  }
  return checks;
}

const refusalOfCriu = ({ pinned, pinnedText, isRefusedByCriu }: TaskRecord): Localizable | null =>
  pinned !== undefined && isRefusedByCriu ? reviveMessage(pinned, pinnedText) : null;
