// The tests of init and `on`, with a build under AddressSanitizer and UndefinedBehaviorSanitizer.
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { InitTask } from '../conformance/init-task.js';
import { isInstalled } from '../support/installed-programs.js';
import { testWith } from '../support/requirements.js';
import { compile, NATIVE, SANITIZERS, writeSanitizerSettings } from './compile.js';

const folder = mkdtempSync(join(tmpdir(), 'drvs-sanitized-'));
const { programs } = InitTask;

beforeAll(async () => {
  if (!isInstalled('cc')) return;
  const bin = join(folder, 'bin');
  cpSync(await programs(), bin, { recursive: true, verbatimSymlinks: true });
  writeSanitizerSettings(folder);
  const sources = globSync(`${NATIVE}/*.c`).filter((path) => !path.endsWith('df-preload.c'));
  compile('cc', [
    ...SANITIZERS,
    '-static-libasan',
    '-static-libubsan',
    '-o',
    join(bin, 'drvs-init'),
    join(folder, 'settings.c'),
    ...sources,
  ]);
  InitTask.programs = async () => bin;
}, 400_000);

afterAll(() => {
  InitTask.programs = programs;
  rmSync(folder, { recursive: true });
});

await import('../conformance/linux-init.test.js');
await import('../conformance/linux-on.test.js');

testWith('cc')('the sanitizers have reported nothing', () => {
  expect(globSync(`${folder}/report*`).map((path) => readFileSync(path, 'utf8'))).toEqual([]);
});
