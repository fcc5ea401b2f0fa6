// Membership among a thousand nodes in virtual time, and what sensing and gossip cost a real agent.
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { runParts } from './support/rounds.mjs';
import { source } from './support/source.mjs';

const DEATHS = 3;
const SETTLE_MS = 12_000;
const SAMPLE_MS = 4_000;
const ROUNDS = 3;

/** Frames of a node in a second at rest, and the seconds from a death until every node knows. */
async function simulate(nodes) {
  const core = (path) => source(`libs/drvmm-core/src/${path}.ts`);
  const { World } = await core('simulation/world');
  const { MembershipSimulation } = await core('simulation/membership-simulation');
  const { DEFAULT_SWIM_TIMING, MemberState } = await core('membership/index');
  const world = new World(1, nodes, 0.01);
  // Gossip of a thousand joins would take a minute: while the cluster forms, news is told once, and all ask a seed again.
  const timing = { ...DEFAULT_SWIM_TIMING, retransmitFactor: 0 };
  const membership = new MembershipSimulation(world, timing);
  const run = (ms) => {
    for (const endMs = world.nowMs + ms; world.nowMs < endMs;) world.advance();
  };
  run(100);
  for (const host of membership.hosts) host.step({ kind: 'join', addresses: ['n0'] });
  run(SETTLE_MS);
  if (membership.wrongBeliefs().length > 0) throw new Error('the cluster has not formed');
  Object.assign(timing, DEFAULT_SWIM_TIMING);
  const frames = Array.from({ length: ROUNDS }, () => {
    const before = membership.frames;
    run(SAMPLE_MS);
    return (membership.frames - before) / nodes / (SAMPLE_MS / 1_000);
  });
  const seconds = membership.hosts.slice(-DEATHS).map((victim) => {
    const fromMs = world.nowMs;
    victim.node.isUp = false;
    victim.crash();
    const knows = ({ swim }) => swim === null || swim.members.get(victim.name)?.state === MemberState.Dead;
    while (!membership.hosts.every(knows) && world.nowMs - fromMs < 60_000) run(100);
    return (world.nowMs - fromMs) / 1_000;
  });
  return { frames, seconds, falseDeaths: world.counters.falseDeathsSeen ?? 0 };
}

async function measureMembership(report) {
  const [few, many] = [await simulate(100), await simulate(1_000)];
  const name = '1,000 simulated nodes';
  report.add({
    name: `${name}: until all know of a failure`,
    unit: 's',
    ours: many.seconds,
    wanted: { most: 9 },
  });
  report.add({
    name: `${name}: false reports of a failure`,
    unit: '',
    ours: [many.falseDeaths],
    wanted: { most: 0 },
  });
  report.add({
    name: `${name}: frames that each sends`,
    unit: '/s',
    ours: many.frames,
    peer: '100 nodes',
    peers: few.frames,
    wanted: { most: 1.1 },
  });
}

/** Of all its threads. */
const cpuMsOf = (pid) =>
  readdirSync(`/proc/${pid}/task`)
    .map((task) => Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'), 10) / 1e6)
    .reduce((sum, ms) => sum + ms);

/** All that an agent with one idle DRVM does: it samples, gossips with another agent, and tells the API, every second. */
async function measureSensing(report) {
  const { AgentWorld } = await source('apps/node-agent/src/testing/agent-process.ts');
  await using one = await AgentWorld.connected();
  await using other = await AgentWorld.create();
  other.spawn({ DRVS_NODE_NAME: 'node2' });
  await other.api.connected();
  const authorityCertificate = one.authority.pem;
  const seeds = [];
  for (const { api } of [one, other]) {
    const { result } = await api.call('cluster.prepare', { authorityCertificate });
    const { certificate } = await one.authority.sign(result.certificateRequest);
    await api.call('cluster.join', { authorityCertificate, certificate, seeds });
    seeds.push(result.address);
  }
  await one.api.call('drvm.start', await one.spec('bench'), { timeoutMs: 60_000 });
  const ours = [];
  for (let round = -1; round < ROUNDS; round++) {
    const before = cpuMsOf(one.agentPid);
    await sleep(SAMPLE_MS);
    if (round >= 0) ours.push(((cpuMsOf(one.agentPid) - before) / SAMPLE_MS) * 100);
  }
  report.add({
    name: 'idle CPU of an agent',
    unit: '% of a core',
    ours,
    wanted: { most: 1 },
  });
}

await runParts({ detection: measureMembership, sensing: measureSensing });
