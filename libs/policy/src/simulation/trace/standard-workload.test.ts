import { expect, test } from '@jest/globals';
import { DEFAULT_POLICY } from '../../planner-policy.js';
import { simulateDay } from '../day.js';
import { TraceReader } from './trace-reader.js';

function read(...lines) {
  const reader = new TraceReader({ format: null, fromHours: 0, hours: 4, share: 1, seed: 1 });
  for (const line of lines) reader.line(line);
  return reader.end();
}

const JOB = '  1  60 5 3600  8 -1 -1  8 7200 1024 1 7 1 -1 -1 -1 -1 -1';
const simulate = (trace, nodes) =>
  simulateDay({ nodes, hours: 4, seed: 1, policy: DEFAULT_POLICY, trace, contenders: ['nothing'] });

test('reads jobs, and passes over comments and those that never ran', () => {
  const { format, jobs } = read(
    '\ufeff; Computer: one, two\r',
    JOB,
    '2\t90 0 -1 -1 -1 -1 4 60 -1 5 7 1 -1 -1 -1 -1 -1',
  );
  expect({ format, jobs }).toMatchObject({
    format: 'swf',
    jobs: [
      {
        fromMs: 60_000,
        untilMs: 3_660_000,
        cpuMilli: 8_000,
        memoryMiB: 8,
        queued: { user: '7', limitMs: 7_200_000 },
      },
    ],
  });
});

test('names a line that is cut short, and a job that could never start', () => {
  expect(() => read(JOB, '2 60 5')).toThrow('line 2 of the trace: the line has 3 fields');
  expect(() => simulate(read(JOB.replace(' 8 ', ' 64 ')), 2)).toThrow('job 1 of the trace does not fit');
});

test('two jobs that each fill the DRVM run one after the other', () => {
  const [{ jobs, cpuHours }] = simulate(read(JOB, JOB), 2).contenders;
  expect(jobs).toEqual({ ended: 2, meanBoundedSlowdown: 1.5 });
  expect(cpuHours).toEqual({ wanted: expect.closeTo(16), delivered: expect.closeTo(16) });
});
