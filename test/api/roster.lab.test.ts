import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NeighboursView, Roster } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { AgentWorld } from '../../apps/node-agent/src/testing/agent-process.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

/** The agents' Raft group, with the API and agents as processes. */

const NAMES = ['node1', 'node2', 'node3', 'node4'];
const WITHIN_MS = 120_000;
const agents = new Map<string, AgentWorld>();
/** A restarted agent has its spent token: with a new one, a removed agent would enrol again. */
const tokens = new Map<string, string>();
let started: StartedCluster;

beforeAll(async () => {
  started = await startCluster();
});

afterAll(async () => {
  for (const agent of agents.values()) await agent[Symbol.asyncDispose]();
  await started?.stop();
});

async function start(name: string, apiUrl = started.api.url): Promise<void> {
  if (!agents.has(name)) {
    agents.set(name, await AgentWorld.create());
    tokens.set(name, await started.cluster.enrolToken());
  }
  agents.get(name)!.spawn({ DRVS_NODE_NAME: name, DRVS_API_URL: apiUrl, DRVS_ENROL_TOKEN: tokens.get(name) });
}

const kill = (name: string) => agents.get(name)!.kill('SIGKILL');
const remove = (name: string) => started.cluster.rest(started.admin, 'DELETE', `nodes/${name}`);
const epoch = async () => (await started.database.unrestricted.clusterAuthority.findFirstOrThrow()).epoch;

const holds = (name: string, members: string[]) =>
  until(
    `${name} holds the roster ${members}`,
    () => {
      const file = join(agents.get(name)!.data, 'roster/roster.json');
      if (!existsSync(file)) return false;
      const roster: Roster = JSON.parse(readFileSync(file, 'utf8')).agreed.roster;
      return `${roster.members.map((member) => member.name).sort()}` === `${members.toSorted()}`;
    },
    WITHIN_MS,
  );

const shown = (at: string, what: string, isSo: (group: { leader: string; voters: string[] }) => boolean) =>
  until(
    what,
    async () => {
      await new Promise((resolve) => setTimeout(resolve, 500));
      const { consensus } = await started.cluster.rest<NeighboursView>(
        started.admin,
        'GET',
        `nodes/${at}/neighbours`,
      );
      return consensus && isSo(consensus) && consensus;
    },
    WITHIN_MS,
  );

async function refusedFrames(): Promise<number> {
  const text = await (await fetch(`${started.api.url}/metrics`)).text();
  return Number(/^drvs_refused_total\{what="frames"\} (\d+)/m.exec(text)?.[1] ?? 0);
}

test('agents agree on the roster through the loss of their leader, of the API and of their quorum', async () => {
  for (const name of NAMES) await start(name);
  for (const name of NAMES) await holds(name, NAMES);
  const first = await shown('node1', 'three of four vote', ({ voters }) => voters.length === 3);
  const founded = await epoch();
  const spare = NAMES.find((name) => !first.voters.includes(name))!;
  const rest = NAMES.filter((name) => name !== first.leader);
  expect(await refusedFrames()).toBe(0);

  // The leader is killed and removed while the spare is off; the spare comes back without an API.
  await kill(spare);
  await kill(first.leader);
  await remove(first.leader);
  await start(spare, 'http://127.0.0.1:1');
  for (const name of rest) await holds(name, rest);
  const second = await shown(spare, 'the spare has the vote', ({ voters }) => voters.includes(spare));
  expect(await epoch()).toBe(founded);

  // One voter of three is left. The removed agent comes back, and nobody listens to it.
  const last = second.leader;
  for (const name of rest.filter((other) => other !== last)) await kill(name);
  for (const name of rest.filter((other) => other !== last)) await remove(name);
  await start(first.leader);
  await until(
    'the group is founded anew',
    async () => {
      await started.database.unrestricted
        .$executeRaw`UPDATE cluster_authority SET led_at = led_at - interval '1 minute' WHERE epoch = ${founded}`;
      await new Promise((resolve) => setTimeout(resolve, 500));
      return (await epoch()) > founded;
    },
    WITHIN_MS,
  );
  await holds(last, [last]);
  await shown(last, 'it leads alone', ({ leader, voters }) => leader === last && voters.length === 1);
  expect(await epoch()).toBe(founded + 1);
  await until('frames of the removed agent are refused', async () => (await refusedFrames()) > 0);
}, 400_000);
