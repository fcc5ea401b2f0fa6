/**
 * The routes to tasks in a slice's namespace. The one with the lowest metric wins:
 *
 *     local      it runs here. Without this route the reverse-path filter also drops what the task sends.
 *     remote     the primary says that it runs on another slice
 *     lingering  it ended here, and its closed sockets are still delivering their data
 *     ended      it ended here, and its device is gone: peers get a reset
 *
 * Any other address is flooded to all peers, so traffic need not wait for a route.
 */
import { MAX_TASKS, taskAddress } from '@drvs/contracts';
import { sliceAddress, TUNNEL, taskDevice, taskRoute } from './addresses.js';
import type { Namespace } from './namespace.js';

const METRICS = { local: 1, remote: 2, lingering: 3, ended: 4 };
/** After this time the slot may be in use on another slice, whose route could arrive late. */
const ENDED_KEPT_MS = 60_000;

const local = (slot: number): string => `${taskRoute(slot)} dev ${taskDevice(slot)} metric ${METRICS.local}`;
const ended = (slot: number): string => `${taskRoute(slot)} dev lo metric ${METRICS.ended}`;
/** Deleting a route that does not exist would stop the batch. */
const ensureDeleted = (route: string): string[] => [`route replace ${route}`, `route delete ${route}`];

export const connectCommands = (slot: number, isConnected: boolean): string[] => [
  ...ensureDeleted(ended(slot)),
  ...(isConnected ? [`route replace ${local(slot)}`] : []),
];

const isMissing = (error: unknown): boolean =>
  /No such (process|device)|Cannot find device/.test((error as Error).message);

export class TaskRoutes {
  /** The next hop by slot. */
  readonly #remote = new Map<number, string>();
  readonly #connected = new Set<number>();
  /** When it ended, by slot. */
  readonly #ended = new Map<number, number>();

  constructor(private readonly namespace: Namespace) {}

  /** Reads what the kernel has. */
  async load(): Promise<void> {
    type Row = { dst: string; gateway: string; metric?: number };
    const rows = await this.namespace.query<Row>('ip', 'route show');
    const slots = new Map(Array.from({ length: MAX_TASKS }, (_, slot) => [taskAddress(slot), slot]));
    this.#remote.clear();
    for (const { dst, gateway, metric } of rows) {
      if (metric === METRICS.local) this.#connected.add(slots.get(dst)!);
      if (metric === METRICS.remote) this.#remote.set(slots.get(dst)!, gateway);
      if (metric === METRICS.ended) this.#ended.set(slots.get(dst)!, performance.now());
    }
  }

  /** @param tasks the container index of each task on another slice, by slot */
  async setRemote(tasks: ReadonlyMap<number, number>): Promise<void> {
    const commands: string[] = [];
    for (const slot of this.#remote.keys()) {
      if (tasks.has(slot)) continue;
      commands.push(`route delete ${taskRoute(slot)} metric ${METRICS.remote}`);
      this.#remote.delete(slot);
    }
    for (const [slot, index] of tasks) {
      const hop = sliceAddress(index);
      if (this.#remote.get(slot) === hop) continue;
      commands.push(
        `route replace ${taskRoute(slot)} via ${hop} dev ${TUNNEL} onlink metric ${METRICS.remote}`,
      );
      if (this.#ended.delete(slot)) commands.push(...ensureDeleted(ended(slot)));
      this.#remote.set(slot, hop);
    }
    try {
      await this.namespace.batch('ip', commands);
    } catch (error) {
      await this.load();
      throw error;
    }
  }

  /** Notes what a task's hook is about to do. */
  expect(slot: number, isConnected: boolean): void {
    if (isConnected) this.#connected.add(slot);
    else this.#connected.delete(slot);
  }

  connect(slot: number): Promise<void> {
    this.#connected.add(slot);
    return this.namespace.batch('ip', connectCommands(slot, true));
  }

  disconnect(slot: number): Promise<void> {
    this.#connected.delete(slot);
    return this.#runIfPresent([`route delete ${local(slot)}`]);
  }

  /** The device stays until the kernel frees the task's namespace, after its last socket. */
  async remove(slot: number): Promise<void> {
    // A disconnected task has moved away, and its peers must see no reset.
    if (!this.#connected.delete(slot)) return;
    this.#ended.set(slot, performance.now());
    await this.#runIfPresent([
      `route replace ${ended(slot)}`,
      `route replace ${taskRoute(slot)} dev ${taskDevice(slot)} metric ${METRICS.lingering}`,
      `route delete ${local(slot)}`,
    ]);
  }

  async #runIfPresent(commands: string[]): Promise<void> {
    await this.namespace.batch('ip', commands).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
  }

  async expire(): Promise<void> {
    const old = [...this.#ended].filter(([, at]) => performance.now() - at > ENDED_KEPT_MS);
    for (const [slot] of old) this.#ended.delete(slot);
    await this.namespace.batch(
      'ip',
      old.flatMap(([slot]) => ensureDeleted(ended(slot))),
    );
  }
}
