import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SiteCommands } from '@drvs/dvos/host';
import { afterAll, expect, test } from '@jest/globals';
import { Reboot } from './reboot.js';

const folder = mkdtempSync(join(tmpdir(), 'drvs-reboot-'));
const bootIdFile = join(folder, 'boot-id');
afterAll(() => rmSync(folder, { recursive: true }));

function rebootBy(script) {
  writeFileSync(bootIdFile, 'first\n');
  const reboot = script && ['/bin/sh', '-c', `cd ${folder}; ${script}`];
  return new Reboot(new SiteCommands(join(folder, 'bin'), 'node1'), { reboot, bootIdFile });
}

test('the command runs once for each boot, however often it is requested', async () => {
  const reboot = rebootBy('echo ran >>log; sleep 0.2; echo second >boot-id');
  await Promise.all([reboot.from('first'), reboot.from('first')]);
  await reboot.from('first');
  expect(await reboot.describe()).toEqual({ bootId: 'second', canReboot: true });
  expect(readFileSync(join(folder, 'log'), 'utf8')).toBe('ran\n');
});

test('a command that fails is reported with its last line', async () => {
  await expect(rebootBy('echo dpkg is locked; exit 1').from('first')).rejects.toThrow('dpkg is locked');
  expect((await rebootBy(undefined).describe()).canReboot).toBe(false);
});
