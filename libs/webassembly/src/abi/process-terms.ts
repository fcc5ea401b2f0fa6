import { z } from 'zod';

/** Null: as much as there is. The soft one is kept to; a process may raise it as far as the hard one. */
const Limit = z.object({ soft: z.number().nullable(), hard: z.number().nullable() });
export type Limit = z.infer<typeof Limit>;

/**
 * On what terms a process runs: its share, its nodes and its limits. A child begins with its parent's, and they go with the
 * process from node to node.
 */
export const ProcessTerms = z.object({
  /** -20 (most of the CPU) to 19 (least), as in POSIX. */
  nice: z.int().min(-20).max(19),
  /** Indexes of the nodes where the DVOS may have it; null: any. */
  nodes: z.array(z.int()).nullable(),
  /** Seconds of CPU, bytes of its memory, open files, and processes: of its user, or for root those of its `origin`. */
  limits: z.object({ cpu: Limit, memory: Limit, files: Limit, processes: Limit }),
  /** The memory that all processes with this `uid` here may have together on each node. */
  quota: z.object({ uid: z.int(), bytes: z.number() }).optional(),
  /** It belongs to a console that was opened when memory had run out, and may use RESERVE_BYTES. */
  hasReserve: z.boolean().optional(),
  /** It has a backup on another node, and goes on there when its own is lost. */
  isReplicated: z.boolean().optional(),
});
export type ProcessTerms = z.infer<typeof ProcessTerms>;
export type LimitName = keyof ProcessTerms['limits'];

/** Memory beyond a node's limit for programs, out of the DVOS's own part: enough for a shell, `ps` and `kill`. */
export const RESERVE_BYTES = 16 * 1024 * 1024;

export const reserveOf = (terms?: ProcessTerms): number => (terms?.hasReserve ? RESERVE_BYTES : 0);

const NO_LIMIT: Limit = { soft: null, hard: null };

export const DEFAULT_TERMS: ProcessTerms = {
  nice: 0,
  nodes: null,
  limits: { cpu: NO_LIMIT, memory: NO_LIMIT, files: NO_LIMIT, processes: NO_LIMIT },
};

/** POSIX's RLIMIT_* by Linux's numbers. */
export const LIMIT_NAMES: ReadonlyMap<number, LimitName> = new Map([
  [0, 'cpu'],
  [6, 'processes'],
  [7, 'files'],
  [9, 'memory'],
]);

/** What it may have now. */
export const softLimitOf = ({ limits }: ProcessTerms, name: LimitName): number =>
  limits[name].soft ?? Number.POSITIVE_INFINITY;
