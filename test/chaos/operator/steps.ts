// What operators do and what goes wrong. Each step gets the round: the site, a workload, a node, and a seeded `choice`.
import { readFileSync, rmSync } from 'node:fs';
import { glob, open } from 'node:fs/promises';
import { join } from 'node:path';
import { isAlive, signal } from '../../../apps/node-agent/src/supervisor/host-processes.js';
import { soon } from '../../support/site.js';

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

/** Commands, which a fault may interrupt. They resolve with the command's result. */
export const COMMANDS = {
  stop: ({ site, workload }) => site.drvs(`drvm stop ${workload.drvm}`),
  drain: ({ site, node }) => site.drvs(`node drain ${node}`),
  async 'stop and drain'(round) {
    const stopped = await COMMANDS.stop(round);
    return stopped.code === 0 ? COMMANDS.drain(round) : stopped;
  },
  async resize({ site, workload, node, choice }) {
    const used = (await site.drvm(workload.drvm)).nodes.map((slice) => slice.node);
    const free = NODES.find((name) => !used.includes(name));
    const change = free && choice % 3 > 0 ? `nodes=+${free},-${node}` : `memory=${900 + (choice % 200)}Mi`;
    return site.drvs(`drvm resize ${workload.drvm} ${change}`);
  },
};

/** Procedures of docs/operating/recovery.md. */
export const PROCEDURES = {
  async 're-enrol'(round) {
    const { site, node } = round;
    await site.killAgent(node);
    for await (const file of glob(join(site.folder, node, 'credential.json*'))) rmSync(file);
    await enrolAgain(round, node);
  },
  async 'database restore'(round) {
    await round.restoreDump();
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
