/** What the primary asks of the slices to move, save and resume a task. `id` names one attempt on all nodes. */
import {
  CheckpointFile,
  CheckpointServices,
  FlagFor05,
  TaskIdentity,
  TaskProfile,
  WantedFiles,
} from '@drvs/contracts';
import { z } from 'zod';
import { PeerMethods, peerProtocol } from '../../supervisor/slice/protocol.js';

const Attempt = z.object({ id: z.uuid() });
const OfTask = Attempt.extend({ task: TaskIdentity });
const Done = z.object({});

const MigrationMethods = {
  ...PeerMethods,
  'migration.check': CheckpointServices['checkpoint.check'],
  'locks.listPrivate': CheckpointServices['locks.listPrivate'],
  'locks.findSharer': CheckpointServices['locks.findSharer'],
  'migration.prepare': {
    params: OfTask.extend({ mayStream: z.boolean().optional(), freezesLate: FlagFor05 }),
    result: TaskProfile.extend({ canFreezeLate: FlagFor05 }),
  },
  'migration.reserve': { params: OfTask.extend({ profile: TaskProfile }), result: Done },
  /**
   * After `migration.reserve`: the target fetches the memory of the running task from `source`, as the checkpoint `parent`.
   * Both nodes can repeat that for the `dirtyBytes` written since.
   */
  'migration.preCopy': {
    params: Attempt.extend({ source: z.int(), parent: z.uuid(), profile: TaskProfile }),
    result: z.object({ bytes: z.number(), dirtyBytes: z.number() }),
  },
  /** Like `migration.send`, for that. */
  'migration.sendMemory': {
    params: Attempt.extend({
      parent: z.uuid(),
      expectedBytes: z.int().min(0).optional(),
      acceptsGmac: FlagFor05,
    }),
    result: z.array(CheckpointFile),
  },
  'migration.measureDirty': { params: Attempt, result: CheckpointServices['checkpoint.measureDirty'].result },
  /** The target fetches the task from `source`, restores it and holds it. The source keeps its file locks until `migration.retire`. */
  'migration.receive': {
    params: Attempt.extend({ source: z.int(), defersLocks: FlagFor05 }),
    result: z.object({ bytes: z.number(), awaitsLocks: z.boolean().optional() }),
  },
  /** Target to source, which saves the task. Chunks: see image-stream.ts. */
  'migration.send': {
    params: Attempt.extend({
      wantedFiles: WantedFiles.optional(),
      defersLocks: FlagFor05,
      keepsIdentity: FlagFor05,
      acceptsGmac: FlagFor05,
    }),
    result: z.array(CheckpointFile),
  },
  /** The source ends its frozen copy. */
  'migration.retire': { params: Attempt, result: Done },
  /** After that, if the target `awaitsLocks`: its held copy takes them. */
  'migration.lock': { params: Attempt, result: Done },
  /** The source restores the copy that it has ended, and holds it until `migration.revert`. */
  'migration.restore': { params: Attempt, result: Done },
  'migration.release': { params: Attempt, result: Done },
  'migration.progress': { params: Attempt, result: CheckpointServices['checkpoint.progress'].result },
  'migration.revert': { params: Attempt, result: CheckpointServices['checkpoint.revert'].result },
  /** Does nothing if the task was removed from the node since, so a late one cannot hit a later copy. */
  'migration.discard': { params: Attempt.extend({ withTask: z.boolean() }), result: Done },
  /** After `migration.prepare`: saves the task, which runs on. Its pages may be written to the pool already. */
  'checkpoint.save': { params: Attempt, result: Done },
  /** The same, but it stays frozen until `migration.retire` or `migration.revert`. */
  'checkpoint.freeze': {
    params: Attempt,
    result: z.object({ bytes: z.number(), holdsLocks: z.boolean().optional() }),
  },
  /** Completes the checkpoint in the pool, and reads it back. */
  'checkpoint.store': { params: Attempt, result: Done },
  /** Like `migration.reserve`, for the stored checkpoint `stored`. */
  'checkpoint.reserve': { params: OfTask.extend({ stored: z.uuid() }), result: Done },
  /** Like `migration.receive`, from the pool. */
  'checkpoint.load': {
    params: Attempt.extend({
      stored: z.uuid(),
      isLate: z.boolean().optional(),
      unchangedSinceMs: z.number().optional(),
    }),
    result: CheckpointServices['checkpoint.restore'].result.pick({ warning: true }),
  },
} as const;

export type Method = keyof typeof MigrationMethods;
export type Params<M extends Method> = z.output<(typeof MigrationMethods)[M]['params']>;
export type Result<M extends Method> = z.output<(typeof MigrationMethods)[M]['result']>;

export const { callPeer, servePeers } = peerProtocol(MigrationMethods);
