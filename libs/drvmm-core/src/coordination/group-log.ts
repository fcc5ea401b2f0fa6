import { z } from 'zod';

/** Guests see these numbers. */
export enum GroupEventKind {
  Message = 1,
  /** Data: the members' endpoints as i32, oldest first. */
  View = 2,
  /** A joiner waits for the state as it is at this event. */
  StateWanted = 3,
  State = 4,
}

/** What an event is taken to cost beside its data, so that empty ones are bounded too. */
const EVENT_OVERHEAD_BYTES = 256;

export interface MemberEvent {
  readonly kind: GroupEventKind;
  /** The endpoint of the sender, or of who has joined or left. */
  readonly member: number;
  readonly view: number;
  readonly data: Uint8Array;
}

interface Member {
  readonly firstView: number;
  /** The position of the next event that it is to receive. */
  cursor: number;
  wantsState: boolean;
  /** Given to it and not yet received: it comes before the log. */
  state: MemberEvent | null;
}

/** Its data in base64. */
const PackedEvent = z.object({
  kind: z.enum(GroupEventKind),
  member: z.int(),
  view: z.int(),
  data: z.string(),
});
type PackedEvent = z.infer<typeof PackedEvent>;

export const PackedGroup = z.object({
  view: z.int().min(0),
  start: z.int().min(0),
  log: z.array(PackedEvent),
  members: z.array(
    z.tuple([
      z.int(),
      z.object({
        firstView: z.int(),
        cursor: z.int(),
        wantsState: z.boolean(),
        state: PackedEvent.nullable(),
      }),
    ]),
  ),
});
export type PackedGroup = z.infer<typeof PackedGroup>;

/**
 * A process group at its sequencer: one log of messages and views, which each member reads from the view in which it joined.
 * Total order and virtual synchrony both follow from there being one log. What all have read is forgotten.
 *
 * State transfer: a request follows the joiner's view in the log, so every older member meets it with the same state, and the
 * first reply counts. A joiner that has become the oldest member has nobody left to ask, and goes on without a state.
 */
export class GroupLog {
  /** By endpoint, oldest first. */
  readonly #members = new Map<number, Member>();
  private readonly log: MemberEvent[] = [];
  /** The position of the log's first event. */
  private start = 0;
  private view = 0;
  #bytes = 0;

  constructor(packed?: PackedGroup) {
    if (packed === undefined) return;
    this.view = packed.view;
    this.start = packed.start;
    for (const event of packed.log) this.log.push(this.#keep(unpackEvent(event)));
    for (const [endpoint, { state, ...member }] of packed.members)
      this.#members.set(endpoint, { ...member, state: state && this.#keep(unpackEvent(state)) });
  }

  pack(): PackedGroup {
    return {
      view: this.view,
      start: this.start,
      log: this.log.map(packEvent),
      members: [...this.#members].map(([endpoint, member]) => [
        endpoint,
        { ...member, state: member.state && packEvent(member.state) },
      ]),
    };
  }

  /** Of all that is kept for somebody to receive. */
  get bytes(): number {
    return this.#bytes;
  }

  get members(): ReadonlyMap<number, unknown> {
    return this.#members;
  }

  /** Whether the oldest event is kept for this member. */
  isSlowest(endpoint: number): boolean {
    return this.#members.get(endpoint)!.cursor === this.start;
  }

  /** @returns the number of the new view */
  join(endpoint: number, withState: boolean): number {
    const wantsState = withState && this.#members.size > 0;
    const cursor = this.start + this.log.length;
    this.#members.set(endpoint, { firstView: nextView(this.view), cursor, wantsState, state: null });
    this.#changeView(endpoint);
    if (wantsState) this.#append(GroupEventKind.StateWanted, endpoint, new Uint8Array(0));
    return this.view;
  }

  leave(endpoint: number): void {
    this.#dropState(this.#members.get(endpoint)!);
    this.#members.delete(endpoint);
    const [oldest] = this.#members.values();
    if (oldest !== undefined) oldest.wantsState = false;
    this.#changeView(endpoint);
    this.#trim();
  }

  /** `data` is the group's from now on. */
  send(endpoint: number, data: Uint8Array): void {
    this.#append(GroupEventKind.Message, endpoint, data);
  }

  /** Without effect when who joined in `view` has a state already, or has left. */
  giveState(endpoint: number, view: number, data: Uint8Array): void {
    const joiner = [...this.#members.values()].find(({ firstView }) => firstView === view);
    if (!joiner?.wantsState) return;
    joiner.wantsState = false;
    joiner.state = this.#keep({ kind: GroupEventKind.State, member: endpoint, view, data });
  }

  /** The member's next event, which stays until `advance`; null when there is none yet. */
  peek(endpoint: number): MemberEvent | null {
    const member = this.#members.get(endpoint)!;
    if (member.wantsState || member.state !== null) return member.state;
    for (;;) {
      const event = this.log[member.cursor - this.start] ?? null;
      if (event?.kind !== GroupEventKind.StateWanted || this.#members.get(event.member)?.wantsState)
        return event;
      this.advance(endpoint);
    }
  }

  advance(endpoint: number): void {
    const member = this.#members.get(endpoint)!;
    if (member.state !== null) this.#dropState(member);
    else if (member.cursor++ === this.start) this.#trim();
  }

  #changeView(cause: number): void {
    this.view = nextView(this.view);
    this.#append(GroupEventKind.View, cause, new Uint8Array(Int32Array.from(this.#members.keys()).buffer));
  }

  #append(kind: GroupEventKind, member: number, data: Uint8Array): void {
    this.log.push(this.#keep({ kind, member, view: this.view, data }));
  }

  #keep(event: MemberEvent): MemberEvent {
    this.#bytes += costOf(event);
    return event;
  }

  #dropState(member: Member): void {
    if (member.state !== null) this.#bytes -= costOf(member.state);
    member.state = null;
  }

  #trim(): void {
    let min = this.start + this.log.length;
    for (const { cursor } of this.#members.values()) min = Math.min(min, cursor);
    for (; this.start < min; this.start++) this.#bytes -= costOf(this.log.shift()!);
  }
}

/** A view's number is a call's result, so it stays a positive i32. */
const nextView = (view: number): number => (view % 0x7fff_ffff) + 1;
const costOf = ({ data }: MemberEvent): number => EVENT_OVERHEAD_BYTES + data.length;
const packEvent = (event: MemberEvent): PackedEvent => ({
  ...event,
  data: Buffer.from(event.data).toString('base64'),
});
const unpackEvent = (event: PackedEvent): MemberEvent => ({
  ...event,
  data: Buffer.from(event.data, 'base64'),
});
