// What the administrator does, and what goes wrong. Each action gets a node, and a person who may borrow memory.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { eventually, untilRunning } from '../../support/stack.js';
import { closeSessions, expectSessions, NODES, openSessions } from '../busy-site/site.js';
import { attempt, rest, SLOW_MS, stack } from '../interactive/site.js';
import { drvs } from '../people/lab.js';
import { duringFault } from './faults.js';

/** `lab` is the busy DRVM. `idle` belongs to another department, and lends its memory. */
export const DRVMS = ['lab', 'idle'];
const LENDER_SLICE_MIB = 550;
const MAINTENANCE_MS = 5_000;

const until = (what, condition) => eventually(what, condition, SLOW_MS);
const pidOf = async (part) => (await stack.parts()).find(({ name }) => name === part).pid;

/** Enlarges each node by the lender's slice, so that the site stays as full. */
export async function addLender() {
  await rest('POST', 'tenants', { name: 'quimica' });
  for (const node of NODES) {
    const { classes } = await drvs(`node inventory ${node}`);
    const { reserved } = classes.find((each) => each.class === 'memoryMiB');
    await drvs(`node inventory ${node} set memory.reserved=${reserved - LENDER_SLICE_MIB}Mi`);
  }
  await drvs(
    `drvm create idle --tenant quimica --dvos linux --accounts shared --cpu 2 --memory ${2 * LENDER_SLICE_MIB}Mi --disk 2Gi --nodes ${NODES}`,
  );
  await drvs('job policy idle --lend-idle 100s');
}

/** How many saved jobs were seen, by cause. */
export const saves = { byDrain: 0, byRecall: 0 };
const isSaved = ({ reason }) => reason === 'JobSaved';

async function drain(node, maintain) {
  await drvs(`node drain ${node} --then save`);
  saves.byDrain += (await rest('GET', 'drvms/lab/jobs?phase=active')).items.filter(isSaved).length;
  await maintain();
  await expectSessions();
  await drvs(`node restore ${node}`);
}

/** Nobody may notice these. */
export const ROUTINE = {
  drain: (node) => drain(node, () => sleep(MAINTENANCE_MS)),
  reboot: (node) =>
    drain(node, async () => {
      for (const power of ['off', 'on']) await drvs(`node power ${power} ${node}`);
    }),
  async recall(_node, person) {
    const borrower = await person.borrow(30);
    await until('a job runs', async () => (await rest('GET', `drvms/lab/jobs/${borrower}`)).startedAt);
    const { number } = await rest('POST', 'drvms/idle/jobs', {
      script: '#!/bin/sh\n#SBATCH -N 2 --mem=250 --output=/dev/null\nsleep 2\n',
    });
    let wasSaved = false;
    const owner = await until('the lender’s job ends', async () => {
      wasSaved ||= isSaved(await rest('GET', `drvms/lab/jobs/${borrower}`));
      const job = await rest('GET', `drvms/idle/jobs/${number}`);
      return job.endedAt && job;
    });
    expect(owner).toEqual({ ...owner, state: 'COMPLETED', restarts: 0 });
    if (wasSaved) saves.byRecall++;
  },
};

async function untilRecovered() {
  await untilRunning(stack, ...DRVMS);
  await until('a login works', async () => (await attempt('ssh lab@drvs true')).code === 0);
}

async function crash(part) {
  const pid = await pidOf(part);
  // PostgreSQL ends at once on SIGQUIT, and recovers from its log. After SIGKILL its children would block the start.
  process.kill(pid, part === 'postgres' ? 'SIGQUIT' : 'SIGKILL');
  await until(`${part} is back`, async () => ![pid, null].includes(await pidOf(part)));
  await untilRecovered();
}

async function loseNode(node) {
  // A running agent would restart the supervisors.
  process.kill(await pidOf(node), 'SIGSTOP');
  for (const name of DRVMS)
    process.kill(supervisorPidOf(stack, node, (await rest('GET', `drvms/${name}`)).id), 'SIGKILL');
  await until(`${node} is down`, async () => (await rest('GET', `nodes/${node}`)).state === 'down');
  await drvs(`node fence ${node} --yes`);
  await until(`${node} is fenced`, async () => (await drvs(`node failures ${node}`)).phase === 'fenced');
  await sleep(MAINTENANCE_MS);
  await drvs(`node power on ${node}`);
  await until(`${node} is held out`, async () => (await drvs(`node failures ${node}`)).phase === 'held-out');
  await drvs(`node release ${node}`);
  await untilRecovered();
}

async function reconnect() {
  await closeSessions();
  await openSessions();
}

/** Requests may fail during these. Sessions end only with the gateway or a node. */
export const FAULTS = {
  'crash of the API': () => duringFault(() => crash('api')),
  'crash of PostgreSQL': () => duringFault(() => crash('postgres')),
  'crash of an agent': (node) => duringFault(() => crash(node)),
  'crash of the gateway': () => duringFault(() => crash('gateway')).then(reconnect),
  'lost node': (node) => duringFault(() => loseNode(node), { isLoss: true }).then(reconnect),
};
