import { describe, expect, it } from '@jest/globals';
import { nextChange } from './consensus-node.js';

describe('the voters of a DRVM', () => {
  /** Carries out all changes, as consensus does: one after the other. */
  const settle = (voters: number[], present: number[], up = present): number[] => {
    const group = { voters: [...voters], learners: [] as number[] };
    for (;;) {
      const change = nextChange(group, present, new Set(up), voters[0]!);
      if (change === null) return group.voters.sort((a, b) => a - b);
      const { kind, index } = change;
      group.learners = group.learners.filter((learner) => learner !== index);
      if (kind === 'addLearner') group.learners.push(index);
      else if (kind === 'promote') group.voters.push(index);
      else group.voters = group.voters.filter((voter) => voter !== index);
    }
  };

  it('are an odd number of its containers, five at most', () => {
    expect(settle([0, 1, 2], [0, 1, 2, 3])).toEqual([0, 1, 2]);
    expect(settle([0, 1, 2], [0, 1, 2, 3, 4, 5, 6])).toEqual([0, 1, 2, 3, 4]);
  });

  it('are replaced when the DRVM has them no longer, and not while they are only silent', () => {
    expect(settle([0, 1, 2], [0, 1, 3])).toEqual([0, 1, 3]);
    expect(settle([0, 1, 2], [0, 1, 2, 3], [0, 1, 3])).toEqual([0, 1, 2]);
  });
});
