/** A client attached to the standard streams of a process, as `drvs run` is (docs/using/streams.md). */
import { z } from 'zod';
import type { ContainerContracts } from './method-contract.js';

/** An attached process blocks in `write` while this much of its output is unacknowledged. */
export const OUTPUT_WINDOW_BYTES = 2 * 1_048_576;
/** The run history holds this much of the end of a run's output. */
export const RUN_TAIL_BYTES = 1_048_576;
/** Standard input in one request. */
export const MAX_INPUT_BYTES = 256 * 1024;

/** Where clients upload a program or an input file for one run. */
export const UPLOAD_FOLDER = '/tmp/run';
/** The sticky bit marks a file there as temporary: the DRVM removes it if its client never did. */
export const UPLOAD_MODE = 0o1644;
/** The same for a native program, which must be executable. */
export const EXECUTABLE_UPLOAD_MODE = 0o1755;

export const Attach = z
  .object({
    stdin: z.boolean().default(false).meta({ description: 'Standard input is sent with `PUT …/input`.' }),
    terminals: z
      .array(z.enum(['stdin', 'stdout', 'stderr']))
      .max(3)
      .default([])
      .meta({ description: 'The streams for which `isatty` is true; the others look like pipes.' }),
  })
  .meta({ description: 'The process waits for the client to acknowledge its output, so none is dropped.' });
export type Attach = z.infer<typeof Attach>;

export const OffsetRange = z.object({ start: z.int(), end: z.int() });
export type OffsetRange = z.infer<typeof OffsetRange>;

export const SupersededOutput = z.array(OffsetRange).meta({
  description: 'The parts of the output that a lost run has printed, and that a later run has replaced.',
});

export const InputStatus = z.object({
  nextOffset: z.int().meta({ description: 'Bytes accepted so far. Send the rest again from here.' }),
  closed: z.boolean().meta({ description: 'The input or the process has ended.' }),
});
export type InputStatus = z.infer<typeof InputStatus>;

const Process = z.object({ pid: z.int() });
const Position = Process.extend({ offset: z.int().min(0) });

/** All are served by the primary, and are idempotent. */
export const AttachmentMethods = {
  /** The client has consumed the output before `offset`. `close`: it wants no more, and writes fail with EPIPE. */
  'process.acknowledge': {
    policy: { rights: 'task', retry: 'safe', route: 'primary' },
    params: Position.extend({ close: z.boolean().default(false) }),
    result: z.object({}),
  },
  /** The body is standard input from `offset` on; as much is accepted as fits. `end`: end of file follows it. */
  'process.input': {
    policy: { rights: 'task', retry: 'safe', route: 'primary', feature: 'streamedInput' },
    tags: ['activity', 'routine'],
    params: Position.extend({ end: z.boolean().default(false) }),
    result: InputStatus,
  },
  /** Returns when more input fits, or after some seconds. */
  'process.awaitInputRoom': {
    policy: { rights: 'task', retry: 'safe', route: 'primary', feature: 'streamedInput' },
    tags: ['waits'],
    params: Process,
    result: z.object({}),
  },
  /** Stops waiting for the client, unless it is connected. */
  'process.detach': {
    policy: { rights: 'task', retry: 'safe', route: 'primary' },
    params: Process,
    result: z.object({}),
  },
  /** The body is the next piece of the stored output from `offset` on, or the first that is kept after it. It is empty at the end. */
  'process.readOutput': {
    policy: { rights: 'task', retry: 'safe', route: 'primary', feature: 'logins' },
    tags: ['keepsFiles', 'routine'],
    params: Position,
    result: z.object({ offset: z.number() }),
  },
  /** Stores the body as the output at `offset` of a run from a backup. No task of the DRVM may have had that pid. */
  'process.importOutput': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'logins' },
    tags: ['routine'],
    params: Position.extend({ personId: z.string().optional() }),
    result: z.object({}),
  },
  /** Deletes what the process has printed so far. */
  'process.deleteOutput': {
    policy: { rights: 'task', retry: 'safe', route: 'primary', feature: 'logins' },
    params: Process,
    result: z.object({}),
  },
} as const satisfies ContainerContracts;
