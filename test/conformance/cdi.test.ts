import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test } from '@jest/globals';
import { findGpus, withGpus } from '../../apps/node-agent/src/inventory/cdi.js';
import { writeMockGpus } from '../support/mock-gpu.js';

const folder = mkdtempSync(`${tmpdir()}/drvs-cdi-`);
const text = writeMockGpus(folder);
afterAll(() => rmSync(folder, { recursive: true }));

function read(contents) {
  writeFileSync(`${folder}/nvidia.yaml`, contents);
  return findGpus([folder]);
}

test('each card is a GPU under one name', () => {
  const cards = ['10de', '1002'].map((vendor) => ({
    id: vendor,
    kind: 'gpu',
    traits: [`pci-id:${vendor}:1`],
  }));
  const gpus = withGpus(cards, read(text).gpus).filter(({ kind }) => kind === 'gpu');
  expect(gpus.map(({ id }) => id)).toEqual(['1002', 'cdi:nvidia.com/gpu=0', 'cdi:nvidia.com/gpu=1']);
});

test.each([
  ['/usr/bin/nvidia-ctk', '/opt/setup', 'needs the hook `/opt/setup'],
  ['update-ldcache', 'flash', 'needs the hook'],
  ['/dev/full', '/dev/absent', '/dev/absent does not exist'],
  ['/dev/full', '/usr/bin/true', 'not a character device'],
  ['containerPath: /opt', 'containerPath: /home', 'tasks have that path'],
  ['::/opt', '::/opt/../..', 'without . or ..'],
  ['/dev/nvidiactl', '/etc/passwd', 'below /dev'],
  ['devices:', 'devices: [', 'line'],
  ['kind:', `#${'x'.repeat(2 ** 20)}\nkind:`, '1 MiB'],
])('a file with a wrong %s is named, and gives no GPU', (right, wrong, cause) => {
  expect(read(text.replace(right, wrong))).toEqual({ gpus: [], notes: [expect.stringContaining(cause)] });
});
