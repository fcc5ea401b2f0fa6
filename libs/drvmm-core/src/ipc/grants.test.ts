import { describe, expect, it } from '@jest/globals';
import {
  EINVAL,
  type Endpoint,
  EPERM,
  GRANT_READ,
  GRANT_WRITE,
  type GrantMemory,
  OK,
  type Owner,
  PEER_PRIVILEGES,
  SUSPENDED,
} from '../index.js';
import { Cluster, user } from './testing/kernel-cluster.js';

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();

class Guest implements Owner {
  readonly memory: Uint8Array;

  constructor(
    readonly endpoint: Endpoint,
    content: string,
  ) {
    this.memory = new TextEncoder().encode(content);
  }

  grantMemory(_self: Endpoint, offset: number, length: number): GrantMemory {
    return { offset, length, bytes: () => this.memory };
  }
}

/** Kernels of a cluster, and guests `40`, `41`, … one on each container after another. */
function cluster(containers: number, contents: readonly string[]) {
  const joined = new Cluster(containers);
  const { kernels } = joined;
  const guests = contents.map((content, i) => {
    const guest = new Guest(user(40 + i), content);
    kernels[0]!.setLocation(guest.endpoint, i % containers, 1);
    kernels[i % containers]!.bind(guest.endpoint, 'process', guest, PEER_PRIVILEGES);
    return guest;
  });
  return {
    kernels,
    guests,
    settle: () => joined.settle(),
    /** How a copy ended, at once or after all frames have passed. */
    end(copy: (done: (status: number) => void) => number): number {
      let ended: number | undefined;
      const status = copy((late) => {
        if (ended !== undefined) throw new Error('a copy ends once');
        ended = late;
      });
      if (status !== SUSPENDED) return status;
      this.settle();
      if (ended === undefined) throw new Error('the copy never ended');
      return ended;
    },
  };
}

describe.each([1, 2, 3])('grants over %d containers', (containers) => {
  it('open their region to the grantee alone, with their access, until they are revoked', () => {
    const world = cluster(containers, ['the granter', 'second', 'third']);
    const [a, b, c] = world.guests as [Guest, Guest, Guest];
    const kernelOf = (guest: Guest) => world.kernels[world.guests.indexOf(guest) % containers]!;
    const grant = (access: number) =>
      kernelOf(a).grants.direct(a.endpoint, b.endpoint, a.grantMemory(a.endpoint, 4, 7), access);
    const [readable, writable] = [grant(GRANT_READ), grant(GRANT_WRITE)];
    const into = new Uint8Array(5);
    const read = (by: Guest, id: number, offset = 1) =>
      world.end((done) => kernelOf(by).safecopyFrom(by.endpoint, a.endpoint, id, offset, into, done));
    const write = (id: number, offset = 0) =>
      world.end((done) =>
        kernelOf(b).safecopyTo(b.endpoint, a.endpoint, id, offset, Buffer.from('XY'), done),
      );
    expect([read(b, readable), text(into)]).toEqual([OK, 'rante']);
    expect([write(writable), text(a.memory)]).toEqual([OK, 'the XYanter']);
    expect([read(b, readable, 3), write(writable, 6)]).toEqual([EINVAL, EINVAL]);
    expect([read(c, readable), write(readable), read(b, writable), read(b, 999)]).toEqual([
      EPERM,
      EPERM,
      EPERM,
      EPERM,
    ]);
    expect(kernelOf(a).grants.revoke(a.endpoint, readable)).toBe(OK);
    expect(read(b, readable)).toBe(EPERM);
  });
});
