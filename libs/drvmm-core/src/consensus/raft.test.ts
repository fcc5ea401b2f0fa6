import { expect, test } from '@jest/globals';
import { emptyState } from './log-entry.js';
import { DEFAULT_RAFT_TIMING, Raft, type RaftEvent } from './raft.js';

test('a leader serves a quorum first, the rest soon after, and replaces a follower that stalls or refills one that lost its log', () => {
  const ids = [1, 2, 3];
  const replicas = ids.map(
    (id) =>
      new Raft({ id, state: emptyState(ids), timing: DEFAULT_RAFT_TIMING, random: () => id / 4, nowMs: 0 }),
  );
  const leader = replicas[0]!;
  let nowMs = 0;
  let stalled = 0;
  const step = (id: number, event: RaftEvent): void => {
    if (id === stalled) return;
    for (const effect of replicas[id - 1]!.step(event, nowMs)) {
      if (effect.kind === 'send') step(effect.to, { kind: 'message', from: id, message: effect.message });
      if (effect.kind === 'persist') step(id, { kind: 'persisted', sequence: effect.batch.sequence });
    }
  };
  const tick = () => {
    nowMs = leader.nextDeadlineMs;
    step(1, { kind: 'tick' });
    return { commit: leader.commit, logs: replicas.map(({ lastIndex }) => lastIndex) };
  };
  const propose = () => {
    step(1, { kind: 'propose', id: 0, data: new Uint8Array(1) });
    return tick();
  };
  tick();
  const electedMs = nowMs;
  expect(propose()).toEqual({ commit: 2, logs: [2, 2, 1] });
  expect(tick()).toEqual({ commit: 2, logs: [2, 2, 2] });
  stalled = 2;
  expect(propose()).toEqual({ commit: 2, logs: [3, 2, 2] });
  expect(tick()).toEqual({ commit: 3, logs: [3, 2, 3] });
  expect(propose()).toEqual({ commit: 4, logs: [4, 2, 4] });
  expect(nowMs - electedMs).toBeLessThan(DEFAULT_RAFT_TIMING.heartbeatMs);
  replicas[2] = new Raft({
    id: 3,
    state: emptyState(ids),
    timing: DEFAULT_RAFT_TIMING,
    random: () => 0,
    nowMs,
  });
  propose();
  for (let ticks = 0; ticks < 4; ticks++) tick();
  expect(tick()).toEqual({ commit: 5, logs: [5, 2, 5] });
});

test.each([
  ['rolled back', true],
  ['empty', false],
])(
  'the logs agree again after a voter that is %s and an empty one have elected a leader',
  (_, keepsOldLog) => {
    const ids = [1, 2, 3];
    const disks = ids.map(() => emptyState(ids));
    let replicas = [];
    let applied = [];
    let nowMs = 0;
    let absent = 0;
    let draws = 0;
    const random = () => (++draws * 0.618) % 1;
    const step = (id: number, event: RaftEvent): void => {
      if (id === absent) return;
      for (const effect of replicas[id - 1].step(event, nowMs)) {
        if (effect.kind === 'send') step(effect.to, { kind: 'message', from: id, message: effect.message });
        if (effect.kind === 'apply') applied[id - 1].push(...effect.entries.flatMap(({ data }) => [...data]));
        if (effect.kind !== 'persist') continue;
        const { hardState, truncateFrom, entries, sequence } = effect.batch;
        const kept = disks[id - 1].entries.filter(
          ({ index }) => index < (truncateFrom ?? Number.POSITIVE_INFINITY),
        );
        disks[id - 1] = { ...disks[id - 1], ...hardState, entries: [...kept, ...entries] };
        step(id, { kind: 'persisted', sequence });
      }
    };
    const beat = () => {
      for (let ticks = 0; ticks < 5; ticks++) {
        nowMs = replicas[0].nextDeadlineMs;
        step(1, { kind: 'tick' });
      }
    };
    const coldStartAndPropose = (command: number) => {
      replicas = ids.map(
        (id) => new Raft({ id, state: disks[id - 1], timing: DEFAULT_RAFT_TIMING, random, nowMs }),
      );
      applied = ids.map(() => []);
      beat();
      step(1, { kind: 'propose', id: 0, data: Uint8Array.of(command) });
      beat();
    };
    if (keepsOldLog) coldStartAndPropose(1);
    const image = disks[0];
    coldStartAndPropose(2);
    [disks[0], disks[2]] = [image, emptyState(ids)];
    absent = 2;
    coldStartAndPropose(3);
    absent = 0;
    beat();
    step(2, { kind: 'tick' });
    expect(applied).toEqual(Array(3).fill(keepsOldLog ? [1, 3] : [3]));
  },
);
