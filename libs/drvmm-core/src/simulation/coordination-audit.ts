import { GroupEventKind, type MemberEvent } from '../coordination/group-log.js';
import type { GroupCall } from '../coordination/group-service.js';
import type { LockCall } from '../coordination/lock-service.js';
import { GateMode } from '../coordination/lock-table.js';

interface Grant {
  readonly mode: GateMode;
  readonly permits: number;
  readonly token: number;
  /** When it was first asked for; null for a grant that ends a condition wait. */
  readonly arrival: number | null;
}

/** Checks the guarantees of locks from the calls and their replies alone. Each method throws on a violation. */
export class LockAudit {
  readonly #holders = new Map<string, Map<number, Grant>>();
  readonly #grants = new Map<string, Grant[]>();

  holds(process: number, name: string): boolean {
    return this.#holdersOf(name).has(process);
  }

  /** The process gives up what the call releases as soon as it makes the call. */
  called(process: number, call: LockCall): void {
    if (call.kind === 'release') this.#holdersOf(call.name).delete(process);
    if (call.kind === 'wait' && this.#holdersOf(call.lock).get(process)?.mode === GateMode.Exclusive)
      this.#holdersOf(call.lock).delete(process);
  }

  succeeded(process: number, call: LockCall, token: number, arrival: number): void {
    if (call.kind === 'acquire')
      this.#granted(
        process,
        call.name,
        { mode: call.mode, permits: call.permits, token, arrival },
        call.capacity,
      );
    else if (call.kind === 'wait')
      this.#granted(process, call.lock, { mode: GateMode.Exclusive, permits: 1, token, arrival: null }, 0);
    else if (
      call.kind === 'leader' &&
      ![...this.#holdersOf(call.name).values()].every((one) => one.token === token)
    )
      throw new Error(`the leader of ${call.name} is not its holder`);
  }

  waits(process: number, call: LockCall): void {
    if (call.kind === 'acquire' && this.#holdersOf(call.name).size === 0)
      throw new Error(`${process} waits for ${call.name}, which nobody holds`);
  }

  ended(process: number): void {
    for (const holders of this.#holders.values()) holders.delete(process);
  }

  #granted(process: number, name: string, grant: Grant, capacity: number): void {
    const all = [...this.#holdersOf(name).set(process, grant).values()];
    if (all.length > 1 && all.some(({ mode }) => mode === GateMode.Exclusive || mode !== grant.mode))
      throw new Error(`${process} gets ${name} beside a holder that excludes it`);
    if (grant.mode === GateMode.Permits && all.reduce((sum, { permits }) => sum + permits, 0) > capacity)
      throw new Error(`${name} grants more than its ${capacity} permits`);
    const earlier = this.#grants.getOrInsert(name, []);
    for (const { mode, token, arrival } of earlier) {
      if ((mode === GateMode.Exclusive || grant.mode === GateMode.Exclusive) && token >= grant.token)
        throw new Error(`token ${grant.token} of ${name} follows ${token}`);
      if (arrival !== null && grant.arrival !== null && arrival < grant.arrival !== token < grant.token)
        throw new Error(`${name} is not granted in the order of arrival`);
    }
    earlier.push(grant);
  }

  #holdersOf(name: string): Map<number, Grant> {
    if (!this.#holders.has(name)) this.#holders.set(name, new Map());
    return this.#holders.get(name)!;
  }
}

interface Member {
  /** The position in the history of its next event. */
  next: number;
  readonly firstView: number;
  /** It has joined with state transfer and received nothing yet. */
  mayGetState: boolean;
}

/** What the members of a group give to the one that joins in this view. */
export const stateOf = (view: number): Uint8Array => Buffer.from(`state ${view}`);

/** Checks that every member of one group receives the history of accepted calls from its first view on, exactly. */
export class GroupAudit {
  readonly #members = new Map<number, Member>();
  readonly #history: MemberEvent[] = [];
  #view = 0;

  has(process: number): boolean {
    return this.#members.has(process);
  }

  succeeded(process: number, call: GroupCall, status: number, event?: MemberEvent): void {
    if (call.kind === 'join') {
      if (this.#members.size === 0) this.#view = 0;
      const mayGetState = call.withState && this.#members.size > 0;
      this.#members.set(process, { next: this.#history.length, firstView: status, mayGetState });
      this.#changeView(process);
    } else if (call.kind === 'leave') this.ended(process);
    else if (call.kind === 'send')
      this.#history.push({
        kind: GroupEventKind.Message,
        member: process,
        view: this.#view,
        data: call.data,
      });
    else if (call.kind === 'receive') this.#received(process, event!);
  }

  waits(process: number, call: GroupCall): void {
    const { next, mayGetState } = this.#members.get(process)!;
    const [oldest] = this.#members.keys();
    if (call.kind === 'receive' && next < this.#history.length && (!mayGetState || process === oldest))
      throw new Error(`${process} waits although an event is due`);
  }

  ended(process: number): void {
    if (this.#members.delete(process)) this.#changeView(process);
  }

  #changeView(member: number): void {
    const data = new Uint8Array(Int32Array.from(this.#members.keys()).buffer);
    this.#history.push({ kind: GroupEventKind.View, member, view: ++this.#view, data });
  }

  #received(process: number, event: MemberEvent): void {
    const member = this.#members.get(process)!;
    const { mayGetState, firstView } = member;
    member.mayGetState = false;
    if (event.kind === GroupEventKind.State) {
      if (mayGetState && Buffer.compare(event.data, stateOf(firstView)) === 0) return;
      throw new Error(`${process} receives a state that is not for it`);
    }
    const [oldest] = this.#members.keys();
    if (mayGetState && process !== oldest) throw new Error(`${process} receives an event before its state`);
    // A request for the state directly follows the joiner's view.
    const isRequest = event.kind === GroupEventKind.StateWanted;
    const due = this.#history[isRequest ? member.next - 1 : member.next++];
    const isDue =
      due?.member === event.member &&
      due.view === event.view &&
      (isRequest
        ? due.kind === GroupEventKind.View
        : due.kind === event.kind && Buffer.compare(due.data, event.data) === 0);
    if (!isDue) throw new Error(`${process} receives an event out of order in view ${event.view}`);
  }
}
