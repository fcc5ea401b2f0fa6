import { type ContainerEvent, DrvsError, joinMessages, type LostProcess, msg } from '@drvs/contracts';
import type { Transaction } from '../platform/database/database.js';
import { MAX_LOST_PROCESSES, operationRepository } from './operation.repository.js';

const MAX_COMMAND_LENGTH = 200;
/** In the error message; `drvs op show` lists all. */
const MAX_NAMED = 10;

/**
 * If the event reports a lost process, adds it to every running operation that moves it or changes its DRVM's slices. What
 * an evacuation finds lost on the failed node is not its doing, nor is what a stopped DRVM had lost before its files are moved.
 */
export async function recordLostProcess(
  tx: Transaction,
  drvm: string,
  { kind, drvmId, pid, node, data }: ContainerEvent,
): Promise<void> {
  if (pid === null || data?.lost === undefined) return;
  const command = String(data.command)
    .slice(0, MAX_COMMAND_LENGTH)
    .replace(/[\p{Cc}\p{Cs}]/gu, ' ');
  const lost: LostProcess = {
    drvm,
    pid,
    command,
    node,
    reason: String(data.lost),
    isRestarted: kind === 'process.restarted',
  };
  await operationRepository.addLostProcess(tx, drvmId, lost);
}

/** The error of an operation that has lost processes; null if it has lost none. Locks its row: no loss is added unseen. */
export async function lossOf(tx: Transaction, operationId: string): Promise<DrvsError | null> {
  const [row] = await tx.$queryRaw<{ lost: LostProcess[] }[]>`
    SELECT lost_processes AS lost FROM operation WHERE id = ${operationId}::uuid FOR NO KEY UPDATE`;
  const lost = row?.lost ?? [];
  if (lost.length === 0) return null;
  const count =
    lost.length === 1
      ? msg`1 process was`
      : msg`${lost.length}${lost.length < MAX_LOST_PROCESSES ? '' : msg` or more`} processes were`;
  const named = lost.slice(0, MAX_NAMED).map(({ drvm, pid, node }) => msg`${drvm}/${pid} on ${node}`);
  return new DrvsError(
    'ProcessesLost',
    msg`${count} lost during the operation: ${joinMessages(named, ', ')}${lost.length > MAX_NAMED ? ', …' : ''}`,
    {
      hint: msg`All its steps are done. \`drvs op show ${operationId}\` lists the processes to start again.`,
    },
  );
}
