// What operators do and what goes wrong. Each step gets the round: the site, a `mol` workload, the ledger, a node, and a seeded `choice`.
import { readFileSync, rmSync } from 'node:fs';
import { glob, open } from 'node:fs/promises';
import { join } from 'node:path';
import { isAlive, signal } from '../../../libs/dvos/src/host/processes.js';
import { soon } from '../../support/site.js';
import { sql } from '../../support/sql.js';

export const NODES = ['node1', 'node2', 'node3', 'node4'];

/** The containers that the agents have recorded. */
async function containersOn(site, nodes) {
  const files = await Array.fromAsync(
    glob(nodes.map((node) => join(site.folder, node, 'drvms/*/runtime.json'))),
  );
  return files.flatMap((file) => {
    try {
      return [JSON.parse(readFileSync(file, 'utf8')).process];
    } catch (error) {
      if (error.code !== 'ENOENT') throw error;
      return [];
    }
  });
}

async function killContainers(site, nodes) {
  const containers = await containersOn(site, nodes);
  for (const container of containers) signal(container, 'SIGKILL');
  await soon('the containers are gone', async () => !containers.some(isAlive));
  return containers.map(({ pid }) => pid);
}

async function cutPower(site, nodes) {
  await Promise.all(nodes.map((node) => site.killAgent(node)));
  await killContainers(site, nodes);
  // Also a container that its agent had not recorded yet.
  await Promise.all(nodes.map((node) => site.stopNode(node)));
}

const powerOn = (site, nodes) => Promise.all(nodes.map((node) => site.startNode(node)));

async function enrolAgain({ site, enrolled }, node) {
  await site.untilDown(node);
  await site.startNode(node);
  enrolled.add(node);
}

/** Acts on the round's `mol` DRVM and on the ledger at once. @returns the first failure, if there is one */
async function onBoth({ workload, ledger }, act) {
  const results = await Promise.all([workload, ledger].filter(Boolean).map(({ drvm }) => act(drvm)));
  return results.find(({ code }) => code !== 0) ?? results[0];
}

/** Runs commands until one fails. */
async function inTurn(site, ...lines) {
  const result = await site.drvs(lines[0]);
  return result.code === 0 && lines.length > 1 ? inTurn(site, ...lines.slice(1)) : result;
}

const andDrain = (command) => async (round) => {
  const result = await COMMANDS[command](round);
  return result.code === 0 ? COMMANDS.drain(round) : result;
};

/** Commands, which a fault may interrupt. They resolve with the command's result. */
export const COMMANDS = {
  stop: (round) => onBoth(round, (drvm) => round.site.drvs(`drvm stop ${drvm}`)),
  suspend: (round) => onBoth(round, (drvm) => round.site.drvs(`drvm suspend ${drvm}`)),
  drain: ({ site, node }) => site.drvs(`node drain ${node}`),
  'stop and drain': andDrain('stop'),
  'suspend and drain': andDrain('suspend'),
  'suspend and resume': (round) =>
    onBoth(round, (drvm) => inTurn(round.site, `drvm suspend ${drvm}`, `drvm resume ${drvm}`)),
  resize: (round) =>
    onBoth(round, async (drvm) => {
      const { site, node, choice, ledger } = round;
      if (drvm === ledger?.drvm) return site.drvs(`drvm resize ${drvm} nodes=-${node}`);
      const used = (await site.drvm(drvm)).nodes.map((slice) => slice.node);
      const free = NODES.find((name) => !used.includes(name));
      const change = free && choice % 3 > 0 ? `nodes=+${free},-${node}` : `memory=${900 + (choice % 200)}Mi`;
      return site.drvs(`drvm resize ${drvm} ${change}`);
    }),
  backup: (round) => onBoth(round, (drvm) => round.site.drvs(`backup create ${drvm}`)),
  /** The lease stops the writers, so the backup has all that they acknowledged. */
  'lease end, backup and restore': (round) =>
    onBoth(round, async (drvm) => {
      const { site, ledger } = round;
      await sql(
        site.databaseUrl,
        `UPDATE lease SET ends_at = now() WHERE drvm_id = (SELECT id FROM drvm WHERE name = '${drvm}')`,
      );
      const { state } = await soon(`the lease stops ${drvm}`, async () => {
        const now = await site.drvm(drvm);
        return ['stopped', 'failed'].includes(now.state) && now;
      });
      if (state === 'failed') return { code: 1, stderr: `error: ${drvm} has failed` };
      ledger?.collect();
      return inTurn(site, `backup create ${drvm}`, `backup restore ${drvm} --yes`);
    }),
};

/** The actions that every writer must outlive. */
export const UNNOTICED = ['drain', 'suspend and resume', 'resize', 'backup', 're-enrol', 'database restore'];

/** As if the dump were a year old, and all leases had been extended since. */
const EXPIRE_LEASES = `UPDATE lease SET state = 'ended', starts_at = now() - interval '2 years',
  ends_at = now() - interval '1 year', ended_at = now() - interval '1 year'`;

/** Procedures of docs/operating/recovery.md. */
export const PROCEDURES = {
  async 're-enrol'(round) {
    const { site, node } = round;
    await site.killAgent(node);
    for await (const file of glob(join(site.folder, node, 'credential.json*'))) rmSync(file);
    await enrolAgain(round, node);
  },
  async 'database restore'(round) {
    await round.beforeEventsAreLost();
    await round.restoreDump(EXPIRE_LEASES);
    for (const node of round.enrolled) await round.site.killAgent(node);
    await Promise.all([...round.enrolled].map((node) => enrolAgain(round, node)));
    await round.site.untilHeard(NODES);
    // The API has reviewed a node's first report by the time that it records the second.
    await round.site.untilHeard(NODES);
  },
};

export const FAULTS = {
  async kill({ site, node, choice }) {
    if (choice % 2 === 0) {
      const killed = await killContainers(site, [node]);
      // Until it has, its heartbeats call them running.
      await soon('the agent has noticed', async () =>
        (await containersOn(site, [node])).every(({ pid }) => !killed.includes(pid)),
      );
    } else {
      await cutPower(site, [node]);
      await powerOn(site, [node]);
    }
  },
  async blackout({ site }) {
    await cutPower(site, NODES);
    await powerOn(site, NODES);
  },
  async 'wiped disk'(round) {
    await cutPower(round.site, [round.node]);
    rmSync(join(round.site.folder, round.node), { recursive: true });
    await enrolAgain(round, round.node);
  },
  async 'blackout and wiped files'({ site, node }) {
    await cutPower(site, NODES);
    for await (const data of glob(join(site.folder, node, 'drvms/*/data'))) rmSync(data, { recursive: true });
    await powerOn(site, NODES);
  },
  async 'flipped byte'({ workload, node, choice }) {
    const line = `${workload.verified[choice % workload.verified.length]}\n`;
    for (const { path, text } of workload.copiesOn(node).filter(({ text }) => text.includes(line))) {
      await using file = await open(path, 'r+');
      await file.write(line[0].toUpperCase(), text.indexOf(line));
    }
  },
};
