/**
 * The order of a task's move, as the primary runs it. It does no I/O of its own.
 *
 *     check ─▶ begin ─▶ transfer ─▶ freeze ─▶ retire ─▶ lock ─▶ commit ─▶ release ─▶ moved
 *       │        └─────────┴──────────┼─────────┴────────┴────────┘          └─▶ lost, if it cannot run on the target
 *       ▼                             ▼
 *     refused            revert at the source ─▶ stayed, or lost if that fails too
 *
 * Never two copies: the target's copy is held until `release`, which follows the end of the source's copy and the commit.
 * The source is reverted only if there was no commit. So a rollback need not wait for a target that is unreachable.
 * No silent loss: the source keeps its checkpoint until the commit, and every other end is returned as `lost`.
 * A streamed task leaves no checkpoint at the source, so from `retire` on a step that fails is repeated before a rollback.
 */

/** A step that throws may have been carried out all the same, except `commit`. */
export interface MoveSteps {
  /** Both nodes check that the move can work, make room, and copy memory ahead if they can. The task runs on. */
  check(): Promise<void>;
  /** Records the move durably, and has the task's init close its link. */
  begin(): Promise<void>;
  /** The source saves the task, which stays frozen; the target restores it, holds it, and compares it with the saved one. */
  transfer(): Promise<void>;
  /** Freezes the tasks that could take its file locks. A rollback frees those again, so the freeze lasts until `release`. */
  freeze(): Promise<void>;
  /** The source confirms that its copy has ended, and has not run since it was saved. */
  retire(): Promise<void>;
  /** The target's copy takes the file locks that the source's has freed. */
  lock(): Promise<void>;
  /** Makes it a task of the target, durably: a later primary continues the copy on the node that the record names. */
  commit(): Promise<void>;
  /** The target lets the task run. */
  release(): Promise<void>;
  /** The source runs the task again, wherever the transfer has stopped. */
  revert(): Promise<void>;
  /** Waits before the `nth` repetition of a failed `retire`, `lock` or `commit`. @returns false to roll back instead */
  mayRepeat(nth: number): Promise<boolean>;
  /** Removes the checkpoint and what else the move has left on that node. Never throws, and does not wait long. */
  discard(node: 'source' | 'target'): Promise<void>;
}

export type MoveOutcome =
  | { kind: 'moved' }
  | { kind: 'refused' | 'stayed'; error: unknown }
  /** `cause` made the move fail, and `error` kept the task from running on that node. */
  | { kind: 'lost'; on: 'source' | 'target'; cause: unknown; error: unknown };

export async function runMove(steps: MoveSteps): Promise<MoveOutcome> {
  try {
    await steps.check();
  } catch (error) {
    await Promise.all([steps.discard('source'), steps.discard('target')]);
    return { kind: 'refused', error };
  }
  try {
    await steps.begin();
    await steps.transfer();
    await steps.freeze();
    for (const step of ['retire', 'lock', 'commit'] as const) await repeated(steps, step);
  } catch (cause) {
    return rollBack(steps, cause);
  }
  try {
    await steps.release();
    return { kind: 'moved' };
  } catch (error) {
    return { kind: 'lost', on: 'target', cause: error, error };
  } finally {
    await Promise.all([steps.discard('source'), steps.discard('target')]);
  }
}

async function repeated(steps: MoveSteps, step: 'retire' | 'lock' | 'commit'): Promise<void> {
  for (let nth = 1; ; nth++) {
    try {
      return await steps[step]();
    } catch (error) {
      if (!(await steps.mayRepeat(nth))) throw error;
    }
  }
}

/** The target's copy goes first, as it may hold file locks that the source's needs. */
async function rollBack(steps: MoveSteps, cause: unknown): Promise<MoveOutcome> {
  await steps.discard('target');
  try {
    await steps.revert();
    return { kind: 'stayed', error: cause };
  } catch (error) {
    return { kind: 'lost', on: 'source', cause, error };
  } finally {
    await steps.discard('source');
  }
}
