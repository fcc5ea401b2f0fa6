import { describe, expect, test } from '@jest/globals';
import { Heap } from './heap.js';

describe('sleepers', () => {
  test('come in the order of their alarms, whoever is taken out in between', () => {
    const sleepers = new Heap<{ heapKey: number; heapIndex: number }>();
    const all = Array.from({ length: 500 }, (_, index) => ({ heapKey: (index * 7919) % 503, heapIndex: -1 }));
    for (const sleeper of all) sleepers.add(sleeper);
    for (let index = 0; index < all.length; index += 3) sleepers.remove(all[index]!);
    const order: number[] = [];
    for (let first = sleepers.peek(); first; first = sleepers.peek()) {
      order.push(first.heapKey);
      sleepers.remove(first);
    }
    expect(order).toEqual([...order].sort((a, b) => a - b));
    expect(order.length).toBe(333);
  });
});
