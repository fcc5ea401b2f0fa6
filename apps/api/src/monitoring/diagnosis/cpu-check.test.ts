import { xsaveComponentsOf } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { checkCpus } from './cpu-check.js';

const HASWELL = 'sse4_2 avx avx2';
const BROADWELL = `${HASWELL} adx rdseed`;

function node(name: string, flags: string, foundTraits = ['dvos:linux', 'pool:a']) {
  const cpuFeatures = flags.split(' ');
  const cpu = { architecture: 'x64', cpuFeatures, xsave: { components: xsaveComponentsOf(cpuFeatures) } };
  return { name, foundTraits, inventory: { cpu } };
}

test('nodes of one pool are grouped by CPU, with the directions of moves and the flags that differ', () => {
  const verdicts = checkCpus([
    node('skylake', `${BROADWELL} avx512f`),
    node('h1', HASWELL),
    node('broadwell', BROADWELL),
    node('h2', HASWELL),
    node('zen', `${BROADWELL} sha_ni sse4a`),
  ]);
  expect(verdicts.map(({ detail }) => detail)).toEqual([
    'tasks of group 1 (h1, h2) can also move to group 2, 4',
    'tasks of group 2 (broadwell) can also move to group 4; unlike group 1, it has adx, rdseed',
    'tasks of group 3 (skylake) can move to no other group; unlike group 2, it has avx512f',
    'tasks of group 4 (zen) can move to no other group; unlike group 3, it has sha_ni, sse4a; unlike group 3, it lacks avx512f',
  ]);
  expect(verdicts[0]).toMatchObject({ status: 'warning', remedy: expect.stringContaining('--require') });
});

test('nodes of another pool, without linux or without a known CPU cause no warning', () => {
  const verdicts = checkCpus([
    node('h1', HASWELL),
    node('h2', HASWELL),
    node('elsewhere', BROADWELL, ['dvos:linux', 'pool:b']),
    node('mol-only', BROADWELL, ['pool:a']),
    { ...node('old-agent', BROADWELL), inventory: {} },
  ]);
  expect(verdicts).toMatchObject([{ status: 'ok', detail: 'h1, h2 can all exchange tasks' }]);
});
