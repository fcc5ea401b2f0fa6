/**
 * Process slots, after SLOTS of Pessolani et al.: every free slot has one owner, a node forks in the slots that it owns
 * without asking anybody, and it is donated more before they run out.
 *
 *     node (SlotStock)                               primary (registrar, SlotLedger)
 *     fork, fork, … ── births, wantsSlots ─────────▶ PM and VFS enter the children; tops the node's slots up
 *                   ◀─ refused, all slots it owns ── once the followers of the primary have it, too
 *
 * A node has one request in progress, and sends its births until they are acknowledged. Any request may be served twice, also
 * by two primaries: a response says what is so, not what has changed.
 */
import type { Endpoint } from '@drvs/drvmm-core';
import { z } from 'zod';

/** The primary's method for a SlotRequest. */
export const PM_SLOTS = 'pm.slots';

/** Free slots that a node owns at most, and so the forks by which it can be ahead of the primary. */
export const SLOTS_PER_NODE = 64;

const EndpointNumber = z.int().transform((number) => number as Endpoint);

/** The right to make one process, with the names that it will have. */
export const Slot = z.object({ endpoint: EndpointNumber, pid: z.int() });
export type Slot = z.infer<typeof Slot>;

const Birth = z.object({ parent: EndpointNumber, child: EndpointNumber });
export type Birth = z.infer<typeof Birth>;

export const SlotRequest = z.object({
  /** In the order of the forks. */
  births: z.array(Birth).max(SLOTS_PER_NODE),
  wantsSlots: z.boolean(),
});
export type SlotRequest = z.infer<typeof SlotRequest>;

export const SlotResponse = z.object({
  /** Children that must end: the primary has given up their node, or their parents. */
  refused: z.array(EndpointNumber),
  /** All that the node owns now; null: it did not ask. */
  slots: z.array(Slot).nullable(),
});
export type SlotResponse = z.infer<typeof SlotResponse>;
