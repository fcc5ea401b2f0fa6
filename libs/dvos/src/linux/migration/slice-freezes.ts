/** A slice's part in the freezes of freeze.ts. Each is named by the pid of the task that moves. */
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { Agent } from '../../supervisor/slice/agent.js';
import { type FreezeScope, overlap } from './freeze-scope.js';

export class SliceFreezes {
  readonly #scopes = new Map<number, FreezeScope>();
  /** In order, also across a restart of the agent. */
  readonly #requests = new SerialQueue();

  /** @param persist repeats a request until the agent responds */
  constructor(
    private readonly agent: Agent,
    private readonly persist: (request: () => Promise<unknown>) => Promise<unknown>,
  ) {}

  has(pid: number): boolean {
    return this.#scopes.has(pid);
  }

  /** The primary's freezes never overlap. So one that does has missed its thaw, which would later undo this freeze. */
  async freeze(except: number, scope: FreezeScope): Promise<Record<string, never>> {
    const thawing = [...this.#scopes].flatMap(([pid, other]) =>
      overlap(scope, other) ? this.thaw(pid) : [],
    );
    this.#scopes.set(except, scope);
    await Promise.all([
      ...thawing,
      this.#requests.run(() => this.agent('slice.freeze', { except, ...scope })),
    ]);
    return {};
  }

  async thaw(except: number): Promise<Record<string, never>> {
    const scope = this.#scopes.get(except);
    if (this.#scopes.delete(except))
      await this.#requests.run(() => this.persist(() => this.agent('slice.thaw', { except, ...scope })));
    return {};
  }

  async thawAllBut(isInForce: (pid: number) => boolean): Promise<void> {
    await Promise.all([...this.#scopes.keys()].flatMap((pid) => (isInForce(pid) ? [] : this.thaw(pid))));
  }
}
