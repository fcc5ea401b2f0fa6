import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { type MoveSteps, runMove } from './move-protocol.js';

type Node = 'source' | 'target';
/** `refuse`: the action fails. `silence`: it happens, but its response is lost. Otherwise that node crashes before it. */
type Fault = 'refuse' | 'silence' | Node;
const FAULTS: Fault[] = ['refuse', 'silence', 'source', 'target'];
const ACTIONS = [
  'check',
  'begin',
  'dump',
  'send',
  'restore',
  'freeze',
  'retire',
  'lock',
  'commit',
  'release',
  'revert',
  'source',
  'target',
];

/** Two nodes as the protocol assumes them, with the invariants checked after each action. */
async function simulate(faults: Record<string, Fault | undefined>, { isStreamed = false } = {}) {
  const seen = new Set();
  const copies = { source: 'running', target: 'none' };
  const images = { source: false, target: false };
  const crashed = new Set<Node>();
  let areOthersFrozen = false;
  let owner: Node = 'source';
  const violations: string[] = [];

  const act = async (name: string, node: Node | null, action: () => void): Promise<void> => {
    await Promise.resolve();
    // A streamed task's steps are repeated, and only the first of each has the fault.
    const fault = seen.has(name) ? undefined : faults[name];
    if (isStreamed) seen.add(name);
    if (fault === 'source' || fault === 'target') {
      crashed.add(fault);
      copies[fault] = 'none';
      images[fault] = false;
    }
    if (fault === 'refuse' || (node !== null && crashed.has(node))) throw new Error(`${name} failed`);
    action();
    const other = owner === 'source' ? 'target' : 'source';
    if (copies[other] === 'running') violations.push(`after ${name} it runs on the ${other}`);
    if (fault === 'silence' && node !== null) throw new Error(`${name} did not respond`);
  };
  const need = (isMet: boolean): void => {
    if (!isMet) throw new Error('the checkpoint is gone');
  };

  const steps: MoveSteps = {
    check: () => act('check', 'target', () => {}),
    begin: () => act('begin', 'source', () => {}),
    async transfer() {
      await act('dump', 'source', () => {
        images.source = !isStreamed;
        copies.source = 'frozen';
      });
      await act('send', 'source', () => {
        images.target = !crashed.has('target');
      });
      await act('restore', 'target', () => {
        need(images.target);
        copies.target = 'held';
      });
    },
    freeze: () =>
      act('freeze', 'source', () => {
        areOthersFrozen = true;
      }),
    retire: () =>
      act('retire', 'source', () => {
        if (!areOthersFrozen) violations.push('another task could take the locks');
        copies.source = 'none';
      }),
    lock: () =>
      act('lock', 'target', () => {
        need(copies.target === 'held');
        if (copies.source !== 'none') violations.push('the source still has the locks');
      }),
    commit: () =>
      act('commit', null, () => {
        owner = 'target';
      }),
    release: () =>
      act('release', 'target', () => {
        need(copies.target === 'held');
        copies.target = 'running';
      }),
    revert: () =>
      act('revert', 'source', () => {
        need(copies.source !== 'none' || images.source);
        copies.source = 'running';
      }),
    mayRepeat: async (nth) => isStreamed && nth < 3,
    discard: (node) =>
      act(node, node, () => {
        images[node] = false;
        if (copies[node] === 'held') copies[node] = 'none';
      }).catch(() => {}),
  };
  const outcome = await runMove(steps);
  return { outcome, copies, images, crashed, violations, owner: owner as Node };
}

async function check(faults: Record<string, Fault | undefined>): Promise<void> {
  const { outcome, copies, images, crashed, violations, owner } = await simulate(faults);
  expect(violations).toEqual([]);
  if (outcome.kind === 'lost') {
    expect(outcome.on).toBe(owner);
    // Only a failure of the node that owns it loses a task.
    expect(crashed.has(owner) || faults[owner === 'source' ? 'revert' : 'release'] !== undefined).toBe(true);
  } else {
    expect(owner).toBe(outcome.kind === 'moved' ? 'target' : 'source');
    if (!crashed.has(owner)) expect(copies[owner]).toBe('running');
  }
  for (const node of ['source', 'target'] as const) {
    if (faults[node] !== 'refuse') expect([images[node], copies[node] === 'held']).toEqual([false, false]);
  }
}

test('without a fault the task moves', async () => {
  expect(await simulate({})).toMatchObject({
    outcome: { kind: 'moved' },
    copies: { source: 'none', target: 'running' },
  });
});

test('a target that crashes before the commit costs the task nothing', async () => {
  for (const action of ['check', 'begin', 'dump', 'send', 'restore', 'retire', 'lock']) {
    expect((await simulate({ [action]: 'target' })).copies).toEqual({ source: 'running', target: 'none' });
  }
});

test('a streamed task survives a transient fault of any step before its release, and never runs twice', async () => {
  for (const action of ACTIONS.slice(0, ACTIONS.indexOf('release')))
    for (const fault of FAULTS) {
      const { outcome, violations } = await simulate({ [action]: fault }, { isStreamed: true });
      expect(violations).toEqual([]);
      if (fault === 'refuse' || fault === 'silence')
        expect([action, outcome.kind]).not.toEqual([action, 'lost']);
    }
});

test('any fault at any step leaves one copy, or reports the loss', async () => {
  for (const action of ACTIONS) for (const fault of FAULTS) await check({ [action]: fault });
});

test('so do several faults together', async () => {
  const faults = fc.dictionary(fc.constantFrom(...ACTIONS), fc.constantFrom(...FAULTS), { maxKeys: 4 });
  await fc.assert(fc.property(faults, check), { seed: 1, numRuns: 1_000 });
}, 120_000);
