import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bootId, readStat } from '@drvs/dvos/host';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { claimForVersion, requireNoOldContainers } from './folder-version.js';
import { DrvmStore } from './supervisor/drvm-store.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-version-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const recorded = () => JSON.parse(readFileSync(join(folder, 'version.json'), 'utf8')).version;

test('a folder passes to any later release, and between the patches of one', () => {
  for (const version of ['0.2.0', '0.5.1', '0.5.0']) {
    claimForVersion(folder, version);
    expect(recorded()).toBe(version);
  }
});

test('an older agent leaves a folder as it is', () => {
  claimForVersion(folder, '0.4.0');
  expect(() => claimForVersion(folder, '0.3.9')).toThrow('this agent is the older 0.3.9');
  expect(recorded()).toBe('0.4.0');
});

test('an agent names the running containers that are too old for it', () => {
  const running = { pid: process.pid, startTicks: readStat(process.pid).startTicks };
  const record = (drvmName: string, version: string, more = {}) => {
    const store = new DrvmStore(join(folder, 'drvms', `id-${drvmName}`), `id-${drvmName}`);
    store.create();
    writeFileSync(store.folder.spec, JSON.stringify({ drvmName }));
    const place = { wrapper: null, uid: null, isolation: '', startedAt: '' };
    store.setRuntime({ ...place, boot: bootId(), process: running, version, ...more });
  };
  record('previous', '0.5.0');
  record('exited', '0.4.0', { process: { ...running, startTicks: running.startTicks + 1 } });
  record('rebooted', '0.4.0', { boot: 'earlier' });
  requireNoOldContainers(folder, '0.6.0');

  record('lab', '0.4.0');
  record('first', undefined);
  expect(() => requireNoOldContainers(folder, '0.6.0')).toThrow(
    /too old for 0.6.0: first \(0.1.0\), lab \(0.4.0\)$/,
  );
});

test('a damaged record is repaired from its copy, and still keeps an older agent out', () => {
  claimForVersion(folder, '0.4.0');
  writeFileSync(join(folder, 'version.json'), '{"vers');
  expect(() => claimForVersion(folder, '0.3.0')).toThrow('DRVS 0.4.0 has used');
});
