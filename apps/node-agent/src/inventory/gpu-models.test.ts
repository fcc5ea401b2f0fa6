import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, test } from '@jest/globals';
import { modelOf } from './gpu-models.js';

test('a card gets the model that the driver lists under its minor number, and a MIG instance none', () => {
  using folder = mkdtempDisposableSync(`${tmpdir()}/drvs-cards-`);
  for (const [minor, model] of ['Tesla T4', 'NVIDIA A100-SXM4-40GB'].entries()) {
    mkdirSync(`${folder.path}/${minor}`);
    writeFileSync(`${folder.path}/${minor}/information`, `Model: \t\t ${model}\nDevice Minor: \t ${minor}\n`);
  }
  const of = (...paths: string[]) =>
    modelOf({ nodes: paths.map((path) => ({ path, hostPath: path, isShared: false })) }, folder.path);
  expect([of('/dev/nvidia1'), of('/dev/kfd'), of('/dev/nvidia1', '/dev/nvidia-caps/nvidia-cap12')]).toEqual([
    'NVIDIA A100-SXM4-40GB',
    undefined,
    undefined,
  ]);
});
