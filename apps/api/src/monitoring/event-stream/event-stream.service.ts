import { setTimeout as delay } from 'node:timers/promises';
import type { EventView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Database } from '../../platform/database/database.js';
import { eventHorizon } from '../../platform/events/event-horizon.js';
import { EventsService } from '../../platform/events/events.service.js';

/** Events read at once. */
const BATCH = 200;
/** In case a notification is lost, or an event was not yet settled when it was announced. */
const POLL_INTERVAL_MS = 1_000;
/** Several events that come close together are read together. */
const GATHER_MS = 50;

/** Events as they happen. */
@Injectable()
export class EventStream {
  /** Shared by all followers, so that idle ones cost the database nothing. */
  #poll: Promise<bigint> | null = null;

  constructor(
    private readonly database: Database,
    private readonly events: EventsService,
    private readonly notices: LedgerSession,
  ) {}

  /** Those that the actor may see, each once and in order, after the event `since`; without it, from now on. */
  async *follow(actor: Actor, since: string | null, signal: AbortSignal): AsyncGenerator<EventView> {
    let last = since ?? (await this.#newest(actor));
    let horizon: bigint | null = null;
    while (!signal.aborted) {
      const batch = await this.events.since(actor, last, BATCH);
      for (const event of batch) {
        yield event;
        last = event.id;
      }
      if (batch.length < BATCH) horizon = await this.#horizonAfter(horizon, signal);
    }
  }

  async #newest(actor: Actor): Promise<string> {
    const [newest] = await this.events.latest(actor, null, 1);
    return newest?.id ?? '0';
  }

  /** Waits until events have settled beyond `horizon`. */
  async #horizonAfter(horizon: bigint | null, signal: AbortSignal): Promise<bigint> {
    for (;;) {
      this.#poll ??= this.#pollHorizon();
      const next = await this.#poll;
      signal.throwIfAborted();
      if (next !== horizon) return next;
    }
  }

  async #pollHorizon(): Promise<bigint> {
    try {
      await this.notices.nextOf('drvs_event', POLL_INTERVAL_MS, new AbortController().signal);
      await delay(GATHER_MS);
    } finally {
      this.#poll = null;
    }
    return eventHorizon(this.database);
  }
}
