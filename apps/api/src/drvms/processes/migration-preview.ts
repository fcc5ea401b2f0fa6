import {
  type Localizable,
  type MigrationCheckCode,
  type MigrationPreview,
  type NodeRule,
  type PauseCost,
  type ProcessRow,
} from '@drvs/contracts';
import { DEFAULT_POLICY, migrationCost, modelFor } from '@drvs/policy';
import { moveGroupsOf } from '../drain/move-groups.js';

const MIB = 1 << 20;
/** From this part of its CPU on, a node has little left for what comes. */
const BUSY_SHARE = 0.9;

/** What the DRVM has on the node where processes would go. */
export interface MigrationTarget {
  node: string;
  isRunning: boolean;
  /** It takes nothing new. */
  isClosed: boolean;
  cpuMilli: number;
  usedCpuMilli: number;
  memoryMiB: number;
  usedMemoryMiB: number;
  /** By the name of a node, why the programs there cannot continue on this one's CPU. */
  cpuMismatches?: ReadonlyMap<string, string>;
  /** Why a job with this rule must not run there; undefined if it may. */
  whyExcluded?(rule: NodeRule): Localizable | undefined;
}

/**
 * What moving these processes there would take, by the model of the planners, and what speaks against it.
 * @param processes all of the DRVM
 */
export function previewMigration(
  processes: readonly ProcessRow[],
  pids: readonly number[],
  target: MigrationTarget,
  pauseCost?: PauseCost,
  isPreCopied?: (process: ProcessRow) => boolean,
): MigrationPreview {
  const checks: MigrationPreview['checks'] = [];
  const object = (code: MigrationCheckCode, pid: number | null, text: string) =>
    checks.push({ code, pid, isStop: code !== 'busy' && code !== 'pinned', text });
  const { node } = target;

  if (!target.isRunning) object('not-running', null, `the DRVM does not run on ${node} now`);
  if (target.isClosed) object('closed', null, `${node} is being drained and accepts no new work`);
  const moved: ProcessRow[] = [];
  const groups = moveGroupsOf(processes).filter((group) => group.pids.some((pid) => pids.includes(pid)));
  for (const pid of new Set([...pids, ...groups.flatMap((group) => group.pids)])) {
    const process = processes.find((each) => each.pid === pid && each.state !== 'zombie');
    if (!process) object('gone', pid, `process ${pid} has ended`);
    else if (process.node === node) object('already-there', pid, `process ${pid} is on ${node} already`);
    else moved.push(process);
  }
  for (const { pid, node: from, nodeRule } of moved) {
    const exclusion = nodeRule && target.whyExcluded?.(nodeRule);
    if (exclusion) object('job-excludes', pid, `process ${pid} cannot run there: ${exclusion}`);
    const mismatch = target.cpuMismatches?.get(from);
    if (mismatch !== undefined) object('cpu-mismatch', pid, `process ${pid} cannot run there: ${mismatch}`);
  }
  // Its DVOS tries again when asked: the cause may have passed.
  for (const { pid, pinned } of moved)
    if (pinned !== undefined) object('pinned', pid, `process ${pid} is pinned: ${pinned}`);
  const images = moved.map(({ memoryBytes }) => memoryBytes);
  const { bytes, pauseMs, seconds } = migrationCost(
    images,
    0,
    0,
    modelFor({ pauseCost }, DEFAULT_POLICY.migration),
  );
  const freeMiB = Math.max(0, target.memoryMiB - target.usedMemoryMiB);
  if (bytes > freeMiB * MIB)
    object(
      'no-memory',
      null,
      `${node} has ${freeMiB} MiB free, and the process needs ${Math.ceil(bytes / MIB)} MiB`,
    );
  if (moved.length > 0 && target.usedCpuMilli >= BUSY_SHARE * target.cpuMilli)
    object('busy', null, `${node} has hardly any CPU left for this DRVM`);
  return {
    to: node,
    bytes,
    pauseMs,
    seconds,
    checks,
    preCopied: isPreCopied && moved.filter(isPreCopied).map(({ pid }) => pid),
  };
}
