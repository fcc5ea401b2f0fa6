import {
  EAGAIN,
  EEXIST,
  EINTR,
  EMSGSIZE,
  ENOSPC,
  ENOTCONN,
  type Endpoint,
  Message,
  OK,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import {
  DS_GROUP_JOIN,
  DS_GROUP_LEAVE,
  DS_GROUP_SEND,
  DS_GROUP_STATE,
  DS_NOHANG,
  DS_WITH_STATE,
} from '../../abi/ds-calls.js';
import type { ServerPort } from '../../abi/server.js';
import { Group, type GroupEvent, PackedGroup } from './group.js';
import { type NamedRequest, NamedService } from './request.js';

/** Each call looks at all members of its group. */
export const MEMBERS_MOST = 256;
export const GROUPS_PER_PROCESS_MOST = 64;
/** A member may always leave, which takes a view: this bounds what such views add to BYTES_MOST. */
const MEMBERSHIPS_MOST = 4_096;
/** How far senders may be ahead of the slowest member. */
export const WINDOW_BYTES = 512 * 1_024;
/** Beyond the window, so that busy senders do not keep joiners out. */
const JOIN_WINDOW_BYTES = 2 * WINDOW_BYTES;
/** Of all groups together: it is in the container's memory, and moves with home. */
export const BYTES_MOST = 8 * 1_048_576;

export const GroupsHandover = z.array(z.tuple([z.string(), PackedGroup]));
export type GroupsHandover = z.infer<typeof GroupsHandover>;

/** The calls of DS about process groups, their limits, and who waits. A call that waits has done nothing yet. */
export class Groups extends NamedService {
  private readonly groups = new Map<string, Group>();
  /** The names of the groups that each process is in. */
  private readonly joined = new Map<number, Set<string>>();
  readonly #answer = new Message();
  private memberships = 0;
  private bytes = 0;

  constructor(port: ServerPort, handover: GroupsHandover = []) {
    super(port);
    for (const [name, packed] of handover) {
      const group = new Group(packed);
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

  serve(request: NamedRequest): void {
    this.waiting.set(request.message.source, request);
    this.#change(request.name, (group) => this.#attempt(group, request));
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
  #change(name: string, work: (group: Group) => void): void {
    const group = this.groups.get(name) ?? new Group();
    const before = group.bytes;
    work(group);
    while (this.#retry(name, group));
    this.bytes += group.bytes - before;
    if (group.members.size > 0) this.groups.set(name, group);
    else this.groups.delete(name);
  }

  /** @returns whether anything has changed that others may wait for */
  #retry(name: string, group: Group): boolean {
    const { size } = this.waiting;
    const { bytes } = group;
    for (const endpoint of group.members.keys()) {
      const request = this.waiting.get(endpoint as Endpoint);
      if (request?.name === name) this.#attempt(group, request);
    }
    return this.waiting.size !== size || group.bytes !== bytes;
  }

  #attempt(group: Group, request: NamedRequest): void {
    const { source, words } = request.message;
    const outcome = this.#perform(group, request);
    if (typeof outcome !== 'number') this.#reply(source, outcome.data.length, outcome);
    else if (outcome !== SUSPENDED) this.#reply(source, outcome);
    else if (words[3]! & DS_NOHANG) this.#reply(source, EAGAIN);
  }

  /** @returns a status, SUSPENDED, or the event that is received */
  #perform(
    group: Group,
    { message: { source, type, words }, name, value }: NamedRequest,
  ): number | GroupEvent {
    if (type === DS_GROUP_JOIN) return this.#join(group, source, name, (words[3]! & DS_WITH_STATE) !== 0);
    if (!group.members.has(source)) return ENOTCONN;
    switch (type) {
      case DS_GROUP_LEAVE:
        this.#leave(group, source, name);
        return OK;
      case DS_GROUP_SEND:
        // The slowest member would wait for itself. As it never does, senders cannot deadlock within a group.
        if (group.bytes >= WINDOW_BYTES) return group.isSlowest(source) ? EAGAIN : SUSPENDED;
        if (this.bytes >= BYTES_MOST) return ENOSPC;
        group.send(source, value);
        return OK;
      case DS_GROUP_STATE:
        if (this.bytes >= BYTES_MOST) return ENOSPC;
        group.giveState(source, words[4]!, value);
        return OK;
      default: {
        const event = group.peek(source);
        if (event === null) return SUSPENDED;
        if (event.data.length > words[4]! >>> 0) return EMSGSIZE;
        group.advance(source);
        return event;
      }
    }
  }

  #join(group: Group, endpoint: Endpoint, name: string, withState: boolean): number {
    if (group.members.has(endpoint)) return EEXIST;
    const isGroupFull = group.members.size >= MEMBERS_MOST || group.bytes >= JOIN_WINDOW_BYTES;
    const isServerFull = this.memberships >= MEMBERSHIPS_MOST || this.bytes >= BYTES_MOST;
    if (isGroupFull || isServerFull || this.joined.get(endpoint)?.size === GROUPS_PER_PROCESS_MOST)
      return ENOSPC;
    this.#enrol(endpoint, name);
    return group.join(endpoint, withState);
  }

  #enrol(endpoint: number, name: string): void {
    this.joined.set(endpoint, (this.joined.get(endpoint) ?? new Set<string>()).add(name));
    this.memberships++;
  }

  #leave(group: Group, endpoint: Endpoint, name: string): void {
    const names = this.joined.get(endpoint)!;
    names.delete(name);
    if (names.size === 0) this.joined.delete(endpoint);
    this.memberships--;
    group.leave(endpoint);
  }

  #reply(to: Endpoint, status: number, event?: GroupEvent): void {
    this.waiting.delete(to);
    const answer = this.#answer;
    answer.type = status;
    answer.words[2] = event?.kind ?? 0;
    answer.words[3] = event?.member ?? 0;
    answer.words[4] = event?.view ?? 0;
    this.port.reply(to, answer, event?.data);
  }
}
