import { z } from 'zod';
import type { Endpoint } from '../ipc/endpoint.js';
import { EAGAIN, EEXIST, EINTR, EMSGSIZE, ENOSPC, ENOTCONN, OK, SUSPENDED } from '../ipc/errors.js';
import { GroupLog, type MemberEvent, PackedGroup } from './group-log.js';
import { CoordinationService } from './service.js';

/** Each call visits all members of its group. */
export const MAX_MEMBERS_PER_GROUP = 256;
export const MAX_GROUPS_PER_PROCESS = 64;
/** A member may always leave, which takes a view: this bounds what such views add to MAX_GROUP_EVENT_BYTES. */
const MAX_MEMBERSHIPS = 4_096;
/** How far senders may be ahead of the slowest member. */
export const GROUP_WINDOW_BYTES = 512 * 1_024;
/** Beyond the window, so that busy senders do not keep joiners out. */
const JOIN_WINDOW_BYTES = 2 * GROUP_WINDOW_BYTES;
/** Of all groups together: it is in the container's memory, and moves with the primary. */
export const MAX_GROUP_EVENT_BYTES = 8 * 1_048_576;

export const GroupsHandover = z.array(z.tuple([z.string(), PackedGroup]));
export type GroupsHandover = z.infer<typeof GroupsHandover>;

/** `name` is the group's. With `isTry`, a call that would wait gets EAGAIN. */
export type GroupCall = { readonly name: string; readonly isTry: boolean } & (
  | { readonly kind: 'join'; readonly withState: boolean }
  | { readonly kind: 'leave' }
  | { readonly kind: 'send'; readonly data: Uint8Array }
  /** An event with more data than `roomBytes` gives EMSGSIZE, and stays. */
  | { readonly kind: 'receive'; readonly roomBytes: number }
  /** The state for the member that joined in `view`. */
  | { readonly kind: 'state'; readonly view: number; readonly data: Uint8Array }
);

export interface GroupServiceHost {
  /**
   * Must not call the service.
   * @param status an error, OK, the first view of a joiner, or the length of the received event's data
   */
  answer(to: Endpoint, status: number, event?: MemberEvent): void;
}

/** The process groups of a DRVM: their logs, their limits, and who waits. A call that waits has done nothing yet. */
export class GroupService extends CoordinationService<GroupCall, GroupsHandover> {
  private readonly groups = new Map<string, GroupLog>();
  /** The names of the groups that each process is in. */
  private readonly joined = new Map<number, Set<string>>();
  readonly #host: GroupServiceHost;
  private memberships = 0;
  private bytes = 0;

  constructor(host: GroupServiceHost, handover: GroupsHandover = []) {
    super();
    this.#host = host;
    for (const [name, packed] of handover) {
      const group = new GroupLog(packed);
      this.groups.set(name, group);
      this.bytes += group.bytes;
      for (const endpoint of group.members.keys()) this.#enrol(endpoint, name);
    }
  }

  handover(): GroupsHandover {
    return [...this.groups].map(([name, group]) => [name, group.pack()]);
  }

  parties(): number[] {
    return [...this.joined.keys()];
  }

  serve(caller: Endpoint, call: GroupCall): void {
    this.waiting.set(caller, call);
    this.#change(call.name, (group) => this.#attempt(group, caller, call));
  }

  interrupt(endpoint: Endpoint): void {
    if (this.waiting.has(endpoint)) this.#reply(endpoint, EINTR);
  }

  detach(endpoint: Endpoint): void {
    this.waiting.delete(endpoint);
    for (const name of this.joined.get(endpoint) ?? [])
      this.#change(name, (group) => this.#leave(group, endpoint, name));
  }

  /** Does `work`, then the waiting calls that it has made possible. A group exists while it has members. */
  #change(name: string, work: (group: GroupLog) => void): void {
    const group = this.groups.get(name) ?? new GroupLog();
    const before = group.bytes;
    work(group);
    while (this.#retry(name, group));
    this.bytes += group.bytes - before;
    if (group.members.size > 0) this.groups.set(name, group);
    else this.groups.delete(name);
  }

  /** @returns whether anything has changed that others may wait for */
  #retry(name: string, group: GroupLog): boolean {
    const { size } = this.waiting;
    const { bytes } = group;
    for (const endpoint of group.members.keys()) {
      const call = this.waiting.get(endpoint as Endpoint);
      if (call?.name === name) this.#attempt(group, endpoint as Endpoint, call);
    }
    return this.waiting.size !== size || group.bytes !== bytes;
  }

  #attempt(group: GroupLog, caller: Endpoint, call: GroupCall): void {
    const outcome = this.#perform(group, caller, call);
    if (typeof outcome !== 'number') this.#reply(caller, outcome.data.length, outcome);
    else if (outcome !== SUSPENDED) this.#reply(caller, outcome);
    else if (call.isTry) this.#reply(caller, EAGAIN);
  }

  /** @returns a status, SUSPENDED, or the event that is received */
  #perform(group: GroupLog, caller: Endpoint, call: GroupCall): number | MemberEvent {
    if (call.kind === 'join') return this.#join(group, caller, call.name, call.withState);
    if (!group.members.has(caller)) return ENOTCONN;
    switch (call.kind) {
      case 'leave':
        this.#leave(group, caller, call.name);
        return OK;
      case 'send':
        // The slowest member would wait for itself. As it never does, senders cannot deadlock within a group.
        if (group.bytes >= GROUP_WINDOW_BYTES) return group.isSlowest(caller) ? EAGAIN : SUSPENDED;
        if (this.bytes >= MAX_GROUP_EVENT_BYTES) return ENOSPC;
        group.send(caller, call.data);
        return OK;
      case 'state':
        if (this.bytes >= MAX_GROUP_EVENT_BYTES) return ENOSPC;
        group.giveState(caller, call.view, call.data);
        return OK;
      case 'receive': {
        const event = group.peek(caller);
        if (event === null) return SUSPENDED;
        if (event.data.length > call.roomBytes) return EMSGSIZE;
        group.advance(caller);
        return event;
      }
    }
  }

  #join(group: GroupLog, endpoint: Endpoint, name: string, withState: boolean): number {
    if (group.members.has(endpoint)) return EEXIST;
    const isGroupFull = group.members.size >= MAX_MEMBERS_PER_GROUP || group.bytes >= JOIN_WINDOW_BYTES;
    const isServerFull = this.memberships >= MAX_MEMBERSHIPS || this.bytes >= MAX_GROUP_EVENT_BYTES;
    if (isGroupFull || isServerFull || this.joined.get(endpoint)?.size === MAX_GROUPS_PER_PROCESS)
      return ENOSPC;
    this.#enrol(endpoint, name);
    return group.join(endpoint, withState);
  }

  #enrol(endpoint: number, name: string): void {
    this.joined.set(endpoint, (this.joined.get(endpoint) ?? new Set<string>()).add(name));
    this.memberships++;
  }

  #leave(group: GroupLog, endpoint: Endpoint, name: string): void {
    const names = this.joined.get(endpoint)!;
    names.delete(name);
    if (names.size === 0) this.joined.delete(endpoint);
    this.memberships--;
    group.leave(endpoint);
  }

  #reply(to: Endpoint, status: number, event?: MemberEvent): void {
    this.waiting.delete(to);
    this.#host.answer(to, status, event);
  }
}
