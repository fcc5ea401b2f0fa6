import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { EarlyWrites } from '../replication/early-writes.js';
import { CallLedger, type LedgerState } from './call-ledger.js';
import { LogWindow } from './log-window.js';
import { Protection } from './protection.js';
import { ReplicatedProcess } from './replicated-process.js';
import type { Plant } from './testing/simulated-primary.js';
import { simulateReplication } from './testing/simulation.js';

jest.setTimeout(3_600_000);
/** SEEDS=1000 for a long run. */
const SEEDS = Number(process.env.SEEDS ?? 6);
/** A bug that this many seeds do not show counts as one that the simulator cannot find. */
const MAX_SEEDS = 200;

describe('a replicated process in virtual time', () => {
  test('has each of its effects exactly once under all faults', async () => {
    const seen = { 'process.recovered': 0, failovers: 0, partitions: 0, signals: 0, deposits: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violations, counters } = await simulateReplication(seed);
      expect({ seed, violations }).toEqual({ seed, violations: [] });
      for (const name of Object.keys(seen) as (keyof typeof seen)[]) seen[name] += counters[name] ?? 0;
    }
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(SEEDS);
  });

  test('takes the same course for the same seed', async () => {
    expect((await simulateReplication(1)).digest).toBe((await simulateReplication(1)).digest);
  });
});

interface Bug {
  /** Changes a real class. @returns what undoes that */
  patch?(): () => void;
  readonly plant?: Plant;
}

function replacing<T extends object>(prototype: T, method: keyof T, standIn: unknown = () => {}): Bug {
  const real = prototype[method];
  return {
    patch() {
      Object.assign(prototype, { [method]: standIn });
      return () => Object.assign(prototype, { [method]: real });
    },
  };
}

const { copy, pack } = ReplicatedProcess.prototype;
const { restore } = CallLedger.prototype;

function packWithoutSignals(this: ReplicatedProcess): object {
  return { ...pack.call(this), signalSerial: 0 };
}

async function copyAndCommit(this: ReplicatedProcess, to: number, isNew: boolean): Promise<void> {
  await copy.call(this, to, isNew);
  this.commit(to);
}

function restoreWithoutAnswers(this: CallLedger, state: LedgerState): void {
  restore.call(
    this,
    state.map((account) => ({ ...account, answers: [] })),
  );
}

/** The search begins at a seed that has shown the bug, to save time. */
const BUGS: [name: string, firstSeed: number, bug: Bug][] = [
  ['a call does not wait for the inputs before it', 1, replacing(LogWindow.prototype, 'input')],
  ['a call does not wait for older replies', 12, replacing(LogWindow.prototype, 'reply')],
  ['a signal leaves no gap in the log', 1, replacing(ReplicatedProcess.prototype, 'disturbed')],
  [
    'the backup hears of a write before the replica',
    5,
    replacing(EarlyWrites.prototype, 'unreleased', () => null),
  ],
  ['a checkpoint forgets its signals', 1, replacing(ReplicatedProcess.prototype, 'pack', packWithoutSignals)],
  [
    'calls go on before the row names the backup',
    18,
    replacing(ReplicatedProcess.prototype, 'copy', copyAndCommit),
  ],
  ['a call that a server holds is served again', 11, replacing(CallLedger.prototype, 'orphan')],
  ['a failover loses the answers', 1, replacing(CallLedger.prototype, 'restore', restoreWithoutAnswers)],
  ['a recovery lacks the inputs that went with a call', 2, replacing(CallLedger.prototype, 'depositOf')],
  ['a new primary does not finish what was begun', 1, replacing(Protection.prototype, 'resume')],
  ['a backup stays on a node that is drained', 1, replacing(Protection.prototype, 'nodesChanged')],
  [
    'the coordinator does not wait for its replica',
    4,
    { plant: ({ settled }) => ({ settled: async () => void settled() }) },
  ],
  [
    'a recovery ends before the calls that the servers have seen',
    2,
    {
      plant: ({ call }) => ({
        call: (node, method, params, options) => {
          const changed = 'calls' in params ? { ...params, calls: { latest: 0, forgotten: null } } : params;
          return call(node, method, changed, options);
        },
      }),
    },
  ],
];

describe('the simulator finds it when', () => {
  let undo: (() => void) | undefined;
  afterEach(() => undo?.());

  test.each(BUGS)('%s', async (_name, firstSeed, { patch, plant }) => {
    undo = patch?.();
    let violations: string[] = [];
    for (let seed = firstSeed; seed < firstSeed + MAX_SEEDS && violations.length === 0; seed++)
      ({ violations } = await simulateReplication(seed, plant));
    expect(violations[0]).toMatch(/disagree|twice|is lost|has ended|hangs/);
  });
});
