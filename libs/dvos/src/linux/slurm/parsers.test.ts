import { JobRequest } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { formatHosts, formatIndexes, parseHosts, parseIndexes } from '../jobs/commands/ranges.js';
import { formatDuration, formatInstant, parseDuration, parseInstant } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';
import { columnsOf } from './columns.js';
import { readInvocation } from './guest-request.js';
import { readWithVariables } from './input-variables.js';
import { JOB_OPTIONS, parseDependency } from './job-options.js';
import { applyTresPerTask, REQUEST_OPTIONS, requestOf } from './job-request.js';
import { OptionReader, optionsOf } from './options.js';
import { directivesOf } from './script.js';
import { showInstant } from './time-format.js';

const SEEDED = { seed: 1, numRuns: 500 };
const reader = new OptionReader('', JOB_OPTIONS);
const requested = (words) =>
  requestOf(
    reader.read(words).options,
    { nodes: ['n1', 'n2'], defaultMemoryPerCpuMiB: 100, mostGpusPerNode: () => 4 },
    [],
  );

test.each([
  ['-N2 --ntasks-per-node 3 --mem=2gb', { ranks: 6, minParts: 2, maxParts: 2, memoryMiB: 2_048 }],
  ['-n 5 --tasks-per-node=2', { ranks: 5, minParts: 3, memoryPerCpuMiB: 100 }],
  ['-N 4 -n 2', { ranks: 2, minParts: 2, maxParts: 2 }],
  ['--gres=gpu:a100:2 --cpus-per-gpu=3 --mem-per-gpu=1G', { gpus: 2, cpusPerRank: 6, memoryMiB: 2_048 }],
  ['--ntasks=8 --gpus=8', { ranks: 8, minParts: 2, maxParts: 2, gpus: 4 }],
  ['--gpus=6', { ranks: 2, minParts: 2, gpus: 3 }],
  ['--ntasks=8 --gpus=4', { minParts: 1, maxParts: 1, gpus: 4 }],
  ['-N1 --gpus=8', { maxParts: 1, gpus: 8 }],
  ['--gres=gpu', { gpus: 1 }],
  ['--gres=gpu:V100', { gpus: 1, gpuType: 'v100' }],
  ['-w n[1-3] --mem=0', { nodes: ['n1', 'n2'], minParts: 2, memoryMiB: undefined }],
])('%s', (line, request) => expect(requested(line.split(' '))).toMatchObject(request));

test('--tres-per-task stands for other options', () => {
  const expanded = (line: string) => {
    const { options } = reader.read(line.split(' '));
    applyTresPerTask(options);
    return Object.fromEntries(options);
  };
  expect(expanded('--tres-per-task=cpu=4,gres/gpu:a100=2')).toMatchObject({
    'cpus-per-task': '4',
    'gpus-per-task': 'a100:2',
  });
  expect(() => expanded('-c2 --tres-per-task=cpu=4')).toThrow('disagree');
  expect(() => expanded('--tres-per-task=license/x=1')).toThrow('Invalid');
});

test('a long format may end with a comma', () =>
  expect(columnsOf([['i', 'JobID', '', () => 1]], new Map([['Format', 'JobID:|,']]), '')).toMatchObject([
    { suffix: '|' },
  ]));

test.each([
  ['90', 5_400],
  ['1:30', 90],
  ['1:00:00', 3_600],
  ['2-1', 176_400],
  ['0-00:10', 600],
  ['UNLIMITED', 0],
  ['1h', null],
])('the duration %s is %s seconds', (text, seconds) => expect(parseDuration(text)).toBe(seconds));

test('variables stand for options, unless the command line has those or their rivals', () => {
  const reader = new OptionReader('', 'time|t= mem= mem-per-cpu= wait requeue no-requeue', {
    refused: 'container=',
  });
  const read = (env, ...args) =>
    Object.fromEntries(readWithVariables(reader, { args, env }, 'sbatch').options);
  const env = { SBATCH_TIMELIMIT: '7', SBATCH_MEM_PER_NODE: '1G', SBATCH_WAIT: '1', SBATCH_NO_REQUEUE: '0' };
  expect(read(env)).toEqual({ time: '7', mem: '1G', wait: '' });
  expect(read(env, '-t3', '--mem-per-cpu=5')).toEqual({ time: '3', 'mem-per-cpu': '5', wait: '' });
  expect(() => read({ SBATCH_CONTAINER: 'bundle' })).toThrow('--container is not supported');
});

test.each([
  ['standard', '2020-03-02T09:05:07'],
  ['relative', '2 Mar 2020'],
  ['%a %e %B %y, %T %%', 'Mon  2 March 20, 09:05:07 %'],
  ['%D %-d %j %I%p', '03/02/20 2 062 09AM'],
  ['%s', String(Date.parse('2020-03-02T09:05:07') / 1_000)],
])('SLURM_TIME_FORMAT=%s shows %s', (timeFormat, text) =>
  expect(showInstant({ timeFormat }, Date.parse('2020-03-02T09:05:07'))).toBe(text),
);

test.each([
  ['now+2hours', '03-02T12:00'],
  ['9:30', '03-03T09:30'],
  ['4:00pm', '03-02T16:00'],
  ['2026-04-01', '04-01T00:00'],
  ['tomorrow', '03-03T00:00'],
])('the instant %s is %s', (text, instant) =>
  expect(formatInstant(parseInstant(text, Date.parse('2026-03-02T10:00'), true))).toBe(`2026-${instant}:00`),
);

test.each([
  ['\ufeff#!/bin/sh\n', /byte-order mark/],
  ['#!/bin/sh\rtrue\r', /CR line breaks/],
  ['#!/bin/sh\n#SBATCH\u00a0--mem=1G\n', /line 2: .*no-break space/],
  ['#!/bin/sh\n#SBATCH -J "open\n', /line 2: Unmatched/],
])('the script %j is refused', (text, cause) => expect(() => directivesOf(Buffer.from(text))).toThrow(cause));

test('directives have quotes and comments, and end at the first command', () => {
  const script = `#!/bin/sh\n#SBATCH -J 'a #'b\\ c # it's "this\n  #SBATCH -x\n\n#SBATCH\t--comment=$HOME\ntrue\n#SBATCH -y`;
  expect(directivesOf(Buffer.from(script))).toEqual(['-J', 'a #b c', '--comment=$HOME']);
});

test('what is formatted reads back', async () => {
  const host = fc.stringMatching(/^(n|task-)[019]{0,3}$/);
  await fc.assert(
    fc.property(
      fc.array(host),
      fc.uniqueArray(fc.nat(30), { minLength: 1 }),
      fc.nat(1e8),
      (hosts, indexes, seconds) => {
        expect(parseHosts(formatHosts(hosts))).toEqual(hosts);
        expect(parseIndexes(formatIndexes(indexes.sort((a, b) => b - a)))).toEqual(indexes);
        expect(parseDuration(formatDuration(seconds))).toBe(seconds);
      },
    ),
    SEEDED,
  );
});

test('any input is read or refused, and a request can be stored', async () => {
  const text = fc.string({
    unit: fc.constantFrom(...'0129-:,%[]_.?"\'\\# \nG'.split(''), 'gpu', 'afterok', '999999'),
    maxLength: 6,
  });
  const option = fc
    .tuple(fc.constantFrom(...optionsOf(REQUEST_OPTIONS)), fc.oneof(text, fc.nat(300)))
    .map(([{ name }, value]) => `--${name}=${value}`);
  await fc.assert(
    fc.property(text, fc.array(option, { maxLength: 3 }), (word, words) => {
      for (const read of [
        () => JobRequest.parse(requested(words)),
        () => reader.read([word]),
        () => directivesOf(Buffer.from(`#!\n#SBATCH ${word}`)),
        () => [parseIndexes(word), parseInstant(word, 0, true), parseHosts(word)],
        () => parseDependency(word),
        () => columnsOf([], new Map(), word),
        () => readInvocation(['sbatch', '0'.repeat(32), '/', word, word, word, ...words], {}),
      ]) {
        try {
          read();
        } catch (error) {
          expect(error).toBeInstanceOf(JobError);
        }
      }
    }),
    SEEDED,
  );
});
