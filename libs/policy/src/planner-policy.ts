import { DrvsError, DVOS_CAPABILITIES, type Localizable, msg } from '@drvs/contracts';

/**
 * All that the planners let an administrator decide. Shares are of the capacity, 0 to 1. The thresholds are tuned
 * on the simulated day (docs/reference/simulation.md); the two hold times are those of vSphere DPM.
 */
export interface PlannerPolicy {
  /** A node above this CPU utilisation is hot, and no plan makes one so. */
  hotUtilisation: number;
  /** Waking nodes aims at this; emptying nodes stops before it. */
  targetUtilisation: number;
  /** A node below this is a candidate for being emptied. */
  coldUtilisation: number;
  hotHoldSeconds: number;
  coldHoldSeconds: number;
  /** What has been moved stays where it is for so long (drain and evacuation do not ask). */
  coolDownSeconds: number;
  /** Moves of slices and processes in any hour, per node of the cluster. */
  movesPerHourPerNode: number;
  balance: {
    /** For how long a load is expected to go on: a move earns its gain for so long. */
    horizonSeconds: number;
    /** What a move earns must be so many times its cost. */
    payback: number;
    /** Least gain of a move, in processes waiting. */
    gainMin: number;
  };
  power: {
    /** So many nodes stay on whatever the load. */
    nodesMin: number;
    /** Share of CPU (by load) and of memory (by guarantee) that is kept free when nodes are switched off. */
    headroomKept: number;
    /** Below this share nodes are woken; less than `headroomKept`, so that the two do not chase each other. */
    headroomLeast: number;
    /** How long a node is expected to stay off; its savings are reckoned over this. */
    offSeconds: number;
    payback: number;
    /** Nodes switched in one plan at most: many at once are a surge on the mains. */
    switchesMax: number;
  };
  reallocate: {
    /** What is held above the need before it counts as idle, as a share of the need. */
    margin: number;
    /** Lent in units of this; changes smaller than one are not worth a step. */
    cpuStepMilli: number;
    memoryStepMiB: number;
    /** Something idle is given back after so long, or at once when somebody on the node needs it. */
    idleHoldSeconds: number;
  };
  migration: MigrationModel;
}

/** Measured on two processes of one host: 1 MiB 3 ms pause, 16 MiB 29 ms, 64 MiB 104 ms with one copy. */
export interface MigrationModel {
  streamMbps: number;
  fixedSeconds: number;
  pauseMsFixed: number;
  pauseMsPerMiB: number;
  /** Images larger than this are sent beforehand while they run. */
  preCopyFromMiB: number;
  /** CPU spent at both ends on encrypting, sending and receiving. */
  coreSecondsPerGiB: number;
}

export const DEFAULT_POLICY: PlannerPolicy = {
  hotUtilisation: 0.9,
  targetUtilisation: 0.8,
  coldUtilisation: 0.7,
  hotHoldSeconds: 300,
  coldHoldSeconds: 2400,
  coolDownSeconds: 1800,
  movesPerHourPerNode: 4,
  balance: { horizonSeconds: 600, payback: 2, gainMin: 0.5 },
  power: {
    nodesMin: 1,
    headroomKept: 0.15,
    headroomLeast: 0.08,
    offSeconds: 3600,
    payback: 2,
    switchesMax: 60,
  },
  reallocate: { margin: 0.1, cpuStepMilli: 50, memoryStepMiB: 64, idleHoldSeconds: 120 },
  migration: {
    streamMbps: 1000,
    fixedSeconds: 0.05,
    ...DVOS_CAPABILITIES.mol.migration.cost,
    coreSecondsPerGiB: 6,
  },
};

type Partial2<T> = { [K in keyof T]?: T[K] extends number ? number : Partial<T[K]> };

const SHARES = new Set([
  'hotUtilisation',
  'targetUtilisation',
  'coldUtilisation',
  'headroomKept',
  'headroomLeast',
]);
const MAX_AMOUNT = 1e9;

/** Counted: nodes, switches, moves, thousandths of a vCPU, MiB. */
const WHOLE = new Set([
  'movesPerHourPerNode',
  'nodesMin',
  'switchesMax',
  'cpuStepMilli',
  'memoryStepMiB',
  'preCopyFromMiB',
]);

/** The distance between the default thresholds, which keeps powering on and off from undoing each other. */
const THRESHOLD_GAP = 0.1;

/** `usual`, lowered to a gap below `above`; halfway between `below` and `above` where they leave no room for that. */
function thresholdBetween(below: number, usual: number, above: number): number {
  const highest = Math.max(above - THRESHOLD_GAP, (below + above) / 2);
  return Math.min(usual, Number(highest.toPrecision(12)));
}

/**
 * The default policy with these values in place of its own. Thresholds that are not given stay below those that are, so
 * that one threshold can be lowered alone, and settings that were stored under lower defaults stay valid.
 * @throws DrvsError InvalidInput for an unknown name, a value out of range, or values that contradict each other
 */
export function plannerPolicy(changes: Partial2<PlannerPolicy> = {}): PlannerPolicy {
  const policy = merge(DEFAULT_POLICY as unknown as Tree, changes as Tree, '') as unknown as PlannerPolicy;
  if (changes.targetUtilisation === undefined) {
    const cold = changes.coldUtilisation ?? 0;
    policy.targetUtilisation = thresholdBetween(cold, policy.targetUtilisation, policy.hotUtilisation);
  }
  if (changes.coldUtilisation === undefined)
    policy.coldUtilisation = thresholdBetween(0, policy.coldUtilisation, policy.targetUtilisation);
  const contradiction = (field: string, message: Localizable): DrvsError =>
    new DrvsError('InvalidInput', msg`the policy contradicts itself: ${message}`, {
      field,
      hint: 'Change these values together, or reset one to its default (`drvs policy set NAME=`).',
    });
  const { coldUtilisation, targetUtilisation, hotUtilisation, balance, power, migration, reallocate } =
    policy;
  if (!(coldUtilisation < targetUtilisation && targetUtilisation < hotUtilisation)) {
    throw contradiction(
      'targetUtilisation',
      msg`cold ${coldUtilisation}, target ${targetUtilisation} and hot ${hotUtilisation} must be in ascending order`,
    );
  }
  if (power.headroomLeast >= power.headroomKept) {
    throw contradiction(
      'power.headroomLeast',
      msg`nodes are powered on below a headroom of ${power.headroomLeast}, which must be less than the ${power.headroomKept} that is kept`,
    );
  }
  if (power.headroomKept >= 1) {
    throw contradiction(
      'power.headroomKept',
      msg`the whole cluster would have to stay free, so no node could ever be powered off`,
    );
  }
  for (const [field, value] of [
    ['balance.horizonSeconds', balance.horizonSeconds],
    ['power.offSeconds', power.offSeconds],
    ['migration.streamMbps', migration.streamMbps],
    ['reallocate.cpuStepMilli', reallocate.cpuStepMilli],
    ['reallocate.memoryStepMiB', reallocate.memoryStepMiB],
    ['power.switchesMax', power.switchesMax],
  ] as const) {
    if (value <= 0) throw contradiction(field, msg`${field} is ${value} and must be more than 0`);
  }
  return policy;
}

interface Tree {
  [name: string]: number | Tree;
}

function merge(defaults: Tree, changes: Tree, path: string): Tree {
  if (typeof changes !== 'object' || changes === null || Array.isArray(changes)) {
    throw new DrvsError('InvalidInput', msg`${path === '' ? msg`a policy` : path} must be an object`, {
      ...(path === '' ? {} : { field: path }),
    });
  }
  const merged = { ...defaults };
  for (const [name, value] of Object.entries(changes)) {
    const field = path === '' ? name : `${path}.${name}`;
    const usual = Object.hasOwn(defaults, name) ? defaults[name] : undefined;
    if (usual === undefined) {
      throw new DrvsError('InvalidInput', msg`a policy has no ${field}`, {
        field,
        hint: msg`Valid names are ${Object.keys(defaults).join(', ')}.`,
      });
    }
    if (value === undefined) continue;
    if (typeof usual !== 'number') {
      merged[name] = merge(usual, value as Tree, field);
      continue;
    }
    const max = SHARES.has(name) ? 1 : MAX_AMOUNT;
    if (typeof value !== 'number' || !(value >= 0 && value <= max)) {
      throw new DrvsError(
        'InvalidInput',
        msg`${field} must be a number from 0 to ${max}, not ${JSON.stringify(value)}`,
        { field, hint: msg`The default is ${usual}.` },
      );
    }
    if (WHOLE.has(name) && !Number.isInteger(value)) {
      throw new DrvsError('InvalidInput', msg`${field} must be a whole number, not ${value}`, {
        field,
        hint: msg`Use ${Math.floor(value)} or ${Math.ceil(value)}.`,
      });
    }
    merged[name] = value;
  }
  return merged;
}
