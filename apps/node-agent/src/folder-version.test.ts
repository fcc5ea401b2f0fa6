import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { claimForVersion } from './folder-version.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-version-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const recorded = () => JSON.parse(readFileSync(join(folder, 'version.json'), 'utf8')).version;

test('a folder passes to the next release, and between the patches of one', () => {
  for (const version of ['0.4.0', '0.5.1', '0.5.0']) {
    claimForVersion(folder, version);
    expect(recorded()).toBe(version);
  }
});

test.each([
  ['0.3.9', 'this agent is the older 0.3.9'],
  ['0.7.0', "this agent's 0.7.0 skips a release"],
])('an agent of %s leaves a folder of 0.4.0 as it is', (version, message) => {
  claimForVersion(folder, '0.4.0');
  expect(() => claimForVersion(folder, version)).toThrow(message);
  expect(recorded()).toBe('0.4.0');
});

test('a used folder without a version is of the first release', () => {
  writeFileSync(join(folder, 'agent.json'), '{}');
  expect(() => claimForVersion(folder, '0.9.0')).toThrow('DRVS 0.1.0 has used');
  claimForVersion(folder, '0.3.0');
  expect(recorded()).toBe('0.3.0');
});

test('a damaged record is repaired from its copy, and still keeps an older agent out', () => {
  claimForVersion(folder, '0.4.0');
  writeFileSync(join(folder, 'version.json'), '{"vers');
  expect(() => claimForVersion(folder, '0.3.0')).toThrow('DRVS 0.4.0 has used');
});
