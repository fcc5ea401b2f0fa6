/**
 * The memory that a primary needs for tasks, connections and consoles. The supervisor's own part of a slice covers a number
 * of each. In a `linux` DRVM, further ones take from the primary's slice, as a task outside the job queue does.
 */
import { DrvsError, type Localizable, MAX_TASKS, msg } from '@drvs/contracts';
import { type Claim, fitsShare, shareUsedUp, withReserve } from '../../driver/fair-share.js';
import type { StreamTable } from '../interactive/stream-table.js';
import type { Basics } from './kind.js';
import type { TaskTable } from './task-table.js';

const KIB = 1_024;
/** The limits of one person, and of a whole `vm` DRVM. */
const PERSONAL_LIMITS = { connections: 384, consoles: 64 };
/** `bytes` is the cost of one, with full buffers for a connection or console. The API takes console numbers up to 999. */
export const PRIMARY_LOADS = {
  tasks: { covered: 512, max: MAX_TASKS, bytes: 32 * KIB },
  connections: { covered: withReserve(PERSONAL_LIMITS.connections), max: 8_000, bytes: 80 * KIB },
  consoles: { covered: withReserve(PERSONAL_LIMITS.consoles), max: 800, bytes: 1_280 * KIB },
};

type Load = keyof typeof PRIMARY_LOADS;
type Limited = keyof typeof PERSONAL_LIMITS;

const bytesOf = (load: Load, count: number): number =>
  Math.max(0, count - PRIMARY_LOADS[load].covered) * PRIMARY_LOADS[load].bytes;

export class PrimaryMemory {
  constructor(
    private readonly deps: Basics<'unusedBytes'> & { table: TaskTable; connections: StreamTable },
  ) {}

  /** What the primary needs beyond the supervisor's own part of its slice. */
  get extraBytes(): number {
    const { table, connections, unusedBytes } = this.deps;
    if (unusedBytes === undefined) return 0;
    return (
      bytesOf('tasks', table.aliveCount) +
      bytesOf('connections', connections.count) +
      bytesOf('consoles', table.withScreens().length)
    );
  }

  /** @param uid undefined for the shared account. @throws DrvsError unless that account may open one more beside `held` */
  requireRoom(load: Limited, held: readonly Claim[], uid: number | undefined): void {
    const { covered, max, bytes } = PRIMARY_LOADS[load];
    if (fitsShare(covered, held, { uid })) return;
    const { unusedBytes } = this.deps;
    const code = load === 'connections' ? 'TooManyRequests' : 'InsufficientResources';
    const name: Localizable = load === 'connections' ? msg`connections` : msg`consoles`;
    const hasOwnLimit =
      uid !== undefined && held.filter((each) => each.uid === uid).length >= PERSONAL_LIMITS[load];
    if (unusedBytes === undefined || hasOwnLimit || !fitsShare(max, held, { uid })) {
      if (uid !== undefined) throw shareUsedUp(code, name);
      throw new DrvsError(code, msg`the DRVM has ${held.length} ${name} already`, {
        hint: 'Close some of them.',
      });
    }
    const affordable = Math.max(covered, held.length) + Math.floor(unusedBytes() / bytes);
    if (fitsShare(affordable, held, { uid })) return;
    throw new DrvsError(code, msg`the slice of the DRVM's primary has no memory left for more ${name}`, {
      hint: 'Close some of them, or add memory with `drvs drvm resize`.',
    });
  }
}
