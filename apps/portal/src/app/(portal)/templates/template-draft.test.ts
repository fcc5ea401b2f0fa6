import { expect, it } from '@jest/globals';
import { changeOf, type Draft, draftOf, otherSettings } from './template-draft';

const lease = { forSeconds: 1_000, keepSeconds: 90 * 86_400, idleAction: 'stop', idleAfterSeconds: 600 };
const body = { cpu: 0.5, memoryMiB: 512, diskGiB: 2, nodes: ['node1'], require: ['ssd'], lease };
const edit = (fields: Partial<Draft>, from: object = body) => changeOf(from, { ...draftOf(from), ...fields });

it('changes only what was edited, not what the form rounds or cannot show', () => {
  expect(edit({})).toEqual({});
  expect(edit({ memoryMiB: 1024, diskGiB: '' })).toEqual({ memoryMiB: 1024, diskGiB: null });
  expect(edit({ diskGiB: 0, keepDays: 0 })).toEqual({ diskGiB: 0, lease: { keepSeconds: 0 } });
  expect(edit({ leaseDays: 0.5 })).toEqual({ lease: { forSeconds: 43_200 } });
  expect(otherSettings(body).map(([name]) => name)).toEqual(['nodes', 'require']);
});

it('removes the idle time with its action, and the lease with its duration and idle rule', () => {
  expect(edit({ idleAction: '' })).toEqual({ lease: { idleAction: null, idleAfterSeconds: null } });
  expect(edit({ leaseDays: '' })).toEqual({ lease: { forSeconds: null } });
  expect(edit({ leaseDays: '', idleAction: '' })).toEqual({ lease: null });
  expect(edit({ keepDays: 3 }, {})).toEqual({});
  expect(edit({ keepDays: 1 }, { lease: { endsAt: '2040-01-01T00:00:00Z' } })).toEqual({
    lease: { keepSeconds: 86_400 },
  });
});
