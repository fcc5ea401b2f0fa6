import { MAX_DESCENDANTS, type ProcessEntry, type ProcessTable } from '../servers/pm/table.js';
import { SLOTS_PER_NODE, type SlotRequest, type SlotResponse } from './protocol.js';

/** Free slots that nodes share equally; more than 64 nodes own fewer than SLOTS_PER_NODE each. */
const SHARED_SLOTS = 4_096;

export interface Registry {
  readonly table: ProcessTable;
  /** How many the DRVM has. */
  readonly nodes: number;
  /** Milliseconds since 1970. */
  readonly now: number;
  /** Gives a child, which has its row, all else that it inherits. */
  onBorn(child: ProcessEntry, parent: ProcessEntry): void;
}

/** The primary's side of the protocol (protocol.ts): enters the children that node `index` has forked, and donates slots to it. */
export function register(
  { table, nodes, now, onBorn }: Registry,
  index: number,
  request: SlotRequest,
): SlotResponse {
  const { slots } = table;
  for (const birth of request.births) {
    const slot = slots.redeem(index, birth.child);
    if (slot === null) continue;
    const parent = table.byEndpoint(birth.parent);
    if (parent === undefined) slots.release(slot.endpoint);
    else {
      const { command, programHash, isPlaced } = parent;
      onBorn(table.addIn(slot, { command, programHash, index, isPlaced, startedAt: now }, parent), parent);
    }
  }
  const refused = request.births.map(({ child }) => child).filter((child) => !table.byEndpoint(child));
  if (!request.wantsSlots) return { refused, slots: null };
  const share = Math.min(SLOTS_PER_NODE, Math.floor(SHARED_SLOTS / nodes));
  // Even if one family forks in all donated slots, it is within its limit.
  const spare = MAX_DESCENDANTS - table.size - slots.donated;
  slots.donate(index, Math.max(0, Math.min(spare, share - slots.ownedBy(index).length)));
  return { refused, slots: [...slots.ownedBy(index)] };
}
