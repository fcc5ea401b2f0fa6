// One command reboots both nodes of the busy site, while backups run, a service answers, a job is pinned and a node turns bad.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { eventually } from '../../support/stack.js';
import { enter } from '../interactive/applications.js';
import { rest, run, SLOW_MS, stack } from '../interactive/site.js';
import { outputOf, submit } from '../people/lab.js';
import { expectResults, expectSameJobsRun, expectSessions, jobs } from './site.js';

/** What differs between local and emulated nodes. */
export interface Machines {
  /** Resolves when the node's reboot command has taken it down. */
  untilDown(node: string): Promise<void>;
  boot(node: string, fault?: string): Promise<void>;
  repair(node: string): Promise<void>;
  /** A host outside the DRVM that echoes on LICENCE_PORT. */
  licenceServer: string;
  backupIntervalMs: number;
}

export const LICENCE_PORT = 27_000;
/** In eva's home, since she may belong to another department. */
const RELEASE = 'release';
const FAULT = 'bad memory';
/** On emulated nodes, one wait may span a restore, the resumption of jobs and a drain. */
const until = (what, condition) => eventually(what, condition, 3 * SLOW_MS);
const untilJob = (id, fields) =>
  until(`job ${id}`, async () => {
    expect(await rest('GET', `drvms/lab/jobs/${id}`)).toMatchObject(fields);
    return true;
  });

export async function expectUnnoticedMaintenance(machines: Machines) {
  // The waiting elements would keep new jobs from the little memory that is free.
  const waiting = `${jobs.array}_3,${jobs.array}_4`;
  await run(`ssh lab@drvs scontrol hold ${waiting}`, 'carla');
  const pinned = await startPinnedJob(machines);
  const browser = await startService();
  await run(`ssh lab@drvs scontrol release ${waiting}`, 'carla');
  expect(await stack.json('node', 'drain', 'node1', '--dry-run')).toMatchObject({ isComplete: false });
  const preview = await stack.json('node', 'drain', 'node1', '--dry-run', '--then', 'save');
  expect(preview).toEqual({ ...preview, isComplete: true });

  const over = new AbortController();
  async function repeat(intervalMs, action) {
    const results = [];
    while (!over.signal.aborted) {
      const interval = sleep(intervalMs, undefined, over).catch(() => {});
      results.push((await Promise.all([action(), interval]))[0]);
    }
    return results;
  }
  const [{ error, result }, , responses] = await Promise.all([
    maintain(machines, pinned).finally(() => over.abort()),
    repeat(machines.backupIntervalMs, () => stack.json('backup', 'create', 'lab')),
    repeat(500, () => browser.get('/page').then(({ status, text }) => `${status} ${text}`, String)),
  ]);
  process.stderr.write(`the service got ${responses.length} requests\n`);
  expect(error).toBeNull();
  expect(await rest('GET', 'drvms/lab/services/web', undefined, 'eva')).toMatchObject({ restarts: 0 });
  for (const { drained } of result.nodes)
    expect(drained.parked.flatMap(({ savedJobs }) => savedJobs)).not.toEqual([]);
  await expectSessions();
  // A saved job may wait for a move that makes room for it.
  await eventually('the saved jobs run again', () => expectSameJobsRun().then(() => true), SLOW_MS / 4);
  await expectResults();
  await run('ssh lab@drvs touch end', 'eva');
  await untilJob(pinned, { state: 'COMPLETED', restarts: 0 });
  expect(await outputOf('eva', pinned)).toBe('pinned\n');
  await stack.json('backup', 'verify', 'lab');
  expect([...new Set(responses)]).toEqual(['200 hello\n']);
}

async function startService() {
  await run(`ssh lab@drvs 'echo hello >page'`, 'eva');
  const web = { name: 'web', port: 8000, memoryMiB: 40, command: ['python3', '-m', 'http.server'] };
  const { application, job } = await rest('POST', 'drvms/lab/services', web, 'eva');
  await untilJob(job, { state: 'RUNNING' });
  return enter(application, 'eva');
}

/** The echo after its wait shows that its connection has lasted. */
async function startPinnedJob({ licenceServer }: Machines) {
  await stack.json('drvm', 'network', 'lab', '--outbound', `${licenceServer}/32`);
  const python = `import os, socket, time
licence = socket.create_connection(("${licenceServer}", ${LICENCE_PORT}))
print("pinned", flush=True)
while not os.path.exists("${RELEASE}"): time.sleep(2)
licence.sendall(b"x"); assert licence.recv(1) == b"x"; licence.close()
while not os.path.exists("end"): time.sleep(2)`;
  const id = await submit(
    'eva',
    '-w node2 --mem=25 --open-mode=append',
    `exec python3 <<'END'\n${python}\nEND`,
  );
  await untilJob(id, { state: 'RUNNING' });
  await until('the job is pinned', async () => (await outputOf('eva', id)) === 'pinned\n');
  return id;
}

async function maintain(machines: Machines, pinned) {
  const { id } = await stack.json('node', 'maintain', '--all', '--reboot', '--no-wait');
  const untilEnded = () =>
    until('the maintenance ends', async () => {
      const operation = await rest('GET', `operations/${id}`);
      return operation.endedAt && operation;
    });

  await machines.untilDown('node1');
  await expectServedWithout('node1');
  await machines.boot('node1', FAULT);
  expect(JSON.stringify((await untilEnded()).error)).toContain(`node1 failed its health check: ${FAULT}`);
  await until('the DRVM has the reason', async () =>
    (await run('ssh lab@drvs sinfo -R', 'eva')).includes(FAULT),
  );
  await machines.repair('node1');
  await stack.json('op', 'retry', id);

  await until('the pinned job holds up its node', async () => {
    const { items } = await rest('GET', 'events?order=newest&limit=500');
    return items.some(({ kind }) => kind === 'maintenance.blocked');
  });
  await untilJob(pinned, { state: 'RUNNING', nodes: ['node2'] });
  await untilJob(jobs.container, { state: 'RUNNING' });
  await run(`ssh lab@drvs touch ${RELEASE}`, 'eva');
  await machines.untilDown('node2');
  await expectServedWithout('node2');
  await machines.boot('node2');
  return untilEnded();
}

async function expectServedWithout(node) {
  expect(await rest('GET', 'drvms/lab')).toMatchObject({ state: 'running' });
  await expectSessions();
  // Ana removes the program that her job runs, as `make clean` does.
  await run('ssh lab@drvs rm -f mpi-squares');
  // The queue accepts a job that needs the node.
  await run(`ssh lab@drvs 'scancel $(sbatch --parsable -N 2 --wrap true)'`, 'eva');
  expect(await run(`ssh lab@drvs sinfo -h -n ${node} -o %T`, 'eva')).toBe('drained\n');
}
