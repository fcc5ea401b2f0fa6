import { describe, expect, it } from '@jest/globals';
import { ANY, ELOCKED, Message, OK } from '../index.js';
import { Cluster, message } from './testing/kernel-cluster.js';

/** Guests on the given containers, each of which sends to the next, and the last to the first. */
function circle(places: number[]) {
  const cluster = new Cluster(3);
  const guests = places.map((at, i) => ({ kernel: cluster.kernels[at]!, ...cluster.guest(at, 30 + i) }));
  const send = (i: number) =>
    guests[i]!.kernel.send(guests[i]!.endpoint, guests[(i + 1) % guests.length]!.endpoint, message(1));
  const chase = () => {
    for (const kernel of cluster.kernels) kernel.chaseDeadlocks();
    cluster.settle();
    return guests.map(({ owner }) => owner.ends[0]?.[0]);
  };
  return { cluster, guests, send, chase };
}

describe('senders on several containers', () => {
  it('wait in a chain, and when it closes exactly one of them gets the error', () => {
    const { cluster, send, chase } = circle([0, 1, 1, 2]);
    for (const i of [3, 0, 2]) send(i);
    cluster.settle();
    expect(chase()).toEqual([undefined, undefined, undefined, undefined]);
    send(1);
    expect(chase()).toEqual([undefined, undefined, undefined, ELOCKED]);
  });

  it('are in no deadlock where a message was taken and its sender has not heard yet', () => {
    const { cluster, guests, send, chase } = circle([0, 1]);
    const [first, second] = guests;
    // Somebody waits for the second, so that it sends a probe.
    cluster.kernels[1]!.send(cluster.guest(1, 20).endpoint, second!.endpoint, message(1));
    send(1);
    cluster.settle();
    first!.kernel.receive(first!.endpoint, ANY, new Message());
    send(0);
    expect(chase()).toEqual([undefined, OK]);
  });
});
