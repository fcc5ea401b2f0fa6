import { expect, test } from '@jest/globals';
import { ANY, MAX_RIDING_BYTES, Message, OK, SUSPENDED } from '../index.js';
import { Caller, Cluster, message } from './testing/kernel-cluster.js';

const SIZES = [100, 20_000, MAX_RIDING_BYTES];
const MOVES = [
  ['its receiver moves to a third node', 'receiver', 0, 2],
  ['its receiver moves to its node', 'receiver', 0, 1],
  ['it moves to its receiver', 'sender', 1, 0],
] as const;

test.each(SIZES.flatMap((size) => MOVES.map((move) => [size, ...move] as const)))(
  'a call keeps its %i bytes when %s',
  (size, _how, who, from, to) => {
    const cluster = new Cluster(3);
    const guests = { receiver: cluster.guest(0, 101).endpoint, sender: cluster.guest(1, 102).endpoint };
    const data = new Uint8Array(size).fill(7);
    expect(cluster.kernels[1].sendrec(guests.sender, guests.receiver, message(5), data)).toBe(SUSPENDED);
    cluster.settle();
    cluster.move(guests[who], from, to, new Caller(), 2);
    cluster.settle();
    const kernel = cluster.kernels[who === 'receiver' ? to : 0];
    expect(kernel.receive(guests.receiver, ANY, new Message())).toBe(OK);
    expect(Buffer.compare(kernel.lastReplyData(guests.receiver), data)).toBe(0);
  },
);
