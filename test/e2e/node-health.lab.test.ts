// A queue on three nodes whose health command, prolog and epilog fail while a file says so.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { startLinuxStack } from '../support/linux-stack.js';
import { describeAsRoot } from '../support/requirements.js';
import { eventually, type Stack, words } from '../support/stack.js';

jest.setTimeout(300_000);
let stack: Stack;
let folder: string;

const until = (what, condition) => eventually(what, condition, 60_000);
const get = async (path) => (await stack.rest('GET', path)).body;
const drvs = (line) => stack.json(...words(line));
const bash = async (script) => (await stack.drvs('run', 'lab', 'bash', '-c', `exec 2>&1; ${script}`)).stdout;
const hookLog = () => readFileSync(join(folder, 'log'), 'utf8').trim().split('\n');
const hasSlice = async (name) => (await get('drvms/lab')).nodes.some(({ node }) => node === name);
const isIdle = async () =>
  (await get('operations')).items.every(({ state }) => !['queued', 'running'].includes(state));

describeAsRoot('a node that turns bad', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-health-'));
    const script = `#!/bin/sh
      [ $1 = health ] || echo "$1 $SLURM_JOB_ID $SLURMD_NODENAME" >>${folder}/log
      ! cat ${folder}/$1-$SLURMD_NODENAME 2>/dev/null`;
    writeFileSync(join(folder, 'hook'), script, { mode: 0o755 });
    stack = await startLinuxStack(3, {
      DRVS_HEALTH_COMMAND: `${folder}/hook health`,
      DRVS_PROLOG: `${folder}/hook prolog`,
      DRVS_EPILOG: `${folder}/hook epilog`,
    });
    await stack.rest('PUT', 'failures/settings', { mode: 'manual' });
    await drvs(
      'drvm create lab --tenant fisica --dvos linux --nodes node1,node2,node3 --cpu 0.6 --memory 1500Mi',
    );
  });
  afterAll(async () => {
    await stack?.stop();
    rmSync(folder, { recursive: true });
  });

  test('scontrol update cordons it with a reason, and resumes it', async () => {
    expect(await bash('scontrol update NodeName=node3 State=DRAIN')).toContain('You must specify a reason');
    const listed = await bash('scontrol update NodeName=node3 State=DRAIN Reason="new fan" && sinfo -hR');
    expect(listed).toMatch(/^new fan +first sta +\d{4}-\S+ node3\n$/);
    expect((await stack.drvs('node', 'list')).stdout).toMatch(/node3 .* new fan\n/);
    expect(await bash('scontrol update NodeName=node3 State=RESUME && sinfo -hR && echo none')).toBe(
      'none\n',
    );
  });

  test('is cordoned by its health command, its running job moves, and it returns after a check', async () => {
    const id = (
      await bash(
        `sbatch --parsable -w node2 --mem=50 -o long --wrap 'echo begun; until [ -e gate ]; do sleep 1; done'`,
      )
    ).trim();
    await until('the job has begun', async () => (await bash('cat long')) === 'begun\n');
    writeFileSync(join(folder, 'health-node2'), 'bad memory\n');
    expect(await stack.drvs('node', 'check', 'node2')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('node2 has failed its health check: bad memory'),
    });
    expect((await get('nodes/node2')).cordon).toMatchObject({
      reason: expect.stringContaining('bad memory'),
    });
    await until('the node is empty', async () => (await get('nodes/node2')).state === 'drained' && isIdle());
    // The queue learns of the drain with its next spec.
    await until(
      'sinfo has the reason',
      async () => (await bash('sinfo -hR -o "%E %N"')) === 'bad memory node2\n',
    );
    await until('the alert fires', async () =>
      JSON.stringify(await get('alerts')).includes('node-unhealthy'),
    );
    const node = (await bash(`squeue -hj ${id} -o %N; touch gate`)).trim();
    await until('the epilog has run', () => hookLog().includes(`epilog ${id} ${node}`));
    expect(hookLog()).toEqual([
      `prolog ${id} node2`,
      `prolog ${id} ${node}`,
      `epilog ${id} node2`,
      `epilog ${id} ${node}`,
    ]);
    expect(await bash(`cat long; sacct -nXj ${id} -o state`)).toMatch(/^begun\n *COMPLETED/);
    rmSync(join(folder, 'health-node2'));
    await drvs('node check node2');
    await until('the slice is back', async () => (await hasSlice('node2')) && isIdle());
    expect(await bash('sinfo -hR; echo none')).toBe('none\n');
  });

  test('loses no job to a prolog that fails, and stays in service while that concerns one person', async () => {
    writeFileSync(join(folder, 'prolog-node3'), 'no licence daemon\n');
    expect(await bash('sbatch -QW -a 1-9 --mem=50 -o /dev/null --wrap "sleep 1"; echo $?')).toBe('0\n');
    await until('the check', async () => (await get('nodes/node3/rules')).health.sparedBecause === 'person');
    expect((await get('nodes/node3')).cordon).toBeUndefined();
  });
});
