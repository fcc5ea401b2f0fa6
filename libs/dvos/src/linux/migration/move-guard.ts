/**
 * Decides whom one move freezes, and for how long.
 *
 *     cause                       who                                          when
 *     file locks                  its owner if the files are private, or all   from `retire` to `commit`
 *     a missed inotify event      its owner for a watch in their home, or all  the whole pause of the next attempt
 */
import { DrvsError } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import type { Freeze } from './freeze.js';
import { EVERYONE, type FreezeScope } from './freeze-scope.js';
import { callPeer, type Result } from './peer-methods.js';
import type { Turns } from './turns.js';

const LOCKS = 'its file locks';
/** A node that takes longer to check its files counts as sharing them. */
const CHECK = { timeoutMs: 10_000 };

interface Cause {
  readonly scope: FreezeScope;
  readonly reason: typeof LOCKS | 'the files that it watches';
}

export class MoveGuard {
  readonly #owner: FreezeScope;
  /** Who could take the task's locks, as far as that is known. It only widens. */
  #contenders: FreezeScope | undefined;
  #forWholePause: Cause | undefined;
  /** The latest freeze of this attempt. */
  #frozen: Cause | undefined;

  constructor(
    private readonly deps: Parts<'peers' | 'table'> & { freeze: Freeze },
    private readonly turns: Turns,
    private readonly task: Task,
  ) {
    this.#owner = task.uid === undefined ? EVERYONE : { uid: task.uid };
  }

  /** For the event of the move. */
  get summary(): string {
    if (this.#frozen === undefined) return '';
    const { scope, reason } = this.#frozen;
    return `, with ${scope === EVERYONE ? 'the' : 'its owner’s'} other tasks frozen for ${reason}`;
  }

  /** At the start of an attempt: waits until the freeze that it is likely to need is possible. */
  async prepare({ holdsLocks }: Result<'migration.prepare'>): Promise<void> {
    this.#frozen = undefined;
    if (holdsLocks && this.#contenders !== EVERYONE)
      this.#contenders = (await this.#areLocksPrivate()) ? this.#owner : EVERYONE;
    const scope = this.#contenders === EVERYONE ? EVERYONE : (this.#forWholePause?.scope ?? this.#contenders);
    if (scope === undefined) return;
    await this.turns.alone(this.task, scope);
    await this.deps.freeze.prepare(scope);
  }

  async beforePause(): Promise<void> {
    if (this.#forWholePause) await this.#freeze(this.#forWholePause);
  }

  /** Before the source frees the task's locks. Privacy is checked while the owner is frozen, and so cannot change it. */
  async beforeHandover(): Promise<void> {
    if (this.#frozen?.scope === EVERYONE) return;
    this.#contenders ??= this.#owner;
    if (this.#contenders !== EVERYONE) {
      if (this.#frozen === undefined) await this.#freeze({ scope: this.#owner, reason: LOCKS });
      if (await this.#areLocksPrivate()) return;
      this.#contenders = EVERYONE;
    }
    await this.end();
    await this.#freeze({ scope: EVERYONE, reason: LOCKS });
  }

  end(): Promise<void> {
    return this.deps.freeze.end(this.task);
  }

  /** Takes from the error of an attempt what the next one must freeze. */
  learn({ details }: DrvsError): void {
    if (details?.missesEvents !== true || this.#forWholePause?.scope === EVERYONE) return;
    const scope = details.isOwnWatch === true ? this.#owner : EVERYONE;
    this.#forWholePause = { scope, reason: 'the files that it watches' };
  }

  async #freeze(cause: Cause): Promise<void> {
    if (!this.turns.tryAlone(this.task, cause.scope)) {
      // The next attempt waits for the other moves before its pause.
      const pinned = 'it holds a file lock that another task could take during the move';
      throw new DrvsError('MigrationFailed', pinned, { details: { pinned } });
    }
    this.#frozen = cause;
    await this.deps.freeze.begin(this.task, cause.scope);
  }

  /** Whether no other account can open the locked files, or has them open from earlier. False if a node cannot tell. */
  async #areLocksPrivate(): Promise<boolean> {
    const { peers, table, freeze } = this.deps;
    const { index, identity: task } = this.task;
    const { account } = task;
    if (account === undefined) return false;
    try {
      const { inodes } = await callPeer(peers, index, 'locks.listPrivate', { task }, CHECK);
      if (inodes === null) return false;
      // A task that is moving may be on its target only.
      const targets = table.alive().flatMap(({ destination }) => destination ?? []);
      const searches = [...new Set([...freeze.nodesOf(EVERYONE), ...targets])].map((each) =>
        callPeer(peers, each, 'locks.findSharer', { account, inodes }, CHECK),
      );
      return (await Promise.all(searches)).every(({ isFound }) => !isFound);
    } catch (error) {
      logFailure(`checking who can take the locks of task ${task.pid}`)(error);
      return false;
    }
  }
}
