import { FAULT_KINDS, type ProtocolSimulationReport, simulateProtocols } from '@drvs/drvmm-core';
import { describe, expect, it, jest } from '@jest/globals';
import { scaled } from '../support/lab.js';
import { PROTOCOL_MUTATIONS, type ProtocolMutation } from './protocol-mutations.js';

jest.setTimeout(300_000);

/** A mutation that this many seeds do not show counts as one that the simulator cannot find. */
const MAX_SEEDS = 60;

function withMutation(mutation: ProtocolMutation, seed: number): Promise<ProtocolSimulationReport> {
  return simulateProtocols({
    nodes: 5,
    seed,
    events: mutation.events ?? 15_000,
    faults: mutation.faults ?? FAULT_KINDS,
    faultEveryMs: mutation.faultEveryMs ?? 200,
    parts: mutation.parts,
    createKernel: mutation.createKernel,
    cores: mutation.cores,
    createSwim: mutation.createSwim,
    withMembership: mutation.createSwim !== undefined,
  });
}

describe('the protocols in virtual time', () => {
  it('keep their promises under all faults', async () => {
    for (let seed = 1; seed <= scaled({ ci: 8, lab: 40 }); seed++) {
      const report = await simulateProtocols({ nodes: 5, seed, events: 15_000, faults: FAULT_KINDS });
      expect({ seed, violations: report.violations }).toEqual({ seed, violations: [] });
      expect(report.counters.operations).toBeGreaterThan(0);
    }
  });

  it('keep them in several groups on one cluster', async () => {
    const report = await simulateProtocols({ nodes: 20, seed: 5, events: 40_000, faults: FAULT_KINDS });
    expect(report.violations).toEqual([]);
    expect(report.groups).toBe(4);
    expect(report.counters.commits).toBeGreaterThan(100);
  });

  it('do the same again with the same seed, and something else with another', async () => {
    const run = (seed: number) => simulateProtocols({ nodes: 5, seed, events: 8_000, faults: FAULT_KINDS });
    expect(await run(3)).toEqual(await run(3));
    expect((await run(4)).digest).not.toBe((await run(3)).digest);
  });

  it('elect once and lose nobody when nothing fails', async () => {
    const report = await simulateProtocols({ nodes: 5, seed: 1, events: 20_000, faults: [] });
    expect(report.violations).toEqual([]);
    expect(report.counters).toMatchObject({ elections: 1 });
    expect(report.counters.deathsSeen ?? 0).toBe(0);
  });
});

describe('the simulator finds that', () => {
  for (const mutation of PROTOCOL_MUTATIONS) {
    it(mutation.name, async () => {
      // The seed that showed it last comes first: a change of the protocols may move it, not hide it.
      for (const seed of [mutation.seed, ...Array.from({ length: MAX_SEEDS }, (_, at) => at + 1)]) {
        if ((await withMutation(mutation, seed)).violations.length > 0) return;
      }
      throw new Error(`none of ${MAX_SEEDS} seeds shows it`);
    });
  }

  it('at least fifteen mistakes of different kinds are tried', () => {
    expect(new Set(PROTOCOL_MUTATIONS.map(({ name }) => name)).size).toBeGreaterThanOrEqual(15);
  });
});
