import { DEFAULT_SWIM_TIMING, Swim } from '../membership/swim.js';
import { type LoadBoard, MAX_AGE_MS, type NodeLoad } from '../sensing/load-board.js';
import { EPISODE_CORES, type Episode } from './episode.js';
import { networkUnder } from './faults.js';
import { MembershipSimulation } from './membership-simulation.js';
import { CALM, World } from './world.js';

const NODES = 5;
const FAULTY_MS = 10_000;
/** Ages leave out the time on the way, and are measured by clocks that drift. */
const AGE_ERROR_MS = 2_000;

export const loadOf = (cpuMilli: number, memoryMiB = 100): NodeLoad => ({
  cpuMilli,
  memoryMiB,
  diskKiBps: 0,
  networkKiBps: 0,
  ipcPerSecond: 0,
  ipcLatencyUs: 0,
  cpuPressure: 0,
  memoryPressure: 0,
  ioPressure: 0,
});

const SAMPLE_MS = 1_000;

/** Nodes that sample themselves every second: CPU is a thousand times their number, memory the true time in ms. Nothing is averaged. */
export function sensingCluster(nodes: number, seed = 1, cores = EPISODE_CORES) {
  const world = new World(seed, nodes, 0.01);
  const boards = new Map<string, LoadBoard>();
  for (const node of world.nodes)
    boards.set(`n${node.index}`, new cores.LoadBoard({ timeConstantMs: 1, name: `n${node.index}` }));
  let largestFrame = 0;
  const membership = new MembershipSimulation(world, DEFAULT_SWIM_TIMING, (options) => {
    const swim = new Swim({ ...options, rider: boards.get(options.name)! });
    const step = swim.step.bind(swim);
    swim.step = (event, nowMs) => {
      const effects = step(event, nowMs);
      for (const effect of effects)
        if (effect.kind === 'send') largestFrame = Math.max(largestFrame, effect.frame.length);
      return effects;
    };
    return swim;
  });
  for (const node of world.nodes) {
    const sample = (): void => {
      if (node.isUp)
        boards.get(`n${node.index}`)!.sample(loadOf(node.index * 1_000, world.nowMs), world.localMs(node));
      world.after(SAMPLE_MS, sample);
    };
    world.after(node.index, sample);
  }
  const run = (untilMs: number): void => {
    while (world.nowMs < untilMs && world.advance());
  };
  const known = (index: number) => boards.get(`n${index}`)!.known(world.localMs(world.nodes[index]!));
  return { world, boards, membership, run, known, largestFrame: () => largestFrame };
}

/** A known load is that node's, and as old as it is said to be; in the end the living know each other's, and none of the dead. */
export const sensingEpisode: Episode = (seed, faults, cores) => {
  const { world, membership, run, known } = sensingCluster(NODES, seed, cores);
  const { random } = world;
  let loadsChecked = 0;
  const living = () => world.nodes.filter(({ isUp }) => isUp).map(({ index }) => index);
  const watch = (forMs: number): void => {
    for (let ms = 0; ms < forMs; ms += SAMPLE_MS) {
      run(world.nowMs + SAMPLE_MS);
      for (const { name, load, ageMs } of living().flatMap(known)) {
        loadsChecked++;
        if (name !== `n${load.cpuMilli / 1_000}`)
          throw new Error(`${name} is given a load that it never had`);
        const errorMs = Math.abs(world.nowMs - load.memoryMiB - ageMs);
        if (errorMs > AGE_ERROR_MS)
          throw new Error(`the age of ${name}'s load is off by ${Math.round(errorMs)} ms`);
      }
    }
  };
  world.network = networkUnder(faults);
  if (faults.includes('partition')) for (const from of living()) world.block(from, random.below(NODES));
  watch(FAULTY_MS);
  if (faults.includes('crash')) {
    const host = random.pick(membership.hosts);
    host.node.isUp = false;
    host.crash();
  }
  world.network = CALM;
  world.unblockAll();
  watch(MAX_AGE_MS + AGE_ERROR_MS);
  if (world.violations.length > 0) throw new Error(world.violations[0]);
  for (const index of living()) {
    const names = known(index)
      .map(({ name }) => name)
      .sort()
      .join();
    const others = living()
      .filter((other) => other !== index)
      .map((other) => `n${other}`)
      .join();
    if (names !== others) throw new Error(`n${index} knows the loads of [${names}], not of [${others}]`);
  }
  return { loadsChecked };
};
