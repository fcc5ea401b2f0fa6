import { expect, test } from '@jest/globals';
import { queueNodeOf } from './queue-nodes.js';
import { requireQueueRelease } from './queue-release.js';

test.each([
  [['model:NVIDIA A100-SXM4-40GB'], 'a100'],
  [['model:NVIDIA GeForce RTX 3090'], 'rtx3090'],
  [['cdi'], ''],
])('a GPU with the traits %j has the type "%s"', (traits, type) => {
  const key = 'cdi:nvidia.com/gpu=0';
  expect(queueNodeOf({ name: 'n1', traits: [], foundTraits: [] }, [{ key, traits }]).gpuTypes).toEqual({
    [key]: type,
  });
});

test('a node of release 0.5.0 is refused only by a queue with partitions, QOS or GPU types', () => {
  expect(() => requireQueueRelease({ maxCpus: 1 }, 'n1', ['0.5.0'])).not.toThrow();
  expect(() => requireQueueRelease({ partitions: [{ name: 'a' }] }, 'n1', ['0.6.0', null])).not.toThrow();
  expect(() => requireQueueRelease({ partitions: [{ name: 'a' }] }, 'n1', ['0.5.0'])).toThrow(
    'n1 runs release 0.5.0',
  );
});
