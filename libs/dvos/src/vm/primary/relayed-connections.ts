/**
 * The open connections that the primary's router has made to a guest. They end when the primary moves, so a move waits for
 * the short ones, and is refused while a forwarded one lasts. Anybody can open a published one, so that prevents no move.
 */

import type { EventEmitter } from 'node:events';
import { type Localizable, msg } from '@drvs/contracts';
import { Deadline, poll } from '@drvs/drvmm-core/async';

/** Other requests to the DRVM wait as long as a move of the primary does. */
const SHORT_MS = 10_000;
const CHECK_EVERY_MS = 20;

export interface RelayedTarget {
  readonly port: number;
  readonly isPublic?: boolean;
}

export class RelayedConnections {
  readonly #open = new Set<RelayedTarget & { shortUntil: Deadline }>();

  constructor(private readonly shortMs: number = SHORT_MS) {}

  add(socket: EventEmitter, { port, isPublic }: RelayedTarget): void {
    const connection = { port, isPublic, shortUntil: new Deadline(this.shortMs) };
    this.#open.add(connection);
    socket.once('close', () => this.#open.delete(connection));
  }

  /** Why the primary cannot move now. */
  get obstacle(): Localizable | undefined {
    const lasting = [...this.#open].find(({ isPublic, shortUntil }) => !isPublic && shortUntil.hasPassed);
    return (
      lasting &&
      msg`\`drvs port-forward\` is connected to its port ${lasting.port}; it can move once that connection is closed`
    );
  }

  /** Resolves when each connection has closed or is no longer short, or as soon as there is an obstacle. */
  async awaitShort(signal: AbortSignal): Promise<void> {
    const isDecided = (): boolean =>
      this.obstacle !== undefined || [...this.#open].every(({ shortUntil }) => shortUntil.hasPassed);
    await poll(isDecided, { timeoutMs: 2 * this.shortMs, intervalMs: CHECK_EVERY_MS, signal });
  }
}
