import { describe, expect, it } from '@jest/globals';
import { makeEndpoint } from '../ipc/endpoint.js';
import { FAULT_KINDS } from '../simulation/faults.js';
import { migrationEpisode } from '../simulation/migration-world.js';
import {
  MAX_REMEMBERED,
  MigrationCoordinator,
  type MigrationEffect,
  type MigrationEvent,
  MOVE_MS_PER_GIB,
  MOVE_TIMEOUT_MS,
} from './coordinator.js';

const P = makeEndpoint(40, 1);
const request = (requestKey: string, from = 1, to = 2, epoch = 1) => ({
  requestKey,
  endpoint: P,
  pid: 7,
  from,
  to,
  epoch,
});
const kinds = (effects: MigrationEffect[]) => effects.map((e) => e.kind);

describe('a migration as the primary decides it', () => {
  it('starts, commits once when the target is prepared, and reports', () => {
    const coordinator = new MigrationCoordinator();
    const begun = coordinator.begin(request('k'), 0);
    expect(begun.effects).toMatchObject([{ kind: 'start', at: 1, to: 2 }]);
    const committed = coordinator.step({ kind: 'prepared', id: begun.id, bytes: 1000, at: 2 }, 5);
    expect(committed).toMatchObject([
      { kind: 'relocate', index: 2, epoch: 2 },
      { kind: 'activate', at: 2, epoch: 2 },
      { kind: 'release', at: 1, to: 2, epoch: 2 },
    ]);
    expect(coordinator.step({ kind: 'prepared', id: begun.id, bytes: 1000, at: 2 }, 5)).toEqual([]);
    expect(coordinator.step({ kind: 'activated', id: begun.id, pauseMs: 3 }, 8)).toMatchObject([
      { kind: 'finished', outcome: { isMoved: true, bytes: 1000, pauseMs: 3, totalMs: 8 } },
    ]);
    expect(coordinator.holds(P)).toBe(true);
    coordinator.step({ kind: 'released', id: begun.id }, 9);
    expect(coordinator.holds(P)).toBe(false);
  });

  it('gives a large process more time', () => {
    const coordinator = new MigrationCoordinator();
    const { id } = coordinator.begin(request('k'), 0);
    coordinator.step({ kind: 'sized', id, bytes: 2 * 2 ** 30 }, 10_000);
    const deadline = MOVE_TIMEOUT_MS + 2 * MOVE_MS_PER_GIB;
    expect(kinds(coordinator.step({ kind: 'tick' }, deadline - 1))).toEqual([]);
    expect(kinds(coordinator.step({ kind: 'tick' }, deadline))).toContain('rollback');
  });

  it('gives the same response to the same key, and refuses another migration meanwhile', () => {
    const coordinator = new MigrationCoordinator();
    const { id } = coordinator.begin(request('k'), 0);
    expect(coordinator.begin(request('k'), 1)).toEqual({ id, outcome: null, effects: [] });
    expect(() => coordinator.begin(request('other'), 1)).toThrow(
      expect.objectContaining({ code: 'MigrationUnderWay' }),
    );
    expect(() => coordinator.begin(request('k', 1, 3), 1)).toThrow(
      expect.objectContaining({ code: 'StateConflict' }),
    );
    coordinator.step({ kind: 'failed', id, reason: 'no memory' }, 2);
    coordinator.step({ kind: 'rolledBack', id }, 3);
    coordinator.step({ kind: 'discarded', id }, 4);
    const again = coordinator.begin(request('k'), 5);
    expect(again).toMatchObject({ id, effects: [], outcome: { isMoved: false, isProcessLost: false } });
  });

  it('restores at the source first and discards at the target after, on refusal, timeout, cancel or loss', () => {
    const failures: ((id: number) => [MigrationEvent, number])[] = [
      (id) => [{ kind: 'refused', id, reason: 'no memory' }, 1],
      (id) => [{ kind: 'failed', id, reason: 'link cut' }, 1],
      (id) => [{ kind: 'cancel', id }, 1],
      () => [{ kind: 'tick' }, MOVE_TIMEOUT_MS],
      () => [{ kind: 'containerLost', index: 2 }, 1],
    ];
    for (const failure of failures) {
      const coordinator = new MigrationCoordinator();
      const { id } = coordinator.begin(request('k'), 0);
      const [event, at] = failure(id);
      expect(coordinator.step(event, at)).toMatchObject([{ kind: 'rollback', at: 1 }]);
      const after = coordinator.step({ kind: 'rolledBack', id }, at + 1);
      if (event.kind === 'containerLost') expect(kinds(after)).toEqual(['finished']);
      else
        expect(kinds([...after, ...coordinator.step({ kind: 'discarded', id }, at + 2)])).toEqual([
          'discard',
          'finished',
        ]);
      expect(coordinator.holds(P)).toBe(false);
    }
  });

  it('commits when the source dies and the target turns out to hold the whole image', () => {
    const coordinator = new MigrationCoordinator();
    const { id } = coordinator.begin(request('k'), 0);
    expect(coordinator.step({ kind: 'containerLost', index: 1 }, 1)).toMatchObject([
      { kind: 'inquire', at: 2 },
    ]);
    expect(kinds(coordinator.step({ kind: 'prepared', id, bytes: 9, at: 2 }, 2))).toEqual([
      'relocate',
      'activate',
    ]);
    expect(coordinator.step({ kind: 'activated', id, pauseMs: 1 }, 3)).toMatchObject([
      { outcome: { isMoved: true } },
    ]);
    expect(coordinator.holds(P)).toBe(false);
  });

  it('leaves the process to PM when the target dies after the activation and before the release', () => {
    const coordinator = new MigrationCoordinator();
    const { id } = coordinator.begin(request('k'), 0);
    coordinator.step({ kind: 'prepared', id, bytes: 1000, at: 2 }, 1);
    expect(coordinator.isUndecided(P)).toBe(true);
    coordinator.step({ kind: 'activated', id, pauseMs: 1 }, 2);
    expect(coordinator.step({ kind: 'containerLost', index: 2 }, 3)).toEqual([]);
    expect([coordinator.holds(P), coordinator.isUndecided(P)]).toEqual([true, false]);
    expect(coordinator.step({ kind: 'released', id }, 4)).toEqual([]);
  });

  it('has a stray image discarded', () => {
    const coordinator = new MigrationCoordinator(100);
    expect(coordinator.step({ kind: 'prepared', id: 3, bytes: 1, at: 2 }, 0)).toMatchObject([
      { kind: 'discard', id: 3, at: 2 },
    ]);
  });

  it('remembers a bounded number of request keys', () => {
    const coordinator = new MigrationCoordinator();
    for (let i = 0; i < MAX_REMEMBERED + 10; i++) {
      const { id } = coordinator.begin(request(`k${i}`), 0);
      coordinator.step({ kind: 'failed', id, reason: 'test' }, 0);
      coordinator.step({ kind: 'rolledBack', id }, 0);
      coordinator.step({ kind: 'discarded', id }, 0);
    }
    expect(coordinator.begin(request('k0'), 0).outcome).toBeNull();
  });
});

describe('migrations with slow links, refusals, timeouts, cancels and deaths', () => {
  it('never leave two running copies, nor none unless its container died', () => {
    for (let seed = 1; seed <= 1_500; seed++) {
      try {
        migrationEpisode(seed, FAULT_KINDS);
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
      }
    }
  });
});
