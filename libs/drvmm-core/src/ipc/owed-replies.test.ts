import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { OwedReplies } from './owed-replies.js';

it('knows who waits for a reply as a Map would', async () => {
  const step = fc.record({ caller: fc.nat(4), sequence: fc.nat(), isAnswered: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const owed = new OwedReplies();
      const model = new Map<number, number>();
      for (const { caller, sequence, isAnswered } of steps) {
        for (const each of [owed, model]) isAnswered ? each.delete(caller) : each.set(caller, sequence);
        expect(new Map(owed)).toEqual(model);
        expect(owed.size).toBe(model.size);
        expect(owed.get(caller)).toBe(model.get(caller));
        expect(owed.has(caller)).toBe(model.has(caller));
      }
    }),
  );
});
