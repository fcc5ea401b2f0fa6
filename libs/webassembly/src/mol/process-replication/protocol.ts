/**
 * The calls of process replication, over the control lane.
 *
 *     primary ──copy, commit, sync, signals, discard──▶ the node of the process
 *     primary ──expect, recover, drop, list──▶ the backup's node
 *     the node of the process ──program, open, chunk, piece, checkpoint──▶ the backup's node
 *     the node of the process ──failed──▶ primary
 */
import { setTimeout } from 'node:timers/promises';
import { z } from 'zod';
import { ProcessTerms } from '../../abi/process-terms.js';
import { BLOCK_BYTES, PART_BYTES } from '../../wasm/kernel/machine-state.js';
import { CallRange, DepositedChunk, Progress } from './call-ledger.js';

/** Serial number and signal, oldest first. A signal is listed once, with its latest number. */
export const SentSignals = z.array(z.tuple([z.int(), z.int()]));
export type SentSignals = z.infer<typeof SentSignals>;

/** What the process table has on a replicated process. It is replaced, never changed. */
export const ReplicationRow = z.object({
  /** The node from which the process can be recovered; null: none. */
  backup: z.int().nullable(),
  /** It was lost, and is being recovered on the node that the row names. */
  isRecovering: z.boolean(),
  signals: SentSignals,
  /** The sequence number of the latest call by which it has signalled itself. */
  ownKill: z.int().optional(),
});
export type ReplicationRow = z.infer<typeof ReplicationRow>;

const Process = z.object({ endpoint: z.int() });
/** A stream lasts from a full copy until its backup is given up. */
const Stream = Process.extend({ stream: z.string() });
const Size = z.object({ programHash: z.string(), memoryBytes: z.int().min(0) });
const Nothing = z.object({});

export const ReplicationMethods = {
  /** Returns when node `to` has a full copy; calls wait from then until `commit`. `isNew`: also if it had one before. */
  'replication.copy': { params: Process.extend({ to: z.int(), isNew: z.boolean() }), result: Nothing },
  /** The primary's replicas know that this is the backup: calls go on. */
  'replication.commit': { params: Process.extend({ backup: z.int().nullable() }), result: Nothing },
  /** Returns when the backup has the process as it is now, or it has no backup. */
  'replication.sync': { params: Process, result: Nothing },
  'replication.signals': {
    params: Process.extend({ signals: SentSignals }),
    result: z.array(z.object({ signal: z.int(), change: z.enum(['stopped', 'continued']) })),
  },
  /** The process lives elsewhere under `epoch`: an older copy here ends. */
  'replication.discard': { params: Process.extend({ epoch: z.int() }), result: Nothing },
  /** Returns when the process runs here, and has made all the calls that the servers have seen of it. Body: the deposit's entries. */
  'replication.recover': {
    params: Process.extend({
      epoch: z.int(),
      calls: CallRange,
      signals: SentSignals,
      terms: ProcessTerms,
      deposit: DepositedChunk.optional(),
    }),
    result: Nothing,
  },
  /** The node takes a backup of the process from now until `drop`: a copy that was cut off cannot leave one behind. */
  'replication.expect': { params: Process, result: Nothing },
  'replication.drop': { params: Process, result: Nothing },
  /** The processes that have a backup here. */
  'replication.list': { params: Nothing, result: z.array(z.int()) },
  /** Whether the node has the program. Body: nothing, or the instrumented module. */
  'replication.program': { params: z.object({ hash: z.string() }), result: z.object({ has: z.boolean() }) },
  'replication.open': { params: Stream.extend({ ...Size.shape, epoch: z.int() }), result: Nothing },
  /** Body: entries of the log. */
  'replication.chunk': {
    params: Stream.extend({ ...Progress.shape, number: z.int() }),
    result: Nothing,
  },
  /** Body: these blocks of the memory, for the next checkpoint. */
  'replication.piece': {
    params: Stream.extend({
      piece: z.int().min(0),
      blocks: z.array(
        z
          .int()
          .min(0)
          .max(PART_BYTES / BLOCK_BYTES - 1),
      ),
    }),
    result: Nothing,
  },
  /** Body: the record. `next`: the first chunk after it. `isFull`: the memory is zero but for its pieces. */
  'replication.checkpoint': {
    params: Stream.extend({ ...Progress.shape, ...Size.shape, next: z.int(), isFull: z.boolean() }),
    result: Nothing,
  },
  /** Its calls wait: it has no backup yet, or that does not respond or has no room. */
  'replication.failed': { params: Process, result: Nothing },
} as const;
export type ReplicationMethod = keyof typeof ReplicationMethods;
export type Params<M extends ReplicationMethod> = z.infer<(typeof ReplicationMethods)[M]['params']>;
export type Result<M extends ReplicationMethod> = z.infer<(typeof ReplicationMethods)[M]['result']>;

/** Calls a node of the DRVM, this one too. Calls to one node arrive in order. */
export type ReplicationPort = <M extends ReplicationMethod>(
  node: number,
  method: M,
  params: Params<M>,
  options?: { body?: Uint8Array; timeoutMs?: number; signal?: AbortSignal },
) => Promise<Result<M>>;

/** A pause that keeps no process alive. The simulation has its own. */
export type Sleep = (ms: number, signal?: AbortSignal) => Promise<void>;
export const realSleep: Sleep = (ms, signal) => setTimeout(ms, undefined, { signal, ref: false });

/** The code with which a node refuses the order of a primary that it does not know, or not yet. */
export const UNKNOWN_PRIMARY = 'OperationUnderWay';

/** For calls that take as long as a memory needs over a slow link. That a node is gone its link says sooner. */
export const TRANSFER_TIMEOUT_MS = 3_600_000;
