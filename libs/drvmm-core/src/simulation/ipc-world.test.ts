import { describe, expect, it } from '@jest/globals';
import { IpcWorld } from './ipc-world.js';

const FIRST_SEED = Number(process.env.SEED ?? 1);
const SEEDS = process.env.SEED === undefined ? Number(process.env.SEEDS ?? 20) : 1;

/** Runs that once found something. */
const KEPT_SEEDS = [
  34, 127, 213, 275, 279, 291, 313, 366, 387, 507, 751, 919, 1140, 1447, 2133, 2347, 2967, 4099, 4146, 4639,
  5799,
];
const seeds = Array.from({ length: SEEDS }, (_, i) => FIRST_SEED + i);
if (process.env.SEED === undefined) seeds.push(...KEPT_SEEDS.filter((seed) => !seeds.includes(seed)));

function runAll(faults: {
  deaths: boolean;
  cuts: boolean;
  crashes: boolean;
  chases?: boolean;
}): IpcWorld['counts'] {
  const total = { messages: 0, replies: 0, migrations: 0, rollbacks: 0, deaths: 0, crashes: 0, copies: 0 };
  for (const seed of seeds) {
    const world = new IpcWorld(seed, 2 + (seed % 4), 3 + (seed % 8));
    try {
      world.run(700, faults);
    } catch (error) {
      const story = process.env.SEED === undefined ? '' : `\n${world.trace.join('\n')}`;
      throw new Error(`seed ${seed}: ${(error as Error).message}${story}`, { cause: error });
    }
    for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += world.counts[key];
  }
  return total;
}

/** `SEED=n ./drvs test -- ipc-world` repeats one run and prints its trace; SEEDS=n runs that many. */
describe('kernels of one DRVM, with slow links and processes that move', () => {
  it('keep order, deliver exactly once, lose no wake-up, and end every call', () => {
    const total = runAll({ deaths: false, cuts: false, crashes: false });
    expect(total.migrations).toBeGreaterThan(SEEDS / 2);
    expect(total.rollbacks).toBeGreaterThan(0);
  });

  it('and so with processes that die', () => {
    runAll({ deaths: true, cuts: false, crashes: false });
  });

  it('and so with links that are lost, and containers that die and come back', () => {
    runAll({ deaths: true, cuts: true, crashes: true });
  });

  it('and so among probes for deadlocks', () => {
    runAll({ deaths: true, cuts: true, crashes: true, chases: true });
  });
});
