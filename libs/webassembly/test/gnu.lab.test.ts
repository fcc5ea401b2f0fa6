import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { asTranscript, readTranscript } from './transcript.js';

/**
 * What Debian's dash, GNU tools and mawk print to standard output, with `[1]` for any failure.
 * To add a case, append `$ SCRIPT` and run this file with TEST_RECORD=1 on such a host.
 */
const TRANSCRIPT = new URL('gnu.transcript', import.meta.url);
const SET_UP = String.raw`umask 022; mkdir -p "$0/log/deep"; cd "$0"
printf 'pear\napple\nfig\nApple\npear\nbanana\n' > fruits.txt
printf 'Ana,Física,42\nLuis,Química,7\nMaría,Física,19\nJosé,Historia,7\n' > people.csv
echo start > log/a.log; echo fine > log/deep/b.log; echo secret > log/.hidden
`;
const env = { PATH: '/bin:/usr/bin', TZ: 'UTC0', LC_ALL: 'C.UTF-8' };

function record(script: string) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-gnu-'));
  const { stdout, status } = spawnSync('dash', ['-c', SET_UP + script, folder], {
    env,
    cwd: folder,
    encoding: 'utf8',
  });
  rmSync(folder, { recursive: true });
  return `$ ${script}\n${asTranscript(stdout, Number(status !== 0))}\n`;
}

if (process.env.TEST_RECORD)
  writeFileSync(
    TRANSCRIPT,
    readTranscript(TRANSCRIPT)
      .map(({ command }) => record(command))
      .join(''),
  );

let drvm: Drvm;
let runs = 0;
beforeAll(async () => {
  drvm = await Drvm.start({ nodes: 1 });
}, 60_000);
afterAll(async () => drvm?.stop());

async function run(script: string) {
  const args = ['-c', SET_UP + script, `/home/${runs++}`];
  const directories = [{ path: '/', as: '/' }];
  const { pid } = await drvm.call('process.start', { program: '/bin/sh', args, env, directories });
  const { stdout, stderr, exit } = await drvm.outputOf(pid);
  expect(stderr).not.toContain('aborted:');
  expect(exit!.exitCode).toBeLessThan(128);
  return { stderr, transcript: asTranscript(stdout, Number(exit!.exitCode !== 0)) };
}

test.each(readTranscript(TRANSCRIPT).map(({ command, expected }) => [command, expected]))(
  'as with GNU tools: %s',
  async (script, expected) => expect((await run(script)).transcript).toBe(expected),
  60_000,
);

test.each([
  ['sort -k1V fruits.txt', 'invalid key'],
  ['sort -k1,1M fruits.txt', 'invalid key'],
  ['TZ=Mars/Olympus date', 'time zone'],
  ['date -d 9999-01-01', 'invalid date'],
  ['touch -d 1960-01-01 t', 'before 1970'],
  ['stat -c %b fruits.txt', 'unsupported directive'],
  ['expr 9223372036854775807 + 1', 'too large'],
  ['expr 4294967296 \\* 4294967296', 'too large'],
  ['seq 1e30 1e30', 'too many digits'],
  ['tar cf t -C log a.log -C deep b.log', '-C is supported once'],
  ['hostname other', 'extra operand'],
  ['mount /dev/a /mnt', 'extra operand'],
  ['ps axjf', 'unsupported option'],
  ['echo a 10> t', 'up to 9'],
  ['f() { f; }; f', 'too many functions'],
])('refused with a reason: %s', async (script, reason) => {
  expect(await run(script)).toEqual({ transcript: '[1]', stderr: expect.stringContaining(reason) });
});
