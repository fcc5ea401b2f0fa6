// Two departments on one node that they fill. Chemistry lends, and physics has more jobs than room.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { putFile, succeed } from '../support/drvm-files.js';
import { labTest, scaled } from '../support/lab.js';
import { startLinuxStack, startTask, supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot } from '../support/requirements.js';
import { sql } from '../support/sql.js';
import { eventually, type Stack, untilHolds, words } from '../support/stack.js';

jest.setTimeout(600_000);
let stack: Stack;

const until = (what, condition) => eventually(what, condition, 120_000);
const drvs = (line) => stack.json(...words(line));
const get = async (path) => (await stack.rest('GET', path)).body;
const gate = (name) => `until [ -e ${name} ]; do sleep 0.2; done`;
const open = (drvm, name) => putFile(stack, drvm, `/home/${name}`, '');
const outputOf = async (id) => (await get(`drvms/busy/jobs/${id}/output`)).text;
const lentMiB = async () => (await get('drvms/idle/job-loans')).items[0]?.currentMiB ?? 0;

async function submit(drvm, options, commands) {
  const { body } = await stack.rest('POST', `drvms/${drvm}/jobs`, {
    script: `#!/bin/bash\n#SBATCH ${options}\n${commands}\n`,
  });
  expect(body).toMatchObject({ notices: [] });
  return body.number;
}

const untilJob = (drvm, id, fields) =>
  until(`job ${id} of ${drvm}`, async () => {
    const job = await get(`drvms/${drvm}/jobs/${id}`);
    expect(job).toMatchObject(fields);
    return job;
  });

/** Runs a job of the lender that needs what was lent. */
async function needRoom() {
  await untilJob('idle', await submit('idle', '--mem=400', 'python3 -c "x = b\'x\' * 350_000_000"'), {
    state: 'COMPLETED',
  });
}

async function borrow(commands, options = '') {
  const id = await submit('busy', `--qos=preemptible --mem=250 ${options}`, `echo begun; ${commands}`);
  await until('it runs', async () => (await outputOf(id))?.startsWith('begun'));
  return id;
}

const RECALLS = scaled({ ci: 1, lab: 2 });

describeAsRoot('A preemptible job', () => {
  let own: number;
  beforeAll(async () => {
    stack = await startLinuxStack(1);
    await stack.rest('POST', 'tenants', { name: 'quimica' });
    await drvs('node inventory node1 set cpu.ratio=12');
    for (const [name, tenant] of [
      ['busy', 'fisica'],
      ['idle', 'quimica'],
    ])
      await succeed(stack, 'drvms', {
        name,
        tenant,
        dvos: 'linux',
        accounts: 'shared',
        cpu: 2,
        memoryMiB: name === 'busy' ? 512 : 700,
      });
    const { total, given } = (await drvs('node inventory node1')).classes.find(
      ({ class: name }) => name === 'memoryMiB',
    );
    await drvs(`node inventory node1 set memory.reserved=${total - given}Mi`);
    own = await submit('busy', '--mem=300', gate('never'));
    await untilJob('busy', own, { state: 'RUNNING' });
    await drvs('job policy idle --lend-idle 100s');
  });
  afterEach(async () => {
    for (const { id, number } of await stack.list('drvms/busy/jobs?phase=active'))
      if (number !== own) await drvs(`job cancel busy ${id.split(/[_%]/)[0]}`);
    await until('all is returned', async () => (await lentMiB()) === 0);
  });
  afterAll(() => stack?.stop());

  test('runs on another department’s memory, is recalled, starts once and gives the right result', async () => {
    const ordinary = await submit('busy', '--mem=150', 'true');
    const id = await borrow(
      `python3 -c "
import hashlib, os, time
data = os.urandom(150_000_000)
before = hashlib.md5(data).digest()
print('filled', flush=True)
while not os.path.exists('finish'): time.sleep(0.2)
print(before == hashlib.md5(data).digest())"`,
    );
    await until('it holds its data', async () => (await outputOf(id)).includes('filled'));
    expect(await lentMiB()).toBe(250);
    for (let recall = 0; recall < RECALLS; recall++) {
      await needRoom();
      await untilJob('busy', id, { state: 'RUNNING' });
    }
    await open('busy', 'finish');
    await untilJob('busy', id, { state: 'COMPLETED', restarts: 0 });
    expect(await outputOf(id)).toBe('begun\nfilled\nTrue\n');
    expect((await get(`drvms/busy/jobs/${id}/report`)).moves).toHaveLength(RECALLS);
    expect(await get(`drvms/busy/jobs/${ordinary}`)).toMatchObject({ state: 'PENDING' });

    await until('it is returned', async () => (await lentMiB()) === 0);
    const [[lent], [borrowed]] = await Promise.all(['idle', 'busy'].map((name) => drvs(`job loans ${name}`)));
    expect(lent).toMatchObject({
      side: 'lent',
      memoryGiBHours: expect.closeTo((lent.cpuHours * 250) / 1_024, 8),
    });
    expect(lent.cpuHours).toBeGreaterThan(0);
    expect(borrowed).toEqual({ ...lent, side: 'borrowed' });
  });

  test('is killed and requeued when a task of the lender takes its memory at once, without the API', async () => {
    const { pid } = await startTask(stack, 'idle', [
      'sh',
      '-c',
      `${gate('grow')}; python3 -c "import time; x = b'x' * (480 << 20); time.sleep(1); print('fits')"; touch grown`,
    ]);
    const id = await borrow(
      `python3 -c "import time; x = b'x' * (150 << 20); print('filled', flush=True); time.sleep(3000)"`,
    );
    await until('it holds its data', async () => (await outputOf(id)).includes('filled'));
    const home = `${stack.data}/pool/drvms/${(await get('drvms/idle')).id}/home`;
    const api = (await stack.parts()).find(({ name }) => name === 'api').pid;
    process.kill(api, 'SIGSTOP');
    try {
      writeFileSync(`${home}/grow`, '');
      await until('the task has ended', async () => existsSync(`${home}/grown`));
    } finally {
      process.kill(api, 'SIGCONT');
    }
    await untilHolds('it has printed', async () => expect(await stack.printed('idle', pid)).toBe('fits\n'));
    await untilJob('busy', id, {
      state: 'RUNNING',
      restarts: 1,
      detail: expect.stringMatching(/^requeued at the recall.*taken back/),
    });
  });

  labTest('that exceeds its own memory is not requeued', async () => {
    const id = await borrow(`python3 -c "x = b'x' * (300 << 20)"`);
    await untilJob('busy', id, { state: 'OUT_OF_MEMORY', restarts: 0 });
  });

  labTest('that cannot be saved is requeued at the deadline, with the cause', async () => {
    await drvs('job policy idle --lend-idle 20s');
    const id = await borrow(`trap '' TERM; flock held sh -c 'echo locked; sleep 3000'`);
    await until('it has its lock', async () => (await outputOf(id)).includes('locked'));
    await needRoom();
    await untilJob('busy', id, {
      restarts: 1,
      detail: expect.stringMatching(/^requeued at the recall.*lock/),
    });
    expect(await get(`drvms/busy/jobs/${own}`)).toMatchObject({ state: 'RUNNING', restarts: 0 });
  });

  labTest('of an array borrows for each element', async () => {
    const id = await submit(
      'busy',
      '--qos=preemptible --mem=100 --array=1-5',
      'echo $SLURM_ARRAY_TASK_ID >>elements',
    );
    await untilJob('busy', id, { state: 'COMPLETED' });
    expect((await stack.drvs('cp', 'busy:/home/elements', '-')).stdout.split('\n').sort().join('')).toBe(
      '12345',
    );
  });

  labTest('is saved when its lender stops or withdraws its offer, or its own DRVM is suspended', async () => {
    await drvs('job policy idle --lend-idle 100s');
    const id = await borrow(`${gate('later')}; echo done`);
    for (const [withdraw, offer] of [
      ['drvm stop idle', 'drvm start idle'],
      ['job policy idle --lend-idle none', 'job policy idle --lend-idle 100s'],
      ['policy lending off', 'policy lending on'],
    ]) {
      await drvs(withdraw);
      await untilJob('busy', id, { reason: 'JobSaved' });
      await drvs(offer);
      await untilJob('busy', id, { state: 'RUNNING' });
    }
    await drvs('drvm suspend busy');
    await drvs('job policy idle --lend-idle none');
    await drvs('drvm resume busy');
    expect(await get(`drvms/busy/jobs/${id}`)).toMatchObject({ reason: 'JobSaved' });
    await drvs('job policy idle --lend-idle 100s');
    await open('busy', 'later');
    await untilJob('busy', id, { state: 'COMPLETED', restarts: 0 });
    expect(await outputOf(id)).toBe('begun\ndone\n');
  });

  labTest('outlasts a crash of the API, which then recalls its loan', async () => {
    await drvs('job policy idle --lend-idle 100s');
    const id = await borrow(`${gate('crashed')}; echo done`);
    process.kill((await stack.parts()).find(({ name }) => name === 'api').pid, 'SIGKILL');
    await until('the API is back', async () => (await get(`drvms/busy/jobs/${id}`)).state === 'RUNNING');
    await needRoom();
    await open('busy', 'crashed');
    await untilJob('busy', id, { state: 'COMPLETED', restarts: 0 });
  });

  labTest('is requeued if the database forgets its loan, after a restart of the agent', async () => {
    const id = await borrow('sleep 3000');
    const pidOf = async (part) => (await stack.parts()).find(({ name }) => name === part).pid;
    process.kill(await pidOf('node1'), 'SIGKILL');
    const [, url] = /DATABASE_URL=([^\0]+)/.exec(readFileSync(`/proc/${await pidOf('api')}/environ`, 'utf8'));
    // As a restore of a dump from before the loan leaves it.
    await sql(
      url,
      `DELETE FROM job_loan WHERE ended_at IS NULL;
      ${['> 0', '< 0'].map((side) => `UPDATE slice SET loans = NULL, loan_memory_mib = 0, spec_generation = spec_generation - 100 WHERE loan_memory_mib ${side}`).join(';')}`,
    );
    await untilJob('busy', id, { state: 'RUNNING', restarts: 1 });
  });

  labTest('is requeued at the deadline if the pool is full', async () => {
    await drvs('job policy idle --lend-idle 10s');
    // A running supervisor would not see a new mount.
    await drvs('drvm stop busy');
    const folder = `${stack.data}/pool/drvms/${(await get('drvms/busy')).id}/state/checkpoints`;
    mkdirSync(folder, { recursive: true });
    const { uid, gid } = statSync(dirname(folder));
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=1m,uid=${uid},gid=${gid}`, 'full', folder]);
    try {
      await drvs('drvm start busy');
      await untilJob('busy', own, { state: 'RUNNING' });
      const id = await borrow('head -c 50M /dev/urandom >/tmp/data; echo filled; sleep 3000');
      await until('it holds its data', async () => (await outputOf(id)).includes('filled'));
      await needRoom();
      await untilJob('busy', id, {
        restarts: 1,
        detail: expect.stringMatching(/^requeued at the recall.*could not be saved/),
      });
    } finally {
      execFileSync('umount', ['--lazy', folder]);
    }
  });

  labTest('whose DRVM hangs is killed by the agent, and the owner gets its room', async () => {
    await drvs('job policy idle --lend-idle 10s');
    const id = await borrow('sleep 3000');
    const supervisor = supervisorPidOf(stack, 'node1', (await get('drvms/busy')).id);
    process.kill(supervisor, 'SIGSTOP');
    try {
      await needRoom();
    } finally {
      // The agent may have replaced it.
      if (existsSync(`/proc/${supervisor}`)) process.kill(supervisor, 'SIGCONT');
    }
    await untilJob('busy', id, { restarts: 1 });
  });
});
