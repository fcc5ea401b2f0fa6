/** The agent's copy of the primary's routes (supervisor/primary/routes.ts). An agent that has restarted gets them all again. */
import type { PeerParams, PeerResult } from '../../supervisor/slice/protocol.js';
import type { SliceResources } from './slice-resources.js';
import { nameServices, nameTasks } from './task-names.js';

type Routes = PeerParams<'slice.route'>;
type HeldRoutes = PeerResult<'slice.route'>;

export class RouteTable {
  readonly #bySlot = new Map<number, Routes['tasks'][number]>();
  #version: string | undefined;

  constructor(private readonly slice: Pick<SliceResources, 'folder' | 'network'>) {}

  replace(routes: Routes): Promise<HeldRoutes> {
    this.#bySlot.clear();
    return this.#add(routes);
  }

  async change({ base, freedSlots, ...routes }: PeerParams<'slice.changeRoutes'>): Promise<HeldRoutes> {
    if (base !== this.#version) return { version: this.#version };
    for (const slot of freedSlots) this.#bySlot.delete(slot);
    return this.#add(routes);
  }

  async #add({ tasks, version }: Routes): Promise<HeldRoutes> {
    this.#version = version;
    for (const task of tasks) this.#bySlot.set(task.slot, task);
    nameTasks(this.slice.folder.hosts, tasks);
    const all = [...this.#bySlot.values()];
    nameServices(this.slice.folder.hosts, all);
    await this.slice.network.route(all);
    return { version };
  }
}
