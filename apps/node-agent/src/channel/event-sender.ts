/**
 * Carries a DRVM's events over one hop: from its container to the agent, or from the agent to the API. What happened to a program
 * stays true, so such an event is sent again unless the receiver has confirmed it. The others describe a state that may have passed.
 */
import { CONFIRM_EVENTS, type ContainerEvent, type RpcPeer } from '@drvs/contracts';
import { type EventBacklog, MAX_KEPT_EVENTS } from './event-backlog.js';

const NAME = 'container.event';

export const isAboutProgram = ({ kind }: ContainerEvent): boolean =>
  kind.startsWith('process.') || kind.startsWith('guest.');

export class EventSender {
  /** Oldest first. */
  readonly #unconfirmed: ContainerEvent[] = [];

  /** Sends the backlog, which gets the unconfirmed events when the connection ends. */
  constructor(
    readonly peer: RpcPeer,
    backlog: EventBacklog,
  ) {
    backlog.flush(({ params }) => this.send(params as ContainerEvent));
    peer.onClosed(() => {
      for (const event of this.#unconfirmed.splice(0))
        backlog.add({ name: NAME, params: { ...event, isResent: true } });
    });
  }

  send(event: ContainerEvent): void {
    const isKept = isAboutProgram(event) && this.#unconfirmed.length < MAX_KEPT_EVENTS;
    if (isKept) this.#unconfirmed.push(event);
    this.peer.emit(NAME, event);
    if (isKept && this.#unconfirmed.length === 1) void this.#confirm();
  }

  /** Frames keep their order, so any response confirms the events before the call, also the error of a receiver without the method. */
  async #confirm(): Promise<void> {
    while (this.#unconfirmed.length > 0 && !this.peer.isClosed) {
      const count = this.#unconfirmed.length;
      await this.peer.call(CONFIRM_EVENTS, {}, { timeoutMs: Number.POSITIVE_INFINITY }).catch(() => {});
      this.#unconfirmed.splice(0, count);
    }
  }
}
