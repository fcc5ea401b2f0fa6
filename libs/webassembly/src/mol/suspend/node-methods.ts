/** What the primary asks of each container, its own included, to save and to restore an image. Calls keep their order. */
import { SuspendResult } from '@drvs/contracts';
import { z } from 'zod';

const Nothing = z.object({});
/** Names the arrival of one process in one attempt. */
const Arrival = z.object({ id: z.int() });

export const NodeMethods = {
  /** Ends forking in the node's own slots. Responds when the primary knows all its processes. */
  'image.prepare': { params: Nothing, result: Nothing },
  /** Responds when no process runs. */
  'image.freeze': { params: Nothing, result: Nothing },
  /** Responds when all other containers have taken the frames sent so far. */
  'image.barrier': { params: Nothing, result: Nothing },
  /** Notes the ends of connections and the unreported exits as they are now. */
  'image.capture': { params: Nothing, result: z.object({ framesSent: z.int(), peers: z.int() }) },
  /** Response body: the next bytes of the node's memory file; empty at its end. */
  'image.read': { params: Nothing, result: Nothing },
  /** Response body: SavedNode as JSON. */
  'image.describe': { params: Nothing, result: Nothing },
  /** The processes here will not run again. */
  'image.finish': { params: SuspendResult, result: Nothing },
  /** Frozen processes continue, and those that were arriving are dropped. */
  'image.abort': { params: Nothing, result: Nothing },
  /** Body: a record. Makes room for the process; `hasProgram` false: send that first. */
  'image.expect': { params: Arrival, result: z.object({ hasProgram: z.boolean() }) },
  /** Body: a part of its memory. */
  'image.part': { params: Arrival, result: Nothing },
  /** Body: its final record. `checksum` covers the parts, then this. */
  'image.install': { params: Arrival.extend({ checksum: z.int() }), result: Nothing },
  /** Body: a packed end. */
  'image.adopt': {
    params: z.object({ peer: z.int().nullable(), isReset: z.boolean() }),
    result: Nothing,
  },
  /** The servers are new: announce the devices here to them. */
  'image.announce': { params: Nothing, result: Nothing },
  'image.activate': {
    params: z.object({ processes: z.array(z.tuple([z.int(), z.int(), z.int()])) }),
    result: Nothing,
  },
} as const;

export type NodeMethod = keyof typeof NodeMethods;
export type NodeParams<M extends NodeMethod> = z.infer<(typeof NodeMethods)[M]['params']>;
export type NodeResult<M extends NodeMethod> = z.infer<(typeof NodeMethods)[M]['result']>;

export interface ImageNode {
  readonly index: number;
  readonly name: string;
  call<M extends NodeMethod>(
    method: M,
    params: NodeParams<M>,
    body?: Uint8Array,
  ): Promise<{ result: NodeResult<M>; body: Uint8Array }>;
}

/** As Promise.all, but nothing is still in progress when it rejects. */
export async function allFinished<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
