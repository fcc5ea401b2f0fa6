import { type Endpoint, isServerEndpoint } from './endpoint.js';
import { EMIGRATE } from './errors.js';
import { FrameKind, makeFrame, readUnsigned } from './frame.js';
import { LOCATING, type LocalProcess, Phase } from './local-process.js';
import { Message } from './message.js';
import type { Parts } from './parts.js';
import { awaitsReply } from './rendezvous.js';

type PlaceRow = readonly [endpoint: number, index: number, epoch: number];

interface Postponed {
  server: Endpoint;
  sequence: number;
  message: Message;
  data: Uint8Array;
}

/**
 * The servers of a DRVM move to another container, with the authority over places.
 *
 *   former primary                   next primary                  every other container
 *   pauseServers: calls wait
 *   barrier: every reply is taken ◀───────────────────────────────▶
 *   (their state is packed)  ──────▶ bind + pauseServers: calls that come wait
 *   dropServers(next) ─────────────▶ becomePrimary, resumeServers ───▶ setPrimary: calls sent to the former go again
 *
 * Why no call is lost and none is done twice: a server replies within the call, so a paused one has replied to all that it
 * took (owedByServers is 0). After the barrier those replies have arrived. So a call that is still outstanding then, and
 * was sent to the former primary, was not taken: it waits there and goes down with its queue, and its own kernel sends
 * it again, once, when it learns of the next primary; to one that is bound already.
 */
export class PrimaryChange {
  readonly #parts: Parts;
  readonly #barriers = new Map<number, { readonly waiting: Set<number>; readonly done: () => void }>();
  #nextBarrier = 1;
  /** By caller, oldest first. */
  readonly #postponed = new Map<Endpoint, Postponed>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Another container is the primary now: calls to servers that were sent to the former one go to it. */
  setPrimary(index: number): void {
    const former = this.#parts.primary;
    if (index === former) return;
    this.#parts.primary = index;
    this.#askAgain();
    this.#sendAgain(former);
  }

  postpone(server: Endpoint, sequence: number, request: Message, data: Uint8Array): void {
    const message = new Message();
    message.copyFrom(request);
    this.#postponed.set(message.source, { server, sequence, message, data: new Uint8Array(data) });
  }

  /** @returns whether a request of `caller` was postponed; it does not come again */
  dropPostponed(caller: Endpoint): boolean {
    return this.#postponed.delete(caller);
  }

  /** No server owes `caller` a reply any more, and none is notified. @returns whether one of them holds its call */
  takeCall(caller: Endpoint): boolean {
    let isOwed = false;
    for (const server of this.#servers()) {
      isOwed ||= server.owed.has(caller);
      server.owed.delete(caller);
      server.queue.delete(caller);
    }
    return !this.dropPostponed(caller) && isOwed;
  }

  resumePostponed(): void {
    this.#putBackPostponed();
    for (const server of this.#servers()) this.#parts.rendezvous.drain(server);
  }

  #putBackPostponed(): void {
    for (const [caller, { server, sequence, message, data }] of this.#postponed) {
      if (this.#parts.table.find(server)?.owed.get(caller) === sequence)
        this.putBack(server, caller, message, data);
    }
    this.#postponed.clear();
  }

  /** The servers bound here take nothing more until resumeServers; what comes waits. */
  pauseServers(): void {
    this.#putBackPostponed();
    for (const server of this.#servers()) server.isPaused = true;
  }

  /** They take what has come meanwhile, in order. */
  resumeServers(): void {
    for (const server of this.#servers()) server.isPaused = false;
    for (const server of this.#servers()) this.#parts.rendezvous.drain(server);
  }

  /**
   * A server gives a call back that it has taken and not replied to, without having done anything of it: it waits in the
   * queue as if it had never been taken, and goes where the server goes. Only while servers are paused.
   * @returns false when nobody waits for a reply any more.
   */
  putBack(endpoint: Endpoint, caller: Endpoint, message: Message, data: Uint8Array): boolean {
    const server = this.#parts.table.find(endpoint);
    const sequence = server?.owed.get(caller);
    if (server === undefined || sequence === undefined) return false;
    server.owed.delete(caller);
    const kept = new Message();
    kept.copyFrom(message);
    kept.words[0] = caller;
    const waiting = { source: caller, sequence, expectsReply: true, isPost: false, message: kept, data };
    server.queue.set(caller, waiting);
    return true;
  }

  /** A server will not reply to the calls it has taken: they are resent to its next instance. Only while servers are paused. */
  recall(endpoint: Endpoint): void {
    const { table, rendezvous, index } = this.#parts;
    const server = table.find(endpoint);
    for (const [source, sequence] of [...(server?.owed ?? [])]) {
      const caller = table.find(source);
      if (caller !== undefined && !caller.isExtracted && awaitsReply(caller, endpoint, sequence)) {
        this.putBack(endpoint, caller.endpoint, caller.callMessage, new Uint8Array(caller.callData));
        continue;
      }
      server!.owed.delete(source);
      rendezvous.settle(endpoint, source, sequence, EMIGRATE, index);
    }
  }

  /** How many callers wait for replies of servers that have taken their requests. */
  owedByServers(): number {
    return this.#servers().reduce((sum, server) => sum + server.owed.size, 0);
  }

  /**
   * The servers bound here leave, with their waiting callers. With `to`, that container is the primary from now on. Callers
   * here are sent to where the primary is.
   */
  dropServers(to: number = this.#parts.primary): void {
    const { table, index } = this.#parts;
    for (const server of this.#servers()) table.leave(server);
    if (to !== this.#parts.primary) this.setPrimary(to);
    else this.#sendAgain(index);
  }

  /** This container is the primary from now on: its directory is authoritative, and holds these places and no others. */
  becomePrimary(places: readonly PlaceRow[]): void {
    const former = this.#parts.primary;
    this.#parts.primary = this.#parts.index;
    this.#parts.places.directory.replace(places);
    this.#askAgain();
    if (former !== this.#parts.index) this.#sendAgain(former);
  }

  /** `done` is called when every container that is up has taken all frames sent to it so far, or was lost. */
  barrier(done: () => void): void {
    const id = this.#nextBarrier++ >>> 0;
    const waiting = new Set(this.#parts.places.up);
    if (waiting.size === 0) {
      done();
      return;
    }
    this.#barriers.set(id, { waiting, done });
    for (const peer of waiting)
      this.#parts.places.emit(peer, makeFrame(FrameKind.Barrier, 0, 0, 0, 0, 0, id, 0, 0));
  }

  replyToBarrier(peer: number, frame: Uint8Array): void {
    const id = readUnsigned(frame, 20);
    this.#parts.places.emit(peer, makeFrame(FrameKind.BarrierReply, 0, 0, 0, 0, 0, id, 0, 0));
  }

  takeBarrierReply(peer: number, frame: Uint8Array): void {
    this.#reached(peer, readUnsigned(frame, 20));
  }

  peerLost(peer: number): void {
    for (const id of [...this.#barriers.keys()]) this.#reached(peer, id);
  }

  #reached(peer: number, id: number): void {
    const barrier = this.#barriers.get(id);
    if (barrier === undefined || !barrier.waiting.delete(peer) || barrier.waiting.size > 0) return;
    this.#barriers.delete(id);
    barrier.done();
  }

  #servers(): LocalProcess[] {
    return [...this.#parts.table.processes].filter(
      ({ isServer, endpoint }) => isServer && isServerEndpoint(endpoint),
    );
  }

  /** Location queries that the former primary has left open go to the present one, or are resolved here. */
  #askAgain(): void {
    const { places, primary, index } = this.#parts;
    for (const endpoint of [...places.asked]) {
      const place = places.directory.get(endpoint);
      if (primary === index) places.takeLocation(endpoint, place?.index ?? -1, place?.epoch ?? 0);
      else if (!places.up.has(primary)) places.takeLocation(endpoint, -1, 0);
      else places.emit(primary, makeFrame(FrameKind.Locate, 0, 0, endpoint, 0, 0, 0, 0, 0));
    }
  }

  /** Calls to servers that were sent to `former` and have no reply. */
  #sendAgain(former: number): void {
    for (const caller of [...this.#parts.table.processes]) {
      const isCall = caller.phase === Phase.Outstanding || caller.phase === Phase.Receiving;
      if (!isCall || caller.sentTo !== former || !isServerEndpoint(caller.callTarget)) continue;
      if (caller.isExtracted) {
        caller.sentTo = LOCATING;
        caller.needsRouting = true;
        continue;
      }
      // Bound here already: it waits at the server that will serve it.
      if (this.#waitsHere(caller)) continue;
      caller.refutedIndex = -1;
      caller.isVerifying = false;
      this.#parts.rendezvous.reroute(caller);
    }
  }

  #waitsHere({ callTarget, endpoint, sequence }: LocalProcess): boolean {
    return this.#parts.table.find(callTarget)?.queue.get(endpoint)?.sequence === sequence;
  }
}
