import { DrvsError, type InputStatus } from '@drvs/contracts';
import { Injectable, Logger, type OnModuleDestroy } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { PrimaryService } from './primary.service.js';

/** How long a process keeps waiting for a client whose connection has closed. */
const RECONNECT_GRACE_MS = 30_000;

/** The client's side of an attached process: acknowledgements and standard input. */
@Injectable()
export class AttachmentService implements OnModuleDestroy {
  readonly #logger = new Logger('Attachments');
  readonly #detachTimers = new Map<string, NodeJS.Timeout>();
  #isClosing = false;

  constructor(private readonly primary: PrimaryService) {}

  /** Connections that close because the API stops say nothing about their clients. */
  onModuleDestroy(): void {
    this.#isClosing = true;
    for (const timer of this.#detachTimers.values()) clearTimeout(timer);
  }

  async acknowledge(
    actor: Actor,
    drvm: string,
    request: { pid: number; offset: number; close: boolean },
  ): Promise<void> {
    await this.primary.call(await this.primary.authorize(actor, drvm, 'use'), 'process.acknowledge', request);
  }

  /** When nothing fits, waits some seconds for the process to read. */
  async input(
    actor: Actor,
    drvm: string,
    request: { pid: number; offset: number; end: boolean },
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<InputStatus> {
    const found = await this.primary.authorize(actor, drvm, 'use');
    if (body.length > 0)
      await this.primary.call(found, 'process.awaitInputRoom', { pid: request.pid }, { signal });
    return (await this.primary.call(found, 'process.input', request, { body, signal })).result;
  }

  /** Runs an attached reader. The process is detached when that has all the output, or hangs up for good. */
  async whileReading<T>(
    actor: Actor,
    drvm: string,
    pid: number,
    hungUp: AbortSignal,
    read: () => Promise<T>,
  ): Promise<T> {
    const { id } = await this.primary.authorize(actor, drvm, 'use');
    try {
      const result = await read();
      this.#detachLater(actor, id, pid, 0);
      return result;
    } catch (error) {
      if (hungUp.aborted) this.#detachLater(actor, id, pid, RECONNECT_GRACE_MS);
      throw error;
    }
  }

  #detachLater(actor: Actor, id: string, pid: number, delayMs: number): void {
    if (this.#isClosing) return;
    const key = `${id}/${pid}`;
    const detach = async (): Promise<void> => {
      this.#detachTimers.delete(key);
      try {
        await this.primary.call(await this.primary.find(actor, id, 'use'), 'process.detach', { pid });
      } catch (error) {
        // The container has a timeout of its own.
        this.#logger.debug(`${key} was not detached: ${DrvsError.from(error).message}`);
      }
    };
    clearTimeout(this.#detachTimers.get(key));
    this.#detachTimers.set(key, setTimeout(detach, delayMs).unref());
  }
}
