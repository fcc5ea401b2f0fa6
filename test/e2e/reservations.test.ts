// A queue that fills two nodes, and its department's quota.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { putFile, succeed } from '../support/drvm-files.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { memberToken } from '../support/member-token.js';
import { describeAsRoot } from '../support/requirements.js';
import { eventually, type Stack, words } from '../support/stack.js';

jest.setTimeout(300_000);
let stack: Stack;

const until = (what, condition) => eventually(what, condition, 60_000);
const drvs = (line) => stack.json(...words(line));
const refusalOf = async (line) => (await stack.drvs(...words(line))).stderr;
const get = async (path) => (await stack.rest('GET', path)).body;
const bash = async (script) => (await stack.drvs('run', 'lab', 'bash', '-c', script)).stdout;
const outputOf = async (id) => (await get(`drvms/lab/jobs/${id}/output`)).text;
const gated = (name) => `echo begun; until [ -e ${name} ]; do sleep 0.2; done; echo ended`;

const untilShown = (path, fields) =>
  until(`${path} has ${JSON.stringify(fields)}`, async () => {
    expect(await get(path)).toMatchObject(fields);
    return true;
  });
const untilJob = (id, fields) => untilShown(`drvms/lab/jobs/${id}`, fields);

async function submit(options, commands, token?: string) {
  const script = `#!/bin/bash\n#SBATCH ${options}\n${commands}\n`;
  const { body } = await stack.rest('POST', 'drvms/lab/jobs', { script }, token);
  expect(body).toMatchObject({ notices: [] });
  return body.number;
}

/** Each of the jobs takes a node. */
async function fillQueue(gate) {
  const ids = [await submit('-c2 --mem=600', gated(gate)), await submit('-c2 --mem=600', gated(gate))];
  for (const id of ids) await until('the job has begun', async () => (await outputOf(id)) === 'begun\n');
  return ids;
}

async function expectEachRanOnce(ids, gate) {
  for (const id of ids) await untilJob(id, { state: 'RUNNING' });
  await putFile(stack, 'lab', `/home/${gate}`, '');
  for (const id of ids) await untilJob(id, { state: 'COMPLETED', restarts: 0 });
  expect(await Promise.all(ids.map(outputOf))).toEqual(ids.map(() => 'begun\nended\n'));
}

describeAsRoot('A reservation', () => {
  beforeAll(async () => {
    stack = await startLinuxStack(2);
    for (const node of ['node1', 'node2']) await drvs(`node inventory ${node} set cpu.ratio=12`);
    const size = { cpu: 4, memoryMiB: 1_800, nodes: 2 };
    await succeed(stack, 'drvms', {
      name: 'lab',
      tenant: 'fisica',
      dvos: 'linux',
      accounts: 'shared',
      ...size,
    });
    for (const node of ['node1', 'node2']) {
      const { classes } = await drvs(`node inventory ${node}`);
      const { total, given } = classes.find(({ class: name }) => name === 'memoryMiB');
      await drvs(`node inventory ${node} set memory.reserved=${total - given}Mi`);
    }
    await stack.rest('PATCH', 'tenants/fisica', { quota: { cpu: 4 } });
  });
  afterAll(() => stack?.stop());

  test('gets its node from a job that is saved and goes on afterwards', async () => {
    const me = 'pia';
    const { password } = await drvs(`user create ${me} --tenant fisica --role member`);
    const token = await memberToken(stack, me, password);
    const file = `${stack.data}/reservations.yaml`;
    const start = Temporal.Now.plainDateTimeISO('Europe/Madrid')
      .add({ days: 1 })
      .toString({ smallestUnit: 'minute' });
    const entry = {
      name: 'demo',
      start,
      timeZone: 'Europe/Madrid',
      minutes: 60,
      weekly: true,
      nodes: ['node2'],
      users: [me],
    };
    writeFileSync(
      file,
      JSON.stringify({ version: 1, departments: { fisica: { drvms: { lab: { reservations: [entry] } } } } }),
    );
    await drvs(`apply -f ${file}`);
    expect((await drvs(`apply -f ${file}`)).changes).toEqual([]);
    const twoNodes = `reservation set lab other --start ${start} --time-zone Europe/Madrid --length 1h --users ${me}`;
    expect(await refusalOf(`${twoNodes} --node-count 2`)).toContain('it overlaps with demo');
    expect(await refusalOf(`${twoNodes} --node-count 3`)).toContain('less room than the reservation needs');

    const ids = await fillQueue('first');
    const own = await submit('--reservation=demo --mem=100', 'echo $SLURM_JOB_RESERVATION', token);
    await untilJob(own, { reason: 'Reservation', reservation: 'demo' });
    expect(await drvs('reservation set lab demo --start now')).toMatchObject({
      state: 'active',
      reservedCpus: 2,
    });
    await untilJob(own, { state: 'COMPLETED', nodes: ['node2'] });
    expect(await outputOf(own)).toBe('demo\n');
    expect(await bash('squeue -h -t PD -o %r; sinfo -h -n node2 -o %t; sinfo -hT')).toMatch(
      /^JobSaved\nresv\ndemo +ACTIVE .* node2\n$/,
    );
    await drvs('reservation remove lab demo');
    await expectEachRanOnce(ids, 'first');
  });

  test('starts all DRVMs of a class on a full cluster, and the queue gets the room back after a restart of the API', async () => {
    writeFileSync(`${stack.data}/roster.csv`, 'username\nana\nbeto\ncora\n');
    await drvs('template create aula --tenant fisica --dvos linux --cpu 500m --memory 256Mi');
    await drvs(`course create redes --template aula --roster ${stack.data}/roster.csv --no-invitations`);
    await drvs('drvm create other --tenant fisica --template aula --on-demand');
    const students = ['ana', 'beto', 'cora'].map((name) => `redes-${name}`);
    const ids = await fillQueue('second');
    expect(await refusalOf('drvm start redes-ana')).toContain('cannot start now');

    const reserved = await drvs('reservation set lab redes --start now --length 1h --course redes');
    expect(reserved).toMatchObject({ reservedCpus: 1.5, reservedMemoryMiB: 768 });
    for (const name of students) await untilShown(`drvms/${name}`, { state: 'running' });
    await drvs('drvm stop redes-cora');
    expect(await refusalOf('drvm start other')).toContain('cannot start now');

    const api = async () => (await stack.parts()).find(({ name }) => name === 'api');
    const { pid } = await api();
    process.kill(pid, 'SIGKILL');
    await until(
      'the API is back',
      async () => (await api()).pid !== pid && (await get('drvms/lab')).state === 'running',
    );
    expect((await stack.drvs(...words('run redes-cora echo present'))).stdout).toBe('present\n');

    await drvs('reservation remove lab redes');
    const suspended = { suspended: true, state: 'stopped' };
    for (const name of ['ana', 'beto']) await untilShown(`drvms/redes-${name}`, suspended);
    // Cora has just worked, so she keeps the room until another reservation needs it.
    expect(await get('drvms/redes-cora')).toMatchObject({ state: 'running' });
    await drvs('reservation set lab next --start now --length 1h --nodes node1,node2 --users ana');
    await untilShown('drvms/redes-cora', suspended);
    await drvs('reservation remove lab next');
    await expectEachRanOnce(ids, 'second');
  });
});
