import { HomeMoveResult, HomePlace, type RpcPeer } from '@drvs/contracts';
import { z } from 'zod';
import { IMAGE_PATH } from '../../storage/transfer/folder-copy.js';

/** Names one attempt to move the primary. */
const Move = z.object({ move: z.string().min(1).max(64) });
const KeptPath = z
  .string()
  .regex(
    /^(vfs\/metadata|vfs\/data\/[0-9a-f]{2}\/[0-9a-f]{2,14}|vfs\/sums\/[0-9a-f]{1,14}|tty\/\d{1,10}\.\d{1,16}|processes\.jsonl)$/,
  )
  .or(z.string().regex(IMAGE_PATH));
/** `isServing`: the speaker has the files open as the primary. */
const Known = HomePlace.extend({ isServing: z.boolean() });
const Offset = z.number().int().min(0);

/**
 * What the containers of a DRVM say to each other about its primary, over the control lane. Only the present primary may say
 * what begins with `home.` and has a `move`.
 *
 *     present primary                             next primary
 *       receive ────────────────────────────────▶ a folder: empty, or with files of an earlier primary
 *       offer ──────────────────────────────────▶ which of their blocks are right; the rest is sent
 *       part · cut · removed · program … sync ──▶ round after round, while everything runs here
 *       (freeze) part … install ────────────────▶ the state; all of it durable, loaded, servers bound and paused
 *       (commit: its own record, durable)
 *       activate ───────────────────────────────▶ its own record, durable; goes on; notifies all
 */
const SwitchoverMethods = {
  /** Each to each when a session begins, and from the new primary to all: who is the primary. The response says the same. */
  'home.known': { params: Known, result: Known },
  'home.receive': {
    params: Move.extend({ epoch: z.int().min(1), usedBytes: z.number(), linked: z.array(z.int()) }),
    /** `hasFiles`: some are there from an earlier primary; `home.offer` says which parts of them are right. */
    result: z.object({ hasFiles: z.boolean().default(false) }),
  },
  /**
   * The file is that long now. Body: SHA-256 digests of its next blocks (of BLOCK_BYTES, the last one may be shorter) from
   * `offset` on. The response: the numbers of those, from 0 on, that are otherwise there.
   */
  'home.offer': {
    params: Move.extend({ path: KeptPath, size: Offset, offset: Offset }),
    result: z.object({ missing: z.array(z.int().min(0)) }),
  },
  /** Body: bytes of the file from `offset` on. */
  'home.part': { params: Move.extend({ path: KeptPath, offset: Offset }), result: z.object({}) },
  /** The file is that long now. */
  'home.cut': { params: Move.extend({ path: KeptPath, size: Offset }), result: z.object({}) },
  'home.removed': { params: Move.extend({ path: KeptPath }), result: z.object({}) },
  /** Body: the instrumented program. */
  'home.program': { params: Move.extend({ hash: z.string().regex(/^[0-9a-f]{64}$/) }), result: z.object({}) },
  /** What has come so far is on the disk. */
  'home.sync': { params: Move, result: z.object({}) },
  /**
   * Body: PrimaryState as JSON. Returns when it could be the primary at once. With `batches` it is a copy: the primary stays where it is,
   * and sends what it does from the batch after that on (replication).
   */
  'home.install': { params: Move.extend({ batches: z.int().optional() }), result: z.object({}) },
  'home.activate': {
    params: Move.extend({
      requestKey: z.string(),
      bytes: z.number(),
      files: z.int(),
      rounds: z.int(),
      /** Milliseconds since its system calls wait, and since the move began. */
      frozenMs: z.number(),
      sinceMs: z.number(),
    }),
    result: HomeMoveResult,
  },
  'home.callOff': { params: Move, result: z.object({}) },
} as const;
export type SwitchoverMethod = keyof typeof SwitchoverMethods;
export type SwitchoverParams<M extends SwitchoverMethod> = z.output<(typeof SwitchoverMethods)[M]['params']>;
type Result<M extends SwitchoverMethod> = z.output<(typeof SwitchoverMethods)[M]['result']>;

/** One call; the response is checked. */
export async function callSwitchover<M extends SwitchoverMethod>(
  rpc: RpcPeer,
  method: M,
  params: SwitchoverParams<M>,
  options: { body?: Uint8Array; timeoutMs?: number } = {},
): Promise<Result<M>> {
  const { result } = await rpc.call(method, params, options);
  return SwitchoverMethods[method].result.parse(result) as Result<M>;
}

export const handleSwitchover =
  (rpc: RpcPeer) =>
  <M extends SwitchoverMethod>(method: M, work: (params: SwitchoverParams<M>, body: Uint8Array) => unknown) =>
    rpc.handle(method, (params, { body }) =>
      work(SwitchoverMethods[method].params.parse(params) as SwitchoverParams<M>, body),
    );
