import { createHash } from 'node:crypto';
import {
  CDI_PREFIX,
  capabilitiesOf,
  NO_RESOURCES,
  type NodeRule,
  type PauseCost,
  reviveMessage,
} from '@drvs/contracts';
import {
  type ClusterSnapshot,
  type DrvmRecord,
  exclusionsOf,
  isTolerated,
  type NodePowerState,
  type NodeRecord,
  type Parking,
  type SliceRecord,
} from '@drvs/policy';
import { isFenced } from '../../cluster/nodes/fenced.js';
import { cpuOf } from '../../cluster/nodes/node-cpu.js';
import { isThroughProbation, placeOf, traitsOf } from '../../cluster/nodes/node-rules.js';
import { ledgerOf, nodeState } from '../../cluster/nodes/node-view.js';
import { plannerPower } from '../../cluster/power/power-model.js';
import { isReadOff } from '../../cluster/power/power-state.js';
import { NODE_BINDINGS } from '../../cluster/slices/outages.js';
import { peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import { type Segment, segmentOf } from '../../drvms/model/drvm-segment.js';
import { isImageOnPrimary } from '../../drvms/model/image-node.js';
import { isReplicated, replicasOf } from '../../drvms/model/protection.js';
import { vmSpecOf } from '../../drvms/model/vm-spec.js';
import { hostOf, nodeTermsOf } from '../../drvms/placement/placement-terms.js';
import { ceilingOf, heldOf } from '../../drvms/specs/container-spec.js';
import { queueNodeOf } from '../../drvms/specs/queue-nodes.js';
import { suspendedJobsExclude } from '../../drvms/specs/suspended-rules.js';
import type { Prisma, Slice } from '../../gen/client.js';
import { chargedOf, eachClass, sumAmounts } from '../../platform/resources/amounts.js';
import type { MeasuredProcess } from './measured-load.js';
import { commandWith } from './stay-texts.js';

const MIB = 1_048_576;
const GIB = 1 << 30;

export const LIVE_NODE = {
  id: true,
  name: true,
  wantedState: true,
  lastSeenAt: true,
  generation: true,
  inventory: true,
  traits: true,
  agentVersion: true,
  foundTraits: true,
  labels: true,
  taints: true,
  probation: true,
  hotSince: true,
  coldSince: true,
  inventories: true,
  slices: { orderBy: { drvmId: 'asc' } },
  power: true,
  failure: { select: { phase: true } },
} satisfies Prisma.NodeSelect;
export type LiveNode = Prisma.NodeGetPayload<{ select: typeof LIVE_NODE }>;
export const LIVE_DRVM = {
  id: true,
  name: true,
  tenantId: true,
  state: true,
  generation: true,
  homeIndex: true,
  replicas: true,
  dvos: true,
  suspendedAt: true,
  suspendedRules: true,
  request: true,
  address: true,
  addressSettings: true,
  affinities: { select: { otherId: true, kind: true } },
  ...NODE_BINDINGS,
  tenant: { select: { weight: true } },
} satisfies Prisma.DrvmSelect;
export type LiveDrvm = Prisma.DrvmGetPayload<{ select: typeof LIVE_DRVM }>;

export interface LiveState {
  /** A GPU does not keep its slice on a node: it is detached, and attached again when the slice returns. */
  leavesGpus?: boolean;
  atMs: number;
  nodes: LiveNode[];
  drvms: LiveDrvm[];
  /** By DRVM; those that were not running, or did not respond, are missing. */
  processes: ReadonlyMap<string, readonly MeasuredProcess[]>;
  /** When a process last moved, by `drvm/pid` with the DRVM's id; and a slice, by `drvm@node` with ids. */
  movedAtMs: ReadonlyMap<string, number>;
  /** DRVMs that are being changed, or of which nothing is known: what they have stays where it is. */
  busy: ReadonlySet<string>;
  /** Names of nodes that can be switched although no driver was set by hand. */
  switchable: ReadonlySet<string>;
  /** By kind, as learned from this cluster's moves. */
  pauseCosts?: ReadonlyMap<string, PauseCost>;
}

/**
 * The running cluster as the planners see it. A viewer that sees no inventory (a department) has of each node what its
 * own slices are, as everywhere.
 */
export function liveSnapshot(state: LiveState): ClusterSnapshot {
  const { atMs, nodes, drvms, processes, movedAtMs } = state;
  const idOf = new Map(nodes.map(({ id, name }) => [name, id]));
  const places = new Set(
    nodes.flatMap(({ slices }) => slices.map(({ drvmId, nodeId }) => `${drvmId}/${nodeId}`)),
  );
  const excluded = new Map<string, string[]>();
  const excludedBy = (rule: NodeRule, { id, request }: LiveDrvm): string[] =>
    excluded.getOrInsertComputed(id + JSON.stringify(rule), () => {
      const whyNot = exclusionsOf(rule, peopleSettingsOf(request).queue?.partitions);
      return nodes.flatMap((node) => (whyNot(queueNodeOf(node)) ? node.id : []));
    });
  const byId = new Map(drvms.map((drvm) => [drvm.id, drvm]));
  const excludedWhileSuspended = (drvm: LiveDrvm, from: LiveNode): string[] => {
    const own = nodes.flatMap(({ id, name }) => (places.has(`${drvm.id}/${id}`) ? name : []));
    const excludes = suspendedJobsExclude(drvm, queueNodeOf(from), own);
    return nodes.flatMap((node) => (excludes(queueNodeOf(node)) ? node.id : []));
  };
  const suspendedQueues = new Set(
    drvms
      .filter(
        ({ suspendedAt, suspendedRules }) =>
          suspendedAt && Array.isArray(suspendedRules) && suspendedRules.length > 0,
      )
      .map(({ id }) => id),
  );
  const records = drvms.flatMap(({ id: drvmId, dvos }) =>
    (processes.get(drvmId) ?? []).flatMap((process) => {
      const { pid, node, cpuMilli, memoryBytes, usedBytes, command, pinned, replicaGroup = null } = process;
      const nodeId = idOf.get(node);
      if (nodeId === undefined || !places.has(`${drvmId}/${nodeId}`)) return [];
      return {
        drvmId,
        pid,
        nodeId,
        cpuMilli,
        imageBytes: memoryBytes,
        usedBytes,
        replicaGroup,
        isPinned: capabilitiesOf(dvos).migration === null || pinned !== undefined,
        ...(pinned !== undefined && {
          pinnedBecause: commandWith(command, reviveMessage(pinned, process.pinnedText)),
        }),
        ...(process.nodeRule && { excludedNodeIds: excludedBy(process.nodeRule, byId.get(drvmId)!) }),
        movedAtMs: movedAtMs.get(`${drvmId}/${pid}`) ?? null,
      };
    }),
  );
  const inside = Map.groupBy(records, ({ drvmId, nodeId }) => `${drvmId}/${nodeId}`);
  const nodesOf = Map.groupBy(
    nodes.flatMap((node) => node.slices.map(({ drvmId }) => ({ drvmId, node }))),
    ({ drvmId }) => drvmId,
  );
  const demands = new Map(
    drvms.map((drvm) => {
      const own = nodesOf.get(drvm.id)?.map(({ node }) => node) ?? [];
      const { traits = [], chosen = [], allOrNone = [] } = hostOf(drvm, own) ?? {};
      const { require, forbid, tolerate } = nodeTermsOf(drvm.request);
      const lacked = allOrNone.filter((trait) => !chosen.includes(trait));
      return [
        drvm.id,
        { require: [...traits, ...chosen, ...require], forbid: [...forbid, ...lacked], tolerate },
      ];
    }),
  );
  const forbidden = new Set([...demands.values()].flatMap(({ forbid }) => forbid));
  const impaired = new Set(
    nodes.flatMap((node) =>
      powerStateOf(node, atMs) === 'up' ? [] : node.slices.map(({ drvmId }) => drvmId),
    ),
  );
  const queueing = new Set(
    nodes.flatMap(({ slices }) =>
      slices.flatMap(({ drvmId, waitingJobs }) => (waitingJobs > 0 ? [drvmId] : [])),
    ),
  );
  const taints = new Set(nodes.flatMap((node) => node.taints));
  const segments = new Map(drvms.map((drvm) => [drvm.id, segmentOf(drvm)]));
  const inUse = [
    ...new Map(segments.values().flatMap((each) => (each ? [[each.name, each] as const] : []))).values(),
  ];
  const guestFlags = [...new Set(drvms.flatMap(guestFlagsOf))];
  return {
    id: createHash('sha256')
      .update(JSON.stringify(generationsOf(state)))
      .digest('hex')
      .slice(0, 16),
    atMs,
    nodes: nodes.map((node) => nodeRecord(node, forbidden, inUse, guestFlags, state)),
    drvms: drvms.map((drvm): DrvmRecord => {
      const { require, forbid, tolerate } = demands.get(drvm.id)!;
      const segment = segments.get(drvm.id);
      const of = (kind: string): string[] =>
        drvm.affinities.filter((rule) => rule.kind === kind).map(({ otherId }) => otherId);
      return {
        id: drvm.id,
        name: drvm.name,
        tenant: drvm.tenantId,
        dvos: drvm.dvos,
        pauseCost: state.pauseCosts?.get(drvm.dvos) ?? ownPauseCost(drvm.dvos),
        weight: drvm.tenant.weight,
        isExclusive: nodes.some(({ slices }) =>
          slices.some((slice) => slice.drvmId === drvm.id && slice.exclusive),
        ),
        // A DRVM is a trait of the nodes that it is on, and what a node lacks is one too.
        requires: [
          ...require,
          ...guestFlagsOf(drvm).map(withFlag),
          ...forbid.map(lacking),
          ...of('together').map(holding),
          ...(segment ? [onSegment(segment)] : []),
        ],
        tolerates: [...taints].filter((taint) => isTolerated(taint, tolerate)),
        avoids: of('apart'),
        replicasApart: 'node',
        replicas: replicasOf(drvm),
        isStopped: drvm.state === 'stopped',
      };
    }),
    slices: nodes.flatMap((node) =>
      node.slices.map((slice) => ({
        ...sliceRecord(
          slice,
          byId.get(slice.drvmId),
          inside.get(`${slice.drvmId}/${slice.nodeId}`) ?? [],
          state,
          impaired.has(slice.drvmId),
        ),
        ...(suspendedQueues.has(slice.drvmId) && {
          excludedNodeIds: excludedWhileSuspended(byId.get(slice.drvmId)!, node),
        }),
        ...(queueing.has(slice.drvmId) && {
          wanted: { ...NO_RESOURCES, cpuMilli: slice.ceilingCpuMilli, memoryMiB: slice.ceilingMemoryMiB },
        }),
      })),
    ),
    processes: records,
    movesLastHour: movedAtMs.size,
  };
}

/** That of the default kind is a setting of the planners. */
const ownPauseCost = (dvos: string): PauseCost | undefined =>
  dvos === 'mol' ? undefined : capabilitiesOf(dvos).migration?.cost;

function sliceRecord(
  slice: Slice,
  drvm: LiveDrvm | undefined,
  inside: readonly { cpuMilli: number; imageBytes: number }[],
  { processes, movedAtMs, busy, leavesGpus = false }: LiveState,
  hasNodeDown: boolean,
): SliceRecord {
  const { drvmId, nodeId, diskGiB, isReleased, pool } = slice;
  const guaranteed = chargedOf(slice);
  const stored = {
    ceiling: chargedOf({ ...ceilingOf(slice), isReleased, pool }),
    held: chargedOf({ ...heldOf(slice), isReleased, pool }),
  };
  const ceiling = eachClass((name) => Math.max(guaranteed[name], stored.ceiling[name]));
  // An idle owner may hold less than it is guaranteed. It can wake at any moment, so plans reckon with the guarantee.
  const held = eachClass((name) => Math.min(ceiling[name], Math.max(guaranteed[name], stored.held[name])));
  const { memoryOverheadMiB, pooledFiles } = capabilitiesOf(drvm?.dvos);
  const isKnown = processes.has(drvmId);
  const used = {
    ...NO_RESOURCES,
    cpuMilli: isKnown ? inside.reduce((sum, process) => sum + process.cpuMilli, 0) : slice.usedCpuMilli,
    // As the DVOS itself reckons when it decides whether a program has room.
    memoryMiB: isKnown
      ? inside.reduce((sum, { imageBytes }) => sum + Math.ceil(imageBytes / MIB), memoryOverheadMiB)
      : Math.min(slice.usedMemoryMiB, held.memoryMiB),
  };
  // With its files in a pool, the primary is a slice like any other.
  const isHome = drvm?.homeIndex === slice.index && !pooledFiles;
  const stays = busy.has(drvmId)
    ? 'busy'
    : whyItStays(slice, drvm, hasNodeDown, inside.length > 0, leavesGpus);
  return {
    drvmId,
    nodeId,
    guaranteed,
    ceiling,
    held,
    used,
    wanted: used,
    idleSinceMs: slice.idleSince?.getTime() ?? null,
    movedAtMs: movedAtMs.get(`${drvmId}@${nodeId}`) ?? null,
    ...(stays === null ? {} : { stays }),
    ...(drvm?.ports.some((port) => port.nodeId === nodeId) && { hasPublishedPort: true }),
    ...(isReleased && { toStart: chargedOf({ ...slice, isReleased: false }) }),
    ...(drvm?.suspendedAt && { isSuspended: true }),
    ...(slice.parking !== null && { parking: slice.parking as Parking }),
    // A replica of a stopped DRVM takes over as soon as an evacuation starts its containers.
    ...(isHome && !(drvm.state === 'stopped' && isReplicated(drvm)) ? { isHome } : {}),
    ...(isHome && isReplicated(drvm) && isImageOnPrimary(drvm) && { hasImage: true }),
    // The primary and each replica take all files along.
    ...(isHome || slice.isInStep ? { stateBytes: Math.max(MIB, diskGiB * GIB) } : {}),
  };
}

function whyItStays(
  { nodeId, index }: Slice,
  drvm: LiveDrvm | undefined,
  hasNodeDown: boolean,
  hasProcesses: boolean,
  leavesGpus: boolean,
): NonNullable<SliceRecord['stays']> | null {
  if (drvm === undefined) return null;
  const isLeft = (key: string): boolean =>
    leavesGpus && capabilitiesOf(drvm.dvos).slurmJobs === true && key.startsWith(CDI_PREFIX);
  if (drvm.devices.some(({ device, ...given }) => given.nodeId === nodeId && !isLeft(device.key)))
    return 'pinned-process';
  const { switchover, migration } = capabilitiesOf(drvm.dvos);
  if (!switchover && drvm.state !== 'stopped' && drvm.homeIndex === index) return 'batch-primary';
  if (migration === null && hasProcesses) return 'no-migration';
  return isReplicated(drvm) && hasNodeDown ? 'replica-down' : null;
}

/** By id: what a plan is compared with before it is carried out. */
export function generationsOf({ nodes, drvms }: Pick<LiveState, 'nodes' | 'drvms'>): {
  nodes: Record<string, number>;
  drvms: Record<string, number>;
} {
  const generations = (rows: readonly { id: string; generation: number }[]) =>
    Object.fromEntries(rows.map(({ id, generation }) => [id, generation]));
  return { nodes: generations(nodes), drvms: generations(drvms) };
}

const lacking = (trait: string): string => `not:${trait}`;
const onSegment = ({ name }: Segment): string => `segment:${name}`;
const withFlag = (flag: string): string => `guest-cpu:${flag}`;
/** Stopped guests boot with the flags of their next start. */
const guestFlagsOf = (drvm: LiveDrvm): string[] =>
  drvm.state === 'stopped' && !drvm.suspendedAt ? [] : (vmSpecOf(drvm)?.cpuFlags ?? []);
const holding = (drvmId: string): string => `holds:${drvmId}`;

const POWER: Readonly<Record<ReturnType<typeof nodeState>, NodePowerState>> = {
  up: 'up',
  draining: 'up',
  drained: 'up',
  down: 'down',
  off: 'off',
};

function nodeRecord(
  node: LiveNode,
  forbidden: ReadonlySet<string>,
  segments: readonly Segment[],
  guestFlags: readonly string[],
  { atMs, switchable }: LiveState,
): NodeRecord {
  const { total, heldBack } = ledgerOf(node.inventories);
  const isSeenWhole = node.inventories.length > 0;
  const ratio = { cpuMilli: 1, memoryMiB: 1, diskGiB: 1, networkMbps: 1 };
  for (const row of node.inventories) ratio[row.class] = row.allocationRatio;
  const traits = traitsOf(node);
  const cpu = cpuOf(node.inventory);
  const phase = node.failure?.phase ?? 'well';
  const isSwitched = (node.power !== null && node.power.driver !== 'none') || switchable.has(node.name);
  return {
    id: node.id,
    name: node.name,
    state: powerStateOf(node, atMs),
    isCordoned: node.wantedState !== 'active' || !isThroughProbation(node) || phase !== 'well',
    isFenced: isFenced(node) || isReadOff(node.power),
    total: isSeenWhole ? total : sumAmounts(node.slices.map(chargedOf)),
    reserved: isSeenWhole ? heldBack : NO_RESOURCES,
    ratio,
    traits: [
      ...traits,
      ...[...forbidden].filter((trait) => !traits.includes(trait)).map(lacking),
      ...node.slices.map(({ drvmId }) => holding(drvmId)),
      ...segments.filter((segment) => segment.includes(node)).map(onSegment),
      // An emulated guest gets none of the flags.
      ...guestFlags.filter((flag) => !cpu?.guests?.hasKvm || cpu.guests.flags?.includes(flag)).map(withFlag),
    ],
    cpu,
    taints: node.taints,
    domain: placeOf(node).rack ?? node.id,
    power: plannerPower(node.power, node.inventory, isSwitched),
    hotSinceMs: node.hotSince?.getTime() ?? null,
    coldSinceMs: node.coldSince?.getTime() ?? null,
  };
}

function powerStateOf(node: LiveNode, atMs: number): NodePowerState {
  const power = node.power?.state;
  if (power === 'powering-on' || power === 'joining') return 'powering-on';
  if (power === 'powering-off') return 'down';
  return POWER[nodeState(node, 0, atMs)];
}
