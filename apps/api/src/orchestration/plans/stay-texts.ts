/** The translatable texts that say what stays on a node, and why. */
import {
  type Localizable,
  msg,
  type PlanRejectionView,
  type ProcessRow,
  reviveMessage,
} from '@drvs/contracts';
import { listTasks } from '@drvs/policy';

const MAX_COMMAND_LENGTH = 60;

export const commandWith = (command: string, reason: Localizable): Localizable =>
  msg`${command.slice(0, MAX_COMMAND_LENGTH)}: ${reason}`;

export const nameTasks = <Row extends Pick<ProcessRow, 'pid' | 'command'>>(
  rows: readonly Row[],
  reasonOf: (row: Row) => Localizable,
): Localizable => listTasks(rows, (row) => commandWith(row.command, reasonOf(row)));

export const nameWith = (what: string, reason: Localizable): Localizable => msg`${what} (${reason})`;

export const reasonIn = (stay: Pick<PlanRejectionView, 'reason' | 'reasonText'>): Localizable =>
  reviveMessage(stay.reason, stay.reasonText);

export const nameStay = (stay: PlanRejectionView): Localizable => nameWith(stay.what, reasonIn(stay));
