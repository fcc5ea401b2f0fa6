// What the administrator does, and what goes wrong. Each action gets a node, and a person who may submit a job.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { startLinuxStack, supervisorPidOf } from '../../support/linux-stack.js';
import { freePort } from '../../support/ports.js';
import { eventually, untilRunning } from '../../support/stack.js';
import { standInHealth } from '../../support/stand-in-reboot.mjs';
import { closeSessions, expectSessions, NODES, openSessions } from '../busy-site/site.js';
import { attempt, rest, SLOW_MS, stack } from '../interactive/site.js';
import { drvs } from '../people/lab.js';
import { isBackup, operationsInProgress } from './backups.js';
import { duringFault } from './faults.js';
import { PARTITIONS } from './people.js';
import { untilServiceResponds } from './service.js';

/** `lab` is the busy DRVM. `idle` belongs to another department, and lends its memory. */
export const DRVMS = ['lab', 'idle'];
const LENDER_SLICE_MIB = 550;
const MAINTENANCE_MS = 5_000;
/** Longer than a node may be silent. */
const SERVER_AWAY_MS = 45_000;
/** More than a node has free, so that jobs must leave. */
const RESERVED_MIB = 400;

/** Has the nodes' health command, and their faults. */
let host: string;

const until = (what, condition) => eventually(what, condition, SLOW_MS);
const pidOf = async (part) => (await stack.parts()).find(({ name }) => name === part).pid;

export async function startSite() {
  host = mkdtempSync(join(tmpdir(), 'drvs-host-'));
  // The gateway must return on the same port.
  const site = await startLinuxStack(2, { DRVS_SSH_PORT: String(await freePort()), ...standInHealth(host) });
  // The default of a real site, with which a failed health check cordons its node.
  await site.rest('PUT', 'failures/settings', { mode: 'manual' });
  return site;
}

export const removeHostFiles = () => rmSync(host, { recursive: true });

export async function addPartitions() {
  for (const [name, nodes] of Object.entries(PARTITIONS))
    await drvs(`job partition set lab ${name} --nodes ${nodes} --default ${name === 'all' ? 'yes' : 'no'}`);
}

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

/** How many jobs were seen to be saved during each action. */
export const saves = { byDrain: 0, byRecall: 0, byReservation: 0 };
const isSaved = ({ reason }) => reason === 'JobSaved';
const savedJobs = async () =>
  new Set(
    (await rest('GET', 'drvms/lab/jobs?phase=active')).items.filter(isSaved).map(({ number }) => number),
  );

async function drain(node, maintain) {
  const savedBefore = await savedJobs();
  await drvs(`node drain ${node} --then save`);
  saves.byDrain += (await savedJobs()).difference(savedBefore).size;
  await maintain();
  await expectSessions();
  await drvs(`node restore ${node}`);
}

const untilNodesAreLeftAlone = () =>
  until('only backups are in progress', async () => (await operationsInProgress()).every(isBackup));

/** Nobody may notice these. */
export const ROUTINE = {
  drain: (node) => drain(node, () => sleep(MAINTENANCE_MS)),
  reboot: (node) =>
    drain(node, async () => {
      for (const power of ['off', 'on']) await drvs(`node power ${power} ${node}`);
    }),
  async recall(_node, person) {
    const borrower = await person.submitWith('--qos=preemptible --mem=250', 30);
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
  async reservation(_node, person) {
    const savedBefore = await savedJobs();
    await drvs(
      `reservation set lab workshop --start now --length 30m --cpus 1 --memory ${RESERVED_MIB}Mi --users ${person.name}`,
    );
    const id = await person.submitWith(`--reservation=workshop --mem=${RESERVED_MIB}`, 5);
    await until(
      'the reservation’s job ends',
      async () => (await rest('GET', `drvms/lab/jobs/${id}`)).endedAt,
    );
    saves.byReservation += (await savedJobs()).difference(savedBefore).size;
    await drvs('reservation remove lab workshop');
  },
  async 'bad node'(node) {
    const fault = join(host, `fault-${node}`);
    writeFileSync(fault, 'bad memory\n');
    expect(await stack.drvs('node', 'check', node)).toMatchObject({ code: 1 });
    await until(`${node} is cordoned`, async () =>
      (await rest('GET', `nodes/${node}`)).cordon?.reason.includes('bad memory'),
    );
    await sleep(MAINTENANCE_MS);
    await untilNodesAreLeftAlone();
    await expectSessions();
    rmSync(fault);
    await drvs(`node check ${node}`);
    await until(`${node} is back`, async () => (await rest('GET', `nodes/${node}`)).cordon === undefined);
    await untilNodesAreLeftAlone();
    await until(
      'its slices are back',
      async () => (await stack.list('allocations')).length === 2 * DRVMS.length,
    );
  },
};

async function untilRecovered() {
  await untilRunning(stack, ...DRVMS);
  await until('a login works', async () => (await attempt('ssh lab@drvs true')).code === 0);
  await untilServiceResponds();
}

/** @param awayMs for so long nothing starts them again */
async function crash(parts, awayMs = 0) {
  const pids = await Promise.all(parts.map(pidOf));
  const supervisor = Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pids[0]}/status`, 'utf8'))[1]);
  process.kill(supervisor, 'SIGSTOP');
  try {
    // PostgreSQL ends at once on SIGQUIT, and recovers from its log. After SIGKILL its children would block the start.
    for (const [at, part] of parts.entries())
      process.kill(pids[at], part === 'postgres' ? 'SIGQUIT' : 'SIGKILL');
    await sleep(awayMs);
  } finally {
    process.kill(supervisor, 'SIGCONT');
  }
  for (const [at, part] of parts.entries())
    await until(`${part} is back`, async () => ![pids[at], null].includes(await pidOf(part)));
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
  'crash of the API': () => duringFault(() => crash(['api'])),
  'crash of PostgreSQL': () => duringFault(() => crash(['postgres'])),
  'crash of an agent': (node) => duringFault(() => crash([node])),
  'crash of the gateway': () => duringFault(() => crash(['gateway'])).then(reconnect),
  'lost server': () =>
    duringFault(() => crash(['api', 'gateway', 'postgres'], SERVER_AWAY_MS)).then(reconnect),
  'lost node': (node) => duringFault(() => loseNode(node), { isLoss: true }).then(reconnect),
};
