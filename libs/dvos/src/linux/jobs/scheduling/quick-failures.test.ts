import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { QuickFailures } from './quick-failures.js';

const JOB = { user: 'ana', name: 'fit', submittedAt: 0 };
let failures: QuickFailures;

beforeEach(() => {
  failures = new QuickFailures();
});
afterEach(() => jest.restoreAllMocks());

/** @param outcomes a letter for each job: it is still running, has succeeded, has failed quickly, or has failed late */
function run(node: string, outcomes: string): void {
  for (const outcome of outcomes) {
    failures.noteStart(JOB, node);
    if (outcome !== 'r')
      failures.noteEnd(JOB, node, { hasFailed: outcome !== 's', ranMs: outcome === 'l' ? 61_000 : 100 });
  }
}

test.each([
  ['one bad node', { n1: 'rr', n2: 'ff', n3: 'ss' }, ['n2']],
  ['two bad nodes', { n1: 'rr', n2: 'fff', n3: 'ff' }, ['n2', 'n3']],
  ['a node that turns bad', { n1: 'ssss', n2: 'sssff' }, ['n2']],
  ['the only free node', { n2: 'ff' }, ['n2']],
  ['a single failure', { n1: 'ss', n2: 'f' }, []],
  ['late failures', { n1: 'ss', n2: 'llll' }, []],
  ['a script that fails everywhere', { n1: 'fffr', n2: 'ffff', n3: 'fr' }, []],
  ['a script that often fails', { n1: 'sfssfs', n2: 'sffff' }, []],
  ['a bad node under a script that often fails', { n1: 'sfssfs', n2: 'fffffff' }, ['n2']],
])('the nodes that jobs avoid with %s', (_, outcomes, avoided) => {
  for (const [node, each] of Object.entries(outcomes)) run(node, each);
  expect(failures.avoidedBy(JOB)).toEqual(avoided);
});

test("failures take a node from neither other people nor the person's other jobs", () => {
  run('n1', 'ss');
  run('n2', 'ffff');
  expect(failures.avoidedBy({ ...JOB, user: 'beto' })).toEqual([]);
  expect(failures.avoidedBy({ ...JOB, name: 'plot' })).toEqual([]);
});

test('without other nodes to compare, a later submission may use the node, and so may all after ten minutes', () => {
  run('n2', 'ff');
  expect(failures.avoidedBy({ ...JOB, submittedAt: Date.now() + 1 })).toEqual([]);
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 601_000);
  expect(failures.avoidedBy(JOB)).toEqual([]);
});

test('after ten minutes, only the jobs that were already queued avoid the node', () => {
  run('n1', 'ss');
  run('n2', 'ff');
  const later = { ...JOB, submittedAt: Date.now() + 1 };
  expect(failures.avoidedBy(later)).toEqual(['n2']);
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 601_000);
  expect([failures.avoidedBy(JOB), failures.avoidedBy(later)]).toEqual([['n2'], []]);
});

test('a node that was cordoned begins anew', () => {
  run('n1', 'ss');
  run('n2', 'ff');
  expect(failures.avoidedBy(JOB)).toEqual(['n2']);
  failures.forget(['n2']);
  expect(failures.avoidedBy(JOB)).toEqual([]);
});
