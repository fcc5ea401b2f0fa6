import { AgentWorld } from './agent-process.js';

/** One agent for those cases of a file that neither end it nor need settings of their own. */
export class SharedWorld {
  #world: AgentWorld | null = null;

  async get(): Promise<AgentWorld> {
    this.#world ??= await AgentWorld.connected();
    return this.#world;
  }

  /** After each case: the shared agent is left without DRVMs, and any other is disposed of. */
  async release(world: AgentWorld): Promise<void> {
    if (world !== this.#world) return world[Symbol.asyncDispose]();
    const { api } = world;
    for (const { drvmId } of (await api.call('drvm.list', {})).result)
      await api.call('drvm.delete', { drvmId }, { timeoutMs: 60_000 });
    api.events.length = 0;
  }

  async close(): Promise<void> {
    await this.#world?.[Symbol.asyncDispose]();
  }
}
