import { expect, test } from '@jest/globals';
import { suspendedJobsExclude } from './suspended-rules.js';

const NODES = Object.entries({ a: ['ib'], b: ['ib'], c: [], d: ['ib'] }).map(([name, features]) => ({
  name,
  features,
}));
const SUSPENDED = {
  suspendedAt: new Date(0),
  suspendedRules: [{ node: 'a', rule: { constraint: 'ib' } }],
  request: {},
};

test.each([
  ['binds the slice that its job was in', SUSPENDED, ['a', 'b'], ['c']],
  ['binds no other slice', SUSPENDED, ['b', 'a'], []],
  ['follows its slice to another node', SUSPENDED, ['d', 'c'], ['c']],
  ['does not bind a slice that it would not allow', SUSPENDED, ['c', 'd'], []],
  ['ends with the suspension', { ...SUSPENDED, suspendedAt: null }, ['a'], []],
])('the rule of a suspended job %s', (_, drvm, sliceNodes, excluded) => {
  const from = NODES.find(({ name }) => name === sliceNodes[0])!;
  expect(NODES.filter(suspendedJobsExclude(drvm, from, sliceNodes)).map(({ name }) => name)).toEqual(
    excluded,
  );
});
