/**
 * Tells the slices where each task runs and whose it is. A slice gets all routes when it joins, and then numbered changes.
 * It gets all again after a failure or a restart of its agent.
 */
import { isDeepStrictEqual } from 'node:util';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { PeerParams } from '../slice/protocol.js';
import type { Basics } from './kind.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';

/** Starts and exits are gathered for this long: the network floods an unknown address meanwhile. */
const GATHER_MS = 250;
const RETRY_MS = 2_000;

type Route = PeerParams<'slice.route'>['tasks'][number];

interface Recipient {
  readonly index: number;
  /** The slots that have changed since the last message to it. */
  readonly changedSlots: Set<number>;
  readonly messages: SerialQueue;
  /** The message that waits for the one in progress. It will carry all changes made until then. */
  next?: Promise<void>;
  /** Whether the last message succeeded. */
  hasRoutes?: boolean;
  /** The version that it has confirmed. Without one, it cannot take changes. */
  version?: string;
}

export class Routes {
  readonly #bySlot = new Map<number, Route>();
  readonly #recipients = new Map<number, Recipient>();
  readonly #services = new Set<Task>();
  #changeCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly deps: Basics<'claim' | 'places' | 'serviceHosts' | 'signal'> & { table: TaskTable },
  ) {}

  add(index: number): void {
    this.#readTable();
    this.#recipients.set(index, { index, changedSlots: new Set(), messages: new SerialQueue() });
  }

  remove(index: number): void {
    this.#recipients.delete(index);
  }

  /** Updates every slice. Resolves when all have applied the routes or failed. */
  async send(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#readTable();
    await Promise.all(this.#recipients.values().map((recipient) => this.#update(recipient)));
  }

  sendLater(afterMs = GATHER_MS): void {
    this.#timer ??= setTimeout(() => void this.send(), afterMs).unref();
  }

  /**
   * Updates only the slices whose firewalls must know a new task at once: those with tasks of its person, the primary's,
   * which counts outbound connections, and those that may still take its address for another person's. The rest follow later.
   */
  async sendFor(task: Task): Promise<void> {
    const { table, claim } = this.deps;
    const needed = new Set([claim.index, ...table.ofAccount(task.uid).map(({ index }) => index)]);
    const former = this.#bySlot.get(task.slot);
    const urgent = [...this.#recipients.values()].filter(
      ({ index, changedSlots, hasRoutes }) =>
        needed.has(index) || !hasRoutes || changedSlots.has(task.slot) || (former && former.pid !== task.pid),
    );
    this.#note(task);
    // The task may be the first of a new account.
    this.checkServices();
    this.sendLater();
    await Promise.all(urgent.map((recipient) => this.#update(recipient)));
  }

  checkServices(): void {
    const before = this.#changeCount;
    for (const task of this.#services) {
      if (task.state === 'ended' || task.state === 'lost') this.#services.delete(task);
      else this.#note(task);
    }
    if (this.#changeCount > before) this.sendLater(0);
  }

  #readTable(): void {
    const { table } = this.deps;
    for (const { pid, slot } of this.#bySlot.values()) {
      const state = table.find(pid)?.state ?? 'ended';
      if (state === 'ended' || state === 'lost') this.#change(slot, undefined);
    }
    for (const task of table.alive()) if (task.state !== 'lost') this.#note(task);
  }

  #note(task: Task): void {
    const { pid, slot, index, uid } = task;
    const { service } = task.record;
    const known = this.#bySlot.get(slot);
    const clientUids = service ? this.deps.serviceHosts?.clientUidsOf(task) : undefined;
    if (service) this.#services.add(task);
    if (known?.pid !== pid || known.index !== index || !isDeepStrictEqual(known.clientUids, clientUids))
      this.#change(slot, { pid, slot, index, uid, ...(service && { service, clientUids }) });
  }

  #change(slot: number, route: Route | undefined): void {
    if (route) this.#bySlot.set(slot, route);
    else this.#bySlot.delete(slot);
    this.#changeCount++;
    for (const { changedSlots } of this.#recipients.values()) changedSlots.add(slot);
  }

  #update(recipient: Recipient): Promise<void> {
    recipient.next ??= recipient.messages.run(async () => {
      recipient.next = undefined;
      if (recipient.hasRoutes && recipient.changedSlots.size === 0) return;
      try {
        await this.#transmit(recipient);
        recipient.hasRoutes = true;
      } catch (error) {
        Object.assign(recipient, { hasRoutes: false, version: undefined });
        logFailure(`routing on ${this.deps.places.nameOf(recipient.index)}`)(error);
        this.sendLater(RETRY_MS);
      }
    });
    return recipient.next;
  }

  async #transmit(recipient: Recipient): Promise<void> {
    const { places, claim, signal } = this.deps;
    const { index, changedSlots, version: base } = recipient;
    if (signal.aborted || this.#recipients.get(index) !== recipient) return;
    const version = `${claim.term}.${this.#changeCount}`;
    const slots = [...changedSlots];
    changedSlots.clear();
    const held = await (base === undefined
      ? places.sendRoutes?.(index, { version, tasks: [...this.#bySlot.values()] })
      : places.sendRouteChanges?.(index, {
          base,
          version,
          tasks: slots.flatMap((slot) => this.#bySlot.get(slot) ?? []),
          freedSlots: slots.filter((slot) => !this.#bySlot.has(slot)),
        }));
    recipient.version = held?.version === version ? version : undefined;
    if (base !== undefined && recipient.version === undefined) await this.#transmit(recipient);
  }
}
