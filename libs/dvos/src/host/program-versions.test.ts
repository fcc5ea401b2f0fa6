import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { currentGeneration } from './program-generations.js';
import { diagnosePrograms, refreshPrograms } from './program-versions.js';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'drvs-programs-'));
});
afterEach(() => {
  delete process.env.DRVS_PACKAGED_PROGRAMS;
  rmSync(root, { recursive: true });
});

function install(folder, version) {
  mkdirSync(folder);
  writeFileSync(join(folder, '.packages'), version);
  writeFileSync(join(folder, 'tool'), `#!/bin/sh\necho tool version ${version}\n`, { mode: 0o755 });
  return join(folder, 'tool');
}

function fetched(present, offered, name = 'tool') {
  const base = join(root, name);
  install(base, present);
  const fetchInto = async (folder) => install(folder, offered);
  const find = async () => ({ path: join(currentGeneration(base), 'tool'), fetched: { base, fetchInto } });
  return { name, tested: { from: '7.2', to: '10.0' }, find };
}

test.each([
  ['7.1.9', 'warning'],
  ['7.2', 'ok'],
  ['7.10.1', 'ok'],
  ['10.0.12', 'ok'],
  ['10.1.0', 'warning'],
  ['broken', 'warning'],
])('doctor rates the version %s as %s', async (version, status) => {
  expect(await diagnosePrograms([fetched(version)])).toMatchObject({ status });
});

test.each([
  ['7.2.1', '10.0.2', 'was updated from 7.2.1 to 10.0.2'],
  ['7.2.1+u1', '7.2.1+u2', '7.2.1 has the latest packages now'],
  ['broken', '7.2.1', 'was updated from a damaged copy to 7.2.1'],
])(
  'a refresh from %s to %s happens once, and leaves the files of running processes',
  async (present, offered, line) => {
    const tool = fetched(present, offered);
    expect(await refreshPrograms([tool], false)).toEqual([`tool ${line}`]);
    expect(await refreshPrograms([tool], false)).toEqual([expect.stringContaining('is up to date')]);
    expect(readFileSync((await tool.find()).path, 'utf8')).toContain(offered);
    expect(readFileSync(join(root, 'tool/tool'), 'utf8')).toContain(present);
    expect(readdirSync(root)).toHaveLength(2);
  },
);

test.each([
  ['11.0', 'tested with 7.2 to 10.0'],
  ['7.2', 'older than 8.0'],
  ['broken', 'does not print its version'],
])('a refresh refuses the version %s, and continues with the next program', async (offered, cause) => {
  const programs = [fetched('8.0', offered), fetched('8.0', '8.1', 'other')];
  await expect(refreshPrograms(programs, false)).rejects.toThrow(`${cause}; other was updated`);
  expect(readdirSync(root).filter((name) => name.startsWith('tool'))).toEqual(['tool']);
});

test('a refresh takes an untested version on request', async () => {
  const tool = fetched('8.0', '11.0');
  await refreshPrograms([tool], true);
  expect((await diagnosePrograms([tool])).detail).toBe(
    'tool 11.0 is untested (fetched; tested: 7.2 to 10.0)',
  );
});

test('the folder of an interrupted refresh is not used', () => {
  install(join(root, 'tool.r5'), '9.0');
  expect(currentGeneration(join(root, 'tool'))).toBe(join(root, 'tool'));
});

test('a node runs the copy of its last package or refresh, whichever is later', async () => {
  const tool = fetched('7.2', '9.0');
  const packaged = join(root, 'packaged/tool');
  const upgrade = (version: string, builtAt: Date): void => {
    rmSync(packaged, { recursive: true, force: true });
    install(packaged, version);
    writeFileSync(join(packaged, '.complete'), '');
    utimesSync(join(packaged, '.complete'), builtAt, builtAt);
  };
  const running = async (): Promise<string> => readFileSync((await tool.find()).path, 'utf8');
  mkdirSync(join(root, 'packaged'));
  process.env.DRVS_PACKAGED_PROGRAMS = join(root, 'packaged');

  upgrade('8.0', new Date(Date.now() - 60_000));
  expect(await running()).toContain('8.0');
  expect(await refreshPrograms([tool], false)).toEqual(['tool was updated from 8.0 to 9.0']);
  expect(await running()).toContain('9.0');
  upgrade('10.0', new Date(Date.now() + 60_000));
  expect(await running()).toContain('10.0');
});
