import type { Endpoint } from '../ipc/endpoint.js';

/**
 * A service of the DRVMM through which the processes of a DRVM coordinate: a deterministic state machine, without timers or I/O.
 *
 *   process ──call──▶ DVOS (decodes, checks permissions) ──serve──▶ service ──reply, now or later──▶ DVOS ──▶ process
 *
 * Processes are known by their endpoints, so their migration does not concern the service.
 *
 * What the DVOS owes: one instance in a DRVM, and one call at a time from each process; `detach` when a process has ended,
 * and no call from it afterwards. To replicate the service, give each copy the same inputs in the same order. To move, restart
 * or store it, call `forgetWaiting`, construct the next instance from the handover, and serve the unanswered calls again,
 * in any order.
 */
export abstract class CoordinationService<Call, Handover> {
  /** Calls that this instance has taken and not replied to. */
  protected readonly waiting = new Map<Endpoint, Call>();

  /** The call and its bytes belong to the service from now on. */
  abstract serve(caller: Endpoint, call: Call): void;
  /** A signal has arrived for the process: if it waits, it gets EINTR. */
  abstract interrupt(endpoint: Endpoint): void;
  /** The process has ended. */
  abstract detach(endpoint: Endpoint): void;
  /** The whole state, as JSON data. */
  abstract handover(): Handover;
  /** The processes that the state mentions. */
  abstract parties(): number[];

  isWaiting(endpoint: Endpoint): boolean {
    return this.waiting.has(endpoint);
  }

  /** The process will never receive the reply to its call. */
  cancel(endpoint: Endpoint): void {
    this.waiting.delete(endpoint);
  }

  /** No waiting call gets a reply until it is served again. */
  forgetWaiting(): void {
    this.waiting.clear();
  }
}
