import { DiskBrakes } from '@drvs/contracts';
import { DiskBrake } from './disk-brake.js';
import { Task } from './task.js';

/** The disk brakes of a slice: one on all of its tasks, and one for each owner who is over their limit. */
export class SliceBrakes {
  readonly #all: DiskBrake;
  readonly #ofOwners = new Map<number, DiskBrake>();
  /** By owner. */
  #orders = new Map<number, DiskBrakes['owners'][number]>();
  #pauseSerial: number | undefined;

  constructor(private readonly tasks: () => readonly Task[]) {
    this.#all = new DiskBrake(tasks);
  }

  set({ all, pause, owners, roomBytes }: DiskBrakes): void {
    const orders = new Map(owners.map((order) => [order.owner, order]));
    for (const [owner, brake] of this.#ofOwners) {
      if (orders.has(owner)) continue;
      brake.set(undefined);
      this.#ofOwners.delete(owner);
    }
    this.#orders = orders;
    if (all === undefined && pause?.serial !== this.#pauseSerial) this.#all.set(undefined);
    this.#pauseSerial = pause?.serial;
    if (all === undefined && pause) this.#all.set(0, undefined, pause.afterBytes);
    else this.#all.set(all);
    for (const { owner, round, notice } of owners) {
      if (!this.#ofOwners.has(owner) && this.#tasksOf(owner).length > 0)
        this.#ofOwners.set(owner, new DiskBrake(() => this.#tasksOf(owner)));
      this.#ofOwners.get(owner)?.set(round, notice);
    }
    for (const brake of [this.#all, ...this.#ofOwners.values()]) brake.setRoom(roomBytes);
  }

  hasStopped(task: Task): boolean {
    return [this.#all, ...this.#ofOwners.values()].some((brake) => brake.hasStopped(task));
  }

  #tasksOf(owner: number): Task[] {
    const { uid, pids } = this.#orders.get(owner)!;
    return this.tasks().filter(
      ({ identity }) => identity.account?.uid === uid || pids.includes(identity.pid),
    );
  }
}
