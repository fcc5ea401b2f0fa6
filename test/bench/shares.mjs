// The shares that three busy departments get in a simulated month on 30 nodes, with the real scheduler and all waiting jobs.
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { simulateShares } = await source('test/support/share-month.ts');
const SEEDS = [1, 2, 3];

const months = SEEDS.map((seed) => simulateShares({ seed, days: 30, nodeCount: 30 }));
const errorOf = ({ departments }) =>
  100 * Math.max(...departments.map(({ set, delivered }) => Math.abs(delivered / set - 1)));

const report = new Report();
report.add({
  name: 'a busy department’s delivered share, off its set share',
  unit: '%',
  ours: months.map(errorOf),
  wanted: { most: 1 },
});
report.add({
  name: 'CPU time used in that month',
  unit: '%',
  ours: months.map(({ utilization }) => 100 * utilization),
});
report.end();
