import type { NetworkFaults } from './world.js';

/** What can go wrong in a simulation; docs/internals/simulator.md describes each. */
export const FAULT_KINDS = [
  'loss',
  'duplication',
  'reordering',
  'corruption',
  'partition',
  'crash',
  'pause',
  'disk',
  'skew',
  'jump',
  'change',
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** What these faults do to messages all the time. */
export function networkUnder(faults: readonly FaultKind[]): NetworkFaults {
  return {
    loss: faults.includes('loss') ? 0.03 : 0,
    duplication: faults.includes('duplication') ? 0.03 : 0,
    corruption: faults.includes('corruption') ? 0.01 : 0,
    delayMsMax: faults.includes('reordering') ? 150 : 0,
  };
}
