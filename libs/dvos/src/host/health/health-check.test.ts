import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { Pool } from '../pool/pool.js';
import { readText } from '../sysfs.js';
import { HealthCheck } from './health-check.js';
import { JobHooks } from './job-hooks.js';
import { SiteCommands } from './site-command.js';

const LOG = { info() {}, warn() {} } as never;
const NO_NEEDS = { pool: false, scratch: false, folders: [], gpus: [] };
let folder: string;
let commands: SiteCommands;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-health-'));
  commands = new SiteCommands(join(folder, 'bin'), 'node1');
});
afterEach(() => rmSync(folder, { recursive: true }));

function script(text: string, name = 'check'): string[] {
  writeFileSync(join(folder, name), `#!/bin/sh\ncd ${folder}\n${text}\n`, { mode: 0o755 });
  return [join(folder, name)];
}

test.each([
  ['echo fine', undefined],
  ['echo checking; echo "ERROR:  no   /data" >&2; exit 1', 'ERROR: no /data'],
  ['exit 3', expect.stringContaining('ended with the status 3')],
  ['scontrol update NodeName=$(uname -n) State=DRAIN Reason="bad fan"', 'bad fan'],
  ['$SLURM_SCONTROL update state=down nodename=node1 reason=hot', 'hot'],
  ['scontrol update NodeName=node2 State=DRAIN Reason=other 2>/dev/null; true', undefined],
  [
    '[ "$(sinfo -o "%t %E" -hn node1)" = "idle none" ] && scontrol update State=RESUME NodeName=node1',
    undefined,
  ],
  ['sleep 1 & exit 0', undefined],
])('the verdict of the command `%s`', async (text, verdict) => {
  expect((await commands.run(script(text)))?.toString()).toEqual(verdict);
});

test('a command that hangs fails, and its children are killed', async () => {
  const impatient = new SiteCommands(join(folder, 'bin'), 'node1', 1_500);
  expect(String(await impatient.run(script('sleep 60 & echo $! >pid; wait')))).toContain(
    'did not end within 1.5 s',
  );
  const stat = `/proc/${readFileSync(join(folder, 'pid'), 'utf8').trim()}/stat`;
  expect(await poll(() => !/\) [RS]/.test(readText(stat) ?? ''), { timeoutMs: 10_000, intervalMs: 10 })).toBe(
    true,
  );
});

test.each(['check', '.'])('a command is not run if others can write %s', async (name) => {
  const command = script('touch ran');
  chmodSync(join(folder, name), 0o777);
  expect(String(await commands.run(command))).toContain(`another user can change ${join(folder, name)}`);
  expect(existsSync(join(folder, 'ran'))).toBe(false);
});

test('a prolog waits for the epilog before it, and a failure is reported once', async () => {
  const prolog = script(
    'echo "$SLURM_SCRIPT_CONTEXT $SLURM_JOB_ID" >>log; echo dirty; [ $SLURM_JOB_ID != 3 ]',
  );
  const hooks = new JobHooks(
    commands,
    { prolog, epilog: script('sleep 0.1; echo epilog >>log', 'epilog') },
    LOG,
  );
  hooks.afterJob({ SLURM_JOB_ID: '1' });
  await hooks.beforeJob({ SLURM_JOB_ID: '2' });
  expect(readFileSync(join(folder, 'log'), 'utf8')).toBe('epilog\nprolog_slurmd 2\n');
  await expect(hooks.beforeJob({ SLURM_JOB_ID: '3' })).rejects.toMatchObject({ code: 'StateConflict' });
  expect(hooks.hasUnreportedFailure).toBe(true);
  const reports = [false, true, false].map(
    (isProbe) => Object.fromEntries(hooks.report(isProbe)).prolog?.cause,
  );
  expect(reports).toEqual(['dirty', 'dirty', undefined]);
  expect(hooks.hasUnreportedFailure).toBe(false);
});

test("a prolog's failure is one person's until it fails for a second before it passes again", async () => {
  const hooks = new JobHooks(commands, { prolog: script('[ $SLURM_JOB_UID = good ]') }, LOG);
  const verdicts = [];
  for (const uid of ['ana', 'ana', 'good', 'beto', 'ana']) {
    await hooks.beforeJob({ SLURM_JOB_UID: uid }).catch(() => {});
    verdicts.push(Object.fromEntries(hooks.report(false)).prolog?.isOfOnePerson);
  }
  expect(verdicts).toEqual([true, true, undefined, true, false]);
});

test('the check names each part that the DRVMs need and cannot use', async () => {
  const gpu = (key, hostPath) => ({ key, nodes: [{ hostPath, isShared: false }] });
  const node = {
    pool: new Pool(join(folder, 'pool'), folder, LOG),
    privateFolders: [],
    scratchFolder: join(folder, 'scratch'),
    findGpus: () => ({ gpus: [gpu('good', '/dev/null'), gpu('broken', join(folder, 'none'))] }) as never,
  };
  const check = new HealthCheck(node, new JobHooks(commands, {}, LOG), commands, undefined);
  const passed = async (needs) =>
    Object.fromEntries(
      (await check.run({ ...NO_NEEDS, ...needs }, false)).map((item) => [item.name, item.passed]),
    );
  mkdirSync(join(folder, 'data'), { mode: 0o755 });
  expect(await passed({})).toEqual({});
  expect(await passed({ scratch: true, folders: [join(folder, 'data')], gpus: ['good'] })).toEqual({
    scratch: true,
    folders: true,
    gpus: true,
  });
  expect(await passed({ gpus: ['good', 'gone'] })).toEqual({ gpus: false });
  rmSync(node.scratchFolder, { recursive: true });
  writeFileSync(node.scratchFolder, '');
  expect(
    await passed({ pool: true, scratch: true, folders: [join(folder, 'gone')], gpus: ['broken'] }),
  ).toEqual({ pool: false, scratch: false, folders: false, gpus: false });
});
