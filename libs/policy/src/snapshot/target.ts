import { joinMessages, type Localizable, msg, RESOURCE_CLASSES } from '@drvs/contracts';
import type { RejectionRule } from '../plan/reasons.js';
import { CLASS_COUNT, CPU } from './amounts.js';
import type { Ledger } from './ledger.js';

export interface TargetWish {
  /** `tightest` leaves large holes whole; `roomiest` goes where the most CPU is free, `coolest` where the least is wanted. */
  taste: 'tightest' | 'roomiest' | 'coolest';
  /** No target above this CPU utilisation after the move; infinite where the move must be made anyway. */
  utilisationMax: number;
  /** `free` is free now; `floorFree` would be, if borrowers gave back. */
  room: 'free' | 'floorFree';
  /** Also what a slice has borrowed and wants must be free there, so that it loses nothing. */
  isGentle: boolean;
  /** 1 for nodes that are no targets, for instance because they are being emptied. */
  except?: Uint8Array;
  /** Which of equals comes first. */
  rank: Uint32Array;
}

/** The best node for a slice to move to, or -1. Checks every node once. */
export function findTarget(ledger: Ledger, slice: number, wish: TargetWish): number {
  const room = wish.room === 'free' ? ledger.free : ledger.floorFree;
  const eligible = ledger.targetsFor(slice);
  const source = ledger.sliceNode[slice];
  const load = ledger.sliceLoad[slice * CLASS_COUNT + CPU];
  let best = -1;
  let bestScore = Number.POSITIVE_INFINITY;
  for (let node = 0; node < ledger.nodeCount; node++) {
    if (node === source || ledger.isOpen[node] === 0 || eligible[node] === 0) continue;
    if (wish.except?.[node] === 1 || !ledger.fits(slice, node, room)) continue;
    const at = node * CLASS_COUNT + CPU;
    const utilisation =
      ledger.physicalCpu[node] > 0 ? (ledger.load[at] + load) / ledger.physicalCpu[node] : 1;
    if (utilisation > wish.utilisationMax) continue;
    if (wish.isGentle && Math.min(load, ledger.sliceHeld[slice * CLASS_COUNT + CPU]) > ledger.free[at])
      continue;
    let score = utilisation;
    if (wish.taste === 'tightest') score = ledger.leftAfter(slice, node);
    else if (wish.taste === 'roomiest') score = -ledger.free[at];
    if (score > bestScore || (score === bestScore && wish.rank[node] >= wish.rank[best])) continue;
    if (ledger.isKeptOut(slice, node) || !ledger.keepsReplicasApart(slice, node)) continue;
    best = node;
    bestScore = score;
  }
  return best;
}

/** What keeps a slice from one node, as it reads before "on 2 nodes". */
const OBSTACLES = {
  'not-eligible': 'mismatched traits or taints',
  'cpu-mismatch': 'a different kind of CPU',
  'job-excludes': "exclusion by a job's partition or constraint",
  'too-large': 'too little total capacity',
  'not-up': 'no new work accepted',
  busy: 'a parked slice of the DRVM',
  exclusive: 'exclusive use',
  quorum: 'loss of quorum',
  'no-room': 'too little free capacity',
  'replicas-together': 'another replica',
  'would-be-hot': 'overload',
} satisfies Partial<Record<RejectionRule, string>>;
type Obstacle = keyof typeof OBSTACLES;

export interface NoTarget {
  /** The rule that keeps most nodes from it, those that can change before those that cannot. */
  rule: RejectionRule;
  /** On how many nodes each rule failed, in words and by name. */
  words: Localizable;
  counts: Record<string, number>;
}

/** Why there is no target: each node is counted under the first rule that it fails. */
export function explainNoTarget(ledger: Ledger, slice: number, wish: TargetWish): NoTarget {
  const counts = new Map<Obstacle, number>();
  const eligible = ledger.eligibleFor(ledger.sliceDrvm[slice]);
  for (let node = 0; node < ledger.nodeCount; node++) {
    if (node === ledger.sliceNode[slice]) continue;
    const rule = firstRule(ledger, slice, node, wish, eligible);
    counts.set(rule, (counts.get(rule) ?? 0) + 1);
  }
  const sorted = [...counts].sort((a, b) => b[1] - a[1]);
  const passing = sorted.find(
    ([rule]) => !['too-large', 'not-eligible', 'cpu-mismatch', 'job-excludes'].includes(rule),
  );
  return {
    rule: (passing ?? sorted[0])?.[0] ?? 'no-room',
    words:
      sorted.length === 0
        ? msg`there is no other node`
        : joinMessages(
            sorted.map(([rule, count]) => msg`${OBSTACLES[rule]} on ${count} node${count === 1 ? '' : 's'}`),
            ', ',
          ),
    counts: Object.fromEntries(sorted),
  };
}

function firstRule(
  ledger: Ledger,
  slice: number,
  node: number,
  wish: TargetWish,
  eligible: Uint8Array,
): Obstacle {
  if (eligible[node] === 0) return 'not-eligible';
  if (!ledger.suitsCpu(slice, node)) return 'cpu-mismatch';
  if (ledger.excludedByJobs(slice).has(ledger.nodes[node].id)) return 'job-excludes';
  for (let c = 0; c < RESOURCE_CLASSES.length; c++) {
    const needed = ledger.sliceFloor[slice * CLASS_COUNT + c];
    if (needed > ledger.capacity[node * CLASS_COUNT + c]) return 'too-large';
  }
  if (!ledger.couldStartOn(slice, node)) return 'too-large';
  if (ledger.isOpen[node] === 0 || wish.except?.[node] === 1) return 'not-up';
  if (ledger.meetsParked(slice, node)) return 'busy';
  if (ledger.isKeptOut(slice, node)) return 'exclusive';
  if (!ledger.keepsQuorum(slice, node)) return 'quorum';
  if (!ledger.fits(slice, node, wish.room === 'free' ? ledger.free : ledger.floorFree)) return 'no-room';
  if (!ledger.keepsReplicasApart(slice, node)) return 'replicas-together';
  return 'would-be-hot';
}
