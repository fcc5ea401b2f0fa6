/** Which jobs run on borrowed room, and what a DRVM can lend. docs/internals/jobs.md has the protocol. */
import type { JobOffer, SliceLoans } from '@drvs/contracts';
import type { NodeAmounts, RunningJob } from '@drvs/policy';
import type { JobDeps } from '../job-deps.js';
import { type CapacityDeps, jobSlices } from '../scheduling/capacity.js';
import { freeRooms } from '../scheduling/task-groups.js';

/** Of a slice's memory, this much is kept for its logins and notebooks. */
const MARGIN_SHARE = 0.1;
const MIN_MARGIN_MIB = 32;

/** By job: its loans, as the slices have applied them. */
export function borrowedRooms({ nodes, peers }: CapacityDeps): Map<number, NodeAmounts[]> {
  const all = peers.all().flatMap(({ index, nodeName: node }) => {
    const borrowed: SliceLoans['borrowed'] = nodes.reportOf(index)?.jobs?.loans?.borrowed ?? [];
    return borrowed.map(({ job, cpus, memoryMiB }) => ({ job, node, cpus, memoryMiB, gpus: 0 }));
  });
  return Map.groupBy(all, ({ job }) => job);
}

/** What the parts of a job take of the DRVM's own room. */
export function lessLoans<Part extends NodeAmounts>(
  parts: readonly Part[],
  loans: readonly NodeAmounts[],
): Part[] {
  const left = loans.map((loan) => ({ ...loan }));
  return parts.map((part) => {
    const loan = left.find(({ node }) => node === part.node);
    if (loan === undefined) return part;
    const [cpus, memoryMiB] = [Math.min(part.cpus, loan.cpus), Math.min(part.memoryMiB, loan.memoryMiB)];
    loan.cpus -= cpus;
    loan.memoryMiB -= memoryMiB;
    return { ...part, cpus: part.cpus - cpus, memoryMiB: part.memoryMiB - memoryMiB };
  });
}

/** What the slices have beside the running jobs, before anything is lent. */
export function roomsToLend(deps: CapacityDeps & JobDeps, running: readonly RunningJob[]): JobOffer['rooms'] {
  const slices = jobSlices(deps);
  return freeRooms(deps, running).map(({ node, cpus, memoryMiB }) => {
    const { size, lent, cpuShare } = slices.find((slice) => slice.size.node === node)!;
    const marginMiB = Math.max(MIN_MARGIN_MIB, Math.ceil(size.memoryMiB * MARGIN_SHARE));
    const freeMiB = memoryMiB + lent.memoryMiB;
    return {
      node,
      cpuShare,
      cpus: Math.max(0, cpus + lent.cpus),
      memoryMiB: Math.max(0, freeMiB - marginMiB),
      maxLentMiB: freeMiB - Math.ceil(marginMiB / 2),
    };
  });
}
